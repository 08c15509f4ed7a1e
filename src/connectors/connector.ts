/**
 * The interface that each connector implements, and `registry.ts` lists: the URLs and options of
 * one external system, and how to check, open and release its sources and sinks.
 *
 * *Submission* is when a job is first accepted. A *followed* source keeps reading new data. A
 * *mirror* is a sink that applies a table's changes to a copy of it. A *rebuild* computes a query's
 * results again in a new job.
 *
 * 1. A connector classifies its errors (`external/errors.ts`) and has no retry loop of its own. It
 *    wraps a request in `retrying`, or throws; the engine then closes the source or destination,
 *    backs off and opens it again.
 * 2. Options and the result of `check` are stored in the control log, so they are JSON and hold
 *    secrets only by reference (`external/secrets.ts`).
 * 3. Every command loads all connectors, so they load their client libraries only on demand
 *    (`external/library.ts`).
 */

import type * as z from 'zod';
import type { Clock, Fault, Logger } from '../core/index.ts';
import type {
  FieldTypes,
  JobPlan,
  JobWarning,
  MirroredColumns,
  SinkSpec,
  SourceSpec,
  StoredView,
} from '../job/index.ts';
import type { KernelPool } from '../kernels/index.ts';
import type { FunctionProcess } from '../operator/index.ts';
import type { ColumnMeanings } from './column-meaning.ts';
import type {
  BatchLimits,
  Destination,
  DestinationOptions,
  GroupDestination,
} from './destination.ts';
import type { PinnedCommit, PinnedTable, PinnedView, ViewToPin } from './pinned-rows.ts';
import type { RangeReader, RangeReaderOptions } from './ranges.ts';
import type { ContentsFound, SavedContents, SinkFingerprint } from './sink-contents.ts';
import type { Source, SourceOptions, SourcePosition } from './source.ts';
import type { SourceInput } from './source-input.ts';
import type { Login, ViewMethods } from './view-methods.ts';

export type { ColumnMeaning, ColumnMeanings } from './column-meaning.ts';

export interface Connector {
  /** The tag in stored jobs; it never changes. */
  readonly kind: string;
  /** Without the colon, such as `postgres` and `postgresql`. */
  readonly schemes: readonly string[];
  /** True if query parameters that are not among its options belong to the URL, as in HTTP. */
  readonly keepsQuery?: boolean;
  /**
   * Conventional variables that hold its secrets, such as `PGPASSWORD`. Operators do not get them.
   */
  readonly secretVariables?: readonly string[];
  /** Further such variables, which it reads only with certain options. */
  optionalSecretVariables?(options: unknown): readonly string[];
  /** Loads a large client library ahead of `check`, while the job's Python files are starting. */
  readonly preload?: () => unknown;
  /** For a system that can say what it is, so that a job can be given another address for it. */
  readonly identity?: Identity;
  readonly source?: SourceConnector;
  /** Takes the place of `source` for a view that the server computes. */
  readonly serverView?: SourceConnector;
  readonly sink?: SinkConnector;
}

/** Which parts of a URL only say how to reach a source or sink. Each side then needs `recognize`. */
export interface Identity {
  /** Cuts a URL without options in two. The subject, such as a topic, cannot be edited. */
  split(url: string): { readonly address: string; readonly subject: string };
  /** The options that belong to the address. */
  readonly addressOptions?: readonly string[];
  /** The editable options with which the server may refuse a connection. An update tries them first. */
  readonly loginOptions?: readonly string[];
}

/** What a server says about an edited address. `checked` takes the place of the stored one, and `reason` is a clause. */
export type Recognition<Checked> =
  | { readonly kind: 'same'; readonly checked: Checked }
  | { readonly kind: 'other'; readonly reason: string };

/** A source or sink as the user wrote it. */
export interface Endpoint<Options, Spec> {
  /** Without options. It has no password, so it may be shown. */
  readonly url: string;
  readonly options: Options;
  /**
   * The settings that files have too, such as `follow`, `format`, `keep`, `keyBy` and `columns`.
   */
  readonly spec: Spec;
}

