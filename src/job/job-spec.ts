/**
 * What a job is, once every default is filled in: a plain object that survives JSON and CBOR, is
 * kept in the control log and means the same on every node.
 *
 * J1. Nothing is optional: whoever reads a spec never asks what the default was.
 * J2. `sources[i]` has source number i for ever; tuple ids carry that number.
 * J3. Paths are kept as they were written. `baseDir` is the folder they are relative to, so that
 *     resuming from another working directory reads the same files and runs the same scripts.
 */

import { createHash } from 'node:crypto';
import { isAbsolute, join } from 'node:path';
import { canonicalJson } from './canonical-json.ts';
import type { FieldTypes } from './data-types.ts';
import type { JobCode } from './job-code.ts';
import type { StoredQuery } from './queries.ts';
import type { QuerySink } from './query-sink.ts';
import type { SlotOwner } from './slot-owner.ts';
import type { StagePart } from './stage-part.ts';
import type { Upload } from './uploads.ts';

/** What a stage does to a tuple; only `aggregate` keeps state. */
export type StageType = 'filter' | 'transform' | 'aggregate';

/**
 * How an operator is spoken to. `lines`: tuples, answered one by one. `text`: values as the lines of a Unix
 * filter. `batch`: records for a Python file that uses the package `rainstorm`. `none`: there is no operator; the
 * stage passes its input to a sink (`written-graph.ts`).
 */
export type StageProtocol = 'lines' | 'text' | 'batch' | 'none';

/**
 * Only in format-2 jobs: how a stage knows the times by which windows close. `own`: it gets all records. Where several tasks share the keys,
 * a stage in front of them, which is one task, has the times `given` to each record; the tasks have them `taken` from there.
 */
export type StageTimes = 'own' | 'given' | 'taken';

/** How a tuple becomes a line of the destination. */
export type SinkFormat = 'kv' | 'value' | 'tsv' | 'json' | 'csv' | 'parquet';

/** How the bytes of a source are cut into records. */
export type SourceFormat = 'lines' | 'csv' | 'tsv' | 'json';

/** `all`: every output, in the order of their commits. `last`: one line per key, the newest. */
export type SinkKeep = 'all' | 'last';

/** What a new run does with the results of an earlier one. */
export type SinkAgain = 'fail' | 'replace' | 'append' | 'new-files';

/** A field of a value: its place from 0, or its name (`geo.country` inside an object). */
export type FieldRef = number | string;

/** In the sink's `keyBy`: a field that no result has, so all share one key and the last of all is kept. */
export const NO_FIELD = '(none)';

/** Which outputs of a task are written into its log. */
export type OutputLogging = 'sample' | 'all' | 'none';

/** Of lines that keep their bytes, only `utf-16` is found out: whether they are that. */
export type FoundSetting = (typeof FOUND_SETTINGS)[number];
export const FOUND_SETTINGS = [
  'encoding',
  'utf-16',
  'delimiter',
  'decimal',
  'json-layout',
] as const;

/** A column whose values are in the names of `name=value` folders. */
export interface PartitionColumn {
  readonly name: string;
  readonly isInteger: boolean;
}

/** The value of such a column for one file. */
export interface PartitionField {
  readonly name: string;
  readonly value: string | null;
  /** True if `value` is the digits of an integer, which may be too large for a `number`. */
  readonly isInteger?: boolean;
}

/** What was said about the tables of a source that has several files: by it, each of them tells its own columns. */
export interface CsvOptions {
  /** false: the names of the columns were given, and hold for all */
  readonly header: 'auto' | boolean;
  readonly skip: 'auto' | number;
  /** whether numbers have a decimal comma, in whatever column */
  readonly comma: boolean;
  /** the Python file that reads them; null: another operator does */
  readonly stream: {
    readonly stage: string;
    /** columns that it cannot do without */
    readonly columns: readonly string[];
    /** whether a query names them, and leaves their decimals to be detected */
    readonly isQuery?: boolean | undefined;
  } | null;
}

/** The tag of a source or sink that is a URL; see `connectors/connector.ts`. */
export interface ConnectorSpec {
  readonly kind: string;
  /** As the user wrote them. Secrets are references. */
  readonly options: Readonly<Record<string, unknown>>;
  /** What the connector found at submission. */
  readonly checked?: unknown;
  readonly owner?: SlotOwner | undefined;
}

