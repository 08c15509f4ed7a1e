/**
 * What the process pool asks of a protocol.
 *
 * The pool numbers inputs, starts processes, keeps answers in order and finds the input that kills an
 * operator. How inputs and answers are written is known only in the folder of the protocol.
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
  NamedCount,
  OperatorCommand,
  ReleasedStates,
  SnapshotPart,
} from './types.ts';

/** How inputs are written, and how a process is spoken to. */
export interface Protocol {
  /** Starts a process that speaks this protocol. */
  readonly command: OperatorCommand;
  /** How the texts of inputs and answers are written. */
  readonly form: TextForm;
  /** True when a process says that it has begun to read; a death before that is its own fault. */
  readonly saysBegin: boolean;
  /** True when no answer waits in a buffer of the process: silence is never for want of a flush. */
  readonly answersAtOnce: boolean;
  /** Dead inputs in a row after which the operator counts as broken. */
  readonly failuresMax: number;
  /** The answer that stands for an input which was given up. */
  readonly noAnswer: Buffer;
  /** The offset behind `inputs` inputs of `text` that begin at `from`. */
  skip(text: Buffer, from: number, inputs: number, tags?: BatchTags): number;
  /** Inputs [from, until) of a batch whose inputs have no offsets; null if `skip` finds them. */
  cut?(batch: InputBatch, from: number, until: number): Buffer | null;
  /** What the process was handling and why it is not skipped, if no input of the batch that killed it may be blamed; otherwise null. */
  objection?(batch: Pick<InputBatch, 'tags' | 'count'>): string | null;
  /** The key of an input, for sentences. */
  keyOf(input: Buffer, tags?: BatchTags): string;
  /** An input, for sentences. */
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

/** Why a stream cannot continue. `step` names the step or variable concerned, if there is one. */
export interface Refusal {
  readonly cause:
    | 'state'
    | 'source'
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

/** Answers of consecutive inputs, and those of the inputs that failed inside the process. */
export interface TakenAnswers {
  readonly answers: Uint8Array;
  /** See `ScannedAnswers`; only if they are known. */
  readonly lineLengths?: Uint32Array | undefined;
  /** `index` counts from the first answer. */
  readonly dead: readonly DeadInput[];
  readonly detached?: readonly DetachedFailure[];
  readonly feedback?: InputFeedback | undefined;
  /** What they have changed in the operator's state, where it says so. */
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
  /** It is starting or working for a query, for which no record is to blame. */
  readonly isDeadlinePaused?: boolean;
  readonly breach: AnswerBreach | null;
  /** The input has ended and nothing more will be said: only the exit of the process is missing. */
  readonly hasEnded?: boolean;
  /** It does not exit then, but waits to run the code after `run()`. */
  readonly isKept?: boolean;
  /** Why the process exits so that another one repeats its uncommitted work. No input is to blame. */
  readonly rollback?: string | undefined;
  /** The process has written answers, or parts of one, that were not taken. */
  readonly hasOutput: boolean;
  send(text: Buffer, inputs: number, tags?: BatchTags): void;
  /** Has the process fail rather than import another version of these files, and report any others. */
  pin?(code: CheckedCode): void;
  /** Gives the process what an earlier one has said of its state. */
  restore?(state: Buffer): void;
  /** Resolves when the process has loaded all state that it was given; after the `last`, when it is ready for input. */
  confirm?(last: boolean): Promise<void>;
  /** The next part of a snapshot of its state, empty behind the last one. */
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