export interface ConnectorContext<Options, Spec> extends Endpoint<Options, Spec> {
  /**
   * Names this source or sink of this job in the external system: 32 random hex digits, `_`, and a
   * few characters of `[a-z0-9]`. It survives crashes and resumption; `--restart` makes a new one.
   */
  readonly id: string;
  readonly jobName: string;
  /** The whole job, for what depends on its other sources and sinks. */
  readonly job?: Pick<JobPlan, 'id' | 'spec'>;
  /** True for a job on a cluster, whose tasks may run on any node. */
  readonly isOnCluster?: boolean;
  /** True in a dry run, which waits for no lock. */
  readonly isDryRun?: boolean | undefined;
  /** True during the checks of a job that rebuilds an earlier one. */
  readonly isRebuild?: boolean | undefined;
  /** True for the sink of a SQL query, whose types may widen while it runs. */
  readonly isOfQuery?: boolean;
  /**
   * Like `isOfQuery`, but also for a sink that appends the unchanged results of a query in a Python
   * file.
   */
  readonly takesQueryResults?: boolean;
  /** For a job with queries, the id of the savepoint that it has started from. */
  readonly restoredFrom?: string | undefined;
  /** What relative paths are relative to. */
  readonly baseDir: string;
  /** The environment of this node, for conventions such as `PGPASSWORD`. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  readonly log: Logger;
  /** Aborts when time is up or the attempt is over: destroy sockets, and fail pending calls. */
  readonly signal: AbortSignal;
  /**
   * Shows why a running task is waiting; null: it no longer is. `retrying` and `throttle` call it.
   */
  readonly waitsFor?: ((reason: Fault | null) => void) | undefined;
  /**
   * Call it when the server answers. A call outside of a task then gets more time
   * (`external/patience.ts`).
   */
  readonly onAnswer?: (() => void) | undefined;
  /** Calls with the same one may share connections until it aborts (`external/round.ts`). */
  readonly round?: AbortSignal | undefined;
  /** Shows a warning to the user, once for each topic. Only a running sink has it. */
  readonly warn?: ((warning: JobWarning) => Promise<void>) | undefined;
  /** Only a running sink has it. */
  readonly kernels?: KernelPool | undefined;
  /** Starts the Python file that declares this source or sink. Only tasks can do that. */
  readonly startScript?: (() => Promise<FunctionProcess>) | undefined;
  /** Starts a process for a plug-in, in the Python environment of this source or sink. */
  readonly startPlugin?: (() => Promise<FunctionProcess>) | undefined;
}

export interface CheckContext<Options, Spec> extends ConnectorContext<Options, Spec> {
  /** Prints a message when the job starts. */
  note(text: string): void;
}

/** The context after submission, with what `check` returned. */
export interface CheckedContext<Options, Spec, Checked> extends ConnectorContext<Options, Spec> {
  readonly checked: Checked;
}

/** What the source and the sink of a connector have in common. */
interface Side<Options, Spec, Checked> {
  /** A `z.strictObject`. Query parameters become numbers, booleans or lists where it needs them. */
  readonly options: z.ZodType<Options> & { readonly shape: object };
  /**
   * The options that an edit may change: each attempt reads them again, and no stored position, result of `check` or
   * repeated batch depends on them. An edit of any other is refused. `a.b` is a member of an option.
   */
  readonly editableOptions?: readonly string[];
  /**
   * The guarantee that `rainstorm plan` prints, such as `exactly-once for read_committed
   * consumers`. It is called first and does no I/O, so it also refuses a bad URL or combination of
   * settings.
   * @throws CONNECTOR_INVALID
   */
  guarantee(endpoint: Endpoint<Options, Spec>): string;
  /**
   * Connects once at submission, to fail early and to fix what must not change later, such as start
   * and end offsets. It should leave nothing behind, since the job may still be refused.
   */
  check(context: CheckContext<Options, Spec>): Promise<Checked>;
  /**
   * Whether an edited address leads to what `check` has found, so that the job's positions hold there.
   * @param before the same at its old address, which may be out of service
   */
  recognize?(
    context: CheckedContext<Options, Spec, Checked>,
    before: CheckedContext<Options, Spec, Checked>,
  ): Promise<Recognition<Checked>>;
  /** A key that is equal for all URLs of one table, in sources and sinks. Default: the URL. */
  target?(endpoint: { url: string; options: Options; checked: Checked }): string;
  /**
   * Removes what the job keeps in the external system for itself, such as a replication slot, but
   * never results. A source is released when its stream has ended, a sink when the job is
   * forgotten. It may be called more than once.
   */
  release?(context: CheckedContext<Options, Spec, Checked>): Promise<void>;
}

