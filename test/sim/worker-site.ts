/**
 * A site: one disk with files and decisions on it, and nodes that run tasks, all made of the shipped
 * parts under one clock and one seed.
 *
 * Y1 The server has the files and the control log and leads jobs. Where a site is `alone` its process
 *    runs the tasks as well, as `rainstorm run` does; else each node is a process of its own.
 * Y2 A power cut, or the death of the server, ends every process. A node ends or stops by itself.
 * Y3 Who is a member is decided from outside, late and sometimes wrongly, as a failure detector does.
 */
import { basename, dirname } from 'node:path';
import { versionMethods } from '../../src/api/index.ts';
import { SingleVoterLog } from '../../src/control/index.ts';
import { between, type Logger, type Random, seededRandom } from '../../src/core/index.ts';
import { type FileCore, type FileSystem, LocalFileSystem } from '../../src/hydfs/index.ts';
import { type JobPlan, stageSpecOf } from '../../src/job/index.ts';
import { firstDeadLetter } from '../../src/job-manager/index.ts';
import { KernelPool } from '../../src/kernels/index.ts';
import { JobLeadership } from '../../src/node/cluster/job-leadership.ts';
import type { OperatorCommand, OperatorPoolOptions } from '../../src/operator/index.ts';
import { dispatch, RpcServer, type Transport } from '../../src/transport/index.ts';
import { Worker } from '../../src/worker/index.ts';
import { type Pace, timedDisk } from './hydfs-disk.ts';
import { SimNetwork } from './hydfs-network.ts';
import { SimProcess, SimTime } from './hydfs-time.ts';
import { SimDisk } from './sim-disk.ts';
import { SlowKernels } from './slow-kernels.ts';
import { RemoteFiles } from './worker-files.ts';
import { type OpenProgram, type OperatorPace, SimOperator } from './worker-operators.ts';

export const SERVER = 'server:1';
/** Small, so that logs of a dozen records are trimmed. */
const SEGMENT_BYTES = [700, 1500, 4000];
const CHECKPOINT_RECORDS = [3, 6, 9];
/** Of the control log, which has a snapshot of everything in each segment. */
const CONTROL_BYTES = 40_000;
/** A sync of some files takes as much longer: others get ahead of them. */
const SLOWER = 25;
/** How often members are looked at. */
const MEMBERS_MS = 40;

/** What a planted bug puts between the parts of a site. */
export interface Plant {
  readonly files?: (files: FileSystem) => FileSystem;
  readonly core?: FileCore;
}

export interface SiteOptions {
  readonly seed: number;
  /** 0: the site is alone (Y1). */
  readonly nodes: number;
  readonly program: (name: string) => OpenProgram;
  /** Small where backpressure matters. */
  readonly outputBytesMax?: number;
  readonly rangeBytesMin?: number | undefined;
  readonly plant?: Plant;
  readonly hasSlowKernels?: boolean;
  readonly log: (process: string, time: SimTime) => Logger;
}

export interface Server {
  readonly process: SimProcess;
  readonly files: FileSystem;
  control: SingleVoterLog;
  leadership: JobLeadership;
  isChanging?: boolean;
}

interface SiteNode {
  readonly address: string;
  readonly id: string;
  readonly process: SimProcess;
}

export class Site {
  readonly time = new SimTime();
  readonly random: Random;
  readonly network: SimNetwork;
  readonly disk: SimDisk;
  readonly pace: Pace = { syncMax: 2, waits: 0.02, waitMax: 2 };
  readonly operators: OperatorPace = { batchMax: 4, deaths: 0, parts: 0.2 };
  /** Milliseconds more that files take to answer nodes. */
  lag = 0;
  server: Server | null = null;
  readonly nodes = new Map<string, SiteNode>();
  /** Nodes that count as dead until then, and may live. */
  readonly accused = new Map<string, number>();
  readonly counted = { cuts: 0, kills: 0, pauses: 0, accused: 0, leaders: 0, broken: 0 };
  readonly #options: SiteOptions;
  readonly #kernels: KernelPool;
  readonly #segmentBytes: number;
  readonly #checkpointRecords: number;
  /** Which files are slow, told by the name of their folder. */
  readonly #slow: string;
  #boots = 0;
  #process: SimProcess | null = null;

