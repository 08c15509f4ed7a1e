/**
 * The leader's interface to the rest of a node: it takes news about nodes and tasks, takes requests
 * about jobs, and shows their state. `step-driver.ts` does the scheduling.
 *
 * A request, such as `submit` or `stop`, resolves when the control log has stored the decision. The
 * tasks follow later. A job is "resting" if it is finished, stopped, cancelled, failed or
 * suspended. Some operations suspend a job briefly and hide that from watchers. Other requests for
 * that job wait for them with `whenShown`.
 */
import type { ControlLog } from '../control/index.ts';
import { fault } from '../core/index.ts';
import type { Attempt, ClusterFeature, JobSpec } from '../job/index.ts';
import type { TaskStatus } from '../wire/index.ts';
import { requireFeature } from './capable-nodes.ts';
import { type Ending, PAUSED } from './causes.ts';
import { Requests, type StopMode, type SubmitOptions } from './requests.ts';
import type { NodeFacts } from './state.ts';
import { type LeaderOptions, type NodeLink, StepDriver } from './step-driver.ts';
import type { JobView, TaskView } from './view-types.ts';
import { viewTasks } from './views.ts';
import type { Watchers } from './watchers.ts';

/** Runs jobs; see `index.ts` for its use. */
export class Leader {
  readonly #control: ControlLog;
  readonly #driver: StepDriver;
  readonly #watchers: Watchers;
  readonly #requests: Requests;

  /**
   * Creates a leader. With `hold`, resolves once the jobs that were live are resting.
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
    // A follower forwards proposals, so with a later term a deposed leader could still decide.
    const { term } = control;
    this.#control = control;
    this.#driver = new StepDriver(options);
    this.#watchers = this.#driver.watchers;
    this.#requests = new Requests({
      random,
      propose: (command) => control.propose({ ...command, term, at: clock.wall() }),
      control: () => control.state,
      whenResting: (job) => this.#watchers.whenResting(job),
    });
  }

  /** @param running the attempts that the node still runs; none if it has just started */
  nodeConnected(node: NodeFacts, link: NodeLink, running: readonly Attempt[] = []): void {
    this.#driver.nodeConnected(node, link, running);
  }

  /** The connection to `node` is lost. Unless it returns, it counts as dead after `absentMs`. */
  nodeDisconnected(node: string): void {
    this.#driver.nodeDisconnected(node);
  }

  /** `node` is dead: what it ran is started elsewhere. */
  nodeLost(node: string): void {
    this.#driver.nodeLost(node);
  }

  /** Moves all tasks off these nodes, which are draining or stopping, where others can run them. Only those that are `draining` wait for standbys. */
  setWithdrawn(nodes: ReadonlySet<string>, draining: ReadonlySet<string>): void {
    this.#driver.feed({ kind: 'withdrawn', nodes, draining });
  }

  /** The nodes that the failure detector suspects. While there are any, nothing is rebalanced or autoscaled. */
  setSuspects(nodes: ReadonlySet<string>): void {
    this.#driver.feed({ kind: 'suspects', nodes });
  }

  /** From now on, jobs called `name` run only on `node`; null: on any node that is not a home. */
  setHome(name: string, node: string | null): void {
    this.#driver.feed({ kind: 'home', name, node });
  }

  /** Takes a node's report on one attempt of a task. */
  report(node: string, report: TaskStatus): void {
    this.#driver.feed({ kind: 'report', node, report });
  }

  /**
   * Creates a job from `spec`, or resumes `options.resumeOf`. Resolves with the job's id.
   * @throws Fault JOB_NAME_TAKEN, JOB_EXISTS, JOB_UNKNOWN, JOB_CHANGED, JOB_STATE_REFUSED
   */
  submit(spec: JobSpec, options: SubmitOptions = {}): Promise<string> {
    return this.#requests.submit(spec, options);
  }

  /**
   * Ends a job, unless it has ended. With `drain`, the sources stop reading and all that they have
   * read takes effect. With `now`, the job is cancelled without waiting.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED
   */
  async stop(job: string, mode: StopMode, ending?: Ending): Promise<void> {
    await this.#watchers.whenShown(job);
    return this.#requests.stop(job, mode, ending);
  }

  /** Cancels a job, even a failed one, and then runs `work`. Watchers see the end only after that. */
  async cancelFor<T>(job: string, ending: Ending, work: () => Promise<T>): Promise<T> {
    await this.#watchers.whenShown(job);
    return this.#watchers.hiding(job, () => this.#requests.cancel(job, ending).then(work));
  }

  /**
   * Pauses a job, and cancels it if `check` then holds. Otherwise it continues, and the result is
   * false.
   */
  cancelIf(job: string, ending: Ending, check: () => Promise<boolean>): Promise<boolean> {
    return this.whileResting(job, async () => {
      const holds = await check();
      if (holds) await this.#requests.stop(job, 'now', ending);
      return holds;
    });
  }

  /**
   * Keeps the sources of `job` from reading while `work` runs, unless this node loses touch with
   * them. Calls for one job must not overlap. The hold ends with this node's leadership, and
   * `checkHeld` then throws CONTROL_UNAVAILABLE.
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
   * Suspends a job so that it can be resumed. Resolves when it is suspended or has ended.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED
   */
  async suspend(job: string): Promise<JobView> {
    await this.#watchers.whenShown(job);
    return this.#requests.suspend(job);
  }

  /**
   * Suspends a job while `work` runs, and resumes it. Watchers do not see the suspension. If this
   * leader is lost meanwhile, the job `isPaused` for the next one.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED; whatever `work` throws
   */
  whileResting<T>(job: string, work: () => Promise<T>): Promise<T> {
    return this.#watchers.hiding(job, async () => {
      // A local job belongs to its command, and rests once that has died.
      const isInCluster = this.#driver.state.runs.get(job)?.plan.spec.names === 'hydfs';
      await this.#requests.suspend(job, isInCluster ? PAUSED : undefined);
      try {
        return await work();
      } finally {
        if (this.#control.state.jobs.get(job)?.state === 'suspended') await this.resume(job);
      }
    });
  }

  /**
   * Resumes a suspended or failed job, and leaves a running one alone. A job that was stopping
   * continues to stop.
   * @throws Fault JOB_UNKNOWN, JOB_NAME_TAKEN, JOB_STATE_REFUSED when it has ended or is being stopped
   */
  resume(job: string): Promise<void> {
    return this.#requests.resume(job);
  }

  /**
   * Replaces the spec of a job with one that has all of its stages and tasks; resolves when that is
   * decided. A running job pauses and starts again.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED
   */
  update(job: string, spec: JobSpec, fingerprint: string): Promise<void> {
    return this.#requests.update(job, spec, fingerprint);
  }

  /**
   * Rescales a stage to `tasks` tasks. The keys move after this has resolved.
   * @throws Fault JOB_UNKNOWN, JOB_STATE_REFUSED, STAGE_UNKNOWN, STAGE_KEEPS_STATE, STAGE_HAS_TIMES,
   *   STAGE_FULL
   */
  async scale(job: string, stage: string, tasks: number): Promise<void> {
    await this.#watchers.whenShown(job);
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
    return this.#driver.view(id);
  }

  /** Every job in the control state, oldest first. */
  jobs(): JobView[] {
    const views = [...this.#driver.state.control.jobs.keys()].map((id) => this.job(id));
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

  /** Stops leading. Jobs and nodes are left as they are; the control log stays open. */
  close(): void {
    this.#driver.end(fault('CONTROL_UNAVAILABLE', { reason: 'closed' }));
  }
}