/** One file that tuples are read from. */
export interface SourceSpec {
  /** What `from` calls it in the job file. */
  readonly name?: string | undefined;
  /** A local path, `hydfs:NAME` or a URL, see `parseLocation`. */
  readonly file: string;
  readonly connector?: ConnectorSpec | undefined;
  /** Whether `file` stands for several files, a folder or a pattern; `auto` until somebody looked. */
  readonly pattern: 'auto' | boolean;
  /** Tuples a second from this file; 0 = as fast as the job takes them. */
  readonly rate: number;
  /** True: wait for more at the end of the file, until the job is stopped. */
  readonly follow: boolean;
  readonly format: SourceFormat;
  /** Between the fields of `csv`: one character, or that and a blank; `auto` until the file was looked at. */
  readonly delimiter: string;
  /** Whether the first record names the columns, or their names; `auto` until the file was looked at. */
  readonly header: 'auto' | boolean | readonly string[];
  /** A WHATWG label, or `bytes`: as they are; `auto` until the file was looked at. */
  readonly encoding: string;
  /** What stands before decimals, or the columns with a comma there; `auto` until the file was looked at. */
  readonly decimal: 'auto' | '.' | ',' | readonly FieldRef[];
  /** Lines in front of the first record; `auto` until the file was looked at. */
  readonly skip: 'auto' | number;
  /** Of `csv`: the character around fields, if it is not `"`; empty if they have none (`records/requoter.ts`). */
  readonly quote?: string | undefined;
  /** Of `csv`: the character that begins a line which is no row. */
  readonly comment?: string | undefined;
  /** Of Parquet files: the only fields that are read. */
  readonly columns?: readonly string[] | undefined;
  /** The types that it declared at submission: those of a row, also if its records are envelopes around rows. */
  readonly types?: FieldTypes | undefined;
  /** The columns whose values a sink or a query decodes by `types`, so that none may only look like its type. */
  readonly boundColumns?: readonly string[] | undefined;
  /** It follows a table, such as Spark's streaming output, whose files are complete once its log lists them, or Parquet files. */
  readonly hasCommitLog?: boolean | undefined;
  /** The columns of its table's primary key. */
  readonly key?: readonly string[] | undefined;
  /** Its Python reader wants `datetime`, `Decimal` and the like instead of their JSON forms. */
  readonly typed?: boolean | undefined;
  /** What its Python reader makes of a record that has fields: `csv()` rows, or `jsonl()` dictionaries. */
  readonly readAs?: 'rows' | 'dicts' | undefined;
  /**
   * Of files: positions in Parquet count rows, and CSV reaches Python as text. A source that continues from a savepoint
   * keeps the format of its position, which may be older than that of its job.
   */
  readonly dataFormat?: 4 | undefined;
  /** Where the source has several files: what each of them has to tell, because the first one was asked for it. */
  readonly found?: readonly FoundSetting[] | undefined;
  readonly said?: CsvOptions | undefined;
  /** The partition columns that its folder had at submission. */
  readonly partitions?: readonly PartitionColumn[] | undefined;
  /** Only in the settings for one file, which are not stored: the fields that its records get. */
  readonly fields?: readonly PartitionField[] | undefined;
  /** Whether a quote inside the quotes of a table has a backslash in front; found out from the file, or absent: each row shows it. */
  readonly escapes?: boolean | undefined;
  /** The file of a followed log when the job was accepted: its first attempt may come after a rotation. */
  readonly began?:
    | { readonly inode: number; readonly size: number; readonly modifiedMs: number }
    | undefined;
  /** Whether a row that repeats the header of a table is no record: several files were put together. */
  readonly skipsHeaders?: boolean | undefined;
  /** The fields of that row, where they are others than the names: blank, twice the same, or with blanks around them. */
  readonly headerRow?: readonly string[] | undefined;
  /** The written stage whose Python file declares this source; absent if the user listed it. */
  readonly declaredBy?: string | undefined;
  /**
   * Set when the source is read for event time: its blocks name their splits. `ticks`: they carry the wall clock too.
   * `inOrder`: complete files are still read one after the other, because a step depends on their order.
   */
  readonly splits?: { readonly ticks: boolean; readonly inOrder?: boolean | undefined } | undefined;
  /** It is followed as the table of a query, with or without a key (`connectors/files/saved-table.ts`). */
  readonly queriedAs?: 'rows' | 'keyed' | 'looked up' | undefined;
  /** A query names it without a format, and it was found to be a log (`records/text-kind.ts`). */
  readonly isLog?: boolean | undefined;
  /** Likewise, it was found to hold JSON whose rows are no objects (`records/json-values.ts`). */
  readonly hasValues?: boolean | undefined;
  /** A query reads `filename`, so each record of a folder gets that field. */
  readonly namesFiles?: boolean | undefined;
  /** A lookup table, of which `again: new-files` skips nothing. */
  readonly isReadWhole?: boolean | undefined;
  /** A lookup table that is read again on each update, and every `everyMs` (`connectors/lookup`). */
  readonly reload?: { readonly everyMs?: number | undefined } | undefined;
  /** Of a database table: the number of the source whose task reads it, which may be its own (`shared-sources.ts`). */
  readonly readBy?: number | undefined;
  /** It is followed, and the job rebuilds a query or replaces the rows of its table. Its first transaction lasts until it has caught up. */
  readonly isReread?: boolean | undefined;
  /** It had been read to its end when the job's savepoint was taken, and is not opened. */
  readonly isExhausted?: boolean | undefined;
  /** How many of its records precede the job's savepoint. They keep their numbers, but the job does not count them. */
  readonly recordsBefore?: number | undefined;
}

