/**
 * The counts that a task reports to the leader, and partly stores in its log. They form one flat
 * map of numbers, so a count for each stage or field has that number in its name, as in `sent2`.
 */
import type { NamedCount } from '../operator/index.ts';

/** Every log record repeats all counts, so the number of user-defined counters is limited. */
const COUNTERS_MAX = 50;
/** The longest name of a count that the control log can read back. */
const NAME_CHARS_MAX = 64;
/** How much of the end of a longer name is kept. */
const NAME_TAIL_CHARS = 20;

/**
 * `missing0` counts the output records that lacked the first field of a consumer's `keyBy`, and so
 * on. The fields of several consumer stages are numbered consecutively.
 */
export interface MissingCounts {
  readonly [name: `missing${number}`]: number;
}

/** The counters of a Python stream; see `NamedCount` for their names. */
export interface StreamCounts {
  readonly [name: `${string}.${'in' | 'out' | 'late' | 'silent'}` | `counted.${string}`]: number;
}

/**
 * `slots2`: the newest slot table of stage 2 that is in force at the task, when that is not the
 * first one.
 */
export interface SlotVersions {
  readonly [name: `slots${number}`]: number;
}

/** `sent2`: the records that a part with several outputs has sent to stage 2. */
export interface SentCounts {
  readonly [name: `sent${number}`]: number;
  /** `unacked2`: the records and markers of a source that stage 2 has not acknowledged; absent for none. */
  readonly [name: `unacked${number}`]: number;
}

/** `table2`: how many of a source task's records belong to source 2, which it reads too. */
export interface TableCounts {
  readonly [name: `table${number}`]: number;
}

/** Milliseconds of each `Doing`, since this attempt started. */
export type TimeCounts = { [D in Doing]: number };

/** What a task has done since the job began (durable counts) or since it started (the others). */
export interface TaskCounts
  extends MissingCounts,
    SentCounts,
    SlotVersions,
    StreamCounts,
    TableCounts,
    TimeCounts {
  /** input records whose effect is durable */
  in: number;
  /** output records */
  out: number;
  /** inputs that the outputs of their batch do not account for; users see `recordsFiltered` instead */
  filtered: number;
  /** inputs written to the dead letter file */
  dead: number;
  /** records that an external source or sink has rejected; they are dead letters too */
  rejected?: number;
  /** records that were deleted at their source before the task could read them, or read them again */
  lost?: number;
  /** results that an external sink has taken */
  delivered?: number;
  /** records that an external source has and that were not read */
  unreadRecords?: number;
  /** the part of `unread` that is a database's log, which also has the changes of other tables */
  unreadLog?: number;
  /** rows that a source has copied of a snapshot, until the copy is complete and it can read them */
  copying?: number;
  /** entries in the state of its Python steps, once the operator has reported them */
  stateKeys?: number;
  /** bytes of its newest state snapshot and of the log after it */
  stateBytes?: number;
  /** input records dropped as duplicates, since this attempt started */
  duplicates: number;
  /** output records sent more than once, since this attempt started */
  resent: number;
  /** operator process restarts, since this attempt started */
  restarts: number;
  /** source bytes read; 0 for other stages */
  bytes: number;
  /** source bytes available but not yet read; 0 for other stages */
  unread: number;
  /** milliseconds in which the operator had something to do, since this attempt started */
  busy: number;
}

/**
 * What a running task is doing:
 *
 *   working   its operator is busy, or its source is being read
 *   heldBack  it is backpressured by the next stage
 *   waiting   it has no input, or the next record is not due yet
 *   syncing   its results are being made durable
 */
export type Doing = 'working' | 'heldBack' | 'waiting' | 'syncing';

/** The counts that every log record carries, so that a successor continues from them. */
export interface DurableCounts extends MissingCounts, StreamCounts {
  readonly in: number;
  readonly out: number;
  readonly filtered: number;
  readonly dead: number;
  /** Records in the task's input log; absent while there is none. */
  readonly logged?: number;
  /** 1 while a query has more parts of a large flush; otherwise absent. */
  readonly postponed?: number;
}

export const noCounts: DurableCounts = { in: 0, out: 0, filtered: 0, dead: 0 };
export const noTime: TimeCounts = { working: 0, heldBack: 0, waiting: 0, syncing: 0 };

/** Adds `missing`, the number of records that lacked each key field, to `counts`. */
export function addMissing(counts: MissingCounts, missing: readonly number[]): MissingCounts {
  return Object.fromEntries(
    missing.map((tuples, i) => [`missing${i}`, (counts[`missing${i}`] ?? 0) + tuples]),
  );
}

/** Adds a stream's new counts to `counts`. Names beyond `COUNTERS_MAX` share one counter. */
export function addCounted(counts: StreamCounts, counted: readonly NamedCount[]): StreamCounts {
  const sums: Record<string, number> = {};
  const before: Readonly<Record<string, number>> = { ...counts };
  let room = counted.length === 0 ? 0 : COUNTERS_MAX - Object.keys(before).filter(isCounter).length;
  for (const [fullName, increase] of counted) {
    const name = shortened(fullName);
    const isNew = isCounter(name) && !(name in before) && !(name in sums);
    if (isNew) room -= 1;
    const key = isNew && room < 0 ? 'counted.other names' : name;
    const previous = sums[key] ?? before[key] ?? 0;
    sums[key] = Math.max(0, Math.round(previous + increase));
  }
  return sums;
}

/** Keeps both ends, which say what kind of count it is. */
function shortened(name: string): string {
  if (name.length <= NAME_CHARS_MAX) return name;
  const head = name.slice(0, NAME_CHARS_MAX - NAME_TAIL_CHARS - 1);
  return `${head}…${name.slice(-NAME_TAIL_CHARS)}`.toWellFormed();
}

function isCounter(name: string): boolean {
  return name.startsWith('counted.');
}

/** The initial counts of an attempt that resumes from `durable`. */
export function countsFrom(durable: DurableCounts): TaskCounts {
  const counts = { duplicates: 0, resent: 0, restarts: 0, bytes: 0, unread: 0, busy: 0 };
  return { ...durable, ...counts, ...noTime };
}
