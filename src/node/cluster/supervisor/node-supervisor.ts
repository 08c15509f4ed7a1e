/**
 * Keeps a cluster node in service for as long as its disk works.
 *
 *   serving ── the disk fails, and the others can continue ──▶ offline
 *   serving ◀── the disk works again, or it is full and the others miss this node ── offline
 *
 * S1 To the cluster, going offline is a crash and a return is a restart with a new boot id. All
 *    state is recovered from the disk, so nothing is trusted after a failed sync.
 * S2 A node is reopened only when every write of its predecessor has ended.
 * S3 A failure is reported for `NOTICE_TICKS` before the node acts, so that nodes whose disks fill
 *    up together learn of each other, and stay.
 * S4 A failed task is reported only once the node has decided to stay. Otherwise it moves with the
 *    node's other tasks, and its job does not fail. The refills of outdated replicas wait too.
 */
import { type Fault, fault, reasonOf, sleep } from '../../../core/index.ts';
import {
  DISK_TICK_MS,
  type DiskFailure,
  DiskMonitor,
  diskFailureOf,
  nodeDisk,
  probeDisk,
} from '../../../storage/index.ts';
import { formatAddress } from '../../../transport/index.ts';
import { ClusterNode } from '../cluster-node.ts';
import type { ClusterNodeOptions } from '../node-base.ts';
import { NodeHome } from '../node-home.ts';
import { Absence } from './absence.ts';
import { nextPauseMs, type Standing, shouldGoOffline, shouldReturn } from './decisions.ts';
import { DiskBeacon } from './disk-beacon.ts';
import { refuseCommands } from './refuse-commands.ts';
import { readStoredMember } from './stored-member.ts';

const NOTICE_TICKS = 2;
/** The wait for the parts of an offline node to close. A sink may wait for its server for ever. */
const CLOSE_MS = 30_000;

/** One boot of the node. */
interface Boot {
  readonly node: ClusterNode;
  /** Takes the disk away from it. */
  readonly revoke: AbortController;
}

export class NodeSupervisor {
  readonly #home: NodeHome;
  readonly #monitor: DiskMonitor;
  readonly #stopping = new AbortController();
  #options: ClusterNodeOptions;
  #boot: Boot | null = null;
  #beacon: DiskBeacon | null = null;
  /** The id of the latest boot, and what it knew last. */
  #id: string;
  #standing: Standing | null = null;
  #peers: readonly string[];
  /** The latest failure. */
  #cause: DiskFailure = 'full';
  /** Resolves at the next decision to stay or to go offline (S4). */
  #decided = Promise.withResolvers<void>();