/** One operator and how it is run. */
export interface StageSpec {
  readonly name: string;
  readonly type: StageType;
  /** A script or executable, see `operatorCandidates`. */
  readonly run: string;
  readonly args: readonly string[];
  readonly tasks: number;
  /** How many tasks the stage may have while the job runs; less than `tasks` says no more than these. */
  readonly tasksMax: number;
  /** Operator subprocesses of each task; an aggregate has more than one only when it is a stream of the Python package. */
  readonly processes: number;
  /** How long one tuple may take before its operator counts as hung. */
  readonly deadlineMs: number;
  /** Fields of the value that become the key of each input; none: the key stays. */
  readonly keyBy: readonly FieldRef[];
  readonly protocol: StageProtocol;
  /** Whether a Python script is started through the shim. */
  readonly shim: boolean;
  /** Added to the operator's environment. */
  readonly env: Readonly<Record<string, string>>;
  /** Files and folders beside the script that it needs, relative to `baseDir`. */
  readonly files: readonly string[];
  /** The stages whose outputs this one gets, by name, or `source`; none: the one before it. */
  readonly from: readonly string[];
  /** The numbers of the sources that `source` stands for in `from`; absent: all of them. */
  readonly sources?: readonly number[] | undefined;
  /**
   * Whether the log of an aggregate has the changes of its state, instead of the inputs that a fresh process would
   * have to take in again. Decided when the job is accepted.
   */
  readonly logsState: boolean;
  /**
   * Whether keys of an aggregate can go to other tasks while the job runs, and their states with them. Decided when
   * the job is accepted.
   */
  readonly movesState: boolean;
  /** Decided when the job is accepted. */
  readonly times: StageTimes;
  /**
   * Whether windows without a word about late records stay open until the end of the input. Decided when the job is
   * accepted.
   */
  readonly anyOrder: boolean;
  /** The part of a Python file that the stage runs. Absent on a `batch` stage of a format-2 job. */
  readonly part?: StagePart | undefined;
}

/** Where the records of a stage without consumers go. */
export interface SinkSpec extends QuerySink {
  /** A local path, `hydfs:NAME` or a URL, see `parseLocation`. */
  readonly file: string;
  readonly connector?: ConnectorSpec | undefined;
  readonly format: SinkFormat;
  /** With `csv` and a Python stream: the fields of its results that are columns, below a header. */
  readonly columns: readonly string[];
  readonly keep: SinkKeep;
  /** Fields of the result that `keep: last` tells results by; none: the key of the tuple. */
  readonly keyBy: readonly FieldRef[];
  readonly again: SinkAgain;
  /** Its results apply the changes of a table. It has `keep: last`; without `keyBy`, it gets the table's key. */
  readonly apply?: boolean | undefined;
  /** With `apply` and no step in between: the source's own definitions of its columns. Set when the job is accepted. */
  readonly mirrored?: MirroredColumns | undefined;
  /** The job whose table this one continues after a savepoint (`connectors/sql/table-owner.ts`). */
  readonly ownedBy?: string | undefined;
  /** The jobs from which its first transaction may take the table. Without them, it takes the table from any when it starts. */
  readonly previousOwners?: readonly string[] | undefined;
  /** The sinks of the replaced job that add to tables without owning them. Its first transaction fences them. */
  readonly previousWriters?: readonly string[] | undefined;
  /** The number of the first of the sinks that commit together with it (`commit-groups.ts`). */
  readonly committedBy?: number | undefined;
  /** With `csv`: cells that a spreadsheet would run as formulas are written as text. */
  readonly spreadsheet?: boolean | undefined;
  /** For a folder: the fields whose values name its Hive partitions. */
  readonly partitionBy?: readonly string[] | undefined;
  /** With `parquet`: the declared types of columns, by name (`data-types.ts`). */
  readonly types?: Readonly<Record<string, string>> | undefined;
  /** The types of the columns of the job's sources, for a sink that stores types. Set when the job is accepted. */
  readonly sourceTypes?: Readonly<Record<string, string>> | undefined;
  /** With `parquet`, from data format 4 on: plain lists and objects may become lists and structs instead of JSON. */
  readonly infersNested?: boolean | undefined;
  /** With `sourceTypes`: no step replaces the records that reach this sink. */
  readonly keepsRecords?: boolean | undefined;
  /** Set when a job is accepted whose `csv` sink follows a Python stream, and for `parquet`. */
  readonly header?: SinkHeader | undefined;
  /** The earlier job whose HyDFS file this one continues after a savepoint. */
  readonly createdBy?: string | undefined;
  /** It continues results whose keys an earlier release stored as they were spelled. */
  readonly hasTextKeys?: boolean | undefined;
}

