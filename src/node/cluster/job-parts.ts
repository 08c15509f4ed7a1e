/**
 * The part of a cluster node that runs jobs: tasks here, and all jobs while it leads.
 *
 * Invariants
 *   P1  Operators that an earlier process of this data directory left behind are killed before any
 *       is started.
 *   P2  Requests to the leader are answered only while jobs are led from here (J2).
 *   P3  What every operator needs is looked for when the node starts: a task that takes over from a dead
 *       one does not wait for an interpreter to say its version.
 */

import {
  forwarding,
  type JobService,
  jobRequests,
  methodsOf,
  type NodeFigures,
  type TaskHost,
  taskHostRequests,
} from '../../api/index.ts';
import { inPresentTerm } from '../../control/index.ts';
import type { Clock, Logger, Random } from '../../core/index.ts';
import { fault, reasonOf } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  CLUSTER_SPEC_BYTES_MAX,
  forClients,
  PackagedOperators,
  pythonEnvironments,
  pythonHere,
} from '../../job-compiler/index.ts';
import {
  Acknowledger,
  completeJobs,
  firstDeadLetter,
  JobFileCleaner,
  JobHistory,
  JobLog,
  JobManager,
  NodeTasks,
  onEnded,
  onForgotten,
  ResultPublisher,
  sampleInput,
} from '../../job-manager/index.ts';
import { KernelPool } from '../../kernels/index.ts';
import type { JobView, Leader } from '../../leader/index.ts';
import { bundledOperators, reapOrphans, removeSpillFolders } from '../../operator/index.ts';
import type { DataDir } from '../../storage/index.ts';
import type { RpcMethods, Transport } from '../../transport/index.ts';
import { Continuations, Worker, type WorkerLoad } from '../../worker/index.ts';
import { type AfterRunOptions, hasRunAfter, runKept } from './after-run.ts';
import type { ClusterControl } from './cluster-control.ts';
import { type ClusterJobs, clusterJobs } from './cluster-jobs.ts';
import type { RequestHandler } from './connection-router.ts';
import { JobLeadership, type JobLeadershipOptions } from './job-leadership.ts';
import { LEADER_PREFIX } from './leader-jobs.ts';

/** How long a closing node waits for its appends. If the other nodes have stopped too, they never complete. */
const CLOSE_MS = 1000;

