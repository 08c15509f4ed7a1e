/**
 * Runs the leader's state machine. `step` is a pure function from a state and an input to the next
 * state and a list of effects. This driver turns events, such as a task's report, into inputs, and
 * carries out the effects, such as proposing a command or sending an order to a node.
 *
 * 1. Inputs are handled one at a time, in order. An effect may cause another input at once, because
 *    a node in this process answers synchronously. That input waits in the queue.
 * 2. `step` sees a command only when the control log has applied it, never when it is proposed.
 * 3. This leader ends when the control log fails or gets another leader. It then sends no more
 *    orders, and waiting callers get the reason.
 * 4. A known node that is not connected counts as dead after `absentMs`. If that option is null,
 *    only the control log declares nodes dead.
 */
import type { Applied, Command, ControlLog, Outcome, Role } from '../control/index.ts';
import {
  type Clock,
  failpoint,
  fault,
  type Logger,
  type Random,
  reasonOf,
  type Timer,
} from '../core/index.ts';
import type { Attempt, DeadLetterLine } from '../job/index.ts';
import { Holds } from './holds.ts';
import { writeNote } from './job-notes.ts';
import { BALANCE_MS } from './rebalance.ts';
import { hasAutoscaling, LOOK_MS } from './stage-watch.ts';
import {
  type Effect,
  type Input,
  initialState,
  type JobEvent,
  type LeaderState,
  type NodeFacts,
  type Order,
} from './state.ts';
import { step } from './step.ts';
import type { JobView } from './view-types.ts';
import { viewJob } from './views.ts';
import { Watchers } from './watchers.ts';

/** Without a failure detector, a node may be absent this long. It allows several reconnects. */
export const ABSENT_MS = 15_000;

export interface LeaderOptions {
  readonly control: ControlLog;
  readonly clock: Clock;
  readonly log: Logger;
  readonly random: Random;
  /** Suspends the jobs that are live when this leader begins, until `resume` is called for them. */
  readonly hold?: boolean;
  /** See `LeaderState.homes`. A job that has a home is not held. */
  readonly homes?: ReadonlyMap<string, string>;
  /** How long a node may be disconnected; null if a failure detector decides instead (4). */
  readonly absentMs?: number | null;
  /** Whether tasks move between nodes by themselves, as they do in a cluster. */
  readonly rebalances?: boolean;
  /** Called for each event that is written to a job's log. */
  readonly noted?: (job: string, event: JobEvent) => void;
  /** Reads the first dead letter of a stage, by name; null when there is none. */
  readonly firstLetter?: (job: string, stage: string) => Promise<DeadLetterLine | null>;
  /** Reads the value of any input of a stage, by number; null if there is none. */
  readonly sampleInput?: (job: string, stage: number) => Promise<string | null>;
  /** Called once, when this leader has ended (see 3). */
  readonly ended?: (reason: unknown) => void;
}

/** The connection over which a node gets its orders. */
export interface NodeLink {
  send(message: Order): void;
}

/** An input without its timestamp. The conditional types apply `Omit` to each kind of input. */
type UntimedInput = Input extends infer I ? (I extends Input ? Omit<I, 'at'> : never) : never;

export class StepDriver {
  readonly watchers: Watchers;
  readonly holds: Holds;
  readonly #control: ControlLog;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #absentMs: number | null;
  readonly #noted: (job: string, event: JobEvent) => void;
  readonly #ended: (reason: unknown) => void;
  readonly #firstLetter: NonNullable<LeaderOptions['firstLetter']>;
  readonly #sampleInput: NonNullable<LeaderOptions['sampleInput']>;
  readonly #links = new Map<string, NodeLink>();
  readonly #absenceTimers = new Map<string, Timer>();
  readonly #unsubscribe: readonly (() => void)[];
  readonly #inputs: Input[] = [];
  #state: LeaderState;
  #busy = false;
  #over = false;
  #loadCheckTimer: Timer | null = null;
  #balanceTimer: Timer | null = null;