export type NamedSource<Options> = Endpoint<Options, SourceSpec> & { id: string; jobName: string };

export interface SavepointTerms {
  /** Why no savepoint can be taken at this position, and what to do. */
  readonly problem?: string;
  /**
   * What the job keeps in the external system and can only hand over by stopping, and a note on its
   * cost.
   */
  readonly handsOver?: { readonly what: string; readonly note: string; readonly position?: string };
}

/** What decides whether a table can be mirrored, and how. */
export interface MirrorFacts extends MirroredColumns {
  /** The columns that its changes lack. */
  readonly omitted: readonly string[];
  /** The columns whose old values come with an update or a deletion; null: all. */
  readonly identity: readonly string[] | null;
  /**
   * The columns of its unique indexes. Two rows may share a deferrable key in the middle of a
   * transaction.
   */
  readonly uniqueKeys: readonly UniqueKey[];
  /** Its `columns` have the engine's types, and not those of PostgreSQL. */
  readonly hasOwnTypes?: boolean;
}

interface UniqueKey {
  readonly columns: readonly string[];
  readonly isDeferrable: boolean;
}

export interface Download {
  readonly chunks: AsyncIterable<Uint8Array>;
  /**
   * After the last chunk: the encoding that the server declared, or null to keep the source's
   * setting.
   */
  encoding(): string | null;
}

/** What a source knows about its rows at submission. */
export interface DeclaredFields {
  readonly types: FieldTypes;
  /** The columns of the primary key. */
  readonly key?: readonly string[];
}

/** The columns that a schema in a registry gives a query. */
export interface RegisteredFields {
  readonly schemaId: number;
  readonly types: FieldTypes;
}

/** One of the sources that a single task reads together; see `groups`. */
export interface GroupMember<Options = unknown, Checked = unknown> {
  readonly context: CheckedContext<Options, SourceSpec, Checked>;
  readonly task: SourceOptions;
}

/** What source number `index` of a job has read. */
export interface SourceHistory extends Pick<SourceOptions, 'plan' | 'index' | 'fs'> {
  readonly position: SourcePosition | null;
}

/** How a system learns the delivered position. While the job runs, `Source.delivered` gets it. */
export interface Acknowledgements<Options, Checked> {
  /** False spares the job the tracking. */
  areWanted(source: NamedSource<Options>): boolean;
  /** Whether a new job starts at the acknowledged position, so that a missing one repeats records. */
  areStart(source: NamedSource<Options>): boolean;
  /**
   * Acknowledges `position` for a job that has ended or is suspended. It may be called more than once.
   * @param position null for the start of the job
   */
  send(
    context: CheckedContext<Options, SourceSpec, Checked>,
    position: SourcePosition | null,
  ): Promise<void>;
  /**
   * If `areStart`: what `check` has returned, corrected for what the system has forgotten since the previous run.
   * @param earlier a source of that run, which may read something else
   */
  continued(
    context: CheckContext<Options, SourceSpec> & { readonly checked: Checked },
    earlier: EarlierSource<Options, Checked>,
  ): Promise<Checked>;
}

export interface EarlierSource<Options, Checked> extends NamedSource<Options> {
  readonly checked: Checked;
  /** What it has acknowledged; null if nothing. */
  readonly position: SourcePosition | null;
}

