/** The progress of a job as lines of text. Pure: `ProgressView` decides when they are drawn. */
import {
  humanBytes,
  humanCount,
  humanDuration,
  humanPercent,
  humanRate,
} from '../../core/index.ts';
import { TASKS_MAX } from '../../job/index.ts';
import type { Terminal } from './terminal.ts';
import { displayWidth, fitText, visible } from './text.ts';

/** The progress of a job. Counts start with the job, not with this process. */
export interface ProgressSnapshot {
  /** Milliseconds since this run began. */
  readonly elapsedMs: number;
  /** False while tasks are starting and the position of a resumed job is not known. */
  readonly begun: boolean;
  /** True if the job does not run, so that there is no estimate. */
  readonly resting: boolean;
  /** What has taken effect in every stage; for sources without an end, in the first ones. */
  readonly source: {
    readonly bytes: number;
    /** Null for sources without an end. */
    readonly totalBytes: number | null;
    readonly tuples: number;
    /** Tuples a second now; 0 is not shown. */
    readonly rate: number;
  };
  readonly stages: readonly StageProgress[];
  /** A word such as `running` or `draining`. */
  readonly phase: string;
  /** How far event time has advanced, in words. */
  readonly watermark?: string;
  /** The records that were dropped as late; absent for none. */
  readonly late?: number;
  /** How many rows of a database's snapshot have been copied, while the job waits for the rest. */
  readonly copying?: number;
  /** In its place for a mirror: which tables are paused, being copied or behind. */
  readonly tables?: string;
}

export interface StageProgress {
  readonly name: string;
  readonly in: number;
  readonly out: number;
  /** Null if it is unknown. */
  readonly filtered: number | null;
  /** Tuples that were sent to the stage and are not committed yet. */
  readonly lag: number;
  /** Inputs that became dead letters. */
  readonly dead: number;
  /** Operators that were started again. */
  readonly restarts: number;
  /** Share of the time in which its operators have something to do; of the busiest one when that is the limit. */
  readonly busy: number;
  /** The job waits for this stage, or for the one task with its most frequent keys. */
  readonly limit?: 'stage' | 'task';
  /** How many tasks would keep up. */
  readonly needed?: number;
  /** How many tasks share its keys, where that can change. */
  readonly tasks?: number;
}

const BAR_WIDTH = 24;
/** A job has a stage for each of its sinks, and may have hundreds. */
const STAGES_IN_LINE_MAX = 8;
const STAGE_LINES_MAX = 16;

/** One line, for output that cannot be redrawn. */
export function progressLine(
  title: string,
  snapshot: ProgressSnapshot,
  etaMs: number | null,
): string {
  const { source, stages, begun, elapsedMs } = snapshot;
  const head = `${visible(title)}: ${visible(snapshot.phase)}`;
  const elapsed = `${humanDuration(elapsedMs)} elapsed`;
  if (!begun) return `${head}, ${elapsed}`;
  const { shown, omitted } = selected(stages, STAGES_IN_LINE_MAX);
  const stageTexts = shown.map((stage) => {
    const numbers = [`${humanCount(stage.in)} in`, `${humanCount(stage.out)} out`];
    const more = [...ifAny(stage, 'lag', 'dead', 'restarts'), ...limitTexts(stage)];
    return `${visible(stage.name)} ${[...numbers, ...more].join(', ')}`;
  });
  const facts = [head, share(snapshot), recordsText(source.tuples), ...rateTexts(source)];
  return [
    facts.join(', '),
    ...stageTexts,
    ...omitted,
    ...remarks(snapshot),
    [elapsed, ...etaTexts(etaMs)].join(', '),
  ].join(' | ');
}

/** Lines that are redrawn on a terminal, none wider than it. */
export function progressLines(
  title: string,
  snapshot: ProgressSnapshot,
  etaMs: number | null,
  terminal: Terminal,
): string[] {
  const room = (terminal.columns ?? 80) - 1;
  const { source, stages, phase, begun, elapsedMs } = snapshot;
  const head = `${visible(title)}  ${visible(phase)}`;
  if (!begun) return [fitText(`${head}  ${humanDuration(elapsedMs)}`, room)];
  const facts = [
    share(snapshot),
    recordsText(source.tuples),
    ...rateTexts(source),
    ...(etaMs === null ? [humanDuration(elapsedMs)] : etaTexts(etaMs)),
  ].join('  ');
  const { shown, omitted } = selected(stages, STAGE_LINES_MAX);
  // Cutting a long remark would drop the partition that holds the watermark back.
  const notes = remarks(snapshot).flatMap((text) =>
    displayWidth(text) + 2 > room ? text.split(/(?<=,) /) : text,
  );
  return [
    barLine(head, facts, snapshot.source, terminal),
    ...[...stageLines(shown), ...[...omitted, ...notes].map((text) => `  ${text}`)].map((line) =>
      terminal.style.dim(fitText(line, room)),
    ),
  ];
}

