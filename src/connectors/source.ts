/**
 * The interface through which a task reads any source, without knowing about files or offsets. Each
 * `take` returns one *step*. An *attempt* is one run of the task, and the next one resumes at a
 * logged position. A *split* is a part with its own order, such as a file or a Kafka partition.
 *
 *   const source = await openSource({ plan, index: 0, from: null, ... });
 *   const step = await source.take(0, 1000);        // records, cut and routed to their consumers
 *   await log(source.position);                     // the next attempt opens the source there
 *
 * 1. Records are numbered by the task, from 0. The same position and number give the same records,
 *    so a consumer can drop what it has taken before.
 * 2. Where that cannot be promised, `isReplayable` is false, and the task logs the records
 *    themselves before it sends them.
 * 3. For event time, the task logs the records of every source. With `ticks`, it also calls `take`
 *    once a second after `waiting`, without waiting for `arrived`.
 */
import type { Clock, Fault, Logger } from '../core/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import type { FieldTypes, JobPlan, JobWarning } from '../job/index.ts';
import type { KernelPool, RoutedBlock, TupleRoutes } from '../kernels/index.ts';
import type { FunctionProcess, PluginUse, PythonChannel } from '../operator/index.ts';
import type { TableVersion } from '../tuples/index.ts';
import type { TableCopy, ViewRefresh } from '../wire/index.ts';
import type { Splits } from './splits.ts';

/**
 * A position in a source: plain data that CBOR can encode, in a shape that the connector chooses.
 *
 * The engine reads it in only one case. A source that is not replayable may set `isPartial: true`
 * and list only some `places`. The next attempt then gets those of all positions since the last
 * full one.
 */
export type SourcePosition = object;

export interface RejectedRecord {
  /** Where it is, such as `orders/3@1234`. */
  readonly id: string;
  /** Only for a Kafka message; see `DeadLetterLine.offset`. */
  readonly offset?: string;
  readonly value: string;
  readonly reason: string;
}

export interface TransactionState {
  /** No transaction is open after the step. */
  readonly hasEnded: boolean;
  /** The step begins the first snapshot of a table that is mirrored. */
  readonly beginsSnapshot?: boolean;
  /** For a mirror: the types of the columns that were added or altered after submission. */
  readonly types?: FieldTypes | undefined;
  /** `types` lists every column, so a truncation can tell a table which ones to keep. */
  readonly hasAllTypes?: boolean | undefined;
  /** With `beginsSnapshot`: `types` are not those that the table had when the job was submitted. */
  readonly hasNewTypes?: boolean | undefined;
}

/** Records, as blocks for the tasks that consume them. */
export interface SourceRecords {
  readonly kind: 'records';
  readonly count: number;
  /** Their size in the source, after decompression. */
  readonly bytes: number;
  readonly blocks: readonly RoutedBlock[];
  /** for each field of each `keyBy`, how many records lacked it */
  readonly missing: readonly number[];
  /** the split that all of them are from, if the source has `splits` */
  readonly split?: string;
  /** For a lookup table that is reloaded, the version that the records belong to. */
  readonly table?: TableVersion;
  /** True for rows of a table's snapshot. They have no order, so none of them is late. */
  readonly isUnordered?: boolean;
  /** With the last of those rows: the size of the whole snapshot. */
  readonly snapshotBytes?: number;
  /**
   * Present if the records belong to transactions. Only the last of these may continue in the next
   * step.
   */
  readonly transaction?: TransactionState | undefined;
  /** What a connector has read but cannot turn into records. These become dead letters. */
  readonly rejected?: readonly RejectedRecord[];
  /** For a range, the consumer that has fetched its records. */
  readonly holder?: number | undefined;
  /** For a database, the same records by table, each with the state of its transaction. */
  readonly tables?: readonly TableRecords[];
}

/** The share of one source in a step of the task that reads it (`job/shared-sources.ts`). */
export interface TableRecords extends SourceRecords {
  readonly source: number;
  /** It has no further records, while other tables may have. */
  readonly isComplete?: boolean;
}

/** Consecutive steps as one. */
export function joinRecords(steps: readonly SourceRecords[]): SourceRecords {
  const sum = (of: (step: SourceRecords) => number): number =>
    steps.reduce((total, step) => total + of(step), 0);
  return {
    kind: 'records',
    count: sum(({ count }) => count),
    bytes: sum(({ bytes }) => bytes),
    blocks: steps.flatMap(({ blocks }) => blocks),
    missing: steps[0].missing.map((_, i) => sum(({ missing }) => missing[i])),
  };
}

