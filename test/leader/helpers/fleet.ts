/** The leader's `step` with nodes that answer at once, under a clock that the test advances. */
import { apply, emptyState } from '../../../src/control/index.ts';
import { type Effect, initialState, step, viewJob } from '../../../src/leader/index.ts';
import { BALANCE_MS } from '../../../src/leader/rebalance.ts';
import { type Rules, soundRules } from '../../../src/leader/rules.ts';
import type { LeaderState } from '../../../src/leader/state.ts';
import { viewTasks } from '../../../src/leader/views.ts';
import { PREPARED, type TaskStart, type TaskStatus } from '../../../src/wire/index.ts';

/** Much longer than in a real cluster, to keep long simulations cheap. */
const REPORT_MS = 10_000;

const USUAL = {
  state: 'running',
  fault: null,
  counts: {},
  facts: { isMovable: true },
  pids: [],
  operator: '',
  logFile: '',
};

interface Place {
  readonly node: string;
  readonly stage: number;
  readonly index: number;
}

export class Fleet {
  /** What a node reports in answer to a start order. */
  answer = (_node: string, _task: TaskStart): Partial<TaskStatus> => ({});
  /** The share of the time in which a task works, and the size of its state. While null, tasks report only once. */
  usage: ((task: Place, at: number) => { busy?: number; stateBytes?: number }) | null = null;
  /** The assignments so far. */
  assigned = 0;
  /** Whether a node answers `task-prepare` without the test. */
  preparesAtOnce = true;
  readonly orders: Extract<Effect, { kind: 'order' }>[] = [];
  #now = 0;
  #state: LeaderState;
  readonly #effects: Effect[] = [];

  /** @param planted rules that replace the sound ones */
  constructor(planted: Partial<Rules> = {}) {
    this.#state = { ...initialState(0, emptyState), rules: { ...soundRules, ...planted } };
  }

  get view() {
    return viewJob(this.#state, 'job', 0);
  }

  get tasks() {
    return viewTasks(this.#state, 'job');
  }

  /** The number of tasks on each node, in the order in which they joined. */
  get counts() {
    const attempts = [...this.#state.runs.values()].flatMap((run) => [...run.attempts.values()]);
    return [...this.#state.links.keys()].map(
      (id) => attempts.filter(({ node }) => node === id).length,
    );
  }

  get sourceNode() {
    return this.nodesOf(0)[0];
  }

  /** The node of each task of a stage. */
  nodesOf(stage: number, job = 'job'): string[] {
    const attempts = [...this.#state.runs.get(job).attempts.values()];
    const own = attempts.filter((attempt) => attempt.stage === stage);
    return own.sort((a, b) => a.index - b.index).map(({ node }) => node);
  }

  join(node: string, cores = 2) {
    this.feed({ kind: 'node-connected', facts: { node, address: node, cores }, running: [] });
  }

  submit(spec, job = 'job') {
    const command = { kind: 'job-submit', term: 0, at: 0, job, name: job, spec, fingerprint: 'f' };
    this.#carryOut({ kind: 'propose', command });
  }

  pass(ms: number) {
    for (let passed = 0; passed < ms; passed += BALANCE_MS) {
      this.#now += BALANCE_MS;
      if (this.#now % REPORT_MS === 0) this.#reportUsage();
      this.feed({ kind: 'balance' });
    }
  }

  /** After `ms`, the autoscaler looks at the stages. */
  look(ms: number) {
    this.#now += ms;
    this.feed({ kind: 'look' });
  }

  /** Every attempt reports that it runs. */
  reportAll(figuresOf: (task: Place) => Partial<TaskStatus>) {
    for (const [job, run] of this.#state.runs) {
      for (const attempt of run.attempts.values()) {
        const { node, stage, index, epoch } = attempt;
        const report = { ...USUAL, job, stage, index, epoch, ...figuresOf(attempt) };
        this.feed({ kind: 'report', node, report });
      }
    }
  }

  /** Another leader takes over, and hears from the same nodes what they run. */
  replaceLeader() {
    const { control, links, runs, term, withdrawn, draining, rules } = this.#state;
    const attempts = [...runs].flatMap(([job, run]) =>
      [...run.attempts.values()].map((attempt) => ({ ...attempt, job })),
    );
    this.#state = { ...initialState(term, control), rules };
    this.feed({ kind: 'began', hold: false });
    this.feed({ kind: 'withdrawn', nodes: withdrawn, draining });
    for (const facts of links.values()) {
      const running = attempts.filter(({ node }) => node === facts.node);
      this.feed({ kind: 'node-connected', facts, running });
    }
    const resume = (ms: number) => {
      this.#now += ms;
      for (const attempt of attempts) this.#report(attempt.job, attempt, attempt.gauge, ms);
    };
    resume(0);
    resume(1000);
  }

  #reportUsage() {
    if (this.usage === null) return;
    for (const [job, run] of this.#state.runs) {
      for (const attempt of run.attempts.values()) {
        this.#report(job, attempt, attempt.gauge, REPORT_MS);
      }
    }
  }

  #report(job: string, attempt: Place & { epoch: number }, { counts }, ms: number) {
    const { node, stage, index, epoch } = attempt;
    const { busy = 0, stateBytes = 0 } = this.usage(attempt, this.#now);
    const working = (counts.working ?? 0) + busy * ms;
    const figures = { working, stateBytes };
    const report = { ...USUAL, job, stage, index, epoch, counts: figures };
    this.feed({ kind: 'report', node, report });
  }

  feed(input) {
    const { state, effects } = step(this.#state, { ...input, at: this.#now });
    this.#state = state;
    this.#effects.push(...effects);
    while (this.#effects.length > 0) this.#carryOut(this.#effects.shift());
  }

  #carryOut(effect: Effect) {
    if (effect.kind === 'propose') {
      const { command } = effect;
      if (command.kind === 'assign') this.assigned += 1;
      this.feed({ kind: 'applied', applied: { command, ...apply(this.#state.control, command) } });
    }
    if (effect.kind !== 'order') return;
    this.orders.push(effect);
    const { node, message } = effect;
    if (message.kind === 'task-prepare' && this.preparesAtOnce)
      this.feed({ kind: 'report', node, report: { ...message, state: PREPARED } });
    if (message.kind !== 'task-start') return;
    this.feed({
      kind: 'report',
      node,
      report: { ...message, ...USUAL, ...this.answer(node, message) },
    });
  }
}
