/**
 * The interface between the pool of operator processes and a wire protocol (`lines/` or `batch/`).
 *
 * The pool numbers inputs, starts processes, keeps answers in order and finds the input that
 * crashes an operator. Only the protocol knows how inputs and answers are encoded. A `Protocol`
 * serves all processes of a task, and a `ProtocolSession` serves one. A "dead" input is one that
 * has failed for good, and a "breach" is output that violates the protocol.
 */
import type { TextForm } from '../tuples/index.ts';
import type { BatchTags, InputFeedback } from './batch-tags.ts';
import type { Exit, OperatorProcess, ProcessOptions } from './operator-process.ts';
import type {
  CheckedCode,
  DeadInput,
  DetachedFailure,
  InputBatch,
  LastWords,
  MemoryLimits,
  NamedCount,
  OperatorCommand,
  ReleasedStates,
  SnapshotPart,
} from './types.ts';

export interface Protocol {
  /** Changes the limits of the running process, and of later ones. */
  limitMemory?(limits: MemoryLimits): void;
  /** Starts a process that speaks this protocol. */
  readonly command: OperatorCommand;
  /** How the texts of inputs and answers are written. */
  readonly form: TextForm;
  /** Whether a process reports that it has begun to read. No input is blamed for a crash before. */
  readonly saysBegin: boolean;
  /** Whether a process always flushes its answers, so that silence never means buffering. */
  readonly answersAtOnce: boolean;
  /** Dead inputs in a row after which the operator counts as broken. */
  readonly failuresMax: number;
  /** The placeholder answer for a dead input. */
  readonly noAnswer: Buffer;
  /** Skips `inputs` inputs from byte `from` of `text`, and returns the offset after them. */
  skip(text: Buffer, from: number, inputs: number, tags?: BatchTags): number;
  /** Inputs [from, until) of a batch whose inputs have no offsets; null if `skip` finds them. */
  cut?(batch: InputBatch, from: number, until: number): Buffer | null;
  /** Null if a crash may be blamed on an input of this batch. Otherwise, why not, for the error. */
  objection?(batch: Pick<InputBatch, 'tags' | 'count'>): string | null;
  /** The key of an input, for error messages. */
  keyOf(input: Buffer, tags?: BatchTags): string;
  /** Describes an input, for error messages. */
  quote(input: Buffer, tags?: BatchTags): string;
  /** Answers that a process wrote to its log by mistake; null when `log` has none. */
  answersIn(log: string): Breach | null;
  /** Starts a process, or gives one that has been started ahead. */
  start(options: Omit<ProcessOptions, 'command'>): OperatorProcess;
  /** The session of a fresh process. */
  open(process: ProcessInput): ProtocolSession;
}

/** Where a protocol writes to. */
export interface ProcessInput {
  write(...bytes: readonly Buffer[]): void;
  endInput(): void;
}

/** What a process wrote instead of an answer. */
export interface Breach {
  readonly line: string;
  readonly expected: string;
}

/** Why a stream cannot continue. `step` names the step, variable or file concerned, if there is one. */
export interface Refusal {
  readonly cause:
    | 'state'
    | 'source'
    | 'changed'
    | 'own-state'
    | 'retry'
    | 'grouping'
    | 'graph'
    | 'load'
    | 'spill'
    | 'types';
  readonly step: string;
  readonly reason: string;
  /** The advice to drop the step's state; empty where that would not help. */
  readonly orDrop: string;
  /** With the cause `types`, what a query asks for, as JSON (`job/wider-types.ts`). */
  readonly wider?: string;
}

/** The first breach of a process, and the answer (from 0) in which it happened. */
export interface AnswerBreach extends Breach {
  readonly answer: number;
  /** The line is longer than any answer may be. */
  readonly tooLong: boolean;
  /** Set if the process, or the engine, has declined to continue. */
  readonly refused?: Refusal;
}

/** The answers to consecutive inputs, and which of these inputs failed without a crash. */
export interface TakenAnswers {
  readonly answers: Uint8Array;
  /** See `ScannedAnswers`; only if they are known. */
  readonly lineLengths?: Uint32Array | undefined;
  /** `index` counts from the first answer. */
  readonly dead: readonly DeadInput[];
  readonly detached?: readonly DetachedFailure[];
  readonly feedback?: InputFeedback | undefined;
  /** The resulting changes of the operator's state, if it reports them. */
  readonly changes?: readonly Uint8Array[];
  readonly counted?: readonly NamedCount[];
  readonly hasOwnState?: boolean;
  readonly overheadMs?: number;
  /** See `BatchAnswer`. */
  readonly isContinued?: boolean;
}

/** The session of one process, as the protocol sees it. */
export interface ProtocolSession {
  /** The process has said that it begins to read. */
  readonly hasBegun: boolean;
  /** Complete answers since the process was started. */
  readonly answered: number;
  /** Rises with every sign that the process works on its inputs. */
  readonly progress: number;
  /** The deadline for a record does not apply, because the process is starting or runs a query. */
  readonly isDeadlinePaused?: boolean;
  readonly breach: AnswerBreach | null;
  /** The process has sent its final output. */
  readonly hasEnded?: boolean;
  /** After its final output, the process stays alive to run the code after `run()`. */
  readonly isKept?: boolean;
  /** Why the process exits so that another one repeats its uncommitted work. No input is to blame. */
  readonly rollback?: string | undefined;
  /** The process has written answers, or parts of one, that were not taken. */
  readonly hasOutput: boolean;
  send(text: Buffer, inputs: number, tags?: BatchTags): void;
  /** Has the process fail rather than import another version of these files, and report any others. */
  pin?(code: CheckedCode): void;
  /** Sends the process a part of a snapshot or changelog that an earlier process produced. */
  restore?(state: Buffer): void;
  /**
   * Resolves when the process has loaded all state that it was given; after the `last`, when it is
   * ready for input.
   */
  confirm?(last: boolean): Promise<void>;
  /** The next part of a snapshot of its state. An empty part ends the snapshot. */
  states?(mayExtend: boolean): Promise<SnapshotPart | null>;
  /** See `Operator.release`. */
  release?(shares: readonly (readonly number[])[]): Promise<ReleasedStates>;
  endInput(tags?: BatchTags): void;
  /** Reads what the process wrote. */
  push(chunk: Buffer): void;
  /** Answers the next `inputs` inputs as dropped, for a process that answers at the end of its input. */
  drop(inputs: number): void;
  /** The next `n` answers, which are complete. */
  take(n: number): TakenAnswers;
  /** Why the output of a process that ended is not complete; null when it is. */
  faultAtEnd(exit: Exit, log: string): string | null;
  /** What the process answered after the end of its input. */
  lastWords(): LastWords;
}