  private constructor(options: ClusterNodeOptions, home: NodeHome) {
    this.#options = options;
    this.#home = home;
    this.#id = `${options.advertise ?? formatAddress(options.bind, options.port)}#`;
    this.#peers = options.join;
    this.#monitor = new DiskMonitor(async (kind) => {
      await home.lock();
      await probeDisk(home, kind);
    });
  }

  /**
   * Opens the node. If the disk is too full for that, `run` waits for space.
   * @throws what `ClusterNode.open` throws
   */
  static async open(options: ClusterNodeOptions): Promise<NodeSupervisor> {
    const home = await NodeHome.of(options);
    const supervisor = new NodeSupervisor(options, home);
    try {
      await home.lock();
      await supervisor.#monitor.check();
      await supervisor.#open();
    } catch (error) {
      if (diskFailureOf(error) !== 'full') {
        await home.release();
        throw error;
      }
      home.log.error(supervisor.#fault.message);
    }
    return supervisor;
  }

  /** @throws NODE_OFFLINE */
  get node(): ClusterNode {
    if (this.#boot === null) throw this.#fault;
    return this.#boot.node;
  }

  /**
   * Supervises the node until it ends by itself, or by `end` once `interrupted` resolves.
   * @throws DATA_DIR_LOST; what `ClusterNode.open` throws, other than disk errors
   */
  async run(interrupted: Promise<void>, end: (node: ClusterNode) => Promise<void>): Promise<void> {
    const { clock } = this.#home;
    void interrupted.then(() => this.#stop());
    let pauseMs = 0;
    for (;;) {
      const boot = this.#boot;
      const openedAt = clock.now();
      if (boot !== null && (await this.#serve(boot.node)) === 'ended') {
        if (this.#stopping.signal.aborted && !boot.node.isDisplaced) await end(boot.node);
        if (this.#stopping.signal.aborted || !boot.node.isDisplaced) return boot.node.ended;
        this.#boot = null;
        await this.#reopen();
        continue;
      }
      pauseMs = nextPauseMs({ pauseMs, servedMs: clock.now() - openedAt });
      await this.#stayAway(pauseMs, boot === null ? Promise.resolve() : this.#goOffline(boot));
      if (this.#stopping.signal.aborted) return;
      await this.#reopen();
    }
  }

  async close(): Promise<void> {
    this.#stop();
    try {
      await this.#boot?.node.close();
    } finally {
      await this.#beacon?.close();
      await this.#home.release();
    }
  }

  get #fault(): Fault {
    return fault('NODE_OFFLINE', { dir: this.#home.dir.root, failure: this.#cause });
  }

  async #open(): Promise<void> {
    const home = this.#home;
    const revoke = new AbortController();
    const whenDecided = async (): Promise<void> => {
      const isOver = revoke.signal.aborted || this.#stopping.signal.aborted;
      if (this.#monitor.failure !== null && !isOver) await this.#decided.promise;
    };
    try {
      const node = await ClusterNode.open(this.#options, {
        home,
        watch: (disk) => this.#monitor.watch(disk, revoke.signal),
        failure: () => this.#monitor.failure,
        whenDecided,
        checkDisk: () => this.#monitor.check().then(whenDecided),
      });
      this.#boot = { node, revoke };
      this.#id = node.id;
    } catch (error) {
      revoke.abort();
      throw error;
    }
  }

  async #reopen(): Promise<void> {
    const { log } = this.#home;
    try {
      await this.#open();
      log.info('this node is back in service');
    } catch (error) {
      if (diskFailureOf(error) === null) throw error;
      log.warn('this node cannot return to service yet', { reason: reasonOf(error) });
    }
  }

  #stop(): void {
    this.#stopping.abort();
    this.#announceDecision();
  }

  #announceDecision(): void {
    this.#decided.resolve();
    this.#decided = Promise.withResolvers();
  }

  async #serve(node: ClusterNode): Promise<'ended' | 'failed'> {
    const { log, dir } = this.#home;
    const ended = AbortSignal.any([this.#stopping.signal, whenSettled(node.ended)]);
    let failedTicks = 0;
    while (await this.#tick(ended)) {
      const standing = node.standing();
      const failure = this.#monitor.failure ?? standing.controlFailure;
      this.#standing = standing;
      this.#peers = standing.members.filter(({ isSelf }) => !isSelf).map(({ address }) => address);
      this.#report(failure);
      if (failure === null && failedTicks > NOTICE_TICKS) log.info('the disk works again');
      failedTicks = failure === null ? 0 : failedTicks + 1;
      if (failure !== null && failedTicks <= NOTICE_TICKS) continue;
      if (shouldGoOffline(this.#monitor.failure, standing)) return 'failed';
      if (failedTicks === NOTICE_TICKS + 1) {
        log.error(`the disk of ${dir.root} is ${failure}, and no other node can take over`);
      }
      this.#announceDecision();
    }
    return 'ended';
  }

  /** Stops the node at once. Resolves when its parts have closed. */
  #goOffline({ node, revoke }: Boot): Promise<void> {
    // The next boot keeps the port, and must not undo a later change to the number of copies.
    const port = this.#options.port || Number(node.address.split(':').at(-1));
    this.#options = { ...this.#options, port, copies: undefined };
    this.#boot = null;
    revoke.abort();
    const closed = node.abort();
    // A `leave` that is under way still ends the process.
    whenSettled(node.ended).addEventListener('abort', () => this.#stop());
    this.#announceDecision();
    this.#home.log.error(this.#fault.message);
    return closed;
  }

  /** Resolves when the node should be reopened, or the process is stopping. */
  async #stayAway(pauseMs: number, closing: Promise<void>): Promise<void> {
    const home = this.#home;
    const monitor = this.#monitor;
    const since = home.clock.now();
    const closed = whenSettled(closing);
    const standing = this.#standing;
    const stored = standing === null ? await readStoredMember(nodeDisk, home.dir) : null;
    const peers = [...this.#peers, ...(stored?.peers ?? [])];
    const absence = new Absence({ home, monitor, standing, owner: standing ?? stored, peers });
    const stopRefusing = refuseCommands(home, () => this.#fault);
    try {
      while (await this.#tick(this.#stopping.signal)) {
        this.#peers = [...absence.peers];
        this.#report(monitor.failure ?? this.#cause);
        const awayMs = home.clock.now() - since;
        const hasEnded = monitor.isDrained && (closed.aborted || awayMs >= CLOSE_MS);
        const { failure } = monitor;
        if (hasEnded && shouldReturn({ failure, awayMs, pauseMs, isMissed: absence.isMissed }))
          return;
      }
    } finally {
      absence.close();
      await stopRefusing();
    }
  }

  /** Waits for the next tick; false if `over` aborts first. */
  async #tick(over: AbortSignal): Promise<boolean> {
    await sleep(this.#home.clock, DISK_TICK_MS, over);
    if (!over.aborted) this.#monitor.tick();
    return !over.aborted;
  }

  #report(failure: DiskFailure | null): void {
    const { dir, keys, clock, log } = this.#home;
    this.#cause = failure ?? this.#cause;
    if (this.#peers.length > 0) {
      this.#beacon ??= new DiskBeacon({
        bind: this.#options.bind,
        probe: dir.probe,
        keys,
        clock,
        log,
      });
    }
    this.#beacon?.update({ node: this.#id, failure, peers: this.#peers });
  }
}

function whenSettled(promise: Promise<void>): AbortSignal {
  const settled = new AbortController();
  void Promise.allSettled([promise]).then(() => settled.abort());
  return settled.signal;
}
