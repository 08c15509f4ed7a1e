/**
 * Runs any Unix filter, such as `grep` or `jq`, as an operator. The program is started for each
 * batch, gets its values as lines on stdin, and its stdout is the answer.
 *
 *   T1  A batch and its output commit together, so one run never spans two batches. The exception
 *       is a stage of type `filter`, whose output lines can be matched with their inputs.
 *   T2  An aggregate is run once, after the end of its input, over all inputs that took effect.
 *       Until then it has no process that could die.
 *   T3  When a run fails, its batch is split and run again: around the line that the error names,
 *       as jq's does, or else in halves. An input that fails again on its own becomes a dead
 *       letter. Many of those in a row mean that the program is wrong, and fail the operator.
 *   T4  Answers are handed over in the order of `submit`.
 */
import { type Fault, fault, isFault } from '../../core/index.ts';
import { BLOCK_TUPLES_MAX } from '../../tuples/index.ts';
import { operatorName } from '../command/resolve-operator.ts';
import { DEATHS_MAX, DeathRun } from '../poison-detector.ts';
import { GroupsFile } from '../process-groups.ts';
import { quoteTrace } from '../stderr-tail.ts';
import { TaskLog } from '../task-log.ts';
import type {
  BatchAnswer,
  DeadInput,
  InputBatch,
  LastAnswer,
  Operator,
  OperatorPoolOptions,
} from '../types.ts';
import {
  bufferOf,
  cutBatch,
  joinParts,
  keepInputs,
  lastLines,
  lineNamedIn,
  noLines,
  type OutputLines,
  spreadLines,
} from './lines.ts';
import { type Ended, ProgramRun } from './program-run.ts';
import { isUsualExit } from './programs.ts';

/** One run has at most this much input when it may span batches (T1). */
const RUN_BYTES = 4 * 1024 * 1024;
const DEADLINE_MS = 60_000;
/** The input that failed is among this many lines up to the one that the error names. */
const SUSPECT_LINES = 2;
/** How often a run may be killed by a signal before its input is suspected. */
const TRIES = 3;
/** Exit codes of shells for "cannot be run". */
const NOT_RUN = [126, 127];
/** Advice for a script that exits with 1 and prints no error. */
const NOTHING_FOUND =
  ' without an error message; if the script uses `grep`, which exits with 1 when nothing matches, write `grep ... || [ $? = 1 ]`';
/** Characters of a line that an error message shows. */
const SHOWN_MAX = 200;

/** A submitted batch, with the promise of its answer. */
interface Ticket extends InputBatch {
  /** How many inputs came before. */
  readonly place: number;
  readonly resolve: (answer: BatchAnswer) => void;
  readonly reject: (error: unknown) => void;
}

type Input = AsyncIterable<InputBatch> | readonly InputBatch[];

interface BatchResult extends OutputLines {
  readonly dead: readonly DeadInput[];
}

export class TextOperator implements Operator {
  readonly form = 'values';
  readonly firstTuples = BLOCK_TUPLES_MAX;
  readonly restartsPerBatch = true;
  readonly #options: OperatorPoolOptions;
  readonly #groups: GroupsFile;
  readonly #ownLog: TaskLog | null;
  readonly #runs = new Set<ProgramRun>();
  readonly #deaths = new DeathRun(DEATHS_MAX);
  /** Inputs of an aggregate, where the task does not keep them. */
  readonly #kept: InputBatch[] = [];
  #queue: Ticket[] = [];
  #activeRuns = 0;
  #inputCount = 0;
  /** False once an error has named a line that turned out to be fine. */
  #trustsLineNumbers = true;
  #failures = 0;
  #lastAnswer: Promise<unknown> = Promise.resolve();
  /** Why the operator takes no more input: it has failed or was closed. */
  #refusal: Fault | null = null;

  constructor(options: OperatorPoolOptions) {
    this.#options = options;
    this.#groups = new GroupsFile(options.groupsFile);
    const { log, clock, logger } = options;
    this.#ownLog = typeof log === 'string' ? new TaskLog({ path: log, clock, logger }) : null;
  }

  get restarts(): number {
    return this.#failures;
  }