export type SourceStep =
  | SourceRecords
  /** The source has nothing more for now. It calls `arrived` when there may be more. */
  | { readonly kind: 'waiting' }
  /**
   * Only a record that is still being written is left. The task may end the stream before it.
   * Otherwise the next `take` returns as much of it as there is.
   */
  | { readonly kind: 'unfinished' }
  | { readonly kind: 'end' };

/** Where a followed source ended at the wall time `at`. */
export interface SourceEnd {
  readonly at: number;
  /**
   * Whether all records before this end have been returned. It is called between two steps.
   * @param hasWaited a step that began after the end was found has just answered `waiting`
   */
  isReached(hasWaited: boolean): boolean;
  /**
   * A query's clock must get `at` itself, which may have a fraction, and not the whole second
   * before it.
   */
  readonly isExact?: boolean | undefined;
}

/** What a server has sent to a source, which keeps it until it is taken. */
export interface SourceIntake {
  /** Since the connection was opened. */
  readonly receivedBytes: number;
  readonly waitingBytes: number;
  /** The wall time at which the oldest waiting change was committed; absent if none is waiting. */
  readonly oldestCommitAt: number | undefined;
  /** A command such as `verify --source` is waiting for the results of the changes so far. */
  readonly isAwaited: boolean;
}

export interface Source {
  /** Its name in messages. */
  readonly name: string;
  /**
   * Whether an attempt that opens the source at an earlier position gets the same records again.
   */
  readonly isReplayable: boolean;
  /**
   * The state of its splits, which `open` and `take` keep current. It is set only if the spec asks
   * for `splits` and there are several. Any other source is a single split, which is *drained*, or
   * read to its present end, while `take` returns `waiting`.
   */
  readonly splits?: Splits | undefined;
  /** False while its server cannot be reached: no split counts as idle then. */
  readonly isReachable?: boolean;
  /**
   * It knows of no records that it has not given, although it has not said that it is idle. After
   * `waiting`, it then has no lag even if it is not `isReachable`.
   */
  readonly hasGivenAll?: boolean;
  /** True while a source that connects only as it reads has yet to hear from its server. */
  readonly isConnecting?: boolean;
  /**
   * The wall time at which it last asked for new splits and for more of the drained ones, and got
   * an answer; 0 before that. Silence is measured only up to this time. Absent if each `take`
   * looks.
   */
  readonly checkedAt?: number | undefined;
  /**
   * Set only if the source can be left unread for a while, without any effect on its records or its
   * server.
   */
  readonly intake?: SourceIntake | undefined;
  /** False while the stream must not be ended, because its reader needs more. */
  readonly canEnd?: boolean;
  /**
   * A file has been read up to a last line without a line end. After `prepareStop`, a `take`
   * decides on it.
   */
  readonly owesLastLine?: boolean;
  /** The stream is about to be ended for good. */
  prepareStop?(): void;
  /** For an external source: completes its work on the server, after its stream has ended. */
  finish?(): Promise<void>;
  /**
   * True if `position` is inside a transaction that the source has committed. The rest follows
   * without delay.
   */
  readonly isInTransaction?: boolean;
  /**
   * Whether it has given all that it had when it was opened. Absent if `unreadBytes` has to tell.
   */
  readonly isPastFirstEnd?: boolean | undefined;
  /** How many warnings it has raised in this attempt. */
  readonly warnings?: number;
  /** The position after the last record that was returned. */
  readonly position: SourcePosition;
  /** The bytes before `position`; an estimate for a compressed source. */
  readonly bytesRead: number;
  /** The bytes that are available after `position`; an estimate, like `bytesRead`. */
  unreadBytes(): Promise<number>;
  /**
   * Its end at `wall`, or at the latest earlier time that it knows; null if it cannot tell now
   * (`source-end.ts`).
   */
  findEnd?(wall: number): Promise<SourceEnd | null>;
  /** How many rows of a snapshot it has copied, while that copy keeps it from giving any. */
  readonly copying?: number | undefined;
  /** Each table of the copy that is under way, also those that are done or not begun. */
  readonly copies?: readonly TableCopy[] | undefined;
  /** The wall time of the oldest commit that it has yet to give; undefined if it knows of none. */
  readonly unreadSince?: number | undefined;
  /** The views that it has PostgreSQL refresh. */
  readonly views?: readonly ViewRefresh[] | undefined;
  /** How many records it has rejected since the job began. */
  readonly rejected?: number | undefined;
  /** How many records it has skipped since then, because they were deleted before it could read them. */
  readonly lost?: number | undefined;
  /** `unreadBytes` in records, for a source that knows it. */
  unreadRecords?(): Promise<number | undefined>;
  /**
   * For a source that is not replayable: every record before `position` is durable, and no attempt
   * will open the source before it. Called in order, with values that `position` had after a
   * `take`.
   */
  committed?(position: SourcePosition): void;
  /**
   * For a connector with `acknowledgements`: the results of all records before `position` have
   * reached every sink. A record that is a dead letter, or has only changed the job's durable state,
   * counts as delivered. Called in order, a few times a second at most, with committed positions or
   * that of `SourceOptions.from`. A job that follows no source never calls it, as it may start over.
   */
  delivered?(position: SourcePosition): void;
  /**
   * The next records, at most `most`, numbered from `first`. Not called again before it has
   * answered.
   */
  take(first: number, most: number): Promise<SourceStep>;
  /**
   * Verifies that the source was not replaced or changed while its records were read.
   * @throws SOURCE_CHANGED
   */
  confirm(): Promise<void>;
  close(): Promise<void>;
}

