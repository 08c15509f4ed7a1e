/** A job as it is drawn: its source, its stages with what flows between them, and where its results go. */
import {
  humanBytes,
  humanCount,
  humanPercent,
  humanRate,
  roughDuration,
  shortCount,
} from '../core/index.ts';
import { sinksOf, sumOfLate } from '../job/index.ts';
import {
  costOf,
  describeLimit,
  describeWatermark,
  inputStages,
  isResting,
  type JobView,
  limitOf,
  queuedFor,
  recordsIn,
  recordsOut,
  resultCount,
  type StageView,
  type TaskView,
} from '../leader/index.ts';
import { type Backlog, backlogOf } from './backlog.ts';
import { deadOf, type JobFacts, lateOf } from './facts.ts';
import { lagText, trailingText } from './lag-text.ts';
import { stepGraph } from './step-graph.ts';
import type { FlowPart, JobCard, TaskRow } from './view.ts';

/** A queue is shown when it holds more than this many seconds of work. */
const PIPE_S = 0.5;
/** A pipe is full when its producer is backpressured for this share of the time. */
const FULL = 0.3;

export function jobCard(facts: JobFacts, at: number): JobCard {
  const { view, tasks } = facts;
  const isLive = !isResting(view.state);
  const backlog = backlogOf(facts);
  const dead = deadOf(facts);
  const steps = stepGraph(facts);
  const [flow = [], ...branches] = view.stages.length === 0 ? [] : rowsOf(facts, backlog, isLive);
  return {
    job: view.job,
    name: view.name,
    isLive,
    state: stateText(view, at),
    warning: warningOf(facts, backlog),
    says: sentences(
      isLive ? [...liveTexts(facts, backlog), ...watermarkTexts(view)] : endedTexts(view),
    ),
    dead,
    flow,
    ...(branches.length > 0 && { branches }),
    ...(steps !== null && { steps }),
    ...((steps?.hasViews || steps?.boxes.some(({ kind }) => kind === 'sql')) && { hasViews: true }),
    tasks: tasks.map(taskRow),
  };
}

function stateText({ state, submittedAt, startedAt, endedAt }: JobView, at: number): string {
  if (state === 'running') return `running for ${roughDuration(at - (startedAt ?? submittedAt))}`;
  return endedAt === null ? state : `${state} ${roughDuration(at - endedAt)} ago`;
}

function warningOf(facts: JobFacts, backlog: Backlog): string {
  const { state, reason, outages } = facts.view;
  const [dead, late] = [deadOf(facts), sumOfLate(lateOf(facts), 'dropped')];
  const texts: string[] = [];
  if (state === 'failed') texts.push(reason?.split('\n', 1)[0] ?? 'failed');
  else if (outages !== undefined) texts.push(...outages);
  else if (!isResting(state) && backlog.isBehind) {
    const how = backlog.isGrowing ? 'lag increasing' : 'catching up';
    texts.push(`${roughDuration(backlog.behindMs)} behind, ${how}`);
  }
  if (dead > 0) texts.push(`${humanCount(dead)} dead ${dead === 1 ? 'letter' : 'letters'}`);
  if (late > 0) texts.push(`${humanCount(late)} dropped as late`);
  return sentences(texts);
}

function liveTexts(facts: JobFacts, backlog: Backlog): string[] {
  const { view, spec } = facts;
  const [source] = view.stages;
  const isAtWork = view.state === 'running' || view.state === 'finishing';
  if (source === undefined || !isAtWork) return [];
  const limit = describeLimit(view.stages);
  const isFollowed = spec?.sources.some(({ follow }) => follow) ?? false;
  const pace =
    !isFollowed && source.wanted !== undefined
      ? `, rate-limited to ${humanRate(source.wanted)}`
      : '';
  // The warning has the lag of a job that is behind, and the reason for a pause.
  const isWarned = backlog.isBehind || view.outages !== undefined;
  const trailing = isWarned ? null : trailingText(facts, backlog);
  const lag = trailing === null ? [] : [trailing];
  if (limit !== null) return [...lag, ...leftTexts(backlog, ''), limit];
  if (isFollowed) return isWarned || trailing !== null ? lag : ['Keeping up with the source'];
  return leftTexts(backlog, pace);
}

