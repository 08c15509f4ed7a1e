/**
 * Operators without processes: functions of their inputs that take their time, die and are started
 * again, behind the interface that tasks know.
 *
 * O1 Answers are handed over in the order of the batches, some batches in two parts.
 * O2 A process that dies forgets its state, and is rebuilt from what was handed over, as `process-supervisor.ts` does.
 * O3 An input of which every process dies is answered as dead, and is no part of any state.
 * O4 Where the engine keeps the state, each part of an answer says what it has changed, and a process may also die with
 *    answers that nobody has heard; the next one may answer otherwise.
 * O5 It gives up states part by part, and may die meanwhile; the next process has all of them again.
 */
import { between, fault, type Random, unit } from '../../src/core/index.ts';
import type {
  BatchAnswer,
  BatchTags,
  DeadInput,
  InputBatch,
  LastAnswer,
  Operator,
  OperatorPoolOptions,
  PartOpening,
  ReleasedStates,
  SnapshotPart,
} from '../../src/operator/index.ts';
import { hasMessages, tagsAfter } from '../../src/operator/index.ts';
import { linesOfMessages } from './graph-parts.ts';
import type { SimProcess } from './hydfs-time.ts';
import type { ChangelogState } from './worker-states.ts';

export interface Tuple {
  readonly key: string;
  readonly value: string;
}

/** One process of an operator. */
export interface Program {
  /** What each input takes, besides the time of its batch. */
  readonly recordMs?: number;
  /**
   * Null: it dies of this input.
   * @param marks with the last input of an answer, see `InputBatch`
   */
  answer(input: Tuple, marks?: readonly string[]): readonly Tuple[] | null;
  /** The input only tells the time. */
  isMark?(input: Tuple): boolean;
  /** What it says after the end of its input. */
  last?(): readonly Tuple[];
  readonly state?: ChangelogState;
}

/** One process of a part of a graph, which answers whole batches. */
export interface PartProgram {
  /** `failed` has the indexes of the lines that raised. */
  batch(
    lines: readonly string[],
    tags: BatchTags,
  ): Pick<BatchAnswer, 'answers' | 'feedback'> & { readonly failed?: readonly number[] };
  end(tags: BatchTags): LastAnswer['outputs'][number];
  readonly state?: ChangelogState;
}

/** Starts a process. Only a part has an `opening`. */
export type OpenProgram = (random: Random, opening: PartOpening) => Program | PartProgram;

export interface OperatorPace {
  /** Milliseconds for a batch. */
  batchMax: number;
  /** How likely a process dies after a batch. */
  deaths: number;
  /** How likely a batch is answered in two parts. */
  parts: number;
}

export interface SimOperatorOptions {
  readonly pool: Pick<OperatorPoolOptions, 'rebuild' | 'restore' | 'command' | 'opening'>;
  readonly open: OpenProgram;
  readonly process: SimProcess;
  readonly random: Random;
  readonly pace: OperatorPace;
}

interface Ticket {
  readonly inputs: readonly Tuple[];
  readonly tags: BatchTags | undefined;
  readonly answered: PromiseWithResolvers<BatchAnswer>;
}

const START_MS_MAX = 20;
/** How long answers are ready that nobody hears. */
const UNHEARD_MS_MAX = 20;

export class SimOperator implements Operator {
  readonly #options: SimOperatorOptions;
  readonly #queue: Ticket[] = [];
  #program: Program | PartProgram;
  #working: Promise<void> | null = null;
  #isDown = false;
  #closed = false;
  readonly form: 'pairs' | 'records';
  restarts = 0;

  constructor(options: SimOperatorOptions) {
    this.#options = options;
    this.#program = options.open(options.random, options.pool.opening);
    this.form = 'batch' in this.#program ? 'records' : 'pairs';
  }

  async start(): Promise<void> {
    await this.#pause(START_MS_MAX);
    await this.rebuild();
  }

