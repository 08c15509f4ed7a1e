/** Opens the receiving side of a stage task, at the sequence numbers that its log has recovered. */

import { isBundled, type TaskRetries } from '../../job/index.ts';
import { Inbox } from '../channels/inbox.ts';
import type { InputRules } from '../channels/input-queue.ts';
import type { SlotChange } from '../channels/output-slots.ts';
import { SlotDrain } from '../channels/slot-drain.ts';
import { inboxScale } from '../channels/window-scale.ts';
import { inputRules } from './input-rules.ts';
import type { Live } from './live-stage.ts';
import { producerCount, unreadProducers } from './producers.ts';
import { openRanges, RangeInputs } from './range-inputs.ts';
import { StageSlots } from './stage-slots.ts';
import type { TaskContext } from './task-context.ts';
import type { TaskOutputs } from './task-outputs.ts';
import { feedsLetters, leastEpochs } from './task-retry.ts';

interface InputOptions {
  readonly retries: TaskRetries | null;
  /** By stage, the newest slot table of those that consume its outputs. */
  readonly announced: ReadonlyMap<number, SlotChange>;
  /** Registers what must be released when the attempt stops. */
  readonly own: (release: () => void) => void;
  readonly progressed: () => void;
  readonly broken: (error: unknown) => void;
}

export function openInputs(
  context: TaskContext,
  outputs: TaskOutputs,
  { retries, announced, own, progressed, broken }: InputOptions,
): Pick<Live, 'inbox' | 'slots'> {
  const { moves } = outputs;
  const drain = new SlotDrain(outputs.recovered.committedSeqs.length, moves?.owed);
  const ranges = new RangeInputs(context, (source) => openRanges(context, source));
  own(() => ranges.close());
  const inbox = new Inbox({
    ranges,
    committedSeqs: outputs.recovered.committedSeqs,
    ended: outputs.recovered.ended,
    rules: {
      ...inputRules(context.plan, context.attempt.stage),
      nextBundles: outputs.recovered.nextBundles,
      ...(retries && retryRules(context, retries, outputs.recovered.committedSeqs)),
    },
    windowScale: inboxScale(context.plan, context.attempt.stage),
    unread: unreadProducers(context.plan, context.attempt.stage),
    restartOnNewEpoch: !context.plan.spec.exactlyOnce,
    leastEpochs: leastEpochs(context, retries),
    arrived: progressed,
    rejected: (block, count) => context.diagnostics.rejected(block, count),
    turned: (producer, turn) => {
      drain.hear(producer, turn);
      moves?.hear(turn.version);
    },
    broken,
  });
  own(() => context.disconnect(inbox));
  const { slots, strategy, ports } = outputs;
  const { changed } = context;
  return {
    inbox,
    slots: new StageSlots({
      announced,
      isBundled: isBundled(context.plan, context.attempt.stage),
      slots,
      strategy,
      ports,
      drain,
      moves,
      changed,
      moved: progressed,
      broken,
    }),
  };
}

function retryRules(
  context: TaskContext,
  retries: TaskRetries,
  committedSeqs: readonly number[],
): Pick<InputRules, 'retryFeed' | 'beforeRetry'> {
  if (!feedsLetters(context, retries)) return {};
  const beforeRetry = new Map<number, number>();
  for (const [source, committed] of committedSeqs.entries()) {
    const seq = retries.place?.after[source] ?? 0;
    if (seq > committed) beforeRetry.set(source, seq);
  }
  return { retryFeed: producerCount(context), beforeRetry };
}