export interface MirroredColumns {
  /** In order, each with a built-in type of PostgreSQL such as `character varying(20)`. */
  readonly columns: readonly (readonly [name: string, type: string])[];
}

/** One of several sinks. */
export interface NamedSink extends SinkSpec {
  readonly name: string;
  /** The stage that writes it, which has no consumer and no other sink. */
  readonly stage: string;
}

/** How the columns of a CSV sink are derived from the results, which are logged as JSON. */
export interface SinkHeader {
  /** The columns that are known before the first result. */
  readonly columns: readonly string[];
  /** What a field does that is not among them. */
  readonly newFields: 'add' | 'ignore' | 'fail';
  /** The distinct headers of the input files, if there are several. */
  readonly inputHeaders?: readonly (readonly string[])[] | undefined;
}

/**
 * Whether stages that can change get more or fewer tasks by themselves: by marks, by how busy their tasks are, or
 * not; `advise` only says what would be done.
 */
export type AutoscaleSpec =
  | false
  | 'auto'
  | 'advise'
  | {
      /** Tuples a second for each task: below `low` there are too many, above `high` too few. */
      readonly low: number;
      readonly high: number;
      /** How long nothing is decided after a change, as `10s`. */
      readonly cooldown: string;
      /** Tasks of a stage at most. */
      readonly max: number;
    };

/** Tasks that a stage may have by itself when nobody says more. */
export const AUTOSCALE_TASKS_MAX = 8;

/** A whole job (J1). */
export interface JobSpec {
  readonly name: string;
  /** The folder of the job file (J3); absolute when the command line made it. */
  readonly baseDir: string;
  /** Further folders that scripts are looked for in, relative to `baseDir` unless absolute. */
  readonly operatorDirs: readonly string[];
  /** Files and folders that every operator needs, relative to `baseDir`. */
  readonly files: readonly string[];
  /** The Python packages of all operators: a requirements file, relative to `baseDir`; '' = none. */
  readonly requirements: string;
  /** `--env NAME`: variables whose values are never stored, but read wherever an operator starts. */
  readonly envFrom?: readonly string[] | undefined;
  /** What a source or destination without `hydfs:` names, see `clusterSpec`. */
  readonly names: 'local' | 'hydfs';
  readonly sources: readonly SourceSpec[];
  /** Tuples a second over all sources together; 0 = as fast as the job takes them. */
  readonly rate: number;
  readonly stages: readonly StageSpec[];
  /** The only sink, which the last stage writes. A job has this or `sinks`; read both with `sinksOf`. */
  readonly sink?: SinkSpec | undefined;
  /** Two or more sinks. */
  readonly sinks?: readonly NamedSink[] | undefined;
  readonly exactlyOnce: boolean;
  readonly logOutputs: OutputLogging;
  /** How long the logs of the ended job are kept. */
  readonly retentionMs: number;
  /** Only as it is submitted: the job manager stores it beside the spec (`freshness.ts`). */
  readonly freshnessMs?: number | undefined;
  readonly autoscale: AutoscaleSpec;
  /** `--source NAME=PATH`: replaces the paths of sources that Python files declare. */
  readonly sourcePaths?: Readonly<Record<string, string>> | undefined;
  /** The sources that are local files of the client of a cluster, set on submission. */
  readonly uploads?: readonly Upload[] | undefined;
  /** Late or failed records make the job fail when it ends. */
  readonly strict?: boolean | undefined;
  /** The version of the Python package that its streams need, set on submission; absent: any. */
  readonly pythonApi?: 2 | 3 | 4 | 5 | 6 | undefined;
  /** The version of DuckDB that its queries need, set on submission. */
  readonly sqlVersion?: string | undefined;
  /** The format of the job's logs and channels, set on submission; absent: format 3 or earlier. */
  readonly dataFormat?: 4 | undefined;
  /** Its SQL queries, set on submission. */
  readonly queries?: readonly StoredQuery[] | undefined;
  /** Set by the first update. */
  readonly code?: JobCode | undefined;
  /** The job of which this one is a new version (`job-manager/versions`). */
  readonly replaces?: string | undefined;
  /** Rises when the job must read its lookup tables again before it joins another record; absent means 0. */
  readonly tableGeneration?: number | undefined;
  /** What the job was started from, set on submission. `generation` counts the savepoints in its ancestry. */
  readonly savepoint?: { readonly id: string; readonly generation: number } | undefined;
}

