/**
 * The progress of a job, for display.
 *
 * Progress is what has taken effect in every stage, not what has been read: a whole file may be waiting for a
 * slow operator. Each stage has processed the share `in / sent to it` of what passed the stages before, so
 * the product of these shares is the part of the source that has passed all stages (in a graph, along its slowest
 * path). This is exact for tuples,
 * and for bytes as far as lines have equal lengths. Only a finished job is at 100 %, because outputs may
 * follow the last input.
 *
 * That share falls whenever a query or window emits many results at once. Input without a known end needs no
 * percentage, so its progress is simply what the first stages have processed.
 */
import {
  describeWatermark,
  inputStages,
  isResting,
  type JobView,
  type Limit,
  limitOf,
  queuedFor,
  recordsFiltered,
  recordsIn,
  recordsOut,
  type StageView,
  sentTo,
  wasReplaced,
} from '../leader/index.ts';
import type { ProgressSnapshot, StageProgress } from './format/index.ts';

/** Bytes of all sources; null if one has no end. */
export interface SourceSizes {
  readonly total: number | null;
}

/** The progress of `view` for display. */
export function progressOf(view: JobView, sizes: SourceSizes, elapsedMs: number): ProgressSnapshot {
  const [source, ...stages] = view.stages;
  const begun = view.state !== 'submitted' && view.state !== 'starting';
  const resting = isResting(view.state);
  const limit = resting ? null : limitOf(view.stages);
  const shown = stages.map((stage, i) => ({
    ...progressOfStage(stage, queuedFor(view.stages, i + 1)),
    ...(limit?.stage === i + 1 ? progressOfLimit(stage, limit) : {}),
  }));
  const parts = [1];
  for (const [i, { lag }] of shown.entries()) {
    const taken = stages[i].counts.in ?? 0;
    const arrived = Math.min(...inputStages(view.stages, parts.length).map((from) => parts[from]));
    parts.push(lag === 0 ? arrived : arrived * (taken / (taken + lag)));
  }
  const written = writtenStages(view);
  const passed = Math.min(...parts.map((part, i) => part * deliveredShare(view.stages[i])));
  const { bytes: read = 0, in: records = 0 } = source?.counts ?? {};
  const first = shown.filter((_, i) => inputStages(view.stages, i + 1).includes(0));
  const processed = Math.max(0, records - Math.max(0, ...first.map(({ lag }) => lag)));
  const isEndless = sizes.total === null;
  const share = isEndless && records > 0 ? processed / records : passed;
  const finished = view.state === 'finished';
  return {
    elapsedMs,
    begun,
    resting,
    source: {
      bytes: doneBytes(read * share, sizes.total, finished),
      totalBytes: sizes.total === null ? null : Math.max(1, sizes.total),
      tuples: isEndless ? processed : Math.floor(records * passed),
      rate: resting
        ? 0
        : sum(entries(view, written[0] ?? []).map((stage) => view.stages[stage].rate)),
    },
    stages: written.map((group) => joined(view, group, shown)),
    phase: wasReplaced(view) ? 'replaced by a new version' : view.state,
    ...(!resting && source?.counts.copying !== undefined && { copying: source.counts.copying }),
    ...(view.watermark && { watermark: describeWatermark(view.watermark) }),
    ...(view.late !== undefined && { late: view.late }),
  };
}

/** Of a stage that writes an external sink, how much of its output has been delivered; otherwise 1. */
function deliveredShare(stage: StageView | undefined): number {
  const { out = 0, delivered = out, rejected = 0 } = stage?.counts ?? {};
  return out === 0 ? 1 : Math.min(1, (delivered + rejected) / out);
}

/** The numbers of the stages that make up each written stage: one, or the parts of a Python file. */
function writtenStages({ stages }: JobView): number[][] {
  const groups = new Map<string, number[]>();
  for (const { stage, name, part } of stages.slice(1)) {
    groups.set(part?.of ?? name, [...(groups.get(part?.of ?? name) ?? []), stage]);
  }
  return [...groups.values()];
}

/** The stages of `group` that read from outside of it. */
function entries({ stages }: JobView, group: readonly number[]): number[] {
  return group.filter((stage) => inputStages(stages, stage).some((from) => !group.includes(from)));
}

/** The parts of a Python file as one stage. What passes between them is neither its input nor its output. */
function joined(
  view: JobView,
  group: readonly number[],
  shown: readonly StageProgress[],
): StageProgress {
  const parts = group.map((stage) => shown[stage - 1]);
  if (parts.length === 1) return parts[0];
  const { stages } = view;
  const outputs = group.flatMap((from) => {
    const consumers = [...stages.keys()].filter((to) => inputStages(stages, to).includes(from));
    if (consumers.length === 0) return recordsOut(stages[from].counts);
    const outside = consumers.filter((to) => !group.includes(to));
    return [...outside.map((to) => sentTo(stages[from], to)), stages[from].counts.sentPacked ?? 0];
  });
  const name = stages[group[0]].part?.of;
  const main = parts.find((part) => part.name === name) ?? parts[0];
  return {
    ...(parts.find(({ limit }) => limit !== undefined) ?? main),
    name: main.name,
    in: sum(entries(view, group).map((stage) => shown[stage - 1].in)),
    out: sum(outputs),
    filtered: 0,
    lag: sum(parts.map(({ lag }) => lag)),
    dead: sum(parts.map(({ dead }) => dead)),
    restarts: sum(parts.map(({ restarts }) => restarts)),
  };
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}

/** Less than `total` until the job has finished. */
function doneBytes(bytes: number, total: number | null, finished: boolean): number {
  if (total === null) return bytes;
  const whole = Math.max(1, total);
  return finished ? whole : Math.min(bytes, whole * 0.999);
}

function progressOfStage(stage: StageView, lag: number): StageProgress {
  const { name, kind, counts, busy = 0, sharing } = stage;
  const { dead = 0, restarts = 0 } = counts;
  const filtered = kind === 'aggregate' ? 0 : recordsFiltered(counts); // what it has counted is not lost
  const tasks = sharing === undefined ? {} : { tasks: sharing };
  return {
    name,
    in: recordsIn(counts),
    out: recordsOut(counts),
    filtered,
    lag,
    dead,
    restarts,
    busy,
    ...tasks,
  };
}

function progressOfLimit(
  { busy = 0, busiest = busy }: StageView,
  { isOneTask, needed }: Limit,
): Pick<StageProgress, 'busy' | 'limit' | 'needed'> {
  if (isOneTask) return { busy: busiest, limit: 'task' };
  return { busy, limit: 'stage', ...(needed === null ? {} : { needed }) };
}
