/**
 * What the rest of a node can tell and ask the leader. `step-driver.ts` does the work.
 *
 * A request (submit, stop, ...) resolves when its decision is durable; the work follows.
 */
import type { ControlLog } from '../control/index.ts';
import { fault } from '../core/index.ts';
import { type Attempt, type ClusterFeature, checkControlLog, type JobSpec } from '../job/index.ts';
import type { TaskReport } from '../wire/index.ts';
import { requireFeature } from './capable-nodes.ts';
import type { Ending } from './causes.ts';
import { Requests, type StopMode, type SubmitOptions } from './requests.ts';
import type { NodeFacts } from './state.ts';
import { type LeaderOptions, type NodeLink, StepDriver } from './step-driver.ts';
import { type JobView, type TaskView, viewJob, viewTasks } from './views.ts';
import type { Watchers } from './watchers.ts';

/** Runs jobs; see `index.ts` for its use. */
export class Leader {
  readonly #control: ControlLog;
  readonly #driver: StepDriver;
  readonly #watchers: Watchers;
  readonly #requests: Requests;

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
    const { control, clock, random } = options;
    this.#control = control;
    this.#driver = new StepDriver(options);
    this.#watchers = this.#driver.watchers;
    this.#requests = new Requests({
      random,
      propose: (command) =>
        control.propose(
          this.#driver.decodable({ ...command, term: control.term, at: clock.wall() }),
        ),
      control: () => control.state,
      whenResting: (job) => this.#watchers.whenResting(job),
    });
  }

  /** `node` can be talked to. `running`: the attempts that it still runs, none when it is fresh. */
  nodeConnected(node: NodeFacts, link: NodeLink, running: readonly Attempt[] = []): void {
    this.#driver.nodeConnected(node, link, running);
  }

  /** The way to `node` is gone, for now; it counts as dead after `absentMs`. */
  nodeDisconnected(node: string): void {
    this.#driver.nodeDisconnected(node);
  }

  /** `node` is dead: what it ran is started elsewhere. */
  nodeLost(node: string): void {
    this.#driver.nodeLost(node);
  }

  /** From now on, jobs called `name` run only on `node`; null: on any node that is not a home. */
  setHome(name: string, node: string | null): void {
    this.#driver.feed({ kind: 'home', name, node });
  }

  /** What `node` says about an attempt. */
  report(node: string, report: TaskReport): void {
    this.#driver.feed({ kind: 'report', node, report });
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
      if (this.#driver.isOver) throw fault('CONTROL_UNAVAILABLE', { reason: 'closed' });
    };
    checkHeld();
    this.#driver.holds.hold(job);
    try {
      return await work(checkHeld);
    } finally {
      this.#driver.holds.release(job);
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
    requireFeature(this.#driver.state, feature, action);
  }

  /** The nodes that are connected. */
  nodes(): NodeFacts[] {
    return [...this.#driver.state.links.values()];
  }

  /** The job `id`; null when there is none. */
  job(id: string): JobView | null {
    return viewJob(this.#driver.state, id);
  }

  /** Every job that is remembered, oldest first. */
  jobs(): JobView[] {
    const views = [...this.#driver.state.control.jobs.keys()].map((id) =>
      viewJob(this.#driver.state, id),
    );
    return views.filter((view) => view !== null);
  }

  /** The tasks of one job, or of all live ones. */
  tasks(job?: string): TaskView[] {
    const jobs = job === undefined ? [...this.#driver.state.control.jobs.keys()] : [job];
    return jobs.flatMap((id) => viewTasks(this.#driver.state, id));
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
    this.#driver.end(fault('CONTROL_UNAVAILABLE', { reason: 'closed' }));
  }
}
