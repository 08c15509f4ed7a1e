import type { NamedCount } from '../operator/index.ts';

/** Each record of a log repeats all counts, so a script has only so many of its own. */
const COUNTERS_MAX = 50;
/** The longest name of a count that the control log can read back. */
const NAME_CHARS_MAX = 64;

/**
 * `missing0`: output tuples that lacked the first field of a consumer's `keyBy`, and so on; the fields of several
 * consumer stages are counted one behind the other.
 */
export interface MissingCounts {
  readonly [name: `missing${number}`]: number;
}

/** What a stream has counted; `NamedCount` says how it is called. */
export interface StreamCounts {
  readonly [name: `${string}.${'in' | 'out' | 'late' | 'silent'}` | `counted.${string}`]: number;
}

/** `slots2`: the newest slot table of stage 2 that is in force at the task, when that is not the first one. */
export interface SlotVersions {
  readonly [name: `slots${number}`]: number;
}

/** `sent2`: the records that a part with several outputs has sent to stage 2. */
export interface SentCounts {
  readonly [name: `sent${number}`]: number;
}

/** Milliseconds of each `Doing`, since this attempt started. */
export type TimeCounts = { [D in Doing]: number };

/** What a task has done since the job began (durable counts) or since it started (the others). */
export interface TaskCounts
  extends MissingCounts,
    SentCounts,
    SlotVersions,
    StreamCounts,
    TimeCounts {
  /** input tuples whose effect is durable */
  in: number;
  /** output tuples */
  out: number;
  /** inputs answered with no output */
  filtered: number;
  /** inputs written to the dead letter file */
  dead: number;
  /** records that an external source or sink has rejected; they are dead letters too */
  rejected?: number;
  /** results that an external sink has taken */
  delivered?: number;
  /** records that an external source has and that were not read */
  unreadRecords?: number;
  /** entries in the state of its Python steps, once the operator has reported them */
  stateKeys?: number;
  /** bytes of its newest state snapshot and of the log after it */
  stateBytes?: number;
  /** input tuples dropped because they had been taken before, since this attempt started */
  duplicates: number;
  /** output tuples sent more than once, since this attempt started */
  resent: number;
  /** operator processes started again, since this attempt started */
  restarts: number;
  /** source bytes read; 0 for other stages */
  bytes: number;
  /** source bytes that are there and were not read; 0 for other stages */
  unread: number;
  /** milliseconds in which the operator had something to do, since this attempt started */
  busy: number;
}

/**
 * What a running task does:
 *
 *   working   its operator has something to do; a source is read
 *   heldBack  the next stage has to take more first
 *   waiting   there is nothing to take, or it is not due yet
 *   syncing   what it has done is being made durable
 */
export type Doing = 'working' | 'heldBack' | 'waiting' | 'syncing';

/** The counts that every log record carries, so that a successor goes on from them. */
export interface DurableCounts extends MissingCounts, StreamCounts {
  readonly in: number;
  readonly out: number;
  readonly filtered: number;
  readonly dead: number;
  /** Records in the task's input log; absent while there is none. */
  readonly logged?: number;
}

export const noCounts: DurableCounts = { in: 0, out: 0, filtered: 0, dead: 0 };
export const noTime: TimeCounts = { working: 0, heldBack: 0, waiting: 0, syncing: 0 };

/** `counts` after tuples that lacked their key's fields so often, field by field. */
export function addMissing(counts: MissingCounts, missing: readonly number[]): MissingCounts {
  return Object.fromEntries(
    missing.map((tuples, i) => [`missing${i}`, (counts[`missing${i}`] ?? 0) + tuples]),
  );
}

/** `counts` after what a stream has counted since. Names that a script makes without end are counted together. */
export function addCounted(counts: StreamCounts, counted: readonly NamedCount[]): StreamCounts {
  const sums: Record<string, number> = {};
  const before: Readonly<Record<string, number>> = { ...counts };
  let room = counted.length === 0 ? 0 : COUNTERS_MAX - Object.keys(before).filter(isCounter).length;
  for (const [whole, by] of counted) {
    const name = shortened(whole);
    const isNew = isCounter(name) && !(name in before) && !(name in sums);
    if (isNew) room -= 1;
    const known = isNew && room < 0 ? 'counted.other names' : name;
    sums[known] = Math.max(0, Math.round((sums[known] ?? before[known] ?? 0) + by));
  }
  return sums;
}

/** Keeps both ends, which say what kind of count it is. */
function shortened(name: string): string {
  if (name.length <= NAME_CHARS_MAX) return name;
  return `${name.slice(0, NAME_CHARS_MAX - 21)}…${name.slice(-20)}`.toWellFormed();
}

function isCounter(name: string): boolean {
  return name.startsWith('counted.');
}

/** Counts of an attempt that goes on from `durable`. */
export function countsFrom(durable: DurableCounts): TaskCounts {
  const counts = { duplicates: 0, resent: 0, restarts: 0, bytes: 0, unread: 0, busy: 0 };
  return { ...durable, ...counts, ...noTime };
}