/** The tasks that consume a source, which can fetch its backlog for it (`ranges.ts`). */
export interface RangeReaders {
  /** How many reads may be pending or untaken at once; 0 while no reader can be asked. */
  readonly capacity: number;
  /** A shorter part of a file is not worth a request. */
  readonly rangeBytesMin: number;
  /** The size that ranges should have, if the readers spend much time on each, whatever its size. */
  readonly largeRangeBytes?: number | undefined;
  /**
   * Asks the reader with the least work. Null if it has failed.
   * @param signal aborts when the source will not take the range any more
   */
  read(wanted: object, signal: AbortSignal): Promise<OfferedRange | null>;
}

export interface OfferedRange {
  readonly report: object;
  /** Its records as a step, numbered from `first`. For one file of many, `source` is as in their ids. */
  step(first: number, source?: number): SourceRecords;
}

/** Opens a channel to a process of a plug-in, in the Python environment of a stage. */
export type PluginStarter = (
  job: Pick<JobPlan, 'id' | 'spec'>,
  stage: number,
  use: PluginUse,
) => Promise<PythonChannel>;

export interface SourceOptions {
  readonly plan: Pick<JobPlan, 'id' | 'spec'>;
  /** Which source of the job. */
  readonly index: number;
  readonly fs: FileSystem;
  readonly kernels: KernelPool;
  readonly clock: Clock;
  readonly log: Logger;
  /**
   * which consumers get a record; without `keyBy` its key is the name of the source and its number
   */
  readonly routes: TupleRoutes;
  /** The same for another source that this task reads. */
  readonly routesOf?: (source: number) => TupleRoutes;
  /** The position of an earlier attempt; null to start at the beginning. */
  readonly from: SourcePosition | null;
  /** Where an earlier attempt ended the stream; null if none has. */
  readonly until: SourcePosition | null;
  /** The epoch of the attempt. A caller that only inspects the source leaves it out. */
  readonly epoch?: number;
  /** This attempt has had the source open before, so the job has been running all along. */
  readonly isReopened?: boolean;
  /** The source calls this after `waiting`, when there may be more. */
  readonly arrived: () => void;
  /** Its consumer can read ranges of a local file itself (`text/local-ranges.ts`). */
  readonly sendsLocalRanges?: boolean;

  // The remaining options are for external systems.

  /** The environment that holds their secrets; by default, that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  readonly startScript?: ((stage: number) => Promise<FunctionProcess>) | undefined;
  readonly startPlugin?: PluginStarter | undefined;
  /** Aborts when the attempt is over. */
  readonly signal?: AbortSignal;
  /** Shows why the source is waiting; null: it no longer is. */
  readonly waitsFor?: ((reason: Fault | null) => void) | undefined;
  readonly warn?: (warning: JobWarning) => Promise<void>;
  /** Set if the job allows ranges. A connector that uses it needs `openRanges`. */
  readonly readers?: RangeReaders | undefined;
}