function watermarkTexts({ watermark }: JobView): string[] {
  if (watermark === undefined) return [];
  const text = describeWatermark(watermark);
  return [text[0].toUpperCase() + text.slice(1)];
}

function leftTexts({ leftMs }: Backlog, pace: string): string[] {
  return leftMs === null ? [] : [`About ${roughDuration(leftMs)} remaining${pace}`];
}

function endedTexts({ stages }: JobView): string[] {
  const [taken, given] = [stages.at(0)?.counts.in, resultCount(stages)];
  if (taken === undefined || given === undefined) return [];
  return [
    `${humanCount(taken)} ${taken === 1 ? 'record' : 'records'} in, ${humanCount(given)} out`,
  ];
}

function sentences(texts: readonly string[]): string {
  return texts.map((text) => `${text.replace(/\.$/, '')}.`).join(' ');
}

/** Paths that together have each edge once. A stage is drawn in the first row that reaches it. */
function rowsOf(facts: JobFacts, backlog: Backlog, isLive: boolean): FlowPart[][] {
  const { view, spec } = facts;
  const { stages } = view;
  const hasDead = deadOf(facts) > 0;
  const limit = isLive ? limitOf(stages) : null;
  const sinks = spec ? sinksOf({ id: view.job, spec }) : [];
  const rows: FlowPart[][] = [[sourceEnd(stages[0], { spec, backlog, isLive })]];
  const drawn = new Set<number>();
  const extend = (row: FlowPart[], from: number): void => {
    const consumers = [...stages.keys()].filter((to) => inputStages(stages, to).includes(from));
    if (consumers.length === 0) {
      const file = sinks.find(({ stage }) => stage === from)?.sink.file ?? 'results';
      row.push(...sinkEnd(stages[from], file, isLive));
    }
    for (const [i, to] of consumers.entries()) {
      const selected = from === 0 ? selectedSources(spec, to) : null;
      const link: FlowPart = { kind: 'link', name: selected ?? stages[from].name };
      const own = i === 0 && selected === null ? row : [link];
      if (own !== row) rows.push(own);
      const [stage, isLimit] = [stages[to], limit?.stage === to];
      if (drawn.has(to)) {
        // A stage counts its inputs together, so its figures are on the pipe before its box.
        own.push(
          { kind: 'pipe', rate: '', waiting: '', isFull: false },
          { kind: 'link', name: stage.name },
        );
        continue;
      }
      drawn.add(to);
      own.push(
        pipe(stages, from, to, { isLimit, isLive }),
        cellOf(hasDead ? stage : withoutDead(stage), isLimit, isLive),
      );
      extend(own, to);
    }
  };
  extend(rows[0], 0);
  return rows;
}

/** The files that stage `stage` reads; null when it reads all sources. */
function selectedSources(spec: JobFacts['spec'], stage: number): string | null {
  if (!spec || spec.sources.length === 1) return null;
  const selected = spec.stages[stage - 1].sources;
  return selected?.map((source) => endName(spec.sources[source].file)).join(', ') ?? null;
}

function sinkEnd(writer: StageView, file: string, isLive: boolean): FlowPart[] {
  const out = recordsOut(writer.counts);
  const rate = isLive && writer.speed !== undefined ? outRate(writer) : '';
  const lines = [`${humanCount(out)} ${out === 1 ? 'result' : 'results'}`];
  return [
    { kind: 'pipe', rate, waiting: '', isFull: false },
    { kind: 'end', name: endName(file), lines, isBad: false },
  ];
}

/** For a stage whose dead letters were all retried. */
function withoutDead(stage: StageView): StageView {
  return { ...stage, counts: { ...stage.counts, dead: 0 } };
}

/** Results per second, estimated from the ratio of outputs to inputs. */
function outRate({ speed = 0, counts }: StageView): string {
  const { in: taken = 0, out = 0 } = counts;
  return humanRate(taken === 0 ? 0 : (speed * out) / taken);
}

interface SourceFacts {
  readonly spec: JobFacts['spec'];
  readonly backlog: Backlog;
  readonly isLive: boolean;
}

