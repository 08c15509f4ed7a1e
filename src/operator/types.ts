import type { Clock, Fault, Logger, Random } from '../core/index.ts';
import type { JobWarning, Resend, StageProtocol, StageTimes, StageType } from '../job/index.ts';
import type { LineOrigins, TextForm } from '../tuples/index.ts';
import type { PartOpening } from './batch/part-opening.ts';
import type { RecordsFormat } from './batch/records.ts';
import type { BatchTags, InputFeedback } from './batch-tags.ts';

/** How to start one operator; a plain value that can be sent to another node. */
export interface OperatorCommand {
  /** Program and arguments, absolute where it matters; never passes through a shell. */
  readonly argv: readonly string[];
  /**
   * `lines`: tuples, answered one by one. `text`: values as the lines of a Unix filter. `batch`: records for
   * a Python file that uses the package `rainstorm`.
   */
  readonly protocol: StageProtocol;
  /** Decides what the output lines of a `text` operator stand for. */
  readonly stage?: StageType;
  /** Its name among the operators that come with the program, if it is one. */
  readonly bundled?: string;
  readonly kind: 'python' | 'exec';
  /** True when the shim is in `argv` and reports on descriptor 3. */
  readonly shim: boolean;
  /** What sentences call it; by default the last part of the script's path. */
  readonly name?: string;
  /** The working directory; '' stands for a fresh private one per process. */
  readonly cwd: string;
  /** The script and what is beside it came with the job, from another machine. */
  readonly isBrought?: boolean;
  /** The whole environment of the process. */
  readonly env: Readonly<Record<string, string>>;
}

/** Some inputs, written in the form of their operator. */
export interface InputBatch {
  readonly text: Uint8Array;
  readonly count: number;
  readonly tags?: BatchTags | undefined;
  /** In a replay: how many of these inputs may raise because they did the first time. Default: all. */
  readonly failures?: number;
}

/** What an operator has said of its state, for a process that replaces another one. */
export interface KeptState {
  readonly state: Uint8Array;
}

/** What a new process is given. At a `barrier`, the next item is requested only once it has applied the earlier ones. */
export type RestoreItem = KeptState | InputBatch | { readonly barrier: true };

/** Where a record from another part was in its source. `line` is as in `BatchTags`. */
export interface SourcePosition {
  readonly input: number;
  readonly line: number;
  readonly offset: string | undefined;
}

/** An input that its operator could not answer. */
export interface DeadInput {
  /** Which input of its batch, from 0. */
  readonly index: number;
  /** What happened, in words: 'exited with 1', 'was killed by SIGSEGV', 'did not respond within 30 s'. */
  readonly reason: string;
  /** What the process wrote to stderr while it had this input alone; may be empty. */
  readonly trace: string;
  /** How many inputs right in front of it were no records, such as rows without text. */
  readonly blanks?: number;
  /** The process reported the failure and kept running. */
  readonly raised?: boolean;
  /** What to show instead of the input, if that is opaque. */
  readonly text?: string;
  /** The function that raised. */
  readonly step?: string | undefined;
  readonly source?: SourcePosition;
  /** An opaque line that retries what failed. */
  readonly retry?: string;
}

/**
 * What a stream has counted: `paid.in` and `paid.out` are the records that went into its step `paid` and came out,
 * `revenue.late` those that came too late for the windows of `revenue`, and `counted.no postcode` is a count of the user's.
 * `paid.silent` is there when the function of that step returns nothing, `talk` when a script of the line protocol ended with
 * words that are no tuple. `marks` are inputs that were no records: blank rows, markers and watermarks;
 * `sentMarks` are the watermarks among the outputs. `packed` and `sentPacked` are the rows that have no sequence number
 * of their own, because they came or left in a row group, and `unfiltered` are the inputs that only seem filtered for
 * that reason. `unmatched` is there once the number of results no longer tells how many inputs had one.
 * `awaited1` is there if a further row of the source 1, the table of a scheduled run, could match one of its records.
 * Each `warnings` entry carries its warning.
 */
export type NamedCount = readonly [name: string, by: number, warning?: JobWarning];

/** The answers of one batch, or of its beginning. */
export interface BatchAnswer {
  /** How many inputs are answered here, the dead included. */
  readonly count: number;
  /** Answers of exactly `count` inputs, in the form of the operator; a dead input has no output. */
  readonly answers: Uint8Array;
  /** See `ScannedAnswers`; only if they are known. */
  readonly lineLengths?: Uint32Array | undefined;
  /** In the form `values`. */
  readonly origins?: LineOrigins | undefined;
  readonly dead: readonly DeadInput[];
  readonly detached?: readonly DetachedFailure[];
  readonly feedback?: InputFeedback;
  /** What these inputs have changed in the operator's state; with `restore`. */
  readonly changes?: readonly Uint8Array[];
  /** The process keeps state in its own variables, which only a replay can recover. */
  readonly hasOwnState?: boolean;
  /** Time that the operator would have needed for fewer inputs as well. */
  readonly overheadMs?: number;
  /**
   * True if one answer covered these inputs and those of later batches. It must then commit together with the next
   * answer that has false here, which has the results and state changes. Absent if no process saw the inputs.
   */
  readonly isContinued?: boolean;
  /** A name may occur more than once. */
  readonly counted?: readonly NamedCount[];
  /** The answers of the inputs behind these; null when the batch has no more. */
  readonly rest: Promise<BatchAnswer> | null;
}

