/**
 * The driver of `step`: feeds it what happens and carries out what it answers.
 *
 * 1. Inputs are taken one at a time, in the order they came; an effect that leads to another input
 *    (a node in this very process answers at once) does not interrupt the ones before it.
 * 2. Decisions are seen only as the control log applies them, never when they are proposed.
 * 3. When the control log fails or has another leader, this one has ended: nothing is ordered any
 *    more, and waiting callers get the reason.
 * 4. A node that is known but not connected is given `absentMs`, then it counts as dead; or it is not
 *    for this leader to say (null), and only the control log makes nodes dead.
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
import { mayStoreCauses } from './capable-nodes.ts';
import { Holds } from './holds.ts';
import { writeNote } from './job-notes.ts';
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
import { viewJob } from './views.ts';
import { Watchers } from './watchers.ts';

/** Without a failure detector, how long a silent node is hoped for: several reconnects. */
export const ABSENT_MS = 15_000;

export interface LeaderOptions {
  readonly control: ControlLog;
  readonly clock: Clock;
  readonly log: Logger;
  readonly random: Random;
  /** True: jobs that are found live are suspended, and go on when `resume` names them. */
  readonly hold?: boolean;
  /** See `LeaderState.homes`. A job that has a home is not held. */
  readonly homes?: ReadonlyMap<string, string>;
  /** How long a silent node is hoped for; null where others decide which nodes are dead. */
  readonly absentMs?: number | null;
  /** Hears each line of the job logs. */
  readonly noted?: (job: string, event: JobEvent) => void;
  /** Reads the first dead letter of a stage, by name; null when there is none. */
  readonly firstLetter?: (job: string, stage: string) => Promise<DeadLetterLine | null>;
  /** Reads the value of any input of a stage, by number; null if there is none. */
  readonly sampleInput?: (job: string, stage: number) => Promise<string | null>;
  /** Called once, when this leader has ended (see 3). */
  readonly ended?: (reason: unknown) => void;
}

/** The way to a node. */
export interface NodeLink {
  send(message: Order): void;
}

type Fact = Input extends infer I ? (I extends Input ? Omit<I, 'at'> : never) : never;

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
  readonly #absent = new Map<string, Timer>();
  readonly #unsubscribe: readonly (() => void)[];
  readonly #inputs: Input[] = [];
  #state: LeaderState;
  #busy = false;
  #over = false;
  #lookTimer: Timer | null = null;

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
      view: (job) => viewJob(this.#state, job),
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
    for (const node of control.state.nodes.keys()) this.#expect(node);
    this.feed({ kind: 'began', hold });
  }

  get state(): LeaderState {
    return this.#state;
  }

  get isOver(): boolean {
    return this.#over;
  }

  nodeConnected(node: NodeFacts, link: NodeLink, running: readonly Attempt[]): void {
    this.#found(node.node);
    this.#links.set(node.node, link);
    this.feed({ kind: 'node-connected', facts: node, running });
  }

  nodeDisconnected(node: string): void {
    this.#links.delete(node);
    this.feed({ kind: 'node-disconnected', node });
    if (!this.#over) this.#expect(node);
  }

  nodeLost(node: string): void {
    this.#found(node);
    this.#links.delete(node);
    this.feed({ kind: 'node-dead', node });
  }

  feed(fact: Fact): void {
    if (this.#over) return;
    this.#inputs.push({ ...fact, at: this.#clock.wall() });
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
    this.#lookAgain();
  }

  /** While a job has stages that change by themselves, their load is looked at. */
  #lookAgain(): void {
    if (this.#lookTimer !== null || this.#over || !hasAutoscaling(this.#state)) return;
    this.#lookTimer = this.#clock.timer(LOOK_MS, () => {
      this.#lookTimer = null;
      this.feed({ kind: 'look' });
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
    this.#look('dead letter', job, this.#firstLetter(job, stage), (letter) =>
      this.feed({ kind: 'letter-read', job, letter }),
    );
  }

  #readSample(job: string, stage: number): void {
    this.#look('input', job, this.#sampleInput(job, stage), (sample) =>
      this.feed({ kind: 'sample-read', job, sample }),
    );
  }

  /** What cannot be read is null: a job that has failed fails without it. */
  #look<T>(what: string, job: string, reading: Promise<T>, seen: (found: T | null) => void): void {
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
    this.#control
      .propose(this.decodable(command))
      .then(report, (error: unknown) => this.end(error));
  }

  /** A node of an earlier release rejects a command with a cause. */
  decodable(command: Command): Command {
    if (command.kind !== 'job-state' || mayStoreCauses(this.#state, this.#control)) return command;
    const { cause: _, ...released } = command;
    return released;
  }

  #applied(applied: Applied): void {
    if (applied.command.kind === 'assign' && applied.outcome.ok) {
      failpoint('leader.assigned-not-started');
    }
    for (const node of this.#absent.keys()) if (!applied.state.nodes.has(node)) this.#found(node);
    this.feed({ kind: 'applied', applied });
  }

  #roleChanged(role: Role): void {
    if (role.kind === 'leader' && role.term === this.#state.term) return;
    const reason = role.kind === 'failed' ? reasonOf(role.reason) : role.kind;
    this.end(fault('CONTROL_UNAVAILABLE', { reason }));
  }

  #expect(node: string): void {
    this.#found(node);
    if (this.#absentMs === null) return;
    this.#absent.set(
      node,
      this.#clock.timer(this.#absentMs, () => this.nodeLost(node)),
    );
  }

  #found(node: string): void {
    this.#absent.get(node)?.cancel();
    this.#absent.delete(node);
  }

  end(reason: unknown): void {
    if (this.#over) return;
    this.#over = true;
    this.#log.info('this node is no longer the leader', { reason: reasonOf(reason) });
    for (const off of this.#unsubscribe) off();
    for (const timer of this.#absent.values()) timer.cancel();
    this.#lookTimer?.cancel();
    this.holds.close();
    this.#absent.clear();
    this.#links.clear();
    this.#inputs.length = 0;
    this.watchers.end(reason);
    this.#ended(reason);
  }
}
