/** The leader's `step` with nodes that answer at once, under a clock that the test advances. */
import { apply, emptyState } from '../../../src/control/index.ts';
import { type Effect, initialState, step, viewJob } from '../../../src/leader/index.ts';
import { BALANCE_MS } from '../../../src/leader/rebalance.ts';
import { type TaskReport, type TaskStart, withMovable } from '../../../src/wire/index.ts';

export class Fleet {
  /** What a node reports in answer to a start order. */
  answer = (_node: string, _task: TaskStart): Partial<TaskReport> => ({});
  /** The assignments so far. */
  assigned = 0;
  #now = 0;
  #state = initialState(0, emptyState);
  readonly #effects: Effect[] = [];

  get view() {
    return viewJob(this.#state, 'job');
  }

  /** The number of tasks on each node, in the order in which they joined. */
  get counts() {
    const attempts = [...this.#state.runs.values()].flatMap((run) => [...run.attempts.values()]);
    return [...this.#state.links.keys()].map(
      (id) => attempts.filter(({ node }) => node === id).length,
    );
  }

  get sourceNode() {
    return this.#state.runs.get('job').attempts.get('0/0').node;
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
      this.feed({ kind: 'balance' });
    }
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
    if (effect.kind !== 'order' || effect.message.kind !== 'task-start') return;
    const { node, message } = effect;
    const usual = {
      state: 'running',
      fault: null,
      counts: withMovable({}, true),
      pids: [],
      operator: '',
      logFile: '',
    };
    this.feed({
      kind: 'report',
      node,
      report: { ...message, ...usual, ...this.answer(node, message) },
    });
  }
}