/** At most `most` stages, in their order, and a text for the rest. Those that need attention are shown first. */
function selected(
  stages: readonly StageProgress[],
  most: number,
): { readonly shown: readonly StageProgress[]; readonly omitted: readonly string[] } {
  if (stages.length <= most) return { shown: stages, omitted: [] };
  const urgency = ({ dead, restarts, limit, lag }: StageProgress): number =>
    dead > 0 || restarts > 0 || limit !== undefined ? 2 : Math.min(lag, 1);
  const [first, ...others] = stages;
  const urgent = others.toSorted((left, right) => urgency(right) - urgency(left));
  const chosen = new Set([first, ...urgent.slice(0, most - 2)]);
  const omitted = [`${stages.length - chosen.size} more stages`];
  return { shown: stages.filter((stage) => chosen.has(stage)), omitted };
}

/** `head`, a bar if the total is known and there is room, and `facts`. */
export function barLine(
  head: string,
  facts: string,
  { bytes, totalBytes }: { readonly bytes: number; readonly totalBytes: number | null },
  { style, unicode, columns }: Terminal,
): string {
  const room = (columns ?? 80) - 1;
  const plainLength = displayWidth(`${head}    ${facts}`);
  const size = Math.min(BAR_WIDTH, room - plainLength);
  if (totalBytes === null || size < 4) return fitText(`${head}  ${facts}`, room);
  const done = totalBytes <= 0 ? 1 : Math.min(1, Math.max(0, bytes / totalBytes));
  return `${style.bold(head)}  ${style.cyan(bar(done, size, unicode))}  ${facts}`;
}

/** A bar of `size` columns; `done` from 0 to 1. */
function bar(done: number, size: number, unicode: boolean): string {
  const full = Math.round(done * size);
  const [on, off] = unicode ? ['█', '░'] : ['#', '.'];
  return on.repeat(full) + off.repeat(size - full);
}

/** Counts that are shown only above 0. */
const rare = {
  lag: 'queued',
  dead: 'failed',
  restarts: 'operator restarts',
} as const satisfies Partial<Record<keyof StageProgress, string>>;

function ifAny(stage: StageProgress, ...names: readonly (keyof typeof rare)[]): string[] {
  return names
    .filter((name) => stage[name] > 0)
    .map((name) => {
      const one = stage[name] === 1 ? rare[name].replace(/s$/, '') : rare[name];
      return `${humanCount(stage[name])} ${one}`;
    });
}

/** How many tasks a stage has, and whether the job waits for it. */
function limitTexts({ tasks, limit, busy, needed }: StageProgress): string[] {
  const texts = tasks === undefined ? [] : [tasks === 1 ? '1 task' : `${tasks} tasks`];
  if (limit === undefined) return texts;
  const who = limit === 'task' ? 'one task is the bottleneck' : 'bottleneck';
  const more =
    needed === undefined ? [] : [`needs ${needed > TASKS_MAX ? `more than ${TASKS_MAX}` : needed}`];
  return [...texts, `${who} (${humanPercent(busy, 1)} busy)`, ...more];
}

/** One line per stage, with aligned numbers. */
function stageLines(stages: readonly StageProgress[]): string[] {
  const rows = stages.map((stage) => [
    visible(stage.name),
    `in ${humanCount(stage.in)}`,
    `out ${humanCount(stage.out)}`,
    `filtered ${stage.filtered === null ? '-' : humanCount(stage.filtered)}`,
    `queued ${humanCount(stage.lag)}`,
    [...ifAny(stage, 'dead', 'restarts'), ...limitTexts(stage)].join(', '),
  ]);
  const widths = [0, 1, 2, 3, 4].map((i) => Math.max(0, ...rows.map((r) => displayWidth(r[i]))));
  return rows.map((row) => {
    const cells = row.map(
      (text, i) => text + ' '.repeat(Math.max(0, (widths[i] ?? 0) - displayWidth(text))),
    );
    return `  ${cells.join('  ')}`.trimEnd();
  });
}

function remarks({ watermark, late, copying, tables }: ProgressSnapshot): string[] {
  return [
    ...(tables === undefined ? [] : [tables]),
    ...(copying === undefined ? [] : [`copying a snapshot, ${recordsText(copying)} so far`]),
    ...(watermark === undefined ? [] : [visible(watermark)]),
    ...(late === undefined ? [] : [`${recordsText(late)} dropped as late`]),
  ];
}

function share({ source }: ProgressSnapshot): string {
  if (source.totalBytes === null) return humanBytes(source.bytes);
  return humanPercent(source.bytes, source.totalBytes);
}

function rateTexts({ rate }: ProgressSnapshot['source']): string[] {
  return rate > 0 ? [humanRate(rate)] : [];
}

function recordsText(count: number): string {
  return count === 1 ? '1 record' : `${humanCount(count)} records`;
}

function etaTexts(etaMs: number | null): string[] {
  return etaMs === null ? [] : [`${humanDuration(etaMs)} left`];
}