/** A place to look for a stage's operator. */
export type OperatorCandidate =
  | { readonly kind: 'file'; readonly path: string }
  | { readonly kind: 'bundled'; readonly name: string }
  | { readonly kind: 'command'; readonly name: string };

/**
 * Where the operator `run` may be, first match wins. A text with a slash is a file relative to
 * `baseDir`. A bare name is looked for in `baseDir`, then in each of `operatorDirs`, then among the
 * bundled operators, then on the PATH.
 */
export function operatorCandidates(
  spec: Pick<JobSpec, 'baseDir' | 'operatorDirs'>,
  run: string,
): OperatorCandidate[] {
  const from = (dir: string): string => (isAbsolute(dir) ? dir : join(spec.baseDir, dir));
  if (isAbsolute(run)) return [{ kind: 'file', path: run }];
  if (run.includes('/')) return [{ kind: 'file', path: join(spec.baseDir, run) }];
  const files = [spec.baseDir, ...spec.operatorDirs.map(from)].map((dir): OperatorCandidate => {
    return { kind: 'file', path: join(dir, run) };
  });
  return [...files, { kind: 'bundled', name: run }, { kind: 'command', name: run }];
}

/**
 * A SHA-256 (hexadecimal) that two specs share exactly when they say the same, whatever the order
 * of their keys: this is how "the same command again" is recognised. A field that format 1 did not
 * have counts only when it says something, so jobs of that format keep their fingerprints. How
 * long logs are kept, and how fresh results are, changes nothing about what a job does.
 */
export function specFingerprint({ freshnessMs: _, ...spec }: JobSpec): string {
  return createHash('sha256')
    .update(canonicalJson(withoutDefaults({ ...spec, ...WRITTEN.job }, WRITTEN)))
    .digest('hex');
}

/**
 * `spec` as it is stored and sent to nodes: without the fields that say what `decodeJobSpec` fills in,
 * so that a node of format 1 takes every job that it can run.
 */
export function storedSpec(spec: JobSpec): Record<string, unknown> {
  return withoutDefaults(spec, STORED);
}

type Defaults = Readonly<
  Record<'job' | 'source' | 'stage' | 'sink', Readonly<Record<string, unknown>>>
>;

/** What the fields mean that format 1 did not have, when a stored job lacks them. */
export const STORED = {
  job: { retentionMs: 7 * 86_400_000 },
  source: {
    pattern: false,
    format: 'lines',
    delimiter: 'auto',
    header: 'auto',
    encoding: 'bytes',
    decimal: 'auto',
    skip: 0,
  },
  stage: {
    keyBy: [],
    from: [],
    tasksMax: 0,
    logsState: false,
    movesState: false,
    times: 'own',
    anyOrder: false,
  },
  sink: { columns: [], keep: 'all', keyBy: [], again: 'fail' },
} as const satisfies Defaults;

/** The same where a person leaves them out. */
export const WRITTEN = {
  ...STORED,
  source: { ...STORED.source, pattern: 'auto', encoding: 'auto', skip: 'auto' },
} as const satisfies Defaults;

function withoutDefaults(spec: JobSpec, defaults: Defaults): Record<string, unknown> {
  return {
    ...without(spec, defaults.job),
    sources: spec.sources.map((source) => without(source, defaults.source)),
    stages: spec.stages.map((stage) => without(stage, defaults.stage)),
    ...(spec.sink && { sink: without(spec.sink, defaults.sink) }),
    ...(spec.sinks && { sinks: spec.sinks.map((sink) => without(sink, defaults.sink)) }),
  };
}

function without(from: object, defaults: Readonly<Record<string, unknown>>): object {
  const says = ([key, value]: [string, unknown]): boolean =>
    !Object.hasOwn(defaults, key) || canonicalJson(value) !== canonicalJson(defaults[key]);
  return Object.fromEntries(Object.entries(from).filter(says));
}