  pids(): number[] {
    return [...this.#runs].map(({ pid }) => pid);
  }

  async start(): Promise<void> {}

  submit(batch: InputBatch): Promise<BatchAnswer> {
    if (this.#refusal !== null) return Promise.reject(this.#refusal);
    const { promise, resolve, reject } = Promise.withResolvers<BatchAnswer>();
    const place = this.#inputCount;
    this.#inputCount += batch.count;
    this.#queue.push({ ...batch, place, resolve, reject });
    this.#dispatch();
    // answers are delivered in `submit` order (T4)
    const answer = Promise.all([promise, this.#lastAnswer]).then(([own]) => own);
    this.#lastAnswer = answer.catch(() => {});
    return answer;
  }

  /** @throws the fault that ended the operator; OPERATOR_TEXT_FAILED */
  async finish(): Promise<LastAnswer> {
    await this.#lastAnswer;
    if (this.#refusal !== null) throw this.#refusal;
    const isAggregate = this.#options.command.stage === 'aggregate';
    const answers = isAggregate ? await this.#runAggregate() : Buffer.alloc(0);
    await this.kill();
    return { outputs: lastLines(answers), failed: [], sawAll: true };
  }

  async kill(): Promise<void> {
    this.#end(fault('OPERATOR_CLOSED', { operator: operatorName(this.#options.command) }));
    await Promise.all([...this.#runs].map(({ ended }) => ended));
    this.#ownLog?.close();
  }

  #end(reason: Fault): void {
    this.#refusal ??= reason;
    for (const run of this.#runs) run.kill();
    for (const { reject } of this.#queue.splice(0)) reject(this.#refusal);
  }

  // --- batches

  #dispatch(): void {
    while (this.#queue.length > 0 && this.#activeRuns < (this.#options.processes ?? 1)) {
      const tickets = this.#take();
      this.#activeRuns += 1;
      this.#answer(tickets)
        .catch((error: unknown) => {
          if (isFault(error)) this.#fail(error);
          for (const { reject } of tickets) reject(this.#refusal ?? error);
        })
        .finally(() => {
          this.#activeRuns -= 1;
          this.#dispatch();
        });
    }
  }

  /** The batches of the next run (T1). */
  #take(): Ticket[] {
    let count = 1;
    let bytes = this.#queue[0].text.length;
    if (this.#options.command.stage === 'filter') {
      while (count < this.#queue.length && bytes + this.#queue[count].text.length <= RUN_BYTES) {
        bytes += this.#queue[count].text.length;
        count += 1;
      }
    }
    return this.#queue.splice(0, count);
  }

  async #answer(tickets: readonly Ticket[]): Promise<void> {
    const together = tickets.length > 1 ? await this.#filterTogether(tickets) : null;
    for (const [i, ticket] of tickets.entries()) {
      const result = together?.[i] ?? (await this.#runBatch(ticket, ticket.place));
      ticket.resolve({ ...result, count: ticket.count, rest: null });
    }
  }

  /** Null when the run failed: then each batch is run alone. */
  async #filterTogether(tickets: readonly Ticket[]): Promise<BatchResult[] | null> {
    const ended = await this.#run(() => tickets);
    return this.#hasSucceeded(ended) ? this.#keptOf(tickets, ended.output) : null;
  }

  /**
   * Runs a batch. If that fails, splits it until the inputs that fail alone are found (T3).
   * @param isSuspect a run that had this input has failed before
   */
  async #runBatch(batch: InputBatch, place: number, isSuspect = false): Promise<BatchResult> {
    if (this.#options.command.stage === 'aggregate') {
      if (this.#options.rebuild === undefined)
        this.#kept.push({ text: Buffer.from(batch.text), count: batch.count });
      // an aggregate runs only after the end of its input (T2)
      return { ...noLines(), dead: [] };
    }
    const ended = await this.#run(() => [batch]);
    if (this.#hasSucceeded(ended)) return this.#translate(batch, ended.output);
    if (batch.count > 1) return this.#runInParts(batch, place, ended);
    return isSuspect ? this.#markDead(batch, place, ended) : this.#runBatch(batch, place, true);
  }

  async #runInParts(batch: InputBatch, place: number, { trace }: Ended): Promise<BatchResult> {
    const named =
      this.#trustsLineNumbers && batch.count > SUSPECT_LINES ? lineNamedIn(trace) : null;
    const isNamed = named !== null && named <= batch.count + 1;
    const cuts = isNamed
      ? [Math.max(0, named - SUSPECT_LINES), named]
      : [Math.floor(batch.count / 2)];
    const parts: (OutputLines & { readonly count: number })[] = [];
    const dead: DeadInput[] = [];
    let before = 0;
    for (const part of cutBatch(batch, cuts)) {
      const result = await this.#runBatch(part, place + before, true);
      const isNamedPart = isNamed && before === cuts[0];
      if (isNamedPart && result.dead.length === 0) this.#trustsLineNumbers = false;
      parts.push({ ...result, count: part.count });
      for (const each of result.dead) dead.push({ ...each, index: each.index + before });
      before += part.count;
    }
    return { ...joinParts(parts), dead };
  }

  #translate(batch: InputBatch, output: Buffer): BatchResult {
    if (this.#options.command.stage === 'filter') return this.#keptOf([batch], output)[0];
    return { ...spreadLines(output, batch.count), dead: [] };
  }

  /** Divides the output of a filter among its batches. A line that matches none of their inputs fails it. */
  #keptOf(batches: readonly InputBatch[], output: Buffer): BatchResult[] {
    const results: BatchResult[] = [];
    let rest = output;
    for (const batch of batches) {
      const kept = keepInputs(batch, rest);
      results.push({ ...kept, dead: [] });
      rest = rest.subarray(kept.answers.length);
    }
    if (rest.length === 0) return results;
    const operator = operatorName(this.#options.command);
    const line = rest.toString('utf8', 0, Math.min(rest.indexOf('\n'), SHOWN_MAX));
    throw fault('OPERATOR_CHANGES_LINES', { operator, line: JSON.stringify(line) });
  }

  #markDead(batch: InputBatch, place: number, { how, trace, exit }: Ended): BatchResult {
    const reason = exit.code === 1 && trace.trim() === '' ? how + NOTHING_FOUND : how;
    const dead = { index: 0, reason, trace };
    this.#options.onEvent?.({ kind: 'dead-input', reason, trace });
    const first = this.#deaths.add(place, dead, () => {
      const value = bufferOf(batch.text).toString('utf8', 0, SHOWN_MAX).trimEnd();
      return `the line ${JSON.stringify(value)}`;
    });
    if (first !== null) {
      const operator = operatorName(this.#options.command);
      throw fault('OPERATOR_CRASHES_ALWAYS', { operator, ...first });
    }
    return { ...noLines(), dead: [dead] };
  }

  #fail(error: Fault): void {
    if (this.#refusal !== null) return;
    this.#end(error);
    this.#options.onEvent?.({ kind: 'failed', fault: error });
  }

  // --- the end of an aggregate

  /** Runs an aggregate once, after the end of its input, over all accepted inputs (T2). */
  async #runAggregate(): Promise<Buffer> {
    const { rebuild, command } = this.#options;
    const ended = await this.#run(() => rebuild?.() ?? this.#kept);
    if (this.#hasSucceeded(ended)) return ended.output;
    const { how } = ended;
    const trace = quoteTrace(ended.trace);
    const failure = fault('OPERATOR_TEXT_FAILED', { operator: operatorName(command), how, trace });
    this.#fail(failure);
    throw failure;
  }

  // --- runs

  /**
   * Runs the program to its end; again when it was killed by a signal, which need not be the fault
   * of its input.
   */
  async #run(inputOf: () => Input): Promise<Ended> {
    for (let tries = 1; ; tries++) {
      const ended = await this.#runOnce(inputOf());
      if (this.#hasSucceeded(ended)) return ended;
      this.#failures += 1;
      this.#options.onEvent?.({ kind: 'restarting', restarts: this.#failures, why: ended.how });
      const wasKilledFromOutside = ended.exit.signal !== null && !ended.exit.stopped;
      if (!wasKilledFromOutside || tries === TRIES) return ended;
    }
  }

  async #runOnce(input: Input): Promise<Ended> {
    if (this.#refusal !== null) throw this.#refusal;
    const { command, clock, deadlineMs, log } = this.#options;
    const run = new ProgramRun({
      command,
      clock,
      groups: this.#groups,
      log: typeof log === 'string' ? this.#ownLog : (log ?? null),
      deadlineMs: deadlineMs ?? DEADLINE_MS,
    });
    this.#runs.add(run);
    try {
      await this.#feed(run, input);
      const ended = await run.ended;
      if (this.#refusal !== null) throw this.#refusal;
      this.#checkStarted(ended);
      return ended;
    } finally {
      this.#runs.delete(run);
    }
  }

  async #feed(run: ProgramRun, input: Input): Promise<void> {
    try {
      for await (const { text } of input) await run.write(text);
      run.endInput();
    } catch (error) {
      run.kill();
      throw error;
    }
  }

  #hasSucceeded({ exit, how }: Ended): boolean {
    const { argv } = this.#options.command;
    // The two descriptions differ if the run was cut short, for example by its deadline.
    return how === exit.how && isUsualExit(argv[0], exit.code);
  }

  #checkStarted({ exit, how, trace }: Ended): void {
    if (exit.pid !== 0 && !NOT_RUN.includes(exit.code ?? 0)) return;
    const operator = operatorName(this.#options.command);
    throw fault('OPERATOR_START_FAILED', { operator, how, trace: quoteTrace(trace) });
  }
}