export interface SourceConnector<Options = unknown, Checked = unknown>
  extends Side<Options, SourceSpec, Checked> {
  /** The types and the key of its records, or null if it declares none. Called after `check`. */
  declare?(context: CheckedContext<Options, SourceSpec, Checked>): Promise<DeclaredFields | null>;
  /**
   * For a source whose types may be incomplete: about `bytes` of its oldest records as lines, from
   * which a query infers types.
   */
  peek?(context: CheckedContext<Options, SourceSpec, Checked>, bytes: number): Promise<Uint8Array>;
  /** The URLs of the Hive partitions that it can skip (`sets/skipped-partitions.ts`). */
  partitionFolders?(context: CheckedContext<Options, SourceSpec, Checked>): Promise<string[]>;
  /** The columns of its schema in a registry, for a query; null without such a schema. */
  describe?(
    context: CheckedContext<Options, SourceSpec, Checked>,
  ): Promise<RegisteredFields | null>;
  /**
   * For a source that a query follows, before `check`: its methods if it is a view, or else
   * null.
   * @param followed the view as the job has followed it so far, in case it is missing now
   */
  view?(
    context: ConnectorContext<Options, SourceSpec>,
    followed?: StoredView,
  ): Promise<ViewMethods | null>;
  /**
   * For `verify --source`: takes a snapshot of these views, and stops the source at that commit.
   */
  pinCommit?(
    context: ConnectorContext<Options, SourceSpec>,
    views: readonly StoredView[],
  ): Promise<PinnedCommit>;
  /** The same for a view that the server refreshes. A string is why its table is stale. */
  pinView?(
    context: ConnectorContext<Options, SourceSpec>,
    wanted: ViewToPin,
  ): Promise<PinnedView | string>;
  /** For a system that keeps its own record of what a consumer has processed. */
  readonly acknowledgements?: Acknowledgements<Options, Checked>;
  /** Whether its records are in order only within each of several partitions. */
  isPartitioned?(checked: Checked): boolean;
  /** True if several tasks can share its records, because it has no transactions or snapshots. */
  readonly isDivisible?: boolean;
  /**
   * True if opening it without a position reads its present content, so that a lookup join can
   * reload it.
   */
  readonly canReread?: boolean;
  /**
   * True if a followed source has a present end, up to which a query can hold its results
   * (`reread-source.ts`).
   */
  readonly hasPresentEnd?: boolean;
  /**
   * For a followed source: whether its present content is all that a job needs to rebuild this one.
   */
  canRebuildFrom?(job: Pick<JobPlan, 'id' | 'spec'>, source: number): boolean;
  /**
   * For a followed table: why a new version needs its earlier changes, and not only a snapshot;
   * null if it does not.
   */
  needOfHistory?(job: Pick<JobPlan, 'id' | 'spec'>, source: number): string | null;
  /**
   * For a followed source that keeps its records for some time: which of them a new job would miss;
   * null if none.
   */
  lost?(
    context: CheckedContext<Options, SourceSpec, Checked>,
    history: SourceHistory,
  ): Promise<string | null>;
  /**
   * What `release` would remove, if keeping it costs the system something, and how to remove it.
   */
  retains?(context: NamedSource<Options>): string | null;
  /** What a savepoint involves, if the position alone is not enough for another job to continue. */
  savepoint?(context: NamedSource<Options>, position: SourcePosition | null): SavepointTerms;
  /**
   * Why a restored job cannot get what the savepoint hands over, and what to do; null if it can.
   */
  handoverProblem?(context: CheckedContext<Options, SourceSpec, Checked>): Promise<string | null>;
  /**
   * For a source of files: the first one, from which submission detects the encoding, delimiter and
   * header. Without it, or with null, each record is one line of UTF-8 (`external/route-lines.ts`).
   */
  sample?(context: CheckedContext<Options, SourceSpec, Checked>): Promise<SourceInput | null>;
  /**
   * For a source of several files, which stores their list as a folder does: their total size. It
   * is called before `check`, to find out whether the input is short, and may return null once the
   * bytes so far no longer `fit`.
   */
  size?(
    context: ConnectorContext<Options, SourceSpec>,
    fits: (bytes: number) => Promise<boolean>,
  ): Promise<number | null>;
  /**
   * True for a database table. Its rows have no order, so they never keep the input from being
   * short.
   */
  readonly isTable?: boolean;
  /**
   * Compares what `check` has found with what the job reads, once its queries are compiled.
   * @throws CONNECTOR_FAILED
   */
  checkUse?(
    source: Endpoint<Options, SourceSpec> & { readonly checked: Checked },
    job: Pick<JobPlan, 'id' | 'spec'>,
    index: number,
  ): void;
  /** For a source of changes: the facts about its table that mirrors need. */
  mirrorFacts?(checked: Checked): MirrorFacts | undefined;
  /** The columns that a query must treat specially, such as enums. */
  meanings?(checked: Checked): ColumnMeanings | undefined;
  /** For a query: the columns that the table declared `NOT NULL` at submission. */
  notNull?(checked: Checked): readonly string[] | undefined;
  /** True for a source that never ends by itself; it is followed without being told to. */
  isEndless?(options: Options): boolean;
  /**
   * True for a source that is one file. Submission stores its `download`, and `open` is not used.
   */
  isDownload?(options: Options): boolean;
  download?(context: CheckContext<Options, SourceSpec>): Promise<Download>;
  /**
   * For a database: a key for each of the job's checked sources of this connector. One task reads
   * those with equal keys (`job/shared-sources.ts`), and only the first of them is opened, released
   * and asked about savepoints.
   */
  groups?(sources: readonly (Endpoint<Options, SourceSpec> & { checked: Checked })[]): string[];
  /** @param others the rest of its group */
  open(
    context: CheckedContext<Options, SourceSpec, Checked>,
    task: SourceOptions,
    others?: readonly GroupMember<Options, Checked>[],
  ): Promise<Source>;
  /** For a source that can leave its backlog to its readers: opens it in one of them. */
  openRanges?(
    context: CheckedContext<Options, SourceSpec, Checked>,
    task: RangeReaderOptions,
  ): Promise<RangeReader>;
}

