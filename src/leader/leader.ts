/**
 * The driver of `step`: feeds it what happens and carries out what it answers.
 *
 * 1. Inputs are taken one at a time, in the order they came; an effect that leads to another input
 *    (a node in this very process answers at once) does not interrupt the ones before it.
 * 2. Decisions are seen only as the control log applies them, never when they are proposed.
 * 3. A request (submit, stop, ...) resolves when its decision is durable; the work follows.
 * 4. When the control log fails or has another leader, this one has ended: nothing is ordered any
 *    more and whoever waits is told why.
 * 5. A node that is known but not connected is given `absentMs`, then it counts as dead; or it is not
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
import {
  type Attempt,
  type ClusterFeature,
  checkControlLog,
  type DeadLetterLine,
  type JobSpec,
} from '../job/index.ts';
import type { TaskReport } from '../wire/index.ts';
import { mayStoreCauses, requireFeature } from './capable-nodes.ts';
import type { Ending } from './causes.ts';
import { Holds } from './holds.ts';
import { writeNote } from './job-notes.ts';
import { Requests, type StopMode, type SubmitOptions } from './requests.ts';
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
import { type JobView, type TaskView, viewJob, viewTasks } from './views.ts';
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
  /** Called once, when this leader has ended (see 4). */
  readonly ended?: (reason: unknown) => void;
}

/** The way to a node. */
export interface NodeLink {
  send(message: Order): void;
}

type Fact = Input extends infer I ? (I extends Input ? Omit<I, 'at'> : never) : never;

/** Runs jobs; see `index.ts` for its use. */
export class Leader {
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
  readonly #watchers: Watchers;
  readonly #requests: Requests;
  readonly #holds: Holds;
  readonly #unsubscribe: readonly (() => void)[];
  readonly #inputs: Input[] = [];
  #state: LeaderState;
  #busy = false;
  #over = false;
  #lookTimer: Timer | null = null;

  /**
   * A leader over `control`; with `hold`, once every job rests.
   * @throws Fault CONTROL_UNAVAILABLE when `control` is not led from here
   */
  static async open(options: LeaderOptions): Promise<Leader> {
    const leader = new Leader(options);
    const held = options.hold ? leader.jobs().filter(({ name }) => !options.homes?.has(name)) : [];
    await Promise.all(held.map(({ job }) => leader.whenEnded(job)));
    return leader;
  }