/** Some tuples that an operator gave after the end of its input. */
export interface LastOutputs {
  /** `count` tuples, in the form of the operator. */
  readonly answers: Uint8Array;
  readonly count: number;
}

export type Preview = (outputs: LastOutputs) => void;

/** A failure that belongs to no input of its answer: of a record that waited in a buffer, or of a derived value. */
export interface DetachedFailure {
  /** the record as that step saw it, shortened */
  readonly value: string;
  readonly reason: string;
  readonly trace: string;
  /** The function that raised. */
  readonly step?: string | undefined;
  readonly source?: SourcePosition;
  /** The source record that failed: its producer, and its number as in `BatchTags.line`. */
  readonly origin?: {
    readonly input: number;
    readonly line: number | null;
    readonly offset?: string | undefined;
    readonly layout?: Resend['layout'];
  };
  /** An opaque line that retries what failed. */
  readonly retry?: string;
}

/** What one process answered after the end of its input. */
export interface LastWords {
  /** In order; empty when it gave no tuple. */
  readonly outputs: readonly LastOutputs[];
  readonly failed: readonly DetachedFailure[];
  readonly counted?: readonly NamedCount[];
}

/** What an operator answered after the end of its input. */
export interface LastAnswer extends LastWords {
  /** False when a process was asked that lacks inputs which another one had answered. */
  readonly sawAll: boolean;
}

/**
 * The operator of one task, whatever protocol its processes speak.
 *
 * 1. Batches are answered in the order of `submit`. A slow one is answered in parts (`rest`).
 * 2. The first fault ends it: every open and later call is rejected with that fault.
 */
export interface Operator {
  /** How the texts of inputs and answers are written. */
  readonly form: TextForm;
  /** Tuples of the first batches, where a batch costs more than a tuple. */
  readonly firstTuples?: number;
  /** Whether it begins anew for each batch, which may take longer than the work. */
  readonly restartsPerBatch?: boolean;
  /** Resolves when input can be taken. */
  start(): Promise<void>;
  /** Queues a batch, whose text must not change until all of it is answered. */
  submit(batch: InputBatch): Promise<BatchAnswer>;
  /**
   * Waits for every answer, ends the input, and returns the answers that follow.
   * @param preview may get outputs as they arrive; those of a process that then dies are not returned
   */
  finish(tags?: BatchTags, preview?: Preview): Promise<LastAnswer>;
  /**
   * The next part of a snapshot of its state, made between two batches; empty behind the last part. Null when no
   * process can go on with it. With `restore`.
   * @param mayExtend the previous snapshot has been stored, so this one may be an increment of it
   */
  states?(mayExtend?: boolean): Promise<SnapshotPart | null>;
  /**
   * Gives up the states of the keys in some slots: the next part of them. Null when the process has died, which has not
   * given up anything then. With `restore`.
   * @param shares slots of keys, for each task that gets some
   */
  release?(shares: readonly (readonly number[])[]): Promise<ReleasedStates | null>;
  /**
   * Gives the operator states that came from another task, before any batch that is submitted later. They are in what
   * `restore` yields already: a process that is started from now on finds them there.
   */
  take?(states: Uint8Array): Promise<void>;
  /** Kills the processes, rejects open calls, waits until the processes are gone. Idempotent. */
  kill(): Promise<void>;
  /** Process ids of the live processes. */
  pids(): number[];
  /** How many processes were started again after a death. */
  readonly restarts: number;
}

export interface SnapshotPart {
  readonly data: Uint8Array;
  /** Present once keys have spilled to disk: how many bytes of `data` are copies of the spill files. */
  readonly spilled?: number | undefined;
  /** The snapshot is valid only after the parts of the previous one. */
  readonly isIncrement?: boolean;
}

/** States that an operator has given up. */
export interface ReleasedStates {
  /** Which of the shares they are of. */
  readonly share: number;
  /** As `restore` gives them to another process; empty behind the last ones. */
  readonly states: Uint8Array;
  /** What has changed by that. */
  readonly changes: Uint8Array;
}

/** Where an operator's stderr goes besides the tail kept in memory. */
export interface TaskLogSink {
  write(bytes: Uint8Array): void;
}

/** Events of the processes of a pool, for listings and logs. */
export type OperatorEvent =
  | { readonly kind: 'started'; readonly pid: number }
  | { readonly kind: 'exited'; readonly pid: number; readonly how: string }
  | { readonly kind: 'restarting'; readonly restarts: number; readonly why: string }
  | { readonly kind: 'dead-input'; readonly reason: string; readonly trace: string }
  | { readonly kind: 'failed'; readonly fault: Fault };

