/** Guards of stages that grow and shrink, one of them missing each; `worker-bugs.ts` has the others. */
import { ChannelSender } from '../../src/worker/channels/channel-sender.ts';
import { OutboundChannel } from '../../src/worker/channels/outbound-channel.ts';
import { ChannelPort } from '../../src/worker/channels/output-port.ts';
import { OutputSlots } from '../../src/worker/channels/output-slots.ts';
import { SlotDrain } from '../../src/worker/channels/slot-drain.ts';
import { LogCommit } from '../../src/worker/commits/log-commit.ts';
import { PositionLog } from '../../src/worker/sources/position-log.ts';
import { patched } from './patched.ts';
import type { Bug } from './worker-bugs.ts';
import { elastic, restless } from './worker-jobs.ts';

const together = (...patches: readonly (() => () => void)[]): (() => () => void) => {
  return () => {
    const mends = patches.map((patch) => patch());
    return () => {
      for (const mend of mends) mend();
    };
  };
};

export const slotBugs = {
  'tuples whose keys have moved do not wait for the task that had them': {
    from: 6,
    patch: () => patched(ChannelSender, 'hold', () => () => undefined),
    wish: elastic,
  },
  'a slot table is used that the log does not have': {
    from: 37,
    patch: together(
      () => patched(LogCommit, 'turned', () => async () => undefined),
      () => patched(PositionLog, 'turn', () => () => Promise.resolve()),
    ),
    wish: elastic,
  },
  'one producer speaks for all of a stage that has another slot table': {
    from: 135,
    patch: () => {
      const spoken = new WeakMap<SlotDrain, number>();
      return together(
        () =>
          patched(
            SlotDrain,
            'hear',
            (hear) =>
              function (this: SlotDrain, producer, heard) {
                spoken.set(this, producer);
                hear.call(this, producer, heard);
              },
          ),
        () =>
          patched(
            SlotDrain,
            'progress',
            (progress) =>
              function (this: SlotDrain, inputs, ports) {
                const hasEnded = (producer: number): boolean =>
                  producer !== (spoken.get(this) ?? producer) || inputs.hasEnded(producer);
                const committedSeq = (producer: number): number => inputs.committedSeq(producer);
                return progress.call(this, { committedSeq, hasEnded }, ports);
              },
          ),
      )();
    },
    wish: restless,
  },
  'keys have moved when their tuples were taken, and not yet passed on': {
    from: 93,
    patch: () =>
      patched(
        SlotDrain,
        'progress',
        (progress) =>
          function (this: SlotDrain, inputs) {
            return progress.call(this, inputs, []);
          },
      ),
    wish: restless,
  },
  'a consumer that comes back is not told of the slot table': {
    from: 3,
    patch: () => {
      const notified = new WeakSet<object>();
      return patched(
        OutboundChannel,
        'sendTurn',
        (sendTurns) =>
          function (this: OutboundChannel) {
            if (notified.has(this)) return;
            sendTurns.call(this);
            notified.add(this);
          },
      );
    },
    wish: elastic,
  },
  'another slot table is decided before the last one is in force': {
    from: 82,
    patch: () =>
      patched(
        OutputSlots,
        'completedVersion',
        () =>
          function (this: OutputSlots, stage) {
            return this.version(stage);
          },
      ),
    wish: restless,
  },
  'a source deals by another slot table before it has sent again what was taken': {
    from: 49,
    patch: () => {
      const before = Object.getOwnPropertyDescriptor(ChannelPort.prototype, 'takenSeq') ?? {};
      Object.defineProperty(ChannelPort.prototype, 'takenSeq', {
        configurable: true,
        get: () => 0,
      });
      return () => Object.defineProperty(ChannelPort.prototype, 'takenSeq', before);
    },
    wish: { ...elastic, follow: false },
  },
  'a source takes another slot table after it has ended': {
    from: 546,
    patch: () => patched(PositionLog, 'finish', () => async () => undefined),
    wish: restless,
  },
} as const satisfies Record<string, Bug>;