  /** As `open`, without waiting for what `hold` suspends. */
  constructor(options: LeaderOptions) {
    const { control, clock, log, random, hold = false, absentMs = ABSENT_MS } = options;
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
    this.#watchers = new Watchers(clock, {
      view: (job) => viewJob(this.#state, job),
      state: (job) => this.#state.control.jobs.get(job)?.state ?? null,
    });
    this.#holds = new Holds({
      clock,
      state: () => this.#state,
      send: (node, order) => this.#links.get(node)?.send(order),
    });
    this.#requests = new Requests({
      random,
      propose: (command) =>
        control.propose(this.#decodable({ ...command, term: control.term, at: clock.wall() })),
      control: () => control.state,
      whenResting: (job) => this.#watchers.whenResting(job),
    });
    this.#unsubscribe = [
      control.subscribe((applied) => this.#applied(applied)),
      control.onRole((role) => this.#roleChanged(role)),
    ];
    for (const node of control.state.nodes.keys()) this.#expect(node);
    this.#feed({ kind: 'began', hold });
  }

  /** `node` can be talked to. `running`: the attempts that it still runs, none when it is fresh. */
  nodeConnected(node: NodeFacts, link: NodeLink, running: readonly Attempt[] = []): void {
    this.#found(node.node);
    this.#links.set(node.node, link);
    this.#feed({ kind: 'node-connected', facts: node, running });
  }

  /** The way to `node` is gone, for now; it counts as dead after `absentMs`. */
  nodeDisconnected(node: string): void {
    this.#links.delete(node);
    this.#feed({ kind: 'node-disconnected', node });
    if (!this.#over) this.#expect(node);
  }

  /** `node` is dead: what it ran is started elsewhere. */
  nodeLost(node: string): void {
    this.#found(node);
    this.#links.delete(node);
    this.#feed({ kind: 'node-dead', node });
  }

  /** From now on, jobs called `name` run only on `node`; null: on any node that is not a home. */
  setHome(name: string, node: string | null): void {
    this.#feed({ kind: 'home', name, node });
  }

  /** What `node` says about an attempt. */
  report(node: string, report: TaskReport): void {
    this.#feed({ kind: 'report', node, report });
  }

  /**
   * Makes `spec` a job, or goes on with `resumeOf`; resolves with the job's id once that is durable.
   * @throws Fault JOB_NAME_TAKEN, JOB_EXISTS, JOB_UNKNOWN, JOB_CHANGED, JOB_STATE_REFUSED
   */
  submit(spec: JobSpec, options: SubmitOptions = {}): Promise<string> {
    return this.#requests.submit(spec, options);
  }

  /**
   * Ends a job; resolves when that is decided. `drain`: the sources end where they are and what has
   * been read takes effect; `now`: nothing is waited for. One that has ended stays as it is.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED
   */
  async stop(job: string, mode: StopMode, ending?: Ending): Promise<void> {
    await this.#watchers.whenShown(job);
    return this.#requests.stop(job, mode, ending);
  }

  /** Cancels a job, even a failed one, and runs `work` once it has ended. `watch` shows it at work until then. */
  async cancelFor<T>(job: string, ending: Ending, work: () => Promise<T>): Promise<T> {
    await this.#watchers.whenShown(job);
    return this.#watchers.hiding(job, () => this.#requests.cancel(job, ending).then(work));
  }

  /** Pauses a job, and cancels it if `check` then holds. Otherwise it continues, and the result is false. */
  cancelIf(job: string, ending: Ending, check: () => Promise<boolean>): Promise<boolean> {
    return this.whileResting(job, async () => {
      const holds = await check();
      if (holds) await this.#requests.stop(job, 'now', ending);
      return holds;
    });
  }

  /**
   * The sources of `job` read nothing new while `work` runs, unless this node loses touch with them. One at a time.
   * The hold ends with this node's leadership, and `checkHeld` then throws CONTROL_UNAVAILABLE.
   */
  async whileHeld<T>(job: string, work: (checkHeld: () => void) => Promise<T>): Promise<T> {
    const checkHeld = (): void => {
      if (this.#over) throw fault('CONTROL_UNAVAILABLE', { reason: 'closed' });
    };
    checkHeld();
    this.#holds.hold(job);
    try {
      return await work(checkHeld);
    } finally {
      this.#holds.release(job);
    }
  }

  /**
   * Brings a job to rest so that it can be resumed; resolves when it rests (or has ended meanwhile).
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED
   */
  async suspend(job: string): Promise<JobView> {
    await this.#watchers.whenShown(job);
    return this.#requests.suspend(job);
  }

  /**
   * Pauses a job while `work` runs, and resumes it. `watch` shows it at work all the time.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED; whatever `work` throws
   */
  whileResting<T>(job: string, work: () => Promise<T>): Promise<T> {
    return this.#watchers.hiding(job, async () => {
      await this.#requests.suspend(job);
      try {
        return await work();
      } finally {
        if (this.#control.state.jobs.get(job)?.state === 'suspended') await this.resume(job);
      }
    });
  }

  /**
   * Goes on with a suspended or failed job; resolves when that is decided. One that was to be stopped
   * goes on to stop. Nothing happens to one that is at work.
   * @throws Fault JOB_UNKNOWN, JOB_NAME_TAKEN, JOB_STATE_REFUSED when it has ended or is being stopped
   */
  resume(job: string): Promise<void> {
    return this.#requests.resume(job);
  }

  /**
   * Replaces the spec of a job with one that has the same stages and tasks; resolves when that is
   * decided. A running job pauses and starts again.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED
   */
  update(job: string, spec: JobSpec, fingerprint: string): Promise<void> {
    return this.#requests.update(job, spec, fingerprint);
  }

  /**
   * Has `tasks` tasks share the keys of a stage from now on; resolves when that is decided. The keys follow.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED, STAGE_UNKNOWN, STAGE_KEEPS_STATE, STAGE_HAS_TIMES,
   *   STAGE_FULL
   */
  async scale(job: string, stage: string, tasks: number): Promise<void> {
    await this.#watchers.whenShown(job);
    checkControlLog(this.nodes(), 'rescale a job');
    return this.#requests.scale(job, stage, tasks);
  }

  /**
   * Checks that every node supports `feature`; `action` completes "cannot ...".
   * @throws Fault CLUSTER_NOT_UPGRADED; CONTROL_UNAVAILABLE while the version of a node is unknown
   */
  requireFeature(feature: ClusterFeature, action: string): void {
    requireFeature(this.#state, feature, action);
  }

  /** The nodes that are connected. */
  nodes(): NodeFacts[] {
    return [...this.#state.links.values()];
  }

  /** The job `id`; null when there is none. */
  job(id: string): JobView | null {
    return viewJob(this.#state, id);
  }

  /** Every job that is remembered, oldest first. */
  jobs(): JobView[] {
    const views = [...this.#state.control.jobs.keys()].map((id) => viewJob(this.#state, id));
    return views.filter((view) => view !== null);
  }

  /** The tasks of one job, or of all live ones. */
  tasks(job?: string): TaskView[] {
    const jobs = job === undefined ? [...this.#state.control.jobs.keys()] : [job];
    return jobs.flatMap((id) => viewTasks(this.#state, id));
  }

  /**
   * The job as it changes, a few times a second, until it rests or `signal` aborts. The state in
   * which it comes to rest is always the last one seen.
   * @throws Fault JOB_UNKNOWN; whatever ended the control log
   */
  watch(job: string, signal?: AbortSignal): AsyncIterable<JobView> {
    return this.#watchers.watch(job, signal);
  }

  /**
   * Resolves when the job rests: finished, stopped, cancelled, failed or suspended.
   * @throws Fault JOB_UNKNOWN; whatever ended the control log
   */
  whenEnded(job: string): Promise<JobView> {
    return this.#watchers.whenResting(job);
  }

  /** Leads no more. Jobs and nodes are left as they are; the control log stays open. */
  close(): void {
    this.#end(fault('CONTROL_UNAVAILABLE', { reason: 'closed' }));
  }

  #feed(fact: Fact): void {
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
      this.#feed({ kind: 'look' });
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
        if (effect.message.kind === 'task-start') this.#holds.started(effect.node, effect.message);
        break;
      case 'note':
        writeNote(this.#log, effect.job, effect.event);
        this.#noted(effect.job, effect.event);
        break;
      case 'changed':
        this.#watchers.changed(effect.job);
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
      this.#feed({ kind: 'letter-read', job, letter }),
    );
  }

  #readSample(job: string, stage: number): void {
    this.#look('input', job, this.#sampleInput(job, stage), (sample) =>
      this.#feed({ kind: 'sample-read', job, sample }),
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
      .propose(this.#decodable(command))
      .then(report, (error: unknown) => this.#end(error));
  }

  /** A node of an earlier release rejects a command with a cause. */
  #decodable(command: Command): Command {
    if (command.kind !== 'job-state' || mayStoreCauses(this.#state, this.#control)) return command;
    const { cause: _, ...released } = command;
    return released;
  }

  #applied(applied: Applied): void {
    if (applied.command.kind === 'assign' && applied.outcome.ok) {
      failpoint('leader.assigned-not-started');
    }
    for (const node of this.#absent.keys()) if (!applied.state.nodes.has(node)) this.#found(node);
    this.#feed({ kind: 'applied', applied });
  }

  #roleChanged(role: Role): void {
    if (role.kind === 'leader' && role.term === this.#state.term) return;
    const reason = role.kind === 'failed' ? reasonOf(role.reason) : role.kind;
    this.#end(fault('CONTROL_UNAVAILABLE', { reason }));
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

  #end(reason: unknown): void {
    if (this.#over) return;
    this.#over = true;
    this.#log.info('this node is no longer the leader', { reason: reasonOf(reason) });
    for (const off of this.#unsubscribe) off();
    for (const timer of this.#absent.values()) timer.cancel();
    this.#lookTimer?.cancel();
    this.#holds.close();
    this.#absent.clear();
    this.#links.clear();
    this.#inputs.length = 0;
    this.#watchers.end(reason);
    this.#ended(reason);
  }
}
