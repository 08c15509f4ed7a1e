/** Guards of jobs with several parts, each with one of them missing; `worker-bugs.ts` has the others. */
import type { PartSlots } from '../../src/operator/index.ts';
import { Message, Messages } from '../../src/tuples/index.ts';
import { InputQueue } from '../../src/worker/channels/input-queue.ts';
import { OutputSlots } from '../../src/worker/channels/output-slots.ts';
import { SlotDrain } from '../../src/worker/channels/slot-drain.ts';
import { BatchTagger } from '../../src/worker/tasks/batch-tagger.ts';
import { PartBlocks } from '../../src/worker/tasks/part-blocks.ts';
import { PartOutputs } from '../../src/worker/tasks/part-outputs.ts';
import { Pipeline } from '../../src/worker/tasks/pipeline.ts';
import { patched } from './patched.ts';
import type { Bug } from './worker-bugs.ts';
import { parts } from './worker-jobs.ts';

const [joined, diamond, rescaled] = parts;

export const graphBugs = {
  'a message that is cut starts at its first record again': {
    from: 10,
    patch: () =>
      patched(
        Message,
        'cut',
        (cut) =>
          function (this: Message, from, until) {
            return cut.call(this, 0, until - from);
          },
      ),
    wish: joined,
  },
  'a block that is cut gives its first messages again': {
    from: 3,
    patch: () =>
      patched(
        Messages,
        'cut',
        (cut) =>
          function (this: Messages, from, until) {
            const { count } = this.list[0];
            return from < count ? cut.call(this, from, until) : cut.call(this, 0, until - from);
          },
      ),
    wish: joined,
  },
  'a watermark overtakes the records of its block': {
    patch: () =>
      patched(
        PartBlocks,
        'of',
        (of) =>
          function (this: PartBlocks, { list }, position) {
            const sorted = list.toSorted((a, b) => Number(b.isControl) - Number(a.isControl));
            return of.call(
              this,
              new Messages(Buffer.concat(sorted.map(({ bytes }) => bytes))),
              position,
            );
          },
      ),
    wish: joined,
  },
  'timers fire in a task that has to give their keys away': {
    from: 9,
    patch: () => patched(OutputSlots, 'holdsLosing', () => () => false),
    wish: rescaled,
  },
  'an end marker overtakes the state that moves to a task': {
    from: 36,
    patch: () =>
      patched(
        SlotDrain,
        'versionOf',
        (versionOf) =>
          function (this: SlotDrain, inputs) {
            return versionOf.call(
              this,
              inputs.map((input) => ({ ...input, ended: false })),
            );
          },
      ),
    wish: rescaled,
  },
  'an input stays paused while keys move': {
    patch: () => patched(SlotDrain, 'isTurning', () => () => false),
    wish: rescaled,
  },
  'a paused input starves the one that is awaited': {
    patch: () => patched(InputQueue, 'canStall', () => () => false),
    wish: diamond,
  },
  'a part is not notified when one of its inputs ends': {
    patch: () =>
      patched(
        Pipeline,
        'run',
        (run) =>
          function (this: Pipeline, batch, ready) {
            run.call(this, { ...batch, isEndMarker: false }, ready);
          },
      ),
    wish: joined,
  },
  'a part keeps routing by the first slot table': {
    from: 3,
    patch: () =>
      patched(PartOutputs, 'slots', (slots) => {
        const first = new WeakMap<PartOutputs, PartSlots | undefined>();
        return function (this: PartOutputs, routes) {
          if (!first.has(this)) first.set(this, slots.call(this, routes));
          return first.get(this);
        };
      }),
    wish: rescaled,
  },
  'positions start again in each attempt': {
    patch: () =>
      patched(BatchTagger, 'tags', (tags) => {
        const starts = new WeakMap<BatchTagger, number>();
        return function (this: BatchTagger, batch, position, routes) {
          const start = starts.get(this) ?? position;
          starts.set(this, start);
          return tags.call(this, batch, position - start, routes);
        };
      }),
    wish: joined,
  },
} as const satisfies Record<string, Bug>;
