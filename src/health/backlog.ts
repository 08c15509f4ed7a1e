/** How much input a job has left, and how long that will take, from what its stages count. */
import {
  backlogsOf,
  isResting,
  type JobView,
  type StageView,
  shownRate,
  tuplesOfOne,
} from '../leader/index.ts';

/** The backlog counts as growing if input arrives this many times as fast as it is processed, and vice versa. */
const GROWTH_FACTOR = 1.05;
/** A task that works for longer than this without finishing a record may be hanging. */
const STALLED_MS = 10_000;

export interface Backlog {
  /** Source records that have not passed all stages. */
  readonly records: number;
  /** Some of them are unread, and their number was estimated from their size. */
  readonly isEstimate: boolean;
  /** Records are waiting, and have lately arrived faster than they were processed; null until that is measured. */
  readonly isGrowing: boolean | null;
  /** Records are being processed now, and faster than they arrive. */
  readonly isShrinking: boolean;
  /** The estimated time to the end; null for a followed source, or if a stage stands still. */
  readonly remainingMs: number | null;
}

/** Null if a task has not been counted. Nothing watches the input of a job that is not running. */
export function backlogOf(view: JobView): Backlog | null {
  const { state, stages, absentTasks, isFollowed } = view;
  if (state === 'finished')
    return { records: 0, isEstimate: false, isGrowing: false, isShrinking: false, remainingMs: 0 };
  if (isResting(state) || stages.length === 0 || absentTasks?.uncounted) return null;
  // For each stage, its backlog and its speed, both in source records.
  const queues = backlogsOf(stages).map((records, i) => {
    const stage = stages[i + 1];
    const perRecord = tuplesOfOne(stages, i + 1) || 1;
    return {
      records: Math.floor(records),
      speed: (stage.trend?.speed ?? 0) / perRecord,
      recentSpeed: shownRate(stage) / perRecord,
      rate: stage.rate,
    };
  });
  const arriving = arrivalRate(stages[0]);
  const { unread = 0, unreadLog = 0, unreadRecords } = stages[0].counts;
  const waiting = queues.filter(({ records }) => records > 0);
  const slowest = Math.min(...waiting.map(({ recentSpeed }) => recentSpeed));
  const timesMs = waiting.map(({ records, speed }) => (records * 1000) / speed);
  const isDraining = waiting.length > 0 && stalledStage(view) === undefined;
  const isMoving = isDraining && waiting.some(({ rate }) => rate > 0);
  const hasEnd = !isFollowed && isDraining && timesMs.every(Number.isFinite);
  return {
    records: Math.max(0, ...waiting.map(({ records }) => records)),
    isEstimate: unread > unreadLog && unreadRecords === undefined,
    isGrowing: arriving === null ? null : arriving > slowest * GROWTH_FACTOR,
    isShrinking: isMoving && arriving !== null && slowest > arriving * GROWTH_FACTOR,
    remainingMs: hasEnd ? Math.round(Math.max(...timesMs)) : null,
  };
}

/** Records per second; null if that is not measured. The trend of sources that have ended is out of date. */
function arrivalRate({ done, tasks, trend }: StageView): number | null {
  return done === tasks ? 0 : (trend?.arriving ?? null);
}

/** The last stage after the sources in which a task works without finishing a record. */
export function stalledStage({ stages }: JobView): StageView | undefined {
  return stages.slice(1).findLast(({ trend }) => (trend?.stalledMs ?? 0) > STALLED_MS);
}

/** The source records that had not passed all stages at the latest report, also of a job that has ended. */
export function recordsLeft({ stages }: JobView): number {
  return Math.floor(Math.max(0, ...backlogsOf(stages)));
}
