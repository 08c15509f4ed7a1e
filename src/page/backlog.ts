/** How far behind a job is, and how long it will take, from what its stages count. */
import { inputStages, queuedFor, type StageView, tuplesOfOne } from '../leader/index.ts';
import type { JobFacts } from './facts.ts';

/** A job that is less behind keeps up. */
const BEHIND_MS = 10_000;

export interface Backlog {
  /** Tuples of the source that have not passed all stages, those that were not read included. */
  readonly tuples: number;
  /** The source is followed, and what it gets waits for so long. */
  readonly behindMs: number;
  readonly isBehind: boolean;
  readonly isGrowing: boolean;
  /** Until all is done; null where that has no end, or nobody can tell. */
  readonly leftMs: number | null;
}

export function backlogOf({ view, spec }: JobFacts): Backlog {
  const { stages } = view;
  const source = stages.at(0);
  const isFollowed = spec?.sources.some(({ follow }) => follow) ?? false;
  const { in: read = 0, bytes = 0, unread = 0 } = source?.counts ?? {};
  const queues = queuesOf(stages, bytes === 0 ? 0 : (unread * read) / bytes);
  const tuples = Math.max(0, ...queues.map((queue) => queue.tuples));
  const speed = Math.min(...queues.map((queue) => queue.speed), Number.MAX_SAFE_INTEGER);
  const { wanted = 0 } = source ?? {};
  const behindMs = isFollowed && tuples > 0 ? (tuples * 1000) / Math.max(wanted, speed, 1) : 0;
  const waiting = queues.filter((queue) => queue.tuples > 0);
  const left = waiting.map((queue) => (queue.tuples * 1000) / queue.speed);
  return {
    tuples,
    behindMs,
    isBehind: behindMs > BEHIND_MS,
    isGrowing: wanted > speed * 1.05,
    leftMs: isFollowed || !left.every(Number.isFinite) ? null : Math.max(0, ...left),
  };
}

interface Queue {
  /** That have not passed the stage, in tuples of the source. */
  readonly tuples: number;
  /** What the stage takes a second. */
  readonly speed: number;
}

function queuesOf(stages: readonly StageView[], unread: number): Queue[] {
  const waiting = [unread];
  return stages.slice(1).map(({ speed = 0 }, i) => {
    const ofOne = tuplesOfOne(stages, i + 1) || 1;
    const upstream = Math.max(...inputStages(stages, i + 1).map((input) => waiting[input]));
    const tuples = upstream + queuedFor(stages, i + 1) / ofOne;
    waiting.push(tuples);
    return { tuples, speed: speed / ofOne };
  });
}