  constructor(options: SiteOptions) {
    this.#options = options;
    this.random = seededRandom(options.seed);
    this.#segmentBytes = SEGMENT_BYTES[between(this.random, 0, SEGMENT_BYTES.length)];
    this.#checkpointRecords =
      CHECKPOINT_RECORDS[between(this.random, 0, CHECKPOINT_RECORDS.length)];
    this.#slow = between(this.random, 0, 16).toString(16);
    this.network = new SimNetwork(this.time, this.#child());
    this.disk = new SimDisk({ random: this.#child(), shortWrites: 0.01 });
    this.#kernels =
      options.hasSlowKernels === true
        ? new SlowKernels(this.time, this.#child())
        : new KernelPool({ threads: 0, log: options.log('kernels', this.time) });
    this.time.after = () => {
      if (this.disk.dead) this.cutPower();
    };
    this.start();
    this.#keepMembers();
  }

  get alone(): boolean {
    return this.#options.nodes === 0;
  }

  get up(): boolean {
    return this.#process !== null;
  }

  /** Begins everything that is not there. */
  start(): void {
    if (this.#process !== null) return;
    const process = new SimProcess(this.time, SERVER);
    this.#process = process;
    this.#open(process).catch((error: unknown) => {
      if (!process.ended && !this.disk.dead) this.time.broken(error);
    });
  }

  /** What was not synced is gone, or some of it (Y2). */
  cutPower(): void {
    this.counted.cuts += 1;
    this.#endAll();
    this.disk.crash({ reorder: this.random.u32() % 2 === 0 });
    this.#startSoon();
  }

  /** Ends the server, and with it every node; what was written is there. */
  killServer(): void {
    this.counted.kills += 1;
    this.#endAll();
    this.disk.kill();
    this.#startSoon();
  }

  killNode(address: string): void {
    const node = this.nodes.get(address);
    if (node === undefined || this.alone) return;
    this.counted.kills += 1;
    this.#end(node);
    this.time.events.plan(between(this.random, 1, 400), () => this.#startNode(address));
  }

  /** Stops a node for a while: it wakes in the middle of what it did, perhaps long replaced. */
  pauseNode(address: string): void {
    const node = this.nodes.get(address);
    if (node === undefined || this.alone) return;
    this.counted.pauses += 1;
    node.process.stop();
    const ms = between(this.random, 10, 1500);
    if (ms > 300) this.accuse(address, ms - 200);
    this.time.events.plan(ms, () => node.process.resume());
  }

  /** The others believe for a while that a node is dead. */
  accuse(address: string, ms: number): void {
    const node = this.nodes.get(address);
    if (node === undefined || this.alone) return;
    this.counted.accused += 1;
    this.accused.set(node.id, this.time.now + ms);
  }

  /**
   * Another leader takes over: the next term, with nothing but the log and what the nodes say. One at a time: a
   * log has one writer.
   */
  async changeLeader(): Promise<void> {
    const { server } = this;
    if (server === null || server.isChanging) return;
    this.counted.leaders += 1;
    server.isChanging = true;
    server.leadership.close();
    await server.control.close();
    const led = await this.#lead(server.process, server.files);
    Object.assign(server, led, { isChanging: false });
  }

  async #open(process: SimProcess): Promise<void> {
    const { plant } = this.#options;
    const local = await LocalFileSystem.open({
      ...this.#shared(process),
      disk: this.#mount(process),
      root: '/files',
      segmentBytes: this.#segmentBytes,
      ...(plant?.core === undefined ? {} : { core: plant.core }),
    });
    const files = plant?.files?.(local) ?? local;
    this.server = { process, files, ...(await this.#lead(process, files)) };
    for (let i = 1; i <= Math.max(1, this.#options.nodes); i++) this.#startNode(`n${i}:1`);
  }

  async #lead(
    process: SimProcess,
    files: FileSystem,
  ): Promise<Pick<Server, 'control' | 'leadership'>> {
    const shared = this.#shared(process);
    const disk = this.#mount(process);
    const control = await SingleVoterLog.open({
      ...shared,
      ...{ disk, dir: '/control', sync: 'group', segmentBytes: CONTROL_BYTES },
    });
    const transport = this.#transport({ process, address: SERVER, node: SERVER });
    const leadership = new JobLeadership({
      ...shared,
      control,
      transport,
      membership: { suspects: () => [], subscribe: () => () => undefined },
      firstLetter: (job, stage) => firstDeadLetter(files, job, stage),
    });
    return { control, leadership };
  }

  #startNode(address: string): void {
    const { server } = this;
    if (server === null || this.nodes.has(address)) return;
    this.#boots += 1;
    const id = `${address}#${this.#boots}`;
    const process = this.alone ? server.process : new SimProcess(this.time, address);
    const node = { process, address, id, node: id };
    const shared = this.#shared(process);
    const worker = new Worker({
      ...shared,
      fs: this.alone ? server.files : this.#remote(server, process),
      kernels: this.#kernels,
      transport: this.#transport(node),
      resolveOperator: async (plan, stage) => commandOf(plan, stage),
      openOperator: (pool) => this.#operator(process, pool),
      checkpointRecords: this.#checkpointRecords,
      outputBytesMax: this.#options.outputBytesMax,
      rangeBytesMin: this.#options.rangeBytesMin,
      taskLogPath: () => '',
      groupsFile: '',
      node: id,
    });
    this.network.listen(node, (connection) => {
      const answers = new RpcServer(
        connection,
        { ...worker.methods(connection), ...versionMethods() },
        shared.log,
      );
      dispatch(connection, [answers, worker.receiverFor(connection)]);
    });
    this.nodes.set(address, node);
  }

  #remote({ files, process: server }: Server, process: SimProcess): FileSystem {
    const lag = (): number => this.lag;
    return new RemoteFiles({ files, server, process, random: this.random, lag });
  }

  #operator(process: SimProcess, pool: OperatorPoolOptions): SimOperator {
    const open = this.#options.program(pool.command.argv[0]);
    return new SimOperator({ pool, open, process, random: this.random, pace: this.operators });
  }

  #transport(seat: { process: SimProcess; address: string; node: string }): Transport {
    return {
      connect: (to, signal) => this.network.connect(seat, to, signal),
      listen: () => Promise.reject(new Error('nodes listen on the network itself')),
    };
  }

  #shared(process: SimProcess) {
    const { clock, name } = process;
    return { clock, random: this.random, log: this.#options.log(name, this.time) };
  }

  #mount(process: SimProcess) {
    const { disk: machine, random } = this;
    const slow = (): Pace => ({ ...this.pace, syncMax: SLOWER * this.pace.syncMax });
    const pace = (path = ''): Pace => (this.#isSlow(path) ? slow() : this.pace);
    return timedDisk({ machine, process, random, pace });
  }

  /** A quarter of the files. */
  #isSlow(path: string): boolean {
    const distance =
      Number.parseInt(this.#slow, 16) - Number.parseInt(basename(dirname(path))[0], 16);
    return distance >= 0 && distance < 4;
  }

  #endAll(): void {
    for (const node of [...this.nodes.values()]) this.#end(node);
    this.#process?.end();
    if (this.#process !== null) this.network.ended(this.#process, false);
    this.#process = null;
    this.server = null;
  }

  #end({ address, process }: SiteNode): void {
    this.nodes.delete(address);
    process.end();
    this.network.ended(process, this.random.u32() % 3 === 0);
  }

  #startSoon(): void {
    this.time.events.plan(between(this.random, 1, 200), () => this.start());
  }

  /** Y3. */
  #keepMembers(): void {
    this.time.events.plan(MEMBERS_MS, () => this.#keepMembers());
    const control = this.server?.control;
    if (control === undefined || control.role.kind !== 'leader') return;
    const { term, state } = control;
    const at = this.time.now;
    const alive = [...this.nodes.values()].filter(({ id }) => (this.accused.get(id) ?? 0) <= at);
    const propose = (command: Parameters<typeof control.propose>[0]): void => {
      control.propose(command).catch(() => undefined); // its process ends, or another one leads
    };
    for (const node of state.nodes.keys()) {
      if (alive.every(({ id }) => id !== node)) propose({ kind: 'node-remove', term, node, at });
    }
    for (const { id: node, address } of alive) {
      if (state.nodes.has(node)) continue;
      propose({ kind: 'node-admit', term, node, address, cores: 2, at });
    }
  }

  #child(): Random {
    return seededRandom(this.random.u32());
  }
}

function commandOf(plan: JobPlan, stage: number): OperatorCommand {
  const { run } = stageSpecOf(plan, stage);
  return { argv: [run], protocol: 'lines', kind: 'exec', shim: false, cwd: '', env: {} };
}
