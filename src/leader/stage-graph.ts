/** The edges between the stages of a `JobView`. */
import type { FormerWriterView, StageView } from './view-types.ts';

type Stages = readonly Pick<StageView, 'from' | 'sourceRecords' | 'counts' | 'formerWriter'>[];

/** The numbers of the stages that stage `stage` reads. */
export function inputStages(stages: Stages, stage: number): readonly number[] {
  return stages[stage].from ?? (stage === 0 ? [] : [stage - 1]);
}

/** The stages that write a sink. */
export function writingStages<T extends Stages[number]>(stages: readonly T[]): T[] {
  const read = new Set(stages.flatMap((_, stage) => inputStages(stages, stage)));
  return stages.filter((_, stage) => !read.has(stage));
}

/** How many records all sinks have been given; undefined while that is not known. */
export function resultCount(stages: Stages): number | undefined {
  const known = writingStages(stages).flatMap(({ counts, formerWriter }) => {
    const { out, rejected = 0, delivered = 0 } = counts;
    if (out === undefined) return [];
    const earlier = formerWriter === undefined ? 0 : writtenDirectly(stages, formerWriter);
    // Only `delivered` includes the rejected results that were sent again.
    return Math.max(earlier + out - rejected, delivered);
  });
  return known.length === 0 ? undefined : known.reduce((sum, count) => sum + count);
}

/** The results that a stage wrote to its sink, before an edit gave it consumers. */
function writtenDirectly(stages: Stages, { stage, hasOneOutput }: FormerWriterView): number {
  const { counts } = stages[stage];
  const sent = stages.map((_, consumer) => counts[`sent${consumer}`] ?? 0);
  // The consumers of a single output all get the same results.
  const passedOn = hasOneOutput ? Math.max(...sent) : sent.reduce((sum, count) => sum + count);
  return Math.max(0, (counts.out ?? 0) - passedOn);
}

/**
 * How many lines `producer` has sent to stage `stage`. A part with several outputs counts them by
 * consumer.
 */
export function sentTo({ counts }: Stages[number], stage: number): number {
  return counts[`sent${stage}`] ?? counts.out ?? 0;
}

/** How many records have been sent to stage `stage` and not processed yet. */
export function queuedFor(stages: Stages, stage: number): number {
  const sent = inputStages(stages, stage).map((input) => {
    return (input === 0 ? stages[stage].sourceRecords : undefined) ?? sentTo(stages[input], stage);
  });
  const { in: taken = 0, marks = 0 } = stages[stage].counts;
  const atLeast = sent.reduce((sum, count) => sum + count, 0) - taken;
  // A source counts only some of the marks as sent: blank rows, but no clock ticks.
  const unacked = stages[0].counts[`unacked${stage}`] ?? 0;
  return Math.max(0, atLeast, Math.min(unacked, atLeast + marks));
}