/** What one process may use, in bytes. */
export interface MemoryLimits {
  /** For the keys of Python steps. */
  readonly memory: number;
  readonly query?: {
    /** For DuckDB; a statement that exceeds it is repeated with `ceiling`. */
    readonly limit: number;
    readonly ceiling: number;
    /** For an error message: the node's memory, and how much of that a query never gets. */
    readonly node: number;
    readonly reserved: number;
  };
}

export interface OperatorPoolOptions {
  readonly command: OperatorCommand;
  /** How the records of a `batch` operator are written. Default: lines. */
  readonly records?: RecordsFormat;
  /** Whether all its inputs are the results of Python streams. */
  readonly followsStreams?: boolean;
  /** The part of a Python file that a `batch` operator runs. It replaces `records`. */
  readonly opening?: PartOpening | undefined;
  /** From `upgrade/times.ts`: which half of a windowed stream the operator runs. */
  readonly times?: StageTimes;
  /** Whether windows wait for the end of the input, where nothing is said about late records. */
  readonly anyOrder?: boolean;
  /** Keys that take more than `memory` bytes spill to nameless files in `folder`. With `restore`. */
  readonly spill?: MemoryLimits & { readonly folder: string };
  /** Called at the start. `limit` replaces the limits in `spill`, and the result is called at the end. */
  readonly joinBudget?: (limit: (limits: MemoryLimits) => void) => () => void;
  /** Asked when the kernel keeps killing a process. A shortage fails the operator, and no input is blamed. */
  readonly memoryShortage?: () => MemoryShortage | null;
  /** How many processes. An operator with state has one. Default 1. */
  readonly processes?: number;
  /** Longest time without a new complete answer while inputs wait. Default 60 s. */
  readonly deadlineMs?: number;
  /** Longest time from start to the first read, where the process reports it. Default 120 s. */
  readonly startDeadlineMs?: number;
  /** Bytes of unanswered input that one process is given. Default 8 MiB. */
  readonly maxInFlightBytes?: number;
  /** A file path, or a sink. Without it stderr is only kept as the tail in memory. */
  readonly log?: string | TaskLogSink;
  /** File that lists live process groups, for `reapOrphans`. */
  readonly groupsFile?: string;
  /** Makes the operator stateful: every input delivered so far (without the dead), in order. */
  readonly rebuild?: () => AsyncIterable<InputBatch>;
  /**
   * The same for an operator that says with each answer what has changed in its state: the parts of a snapshot, and
   * all changes since it was begun.
   */
  readonly restore?: () => AsyncIterable<RestoreItem>;
  /** Awaited whenever a process has loaded its script, before it gets any input. */
  readonly checkLoaded?: CodeCheck | undefined;
  /** Why state in a process's own variables must fail the operator; absent if it can be recovered. */
  readonly refusesOwnState?: string;
  /** Takes a process at its end if its file has code after `run()` (`batch/continuation.ts`). */
  readonly keep?: ((continuation: Continuation) => void) | undefined;
  /** How often an input may crash its operator before it is answered as dead. Default 3. */
  readonly crashLimit?: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Gets the reason while a step waits out an outage, and null afterwards. */
  readonly waitsFor?: (reason: Fault | null) => void;
  readonly onEvent?: (event: OperatorEvent) => void;
}

/** The code after `run()` in a Python file, in a process that waits to run it. */
export interface Continuation {
  /** Whether the process died before it was told to continue. */
  readonly isLost: boolean;
  /** Null until the code has ended. */
  readonly end: ContinuationEnd | null;
  /** Runs the code, unless it has been started already. `print` is given its stdout and stderr. */
  run(print: (chunk: Buffer) => void): Promise<ContinuationEnd>;
  /** Ends the process. One that still waits exits by itself, so that its files are flushed. */
  close(clock: Clock): Promise<void>;
}

/** How the code ended. */
export interface ContinuationEnd {
  /** Such as 'exited with 1'; null for exit code 0. */
  readonly how: string | null;
  /** The end of what the process printed, for a message. */
  readonly trace: string;
}

/** A script of a job, or a local module that it may import. */
export interface CodeFile {
  /** As the job records it. */
  readonly name: string;
  readonly path: string;
  readonly sha256: string;
  /** Wall time. */
  readonly savedAt: number;
}

export interface CheckedCode {
  readonly files: readonly CodeFile[];
  /** Takes the SHA-256 of further modules that the process has loaded, by their absolute path. */
  readonly report: (modules: Readonly<Record<string, string>>) => void;
}

/** Resolves with the files as they are now, or rejects if a process must not run them. */
export type CodeCheck = () => Promise<CheckedCode>;

/** Processes that need more memory than their nodes have, even if all their state spills. */
export interface MemoryShortage {
  readonly processes: number;
  readonly neededBytes: number;
  readonly nodeBytes: number;
}
