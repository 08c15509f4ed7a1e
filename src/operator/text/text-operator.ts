/**
 * Any Unix filter as an operator: a batch of values goes in as lines, and the lines that come out are
 * the answers of that batch.
 *
 *   T1  A batch and what a program made of it belong together: they take effect as one. So one run of
 *       a program never spans two batches, except of a filter, whose lines tell their inputs.
 *   T2  An aggregate is run once, after the end of its input, over all inputs that took effect. Until
 *       then it has no process that could die.
 *   T3  When a run fails, its batch is cut around the line that the program names, as jq does, or into
 *       halves, down to the inputs that fail alone after they failed with others. Those are dead; many in a
 *       row mean that the program is wrong, not the inputs.
 *   T4  Answers are handed over in the order of `submit`.
 */
import { type Fault, fault, isFault } from '../../core/index.ts';
import { BLOCK_TUPLES_MAX } from '../../tuples/index.ts';
import { operatorName } from '../command/resolve-operator.ts';
import { lastOutputs } from '../lines/last-answer.ts';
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
  cutBatch,
  emitLines,
  keepInputs,
  lineAt,
  lineNamedIn,
  spreadLines,
  valuesOf,
} from './lines.ts';
import { type Ended, ProgramRun } from './program-run.ts';
import { isUsualExit } from './programs.ts';

/** One run has at most this much input when it may span batches (T1). */
const RUN_BYTES = 4 * 1024 * 1024;
const DEADLINE_MS = 60_000;
/** A program is at most so many lines behind the one that it names. */
const NEAR = 2;
/** How often a run may be killed by a signal before its input is suspected. */
const TRIES = 3;
/** Exit codes of shells for "cannot be run". */
const NOT_RUN = [126, 127];
/** What 1 without a word may mean when a script ends with it. */
const NOTHING_FOUND =
  ' without an error message; if the script uses `grep`, which exits with 1 when nothing matches, write `grep ... || [ $? = 1 ]`';
/** Characters of a line that a sentence shows. */
const SHOWN_MAX = 200;

interface Ticket extends InputBatch {
  /** How many inputs came before. */
  readonly place: number;
  readonly resolve: (answer: BatchAnswer) => void;
  readonly reject: (error: unknown) => void;
}

type Input = Buffer | AsyncIterable<InputBatch> | readonly InputBatch[];

interface Solved {
  readonly answers: Buffer;
  readonly dead: readonly DeadInput[];
}

