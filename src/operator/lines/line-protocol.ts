/**
 * The line protocol (`src/manual/job-files.md`): tuples as `key: K` and `value: V`, answered one by one.
 */
import { present } from '../../core/index.ts';
import { AnswerScanner, type ScannedAnswers } from '../../tuples/index.ts';
import { type Exit, OperatorProcess } from '../operator-process.ts';
import { DEATHS_MAX } from '../poison-detector.ts';
import type {
  AnswerBreach,
  Breach,
  ProcessInput,
  Protocol,
  ProtocolSession,
  TakenAnswers,
} from '../protocol.ts';
import type { LastWords, OperatorPoolOptions } from '../types.ts';
import { lastOutputs } from './last-answer.ts';
import { allowReruns, takeDeaths } from './reruns.ts';
import { keyOf, quoteInput, skipInputs } from './tuple-lines.ts';

const FILTER = 'filter\n';
/** An answer in the log: the script wrote it to descriptor 1, past the shim. */
const ANSWER = /^(?:filter|forward\nkey: .*)$/m;
const EXPECTED = 'an answer (`filter`, or `forward` with a `key: ` and a `value: ` line)';
/** What `input()` of Python raises at the end of the input: a common way to leave a loop. */
const END_OF_FILE = /^EOFError: EOF when reading a line\s*$/m;

/** What a tuple behind the end of the input begins with. */
const TUPLE = /^(?:emit|forward|filter|key: .*)$/m;
/** Output behind the end of the input that is looked at for tuples. */
const SAID_MAX = 1024 * 1024;

/** @param crashLimit how often an input may kill its operator */
export function lineProtocol(options: OperatorPoolOptions, crashLimit: number): Protocol {
  const { command, mark } = allowReruns(options, crashLimit);
  return {
    command,
    form: 'pairs',
    saysBegin: command.shim,
    answersAtOnce: false,
    failuresMax: DEATHS_MAX,
    noAnswer: Buffer.from(FILTER),
    skip: skipInputs,
    keyOf,
    quote: quoteInput,
    answersIn,
    start: (process) => new OperatorProcess({ ...process, command }),
    open: (process) => new LineSession(process, mark, options.rebuild !== undefined),
  };
}

function answersIn(log: string): Breach | null {
  if (!ANSWER.test(log)) return null;
  const expected = 'an answer on sys.stdout (or `shim: false`)';
  return { line: 'its answers to file descriptor 1, which goes to the log,', expected };
}

class LineSession implements ProtocolSession {
  /** The shim says so on a descriptor of its own. */
  readonly hasBegun = false;
  readonly #process: ProcessInput;
  /** Begins the pair that reports an input which failed inside the process (`reruns.ts`). */
  readonly #mark: string;
  readonly #scanner = new AnswerScanner();
  #taken = 0;
  /** Its output behind the end of the input, when it had answered everything before; null until then. */
  #said: string | null = null;
  #hasAnswered = true;
  #isEnding = false;
  /** After the end of the input, any output is progress. */
  #lastChunks = 0;
  /** Whether its results come at the end: it has a state, and has told nothing of it. */
  #owesResults: boolean;

  constructor(process: ProcessInput, mark: string, hasState: boolean) {
    this.#process = process;
    this.#mark = mark;
    this.#owesResults = hasState;
  }

  get answered(): number {
    return this.#scanner.answered;
  }

  get progress(): number {
    return this.#scanner.answered + this.#lastChunks;
  }

  get hasOutput(): boolean {
    return this.#scanner.pendingBytes > 0;
  }

  get breach(): AnswerBreach | null {
    const { mismatch } = this.#scanner;
    if (mismatch === null || this.#isMereTalk) return null;
    return { ...mismatch, line: JSON.stringify(mismatch.line), expected: EXPECTED };
  }

  send(text: Buffer): void {
    this.#process.write(text);
  }

  endInput(): void {
    this.#isEnding = true;
    if (this.#hasAnswered) this.#said = '';
    this.#process.endInput();
  }

  push(chunk: Buffer): void {
    if (this.#said !== null && this.#said.length < SAID_MAX) this.#said += chunk.toString('latin1');
    if (this.#isEnding) this.#lastChunks += 1;
    this.#scanner.push(chunk);
  }

  /** Whether a script that has answered everything says goodbye, with `print('done')`, and gives no tuples. */
  get #isMereTalk(): boolean {
    return this.#said !== null && this.#said.length < SAID_MAX && !TUPLE.test(this.#said);
  }

  drop(inputs: number): void {
    this.#hasAnswered = false;
    this.#scanner.push(Buffer.from(FILTER.repeat(inputs)));
  }

  take(n: number): TakenAnswers {
    const { answers, lineLengths } = this.#next(n);
    if (answers.length > n * FILTER.length) this.#owesResults = false;
    const taken = this.#scanner.hasEmits ? takeDeaths(answers, this.#mark) : { answers, dead: [] };
    return taken.answers === answers ? { ...taken, lineLengths } : taken;
  }

  faultAtEnd(exit: Exit, log: string): string | null {
    const isQuiet = exit.signal === null && log.trim() === '';
    const hasLostNothing = this.#isMereTalk && isQuiet && !this.#owesResults;
    if (exit.code !== 0 && !END_OF_FILE.test(log) && !hasLostNothing) return exit.how;
    if (this.#isMereTalk) return null;
    return this.#scanner.end() ? null : 'ended its output in the middle of an answer';
  }

  lastWords(): LastWords {
    const { answers } = this.#next(this.#scanner.answered - this.#taken);
    const hasTalked = this.#isMereTalk && this.#said?.trim() !== '';
    return {
      outputs: lastOutputs(answers),
      failed: [],
      ...(hasTalked && { counted: [['talk', 1]] }),
    };
  }

  #next(n: number): ScannedAnswers {
    this.#taken += n;
    return present(this.#scanner.takeUpTo(this.#taken), 'only complete answers are taken');
  }
}
