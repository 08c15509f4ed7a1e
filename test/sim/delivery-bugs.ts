/** Guards of a sink with several writers, one of them missing each; `worker-bugs.ts` has the others. */
import { OutputDriver } from '../../src/connectors/index.ts';
import { ExternalSink } from '../../src/worker/delivery/external-sink.ts';
import { FormerLog } from '../../src/worker/delivery/former-log.ts';
import { patched } from './patched.ts';
import type { Bug } from './worker-bugs.ts';
import { withWriters } from './worker-jobs.ts';

const [stateful, stateless, edited] = withWriters;

/** A getter of `ExternalSink` gives `value` until the result is called. */
function patchedGetter(name: keyof ExternalSink, value: unknown): () => void {
  const { prototype } = ExternalSink;
  const before = Object.getOwnPropertyDescriptor(prototype, name) ?? {};
  Object.defineProperty(prototype, name, { get: () => value });
  return () => void Object.defineProperty(prototype, name, before);
}

export const deliveryBugs = {
  'a writer gives up keys before it has delivered their results': {
    from: 28,
    patch: () => patched(ExternalSink, 'handOver', () => () => true),
    wish: stateful,
  },
  'a writer whose input has ended counts as finished while it still delivers': {
    from: 10,
    patch: () => patchedGetter('mayBeOvertaken', false),
    wish: stateless,
  },
  'a spare writer never connects': {
    from: 5,
    patch: () => patched(OutputDriver, 'untilWritten', () => async () => false),
    wish: stateful,
  },
  'keys wait for a batch that is still collecting results': {
    from: 7,
    patch: () => patched(OutputDriver, 'hurryTo', () => () => undefined),
    wish: stateful,
  },
  'a writer that an edit has replaced sends new results before it has delivered its old ones': {
    patch() {
      const undoFormer = patched(FormerLog, 'ready', () => async () => undefined);
      const undoSuccessor = patched(ExternalSink, 'ready', () => async () => undefined);
      return () => {
        undoFormer();
        undoSuccessor();
      };
    },
    wish: edited,
  },
} as const satisfies Record<string, Bug>;