function sourceEnd(source: StageView, { spec, backlog, isLive }: SourceFacts): FlowPart {
  const names = spec?.sources.map(({ file }) => endName(file)) ?? ['source'];
  const name = names.length === 1 ? names[0] : `${names[0]} and ${names.length - 1} more`;
  const { bytes = 0, unread = 0, in: read = 0, unreadLog, unreadRecords, copying } = source.counts;
  if (isLive && copying !== undefined) {
    const lines = ['copying a snapshot', `${humanCount(copying)} so far`];
    return { kind: 'end', name, lines, isBad: false };
  }
  const isFollowed = spec?.sources.some(({ follow }) => follow) ?? false;
  let lag = `${shortCount(backlog.tuples)} unread`;
  if (unreadRecords !== undefined) lag = `consumer lag ${shortCount(unreadRecords)}`;
  else if (unreadLog !== undefined) lag = `${humanBytes(unreadLog)} of log unread`;
  const current = backlog.behindMs > 0 ? `${lagText(backlog.behindMs)} behind` : 'caught up';
  const lines = isFollowed
    ? [`${humanRate(source.wanted ?? 0)} arriving`, unread === 0 ? current : lag]
    : [
        `${humanPercent(bytes, bytes + unread)} of ${humanBytes(bytes + unread)}`,
        `${humanCount(read)} read`,
      ];
  return { kind: 'end', name, lines, isBad: isLive && backlog.isBehind };
}

/** The last part of a path. */
function endName(file: string): string {
  if (file === '-') return 'stdin or stdout';
  return file.replace(/\/+$/, '').split('/').at(-1) ?? file;
}

function pipe(
  stages: readonly StageView[],
  from: number,
  to: number,
  { isLimit, isLive }: { readonly isLimit: boolean; readonly isLive: boolean },
): FlowPart {
  const waiting = queuedFor(stages, to);
  const speed = stages[to].speed ?? 0;
  const isWorth = waiting > Math.max(1, speed * PIPE_S);
  const isFull = isLive && isWorth && (isLimit || (stages[from].time?.heldBack ?? 0) > FULL);
  return {
    kind: 'pipe',
    rate: isLive ? humanRate(speed) : '',
    waiting: isWorth ? `${shortCount(waiting)} queued` : '',
    isFull,
  };
}

function cellOf(stage: StageView, isLimit: boolean, isLive: boolean): FlowPart {
  const { name, sharing, tasks, counts, time } = stage;
  const cost = costOf(stage);
  const { working = 0, heldBack = 0, syncing = 0 } = isLive ? (time ?? {}) : {};
  const taken = counts.in === undefined ? '' : `${shortCount(recordsIn(counts))} in`;
  const shares = { working: percent(working), heldBack: percent(heldBack) };
  return {
    kind: 'stage',
    name,
    tasks: sharing ?? tasks,
    ...shares,
    says: isLive ? cellText({ working, heldBack, syncing }) : taken,
    cost: cost === null || !isLive ? '' : `${costText(cost)}/record`,
    dead: counts.dead ?? 0,
    isLimit,
  };
}

/** What it mostly does, beside waiting. */
function cellText(shares: Record<'working' | 'heldBack' | 'syncing', number>): string {
  const { working, heldBack, syncing } = shares;
  if (heldBack > 0.5) return `${percent(heldBack)}% backpressured`;
  if (syncing > 0.5) return `${percent(syncing)}% disk sync`;
  return `${percent(working)}% busy`;
}

function percent(share: number): number {
  return Math.round(share * 100);
}

/** `0.2 ms`, `13 ms`, `45 µs` */
function costText(ms: number): string {
  if (ms < 0.0995) return `${Math.max(1, Math.round(ms * 1000))} µs`;
  return ms < 9.95 ? `${ms.toFixed(1)} ms` : `${humanCount(ms)} ms`;
}

function taskRow(task: TaskView): TaskRow {
  const { stage, index, stageName, vm, pids, state, rate, busy = 0, epoch, counts } = task;
  return {
    stage,
    index,
    name: `${stageName}[${index}]`,
    node: vm?.replace(/#.*/, '') ?? '',
    pids: pids.join(', '),
    state,
    rate: humanRate(rate),
    works: `${percent(task.time?.working ?? busy)}%`,
    starts: epoch,
    taken: humanCount(recordsIn(counts)),
    dead: counts.dead ?? 0,
  };
}