export class TextOperator implements Operator {
  readonly form = 'pairs';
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
  #busy = 0;
  #places = 0;
  /** False once the program named a line that was not the one. */
  #namesLines = true;
  #failures = 0;
  #last: Promise<unknown> = Promise.resolve();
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
    const place = this.#places;
    this.#places += batch.count;
    this.#queue.push({ ...batch, place, resolve, reject });
    this.#dispatch();
    // answers are delivered in `submit` order (T4)
    const answer = Promise.all([promise, this.#last]).then(([own]) => own);
    this.#last = answer.catch(() => {});
    return answer;
  }

  /** @throws the fault that ended the operator; OPERATOR_TEXT_FAILED */
  async finish(): Promise<LastAnswer> {
    await this.#last;
    if (this.#refusal !== null) throw this.#refusal;
    const isAggregate = this.#options.command.stage === 'aggregate';
    const answers = isAggregate ? await this.#conclude() : Buffer.alloc(0);
    await this.kill();
    return { outputs: lastOutputs(answers), failed: [], sawAll: true };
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
    while (this.#queue.length > 0 && this.#busy < (this.#options.processes ?? 1)) {
      const tickets = this.#take();
      this.#busy += 1;
      this.#answer(tickets)
        .catch((error: unknown) => {
          if (isFault(error)) this.#fail(error);
          for (const { reject } of tickets) reject(this.#refusal ?? error);
        })
        .finally(() => {
          this.#busy -= 1;
          this.#dispatch();
        });
    }
  }

  /** The batches of the next run (T1). */
  #take(): Ticket[] {
    let [count, bytes] = [1, this.#queue[0].text.length];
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
      const { answers, dead } = together?.[i] ?? (await this.#solve(ticket, ticket.place));
      ticket.resolve({ count: ticket.count, answers, dead, rest: null });
    }
  }

  /** Null when the run failed: then each batch is run alone. */
  async #filterTogether(tickets: readonly Ticket[]): Promise<Solved[] | null> {
    const lines = Buffer.concat(tickets.map(valuesOf));
    const ended = await this.#run(() => lines);
    if (!this.#isGood(ended)) return null;
    let next = 0;
    const solved = tickets.map((ticket) => {
      const kept = keepInputs(ticket, ended.output, next);
      next = kept.next;
      return { answers: kept.answers, dead: [] };
    });
    this.#expectEnd(ended.output, next);
    return solved;
  }

  /**
   * Runs a batch. If that fails, splits it until the inputs that fail alone are found (T3).
   * @param isSuspect a run that had this input has failed before
   */
  async #solve(batch: InputBatch, place: number, isSuspect = false): Promise<Solved> {
    if (this.#options.command.stage === 'aggregate') {
      const text = Buffer.from(batch.text);
      if (this.#options.rebuild === undefined) this.#kept.push({ text, count: batch.count });
      // an aggregate runs only after the end of its input (T2)
      return { answers: spreadLines(Buffer.alloc(0), batch.count), dead: [] };
    }
    const lines = valuesOf(batch);
    const ended = await this.#run(() => lines);
    if (this.#isGood(ended)) return { answers: this.#translate(batch, ended.output), dead: [] };
    if (batch.count > 1) return this.#solveParts(batch, place, ended);
    return isSuspect ? this.#bury(batch, place, ended) : this.#solve(batch, place, true);
  }

  async #solveParts(batch: InputBatch, place: number, { trace }: Ended): Promise<Solved> {
    const named = this.#namesLines && batch.count > NEAR ? lineNamedIn(trace) : null;
    const isNamed = named !== null && named <= batch.count + 1;
    const cuts = isNamed ? [Math.max(0, named - NEAR), named] : [batch.count >> 1];
    const answers: Buffer[] = [];
    const dead: DeadInput[] = [];
    let before = 0;
    for (const part of cutBatch(batch, cuts)) {
      const solved = await this.#solve(part, place + before, true);
      if (isNamed && before === cuts[0] && solved.dead.length === 0) this.#namesLines = false;
      answers.push(solved.answers);
      for (const each of solved.dead) dead.push({ ...each, index: each.index + before });
      before += part.count;
    }
    return { answers: Buffer.concat(answers), dead };
  }

  #translate(batch: InputBatch, output: Buffer): Buffer {
    if (this.#options.command.stage !== 'filter') return spreadLines(output, batch.count);
    const { answers, next } = keepInputs(batch, output, 0);
    this.#expectEnd(output, next);
    return answers;
  }

  /** What a filter wrote belongs to its inputs to the last line. */
  #expectEnd(output: Buffer, next: number): void {
    const line = lineAt(output, next);
    if (line === null) return;
    const operator = operatorName(this.#options.command);
    const shown = JSON.stringify(line.toString('utf8', 0, SHOWN_MAX));
    throw fault('OPERATOR_CHANGES_LINES', { operator, line: shown });
  }

  #bury(batch: InputBatch, place: number, { how, trace, exit }: Ended): Solved {
    const reason = exit.code === 1 && trace.trim() === '' ? how + NOTHING_FOUND : how;
    const dead = { index: 0, reason, trace };
    this.#options.onEvent?.({ kind: 'dead-input', reason, trace });
    const first = this.#deaths.add(place, dead, () => {
      const value = valuesOf(batch).toString('utf8', 0, SHOWN_MAX).trimEnd();
      return `the line ${JSON.stringify(value)}`;
    });
    if (first !== null) {
      const operator = operatorName(this.#options.command);
      throw fault('OPERATOR_CRASHES_ALWAYS', { operator, ...first });
    }
    return { answers: spreadLines(Buffer.alloc(0), 1), dead: [dead] };
  }

  #fail(error: Fault): void {
    if (this.#refusal !== null) return;
    this.#end(error);
    this.#options.onEvent?.({ kind: 'failed', fault: error });
  }

  // --- the end of an aggregate

  /** Runs an aggregate once, after the end of its input, over all accepted inputs (T2). */
  async #conclude(): Promise<Buffer> {
    const { rebuild, command } = this.#options;
    const ended = await this.#run(() => rebuild?.() ?? this.#kept);
    if (this.#isGood(ended)) return emitLines(ended.output);
    const [how, trace] = [ended.how, quoteTrace(ended.trace)];
    const failure = fault('OPERATOR_TEXT_FAILED', { operator: operatorName(command), how, trace });
    this.#fail(failure);
    throw failure;
  }

  // --- runs

  /** Runs the program to its end; again when it was killed by a signal, which need not be the fault of its input. */
  async #run(inputOf: () => Input): Promise<Ended> {
    for (let tries = 1; ; tries++) {
      const ended = await this.#runOnce(inputOf());
      if (this.#isGood(ended)) return ended;
      this.#failures += 1;
      this.#options.onEvent?.({ kind: 'restarting', restarts: this.#failures, why: ended.how });
      if (ended.exit.signal === null || ended.exit.stopped || tries === TRIES) return ended;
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
      this.#expectRun(ended);
      return ended;
    } finally {
      this.#runs.delete(run);
    }
  }

  async #feed(run: ProgramRun, input: Input): Promise<void> {
    try {
      if (Buffer.isBuffer(input)) await run.write(input);
      else for await (const batch of input) await run.write(valuesOf(batch));
      run.endInput();
    } catch (error) {
      run.kill();
      throw error;
    }
  }

  #isGood({ exit, how }: Ended): boolean {
    const { argv } = this.#options.command;
    return how === exit.how && isUsualExit(argv[0], exit.code);
  }

  #expectRun({ exit, how, trace }: Ended): void {
    if (exit.pid !== 0 && !NOT_RUN.includes(exit.code ?? 0)) return;
    const operator = operatorName(this.#options.command);
    throw fault('OPERATOR_START_FAILED', { operator, how, trace: quoteTrace(trace) });
  }
}
