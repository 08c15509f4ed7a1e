/**
 * Monotonic counters of the work done on this node, by job and stage.
 *
 * An *attempt* is one run of a task. It inherits the counts of earlier attempts from its log. Those
 * were counted on the nodes that did the work, so only its own increments are added here.
 */
import { type JobSpec, lateCounts, sumOfLate } from '../job/index.ts';
import type { TaskCounts } from './counts.ts';

/** How long a job's totals are kept after its last task has left this node. */
const KEPT_MS = 3_600_000;

const counted = [
  'in',
  'out',
  'filtered',
  'dead',
  'restarts',
  // The milliseconds that tasks have spent in each state:
  'working',
  'heldBack',
  'waiting',
  'syncing',
] as const satisfies readonly (keyof TaskCounts)[];

type Late = { dropped: number; handled: number };
type Totals = { [N in (typeof counted)[number]]: number };

export interface StageTotals extends Readonly<Totals> {
  /** Names of the job and of its stage. */
  readonly job: string;
  readonly stage: string;
  /** Late records by outcome; absent from earlier releases. */
  readonly late?: Readonly<Late>;
}

interface Progress {
  readonly before: TaskCounts;
  readonly counts: TaskCounts;
  readonly now: number;
  /** The job and the stage's number, which determine whether late records are handled. */
  readonly spec: JobSpec | null;
  readonly number: number;
}

interface Kept {
  readonly job: string;
  readonly stage: string;
  readonly totals: Totals;
  readonly late: Late;
  updatedAt: number;
}

export class WorkTotals {
  readonly #stages = new Map<string, Kept>();

  /** Adds the difference between `counts` and `before`, both from the same attempt. */
  add(
    { job, stage }: Pick<StageTotals, 'job' | 'stage'>,
    { before, counts, now, spec, number }: Progress,
  ): void {
    const key = JSON.stringify([job, stage]);
    const kept = this.#stages.get(key) ?? {
      job,
      stage,
      totals: zeros(),
      late: { dropped: 0, handled: 0 },
      updatedAt: now,
    };
    this.#stages.set(key, kept);
    kept.updatedAt = now;
    for (const name of counted)
      kept.totals[name] += Math.max(0, recordCount(counts, name) - recordCount(before, name));
    const lateBefore = lateCounts(spec, number, before);
    const lateNow = lateCounts(spec, number, counts);
    for (const outcome of ['dropped', 'handled'] as const) {
      const increase = sumOfLate(lateNow, outcome) - sumOfLate(lateBefore, outcome);
      kept.late[outcome] += Math.max(0, increase);
    }
  }

  /** Forgets the stages that have expired, and returns the totals of the others. */
  all(now: number): readonly StageTotals[] {
    for (const [key, { updatedAt }] of this.#stages) {
      if (now - updatedAt > KEPT_MS) this.#stages.delete(key);
    }
    return [...this.#stages.values()].map(({ job, stage, totals, late }) => ({
      job,
      stage,
      ...totals,
      late: { ...late },
    }));
  }
}

/** A task counts messages, but not every message is one record. These counts give the difference. */
interface Corrections {
  /** The messages received and sent that are not records, such as watermarks. */
  readonly marks?: number;
  readonly sentMarks?: number;
  /** A Parquet row group is one message. These are its further rows, received and sent. */
  readonly packed?: number;
  readonly sentPacked?: number;
  /** The inputs that only seem filtered, because their results left in a row group. */
  readonly unfiltered?: number;
  /** The boundaries of transactions that a pass-through stage has dropped. */
  readonly boundaries?: number;
}

/** The count `name` in records instead of messages. Rejected records are dead letters too. */
export function recordCount(
  counts: TaskCounts & Corrections,
  name: (typeof counted)[number],
): number {
  if (name === 'dead') return counts.dead + (counts.rejected ?? 0);
  if (name === 'in') return counts.in - (counts.marks ?? 0) + (counts.packed ?? 0);
  if (name === 'out') return counts.out - (counts.sentMarks ?? 0) + (counts.sentPacked ?? 0);
  if (name === 'filtered')
    return counts.filtered - (counts.unfiltered ?? 0) - (counts.boundaries ?? 0);
  return counts[name];
}

function zeros(): Totals {
  return {
    in: 0,
    out: 0,
    filtered: 0,
    dead: 0,
    restarts: 0,
    working: 0,
    heldBack: 0,
    waiting: 0,
    syncing: 0,
  };
}
