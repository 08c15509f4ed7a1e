/**
 * What a job is, once every default is filled in: a plain object that survives JSON and CBOR, is
 * kept in the control log and means the same on every node.
 *
 * J1. Nothing is optional: whoever reads a spec never asks what the default was.
 * J2. `sources[i]` has source number i for ever; tuple ids carry that number.
 * J3. Paths are kept as they were written. `baseDir` is the folder they are relative to, so that
 *     resuming from another working directory reads the same files and runs the same scripts.
 */

import { isAbsolute, join } from 'node:path';
import type { FieldRef, NamedSink, SinkSpec, SourceSpec } from './endpoint-specs.ts';
import type { JobCode } from './job-code.ts';
import type { StoredQuery } from './queries.ts';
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

/** Which outputs of a task are written into its log. */
export type OutputLogging = 'sample' | 'all' | 'none';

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
