/**
 * Guards of states that go to other tasks with their keys, one of them missing each; `worker-bugs.ts` has the others.
 * `test/worker/state-moves.test.ts` looks at those that only a death at one moment needs.
 */
import { ChannelSender } from '../../src/worker/channels/channel-sender.ts';
import { OutputSlots } from '../../src/worker/channels/output-slots.ts';
import { StageSlots } from '../../src/worker/tasks/stage-slots.ts';
import { patched } from './patched.ts';
import type { Bug } from './worker-bugs.ts';
import { moving, windows } from './worker-jobs.ts';

const [drawn, ended] = moving;

export const moveBugs = {
  'tuples do not wait for the states that they need': {
    from: 2,
    patch: () => patched(StageSlots, 'arrival', () => () => null),
    wish: drawn,
  },
  'a task ends without the states that others still have to give it': {
    from: 504,
    patch: () =>
      patched(
        ChannelSender,
        'hold',
        (hold) =>
          function (this: ChannelSender, after) {
            hold.call(this, after);
          },
      ),
    wish: ended,
  },
  'windows close at a task that has to give them away': {
    from: 7,
    patch: () => patched(OutputSlots, 'holdsLosing', () => () => false),
    wish: windows,
  },
} as const satisfies Record<string, Bug>;