  /** @throws Fault CONTROL_UNAVAILABLE when `control` is not led from here */
  constructor(options: LeaderOptions) {
    const { control, clock, log, hold = false, absentMs = ABSENT_MS } = options;
    if (control.role.kind !== 'leader') {
      throw fault('CONTROL_UNAVAILABLE', { reason: control.role.kind });
    }
    this.#control = control;
    this.#clock = clock;
    this.#log = log;
    this.#absentMs = absentMs;
    this.#noted = options.noted ?? (() => undefined);
    this.#ended = options.ended ?? (() => undefined);
    this.#firstLetter = options.firstLetter ?? (async () => null);
    this.#sampleInput = options.sampleInput ?? (async () => null);
    this.#state = initialState(control.term, control.state, options.homes);
    this.watchers = new Watchers(clock, {
      view: (job) => this.view(job),
      state: (job) => this.#state.control.jobs.get(job)?.state ?? null,
    });
    this.holds = new Holds({
      clock,
      state: () => this.#state,
      send: (node, order) => this.#links.get(node)?.send(order),
    });
    this.#unsubscribe = [
      control.subscribe((applied) => this.#applied(applied)),
      control.onRole((role) => this.#roleChanged(role)),
    ];
    for (const node of control.state.nodes.keys()) this.#startAbsenceTimer(node);
    this.feed({ kind: 'began', hold });
    if (options.rebalances) this.#keepBalancing();
  }

  view(job: string): JobView | null {
    return viewJob(this.#state, job, this.#clock.wall());
  }

  get state(): LeaderState {
    return this.#state;
  }

  get isOver(): boolean {
    return this.#over;
  }

  nodeConnected(node: NodeFacts, link: NodeLink, running: readonly Attempt[]): void {
    this.#cancelAbsenceTimer(node.node);
    this.#links.set(node.node, link);
    this.feed({ kind: 'node-connected', facts: node, running });
  }

  nodeDisconnected(node: string): void {
    this.#links.delete(node);
    this.feed({ kind: 'node-disconnected', node });
    if (!this.#over) this.#startAbsenceTimer(node);
  }

  nodeLost(node: string): void {
    this.#cancelAbsenceTimer(node);
    this.#links.delete(node);
    this.feed({ kind: 'node-dead', node });
  }

  /** Queues an input, and handles the queue unless an outer call is already doing so (1). */
  feed(event: UntimedInput): void {
    if (this.#over) return;
    this.#inputs.push({ ...event, at: this.#clock.wall() });
    if (this.#busy) return;
    this.#busy = true;
    try {
      for (let input = this.#inputs.shift(); input !== undefined; input = this.#inputs.shift()) {
        const { state, effects } = step(this.#state, input);
        this.#state = state;
        for (const effect of effects) this.#carryOut(effect);
      }
    } finally {
      this.#busy = false;
    }
    this.#scheduleLoadCheck();
  }

  /** While any job has an autoscaling stage, a periodic `look` input makes `step` check its load. */
  #scheduleLoadCheck(): void {
    if (this.#loadCheckTimer !== null || this.#over || !hasAutoscaling(this.#state)) return;
    this.#loadCheckTimer = this.#clock.timer(LOOK_MS, () => {
      this.#loadCheckTimer = null;
      this.feed({ kind: 'look' });
    });
  }

  #keepBalancing(): void {
    if (this.#over) return;
    this.#balanceTimer = this.#clock.timer(BALANCE_MS, () => {
      this.feed({ kind: 'balance' });
      this.#keepBalancing();
    });
  }

  #carryOut(effect: Effect): void {
    if (this.#over) return;
    switch (effect.kind) {
      case 'propose':
        if (effect.command.kind === 'task-done') failpoint('leader.finished-not-recorded');
        this.#propose(effect.command);
        break;
      case 'order':
        this.#links.get(effect.node)?.send(effect.message);
        if (effect.message.kind === 'task-start') this.holds.started(effect.node, effect.message);
        break;
      case 'note':
        writeNote(this.#log, effect.job, effect.event);
        this.#noted(effect.job, effect.event);
        break;
      case 'changed':
        this.watchers.changed(effect.job);
        break;
      case 'read-letter':
        this.#readLetter(effect.job, effect.stage);
        break;
      case 'read-sample':
        this.#readSample(effect.job, effect.stage);
        break;
    }
  }

  #readLetter(job: string, stage: string): void {
    this.#whenRead('dead letter', job, this.#firstLetter(job, stage), (letter) =>
      this.feed({ kind: 'letter-read', job, letter }),
    );
  }

  #readSample(job: string, stage: number): void {
    this.#whenRead('input', job, this.#sampleInput(job, stage), (sample) =>
      this.feed({ kind: 'sample-read', job, sample }),
    );
  }

  /** Passes on a record that explains a job's failure, or null if it cannot be read. */
  #whenRead<T>(
    what: string,
    job: string,
    reading: Promise<T>,
    seen: (found: T | null) => void,
  ): void {
    reading.then(seen, (error: unknown) => {
      this.#log.warn(`cannot read a sample ${what} of a failed job`, {
        job,
        reason: reasonOf(error),
      });
      seen(null);
    });
  }

  #propose(command: Command): void {
    const report = (outcome: Outcome): void => {
      if (outcome.ok) return;
      this.#log.info('the control log rejected a command', {
        kind: command.kind,
        why: outcome.why,
      });
    };
    this.#control.propose(command).then(report, (error: unknown) => this.end(error));
  }

  #applied(applied: Applied): void {
    if (applied.command.kind === 'assign' && applied.outcome.ok) {
      failpoint('leader.assigned-not-started');
    }
    for (const node of this.#absenceTimers.keys())
      if (!applied.state.nodes.has(node)) this.#cancelAbsenceTimer(node);
    this.feed({ kind: 'applied', applied });
  }

  #roleChanged(role: Role): void {
    if (role.kind === 'leader' && role.term === this.#state.term) return;
    const reason = role.kind === 'failed' ? reasonOf(role.reason) : role.kind;
    this.end(fault('CONTROL_UNAVAILABLE', { reason }));
  }

  #startAbsenceTimer(node: string): void {
    this.#cancelAbsenceTimer(node);
    if (this.#absentMs === null) return;
    this.#absenceTimers.set(
      node,
      this.#clock.timer(this.#absentMs, () => this.nodeLost(node)),
    );
  }

  #cancelAbsenceTimer(node: string): void {
    this.#absenceTimers.get(node)?.cancel();
    this.#absenceTimers.delete(node);
  }

  /** Stops leading, and fails all waiting callers with `reason` (3). */
  end(reason: unknown): void {
    if (this.#over) return;
    this.#over = true;
    this.#log.info('this node is no longer the leader', { reason: reasonOf(reason) });
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    for (const timer of this.#absenceTimers.values()) timer.cancel();
    this.#loadCheckTimer?.cancel();
    this.#balanceTimer?.cancel();
    this.holds.close();
    this.#absenceTimers.clear();
    this.#links.clear();
    this.#inputs.length = 0;
    this.watchers.end(reason);
    this.#ended(reason);
  }
}