export interface JobPartsOptions {
  readonly dir: DataDir;
  readonly control: ClusterControl;
  readonly fs: FileSystem;
  readonly transport: Transport;
  /** threads of the kernel pool; 0 = none */
  readonly threads: number | undefined;
  /** As in `LeaderOptions`. */
  readonly rebalances: boolean;
  readonly deadAfterMs: number;
  readonly membership: JobLeadershipOptions['membership'];
  /** As in `WorkerOptions`. */
  readonly checkDisk?: (() => Promise<void>) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export class JobParts {
  /** What any node answers about jobs. */
  readonly service: ClusterJobs;
  readonly #options: JobPartsOptions;
  readonly #kernels: KernelPool;
  readonly #operators: PackagedOperators;
  readonly #worker: Worker;
  readonly #continuations: Continuations;
  readonly #here: NodeTasks;
  readonly #jobLog: JobLog;
  readonly #leadership: JobLeadership;
  readonly #unsubscribe: readonly (() => void)[];
  readonly #jobsOf = new WeakMap<Leader, JobService>();
  #publisher: ResultPublisher | null = null;
  #acknowledger: Acknowledger | null = null;

  constructor(options: JobPartsOptions) {
    const { dir, control, fs, transport, threads, clock, random, log } = options;
    this.#options = options;
    reapOrphans(dir.groupsFile); // kill leftover operators before starting any (P1)
    removeSpillFolders(dir.root);
    pythonHere().catch((error: unknown) => {
      // this lookup only speeds up a later failover (P3)
      log.debug('Python was not found', { reason: reasonOf(error) });
    });
    this.#kernels = new KernelPool({ threads, log });
    this.#operators = new PackagedOperators({
      fs,
      bundled: bundledOperators(dir.operators),
      environments: pythonEnvironments({ dir, clock, log, vm: control.address }),
      dir: dir.packages,
      random,
    });
    const continuations = new Continuations({
      clock,
      groupsFile: dir.groupsFile,
      resolveOperator: (plan, stage) => this.#operators.of(plan, stage),
    });
    this.#continuations = continuations;
    this.#worker = new Worker({
      fs,
      continuations,
      kernels: this.#kernels,
      transport,
      clock,
      random,
      log,
      resolveOperator: (plan, stage) => this.#operators.of(plan, stage),
      resolvePlugin: (job, stage) => this.#operators.pluginOf(job, stage),
      taskLogPath: (attempt) => dir.taskLog(attempt),
      groupsFile: dir.groupsFile,
      spillFolder: dir.root,
      checkDisk: options.checkDisk,
      node: control.address,
    });
    this.#here = new NodeTasks({
      worker: this.#worker,
      kernels: this.#kernels,
      dir,
      continuations,
      vm: control.address,
    });
    this.#jobLog = new JobLog({ fs, log, isKnown: (job) => control.state.jobs.has(job) });
    this.#leadership = new JobLeadership({
      control: control.log,
      transport,
      clock,
      random,
      log,
      rebalances: options.rebalances,
      membership: options.membership,
      noted: (job, event) => this.#jobLog.note(job, event),
      firstLetter: (job, stage) => firstDeadLetter(fs, job, stage),
      sampleInput: (job, stage) => sampleInput({ fs, control: control.log }, job, stage),
      beside: (leader) => {
        const endManager = this.#manageJobs(leader);
        const cleaner = new JobFileCleaner({ control: control.log, fs, clock, log });
        cleaner.begin();
        const publisher = new ResultPublisher({
          control: control.log,
          fs,
          clock,
          log,
          kernels: this.#kernels,
          previous: this.#publisher,
        });
        this.#publisher = publisher;
        const jobs = (): readonly JobView[] => this.#leadership.leader?.jobs() ?? [];
        const history = new JobHistory({ jobs, fs, clock, log });
        const acknowledger = this.#acknowledge(leader, publisher);
        return () => {
          void endManager();
          void history.close();
          publisher.close();
          acknowledger.close();
          cleaner.close();
        };
      },
    });
    const logFailure = (job: string) => (error: unknown) => {
      log.warn('cannot remove the files of a job from this node', { job, reason: reasonOf(error) });
    };
    this.#unsubscribe = [
      onEnded(control.log, (job) => {
        const ran = runKept(this.#afterRun, job);
        void ran.then(() => this.#operators.forget(job)).catch(logFailure(job));
      }),
      onForgotten(control.log, (job) => {
        void continuations.forget(job);
        void this.#operators.forget(job).catch(logFailure(job));
        void this.#here.forget(job).catch(logFailure(job));
      }),
    ];
    this.service = clusterJobs({
      here: () => this.#led(),
      leader: () => control.row().leader,
      deadAfterMs: options.deadAfterMs,
      nodes: () => [...control.state.nodes.values()].map(({ address }) => address),
      transport,
      clock,
      random,
    });
  }

  /** What this part of the node answers to others. */
  get handler(): RequestHandler {
    return {
      receiver: (connection) => this.#worker.receiverFor(connection),
      methods: (connection) => ({
        ...this.#worker.methods(connection),
        ...methodsOf<TaskHost>(taskHostRequests, () => this.#here),
        ...this.#leaderMethods(),
      }),
    };
  }

  /** What the tasks of this node do at this moment. */
  get load(): WorkerLoad {
    return this.#worker.load;
  }

  /** As `Leader.setWithdrawn`. */
  setWithdrawn(nodes: ReadonlySet<string>, draining: ReadonlySet<string>): void {
    this.#leadership.setWithdrawn(nodes, draining);
  }

  figures(): Promise<NodeFigures> {
    return this.#here.figures();
  }

  hasRunAfter(job: string, mayStart: boolean): Promise<boolean> {
    return hasRunAfter(this.#afterRun, job, mayStart);
  }

  get #afterRun(): AfterRunOptions {
    const { dir, clock, log } = this.#options;
    const logPath: AfterRunOptions['logPath'] = (task) => dir.taskLog(task);
    return { continuations: this.#continuations, jobs: this.service, clock, log, logPath };
  }

  async close(): Promise<void> {
    this.service.close();
    this.#leadership.close();
    for (const end of this.#unsubscribe) end();
    const { clock, fs } = this.#options;
    const deadline = clock.timer(CLOSE_MS, () => void fs.close());
    try {
      await this.#worker.close();
      await this.#continuations.close();
      await this.#jobLog.whenIdle();
    } finally {
      deadline.cancel();
    }
    await this.#kernels.close();
  }

  /** The jobs that are led from here; the same for as long as one leader leads (B1 of `JobManager`). */
  #led(): JobService | null {
    const { leader } = this.#leadership;
    return (leader && this.#jobsOf.get(leader)) ?? null;
  }

  #acknowledge(leader: Leader, publisher: ResultPublisher): Acknowledger {
    const { control, fs, clock, log } = this.#options;
    const common = { control: control.log, fs, operators: this.#operators, clock, log };
    this.#acknowledger = new Acknowledger({
      ...common,
      jobs: () => leader.jobs(),
      whenWritten: (job) => publisher.whenIdle(job),
    });
    return this.#acknowledger;
  }

  /** Returns the function that ends what the manager does by itself. */
  #manageJobs(leader: Leader): () => Promise<void> {
    const { control, fs, clock, random, log } = this.#options;
    const operators = this.#operators;
    const here = this.#here;
    const common = { leader, control: inPresentTerm(control.log), fs, clock, random, log };
    const all = new JobManager({
      ...common,
      operators,
      specBytesMax: CLUSTER_SPEC_BYTES_MAX,
      spillFolder: this.#options.dir.root,
      here,
    });
    const jobs = completeJobs(
      all,
      // An acknowledgement waits for the files.
      (job) => this.#acknowledger?.pending(job) ?? this.#publisher?.pending(job) ?? null,
      (job) => this.#publisher?.failure(job) ?? null,
    );
    this.#jobsOf.set(leader, jobs);
    const endTakingOver = all.takeOver();
    const endKeeping = all.keepJobs();
    return () => {
      endTakingOver();
      return endKeeping();
    };
  }

  /** Requests to the leader, which are answered only while this node leads the jobs (P2). */
  #leaderMethods(): RpcMethods {
    const led = (): JobService => {
      const jobs = this.#led();
      if (jobs === null)
        throw fault('CONTROL_UNAVAILABLE', { reason: 'another node is the leader' });
      return jobs;
    };
    const jobs = forClients(forwarding<JobService>(jobRequests, (work) => work(led())));
    return methodsOf(jobRequests, () => jobs, LEADER_PREFIX);
  }
}