  submit(batch: InputBatch): Promise<BatchAnswer> {
    if (this.#closed) return Promise.reject(this.#refusal());
    const answered = Promise.withResolvers<BatchAnswer>();
    const { opening } = this.#options.pool;
    const inputs =
      opening && hasMessages(opening, batch.tags)
        ? linesOfMessages(batch.text).map((value) => ({ key: '', value }))
        : tuplesOf(batch, this.form);
    this.#queue.push({ inputs, tags: batch.tags, answered });
    this.#working ??= this.#work().catch(() => this.kill()); // its task knows what it could not read
    return answered.promise;
  }

  async finish(tags: BatchTags = {}): Promise<LastAnswer> {
    await this.#working;
    if (this.#closed) throw this.#refusal();
    this.#closed = true;
    if ('batch' in this.#program)
      return { outputs: [this.#program.end(tags)], failed: [], sawAll: true };
    const tuples = this.#program.last?.() ?? [];
    const answers = Buffer.from(tuples.map((tuple) => answerOf([tuple])).join(''));
    const outputs = tuples.length === 0 ? [] : [{ answers, count: tuples.length }];
    return { outputs, failed: [], sawAll: true };
  }

  /** O4. */
  async states(): Promise<SnapshotPart | null> {
    const program = this.#program;
    await this.#pause(this.#options.pace.batchMax);
    const isGone = this.#closed || this.#isDown || program !== this.#program;
    return isGone ? null : { data: Buffer.from(program.state?.part() ?? '') };
  }

  /** O5. */
  async release(shares: readonly (readonly number[])[]): Promise<ReleasedStates | null> {
    const { pace, random } = this.#options;
    await this.#pause(pace.batchMax);
    if (this.#working === null && unit(random) < pace.deaths) {
      this.#working = this.#restart().then(() => this.#work());
      this.#working.catch(() => this.kill());
      return null;
    }
    while (this.#isDown && !this.#closed) await this.#pause(START_MS_MAX);
    if (this.#closed) throw this.#refusal();
    const { state } = this.#program;
    for (const [share, slots] of shares.entries()) {
      const states = Buffer.from(state?.release(slots) ?? '');
      if (states.length > 0) return { share, states, changes: Buffer.from(state?.changes() ?? '') };
    }
    return { share: 0, states: Buffer.alloc(0), changes: Buffer.alloc(0) };
  }

  async take(states: Uint8Array): Promise<void> {
    while (this.#isDown && !this.#closed) await this.#pause(START_MS_MAX);
    this.#program.state?.restore(Buffer.from(states).toString());
  }

  async kill(): Promise<void> {
    this.#closed = true;
    for (const { answered } of this.#queue.splice(0)) answered.reject(this.#refusal());
  }

  pids(): number[] {
    return [];
  }

  async #work(): Promise<void> {
    const { pace, random } = this.#options;
    while (this.#queue.length > 0) {
      await this.#pause(pace.batchMax);
      const ticket = this.#queue.shift();
      if (ticket === undefined) break; // killed meanwhile
      const recordMs = 'recordMs' in this.#program ? this.#program.recordMs : 0;
      if (recordMs) await this.#options.process.pause(recordMs * ticket.inputs.length);
      await this.#dieUnheard(ticket);
      await this.#answer(ticket);
      if (unit(random) < pace.deaths) await this.#restart();
    }
    this.#working = null;
  }

  /** O4. */
  async #dieUnheard(ticket: Ticket): Promise<void> {
    const { pool, random, pace } = this.#options;
    if (pool.restore === undefined || unit(random) >= pace.deaths) return;
    this.#run(ticket, 0, ticket.inputs.length);
    await this.#pause(UNHEARD_MS_MAX);
    await this.#restart();
  }

  /** O1. */
  async #answer(ticket: Ticket): Promise<void> {
    const { inputs, answered } = ticket;
    const { pace, random } = this.#options;
    const parted = inputs.length > 1 && unit(random) < pace.parts;
    const cut = parted ? between(random, 1, inputs.length) : inputs.length;
    const rest = parted ? Promise.withResolvers<BatchAnswer>() : null;
    answered.resolve({ ...this.#run(ticket, 0, cut), rest: rest?.promise ?? null });
    if (rest === null) return;
    await this.#pause(pace.batchMax);
    if (unit(random) < pace.deaths) await this.#restart();
    if (this.#closed) rest.reject(this.#refusal());
    else rest.resolve({ ...this.#run(ticket, cut, inputs.length), rest: null });
  }

  /** Answers the inputs [from, to) of a batch. */
  #run({ inputs, tags }: Ticket, from: number, to: number): Omit<BatchAnswer, 'rest'> {
    const dead: DeadInput[] = [];
    const program = this.#program;
    if ('batch' in program) {
      const lines = inputs.slice(from, to).map(({ value }) => value);
      const { failed = [], ...answer } = program.batch(lines, tagsAfter(tags, from) ?? {});
      for (const i of failed) dead.push({ index: from + i, reason: 'raised', trace: '' });
      const changes = program.state && { changes: [Buffer.from(program.state.changes())] };
      return { ...answer, ...changes, count: to - from, dead };
    }
    const markCount = inputs.slice(from, to).filter((input) => program.isMark?.(input)).length;
    const answers = inputs.slice(from, to).map((input, i) => {
      const outputs = program.answer(input, from + i === to - 1 ? tags?.marks : undefined);
      if (outputs === null) dead.push({ index: from + i, reason: 'exited with 1', trace: '' });
      return answerOf(outputs ?? []);
    });
    const changes = this.#options.pool.restore === undefined ? '' : this.#program.state?.changes();
    return {
      ...{ count: to - from, answers: Buffer.from(answers.join('')), dead },
      ...(changes ? { changes: [Buffer.from(changes)] } : {}),
      ...(markCount === 0 ? {} : { counted: [['marks', markCount] as const] }),
    };
  }

  /** O2. */
  async #restart(): Promise<void> {
    this.restarts += 1;
    this.#isDown = true;
    await this.#pause(START_MS_MAX);
    await this.rebuild();
    this.#isDown = false;
  }

  /** Gives a fresh process what those before it have answered. */
  async rebuild(): Promise<void> {
    const { open, random, pool } = this.#options;
    this.#program = open(random, pool.opening);
    const { rebuild, restore } = pool;
    for await (const item of restore?.() ?? []) {
      if ('barrier' in item) await this.#pause(START_MS_MAX);
      else this.#program.state?.restore(Buffer.from(item.state).toString());
    }
    if (rebuild === undefined || 'batch' in this.#program) return;
    for await (const batch of rebuild()) {
      if (this.#closed) return;
      for (const input of tuplesOf(batch, 'pairs')) this.#program.answer(input);
    }
  }

  #pause(most: number): Promise<void> {
    const { process, random } = this.#options;
    return process.pause(between(random, 1, most + 1));
  }

  #refusal(): Error {
    return fault('OPERATOR_CLOSED', { operator: this.#options.pool.command.argv[0] });
  }
}

function tuplesOf({ text, count }: InputBatch, form: Operator['form']): Tuple[] {
  const lines = Buffer.from(text).toString().split('\n');
  if (form === 'records') return lines.slice(0, count).map((value) => ({ key: '', value }));
  return Array.from({ length: count }, (_, i) => ({
    key: lines[2 * i].slice('key: '.length),
    value: lines[2 * i + 1].slice('value: '.length),
  }));
}

function answerOf(outputs: readonly Tuple[]): string {
  if (outputs.length === 0) return 'filter\n';
  const verb = (i: number): string => (i === outputs.length - 1 ? 'forward' : 'emit');
  return outputs.map(({ key, value }, i) => `${verb(i)}\nkey: ${key}\nvalue: ${value}\n`).join('');
}
