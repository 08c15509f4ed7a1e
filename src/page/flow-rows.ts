/**
 * Builds the web UI's diagram of a job's stages, as rows of parts:
 *
 *   orders.csv --> [parse] --> [totals] --> totals.csv
 *   parse --> [alerts] --> alerts.jsonl
 *
 * A source or a sink is an `end`, a box is a `stage`, and an arrow is a `pipe` with a rate and a
 * queue. Each branch gets its own row. A `link` names a stage that is drawn in another row. The
 * "limit" is the stage that is the job's bottleneck.
 */
import {
  humanBytes,
  humanCount,
  humanPercent,
  humanRate,
  lagText,
  shortCount,
} from '../core/index.ts';
import { canHaveBottleneck } from '../health/index.ts';
import { allSinksOf, recordsIn, recordsOut } from '../job/index.ts';
import { costOf, inputStages, limitOf, queuedFor, type StageView } from '../leader/index.ts';
import type { JobFacts } from './facts.ts';
import type { FlowPart } from './view.ts';

/** A queue is shown when it holds more than this many seconds of work. */
const SHOWN_QUEUE_SECONDS = 0.5;
/** A pipe is full when its producer is backpressured for this share of the time. */
const BACKPRESSURED_SHARE = 0.3;

/** Walks the stages depth first from the sources. A stage is drawn in the first row to reach it. */
export function flowRows(facts: JobFacts, isLive: boolean): FlowPart[][] {
  const { view, spec, health } = facts;
  const { stages } = view;
  const hasDead = health.deadLetters > 0;
  const limit = canHaveBottleneck(health) ? limitOf(stages) : null;
  const sinks = spec ? allSinksOf({ id: view.job, spec }) : [];
  const rows: FlowPart[][] = [[sourceEnd(facts, isLive)]];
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
      const continuesRow = i === 0 && selected === null;
      const consumerRow = continuesRow ? row : [link];
      if (!continuesRow) rows.push(consumerRow);
      const stage = stages[to];
      const isLimit = limit?.stage === to;
      if (drawn.has(to)) {
        // A stage counts its inputs together, so its figures are on the pipe before its box.
        consumerRow.push(
          { kind: 'pipe', rate: '', waiting: '', isFull: false },
          { kind: 'link', name: stage.name },
        );
        continue;
      }
      drawn.add(to);
      consumerRow.push(
        pipe(stages, from, to, { isLimit, isLive }),
        stageBox(hasDead ? stage : withoutDead(stage), isLimit, isLive),
      );
      extend(consumerRow, to);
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
  // The counts of an unfinished job end with the process that ran it.
  const isKnown = isLive || writer.counts.out !== undefined;
  const lines = [`${humanCount(out)} ${out === 1 ? 'result' : 'results'}`];
  return [
    { kind: 'pipe', rate, waiting: '', isFull: false },
    { kind: 'end', name: endName(file), lines: isKnown ? lines : [], isBad: false },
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

function sourceEnd({ view, spec, health }: JobFacts, isLive: boolean): FlowPart {
  const [source] = view.stages;
  const names = spec?.sources.map(({ file }) => endName(file)) ?? ['source'];
  const name = names.length === 1 ? names[0] : `${names[0]} and ${names.length - 1} more`;
  const { bytes = 0, unread = 0, in: read = 0, copying } = source.counts;
  if (isLive && copying !== undefined) {
    const lines = ['copying a snapshot', `${humanCount(copying)} so far`];
    return { kind: 'end', name, lines, isBad: false };
  }
  // Nothing watches the source of a resting job, so its last figures say nothing about the backlog.
  if (view.isFollowed && !isLive)
    return { kind: 'end', name, lines: ['not being read'], isBad: false };
  const lines = view.isFollowed
    ? [
        `${humanRate(source.trend?.wanted ?? source.wanted ?? 0)} arriving`,
        sourceLagText({ view, health }),
      ]
    : [
        `${humanPercent(bytes, bytes + unread)} of ${humanBytes(bytes + unread)}`,
        `${humanCount(read)} read`,
      ];
  return { kind: 'end', name, lines, isBad: health.keepingUp.reason === 'behind' };
}

function sourceLagText({ view, health }: Pick<JobFacts, 'view' | 'health'>): string {
  const { unreadLog, unreadRecords } = view.stages[0].counts;
  if (health.keepingUp.reason === 'caught-up') return 'caught up';
  if (health.keepingUp.answer === 'unknown') return 'lag unknown';
  if (unreadRecords) return `consumer lag ${shortCount(unreadRecords)}`;
  if (unreadLog) return `${humanBytes(unreadLog)} of log unread`;
  if (view.lagMs) return `${lagText(view.lagMs)} behind`;
  const records = health.backlog?.records;
  if (records) return `${shortCount(records)} to process`;
  return view.lagMs === 0 ? 'no unread input' : 'lag unknown';
}

/** The last part of a path. */
export function endName(file: string): string {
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
  const showsQueue = waiting > Math.max(1, speed * SHOWN_QUEUE_SECONDS);
  const isBackpressured = (stages[from].time?.heldBack ?? 0) > BACKPRESSURED_SHARE;
  const isFull = isLive && showsQueue && (isLimit || isBackpressured);
  return {
    kind: 'pipe',
    rate: isLive ? humanRate(speed) : '',
    waiting: showsQueue ? `${shortCount(waiting)} queued` : '',
    isFull,
  };
}

function stageBox(stage: StageView, isLimit: boolean, isLive: boolean): FlowPart {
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
    says: isLive ? activityText({ working, heldBack, syncing }) : taken,
    cost: cost === null || !isLive ? '' : `${costText(cost)}/record`,
    dead: counts.dead ?? 0,
    isLimit,
  };
}

/** What a stage spends most of its time on, apart from waiting for input. */
function activityText(shares: Record<'working' | 'heldBack' | 'syncing', number>): string {
  const { working, heldBack, syncing } = shares;
  if (heldBack > 0.5) return `${percent(heldBack)}% backpressured`;
  if (syncing > 0.5) return `${percent(syncing)}% disk sync`;
  return `${percent(working)}% busy`;
}

function percent(share: number): number {
  return Math.round(share * 100);
}

/** For example, `45 µs`, `0.2 ms` or `13 ms`. The limits are where rounding gives 0.1 and 10. */
function costText(ms: number): string {
  if (ms < 0.0995) return `${Math.max(1, Math.round(ms * 1000))} µs`;
  return ms < 9.95 ? `${ms.toFixed(1)} ms` : `${humanCount(ms)} ms`;
}