export interface SinkConnector<Options = unknown, Checked = unknown>
  extends Side<Options, SinkSpec, Checked> {
  /** True if it encodes files itself, and so can take `format: parquet`. */
  readonly writesFiles?: boolean;
  /** A file of an earlier run in this sink that a source of the same connector reads; null if there is none. */
  partReadBy?(
    context: CheckedContext<Options, SinkSpec, Checked>,
    source: { readonly url: string; readonly checked: unknown },
  ): Promise<string | null>;
  /**
   * Only for a sink that can be a mirror (`apply`): whether its check found rows that the snapshot
   * would delete.
   */
  hasRows?(checked: Checked): boolean;
  /**
   * For a sink that can be read back. Each method gives null if there is nothing that it can read.
   */
  readonly contents?: {
    /** The number of its rows; null if the user may not read them. */
    count?(context: CheckedContext<Options, SinkSpec, Checked>): Promise<number | null>;
    fingerprint(
      context: CheckedContext<Options, SinkSpec, Checked>,
    ): Promise<SinkFingerprint | null>;
    compare(
      context: CheckedContext<Options, SinkSpec, Checked>,
      saved: SavedContents,
    ): Promise<ContentsFound | null>;
  };
  /** For `verify --source`: takes a snapshot of a table that holds the rows of a followed view. */
  pinTable?(context: CheckedContext<Options, SinkSpec, Checked>): Promise<PinnedTable>;
  /** For a table into which the server could compute a view. It is called before `check`. */
  login?(context: ConnectorContext<Options, SinkSpec>): Promise<Login>;
  /**
   * Null if so many tasks may `open` it at once, each with an `id` and an output log of its own; otherwise the reason,
   * as a clause. Without it, the sink has one writer (`job/sink-writers.ts`).
   */
  whyOneWriter?(
    sink: Endpoint<Options, SinkSpec> & { readonly checked?: Checked },
    writers: number,
  ): string | null;
  /** Default: `DEFAULT_BATCH`. */
  batch?(endpoint: Endpoint<Options, SinkSpec>): BatchLimits;
  /**
   * Fences every lower epoch, then reads the progress.
   * @throws FENCED if a higher epoch has opened
   */
  open(
    context: CheckedContext<Options, SinkSpec, Checked>,
    writer: DestinationOptions,
  ): Promise<Destination>;
  /**
   * For a database, whose tables can commit together (`job/commit-groups.ts`). Its `batch` needs
   * `heldBytes`.
   */
  readonly group?: {
    /** Equal for the sinks that can share a connection. */
    database(sink: Endpoint<Options, SinkSpec> & { readonly checked: Checked }): string;
    open(sinks: readonly OpeningSink<Options, Checked>[]): Promise<GroupDestination>;
  };
}

export interface OpeningSink<Options = unknown, Checked = unknown> {
  readonly context: CheckedContext<Options, SinkSpec, Checked>;
  readonly writer: DestinationOptions;
}
