/**
 * Assembles one node of a cluster, and answers requests about the cluster.
 *
 * `openNode` opens the parts in order: the data directory, the sockets, membership (the failure
 * detector), the control log (Raft), replicated files, and jobs. Only then are connections served.
 *
 * Invariants
 *   C1  The data directory is locked and both sockets are bound before the node joins. So a
 *       mistake, such as a port in use, is reported before any other node learns of this one.
 *   C2  TCP and UDP use the same port number, and the same keys.
 *   C3  What membership says about the others is a hint for control, never a decision.
 *   C4  What was opened is closed in the opposite order, and only once.
 */
import { availableParallelism } from 'node:os';
import {
  type ClusterService,
  type ControlRow,
  clusterRequests,
  type DrainAction,
  type DrainRow,
  type MemberRow,
  methodsOf,
  type NodeEvent,
  type PointsRow,
  type Service,
  serviceMethods,
  versionMethods,
} from '../../api/index.ts';
import { ringOrder, ringPointOf } from '../../control/index.ts';
import { type Closer, closeAll, isFault, reasonOf } from '../../core/index.ts';
import { forClients } from '../../job-compiler/index.ts';
import { defaultConfig, MembershipDriver } from '../../membership/index.ts';
import { diskFailureOf } from '../../storage/index.ts';
import {
  type ClusterKeys,
  formatAddress,
  type Identity,
  keyedSockets,
  type RpcMethods,
  TcpTransport,
} from '../../transport/index.ts';
import { ClusterIdentity } from '../identity/cluster-identity.ts';
import { greeter } from '../identity/greeting.ts';
import { NodeLogs } from '../node-logs.ts';
import { nodeService } from '../node-service.ts';
import { ClusterControl } from './cluster-control.ts';
import { ClusterCopies } from './cluster-copies.ts';
import { ClusterFileParts, type NodeStore, openNodeStore } from './cluster-files.ts';
import { answerCommands } from './command-socket.ts';
import { ConnectionRouter } from './connection-router.ts';
import { JobParts } from './job-parts.ts';
import { Maintenance } from './maintenance.ts';
import { MemberReleases } from './member-releases.ts';
import {
  type BaseParts,
  type ClusterNodeOptions,
  openBase,
  type Supervision,
} from './node-base.ts';
import { NodeHistory } from './node-history.ts';
import { measureLoad } from './node-load.ts';
import { openNodeSockets } from './node-sockets.ts';
import { pointsRow } from './points-row.ts';
import { clockMethods, watchSeeds } from './seed-watch.ts';
import type { Standing } from './supervisor/decisions.ts';

/** What a node is made of. */
interface Parts {
  readonly membership: MembershipDriver;
  readonly control: ClusterControl;
  readonly files: ClusterFileParts;
  readonly logs: NodeLogs;
  readonly jobs: JobParts;
  readonly history: NodeHistory;
  readonly releases: MemberReleases;
  readonly maintenance: Maintenance;
}

export class ClusterNode implements ClusterService {
  readonly #base: BaseParts;
  readonly #membership: MembershipDriver;
  readonly #control: ClusterControl;
  readonly #store: string;
  readonly #history: NodeHistory;
  readonly #releases: MemberReleases;
  readonly #maintenance: Maintenance;
  /** Jobs and files, as this node answers for them. */
  readonly service: Service;
  readonly hasRunAfter: ClusterService['hasRunAfter'];
  readonly #ended = Promise.withResolvers<void>();
  #closing: Promise<void> | null = null;
  #isDisplaced = false;

  private constructor(base: BaseParts, parts: Parts) {
    const { membership, control, jobs, files, logs, history, releases } = parts;
    this.#base = base;
    this.#membership = membership;
    this.#control = control;
    this.#store = files.storeId;
    this.#history = history;
    this.#releases = releases;
    this.#maintenance = parts.maintenance;
    this.hasRunAfter = (job, mayStart) => jobs.hasRunAfter(job, mayStart);
    this.service = nodeService({
      jobs: jobs.service,
      fs: files.fs,
      copies: new ClusterCopies({
        files,
        address: membership.self.address,
        living: () => livingAddresses(membership),
        copies: () => control.state.hydfs.copies,
      }),
      logs,
      figures: jobs,
      close: async () => undefined,
    });
  }

  /**
   * Takes the data directory and the port, and begins to join.
   * @throws DATA_DIR_LOCKED, PORT_IN_USE, KEY_REQUIRED, KEY_FILE_*, ADDRESS_INVALID, LOG_CORRUPT
   */
  static async open(options: ClusterNodeOptions, supervision?: Supervision): Promise<ClusterNode> {
    const closers: Closer[] = [];
    try {
      return await openNode(await openBase(options, closers, supervision));
    } catch (error) {
      await Promise.allSettled([closeAll(closers)]); // a failure to close must not hide `error`
      throw error;
    }
  }

  /** `host:port#boot id` */
  get id(): string {
    return this.#membership.self.id;
  }

  get address(): string {
    return this.#membership.self.address;
  }

  /** The key of the cluster; null without one. */
  get keys(): ClusterKeys {
    return this.#base.keys;
  }

  /** Resolves when the node has ended, by `close` or `leave`. */
  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  /** It has ended in favour of another cluster. Opening it again joins that, or says why it cannot. */
  get isDisplaced(): boolean {
    return this.#isDisplaced;
  }

  /** Closes in favour of another cluster. */
  displace(): Promise<void> {
    this.#isDisplaced = this.#closing === null;
    return this.close();
  }

  async members(): Promise<readonly MemberRow[]> {
    this.#releases.refresh();
    return this.#memberRows();
  }

  #memberRows(): MemberRow[] {
    const disk = this.#base.supervision?.failure() ?? null;
    const all = this.#membership.members();
    const order = new Map(ringOrder(all.map(({ address }) => address)).map((each, i) => [each, i]));
    const place = ({ address }: MemberRow): number => order.get(address) ?? 0;
    const now = this.#base.clock.now();
    const rows = all.map((member) => ({
      id: member.id,
      address: member.address,
      status: member.status,
      isSelf: member.isSelf,
      incarnation: member.incarnation,
      ringId: ringPointOf(member.address),
      load: member.status === 'dead' || member.status === 'left' ? null : member.load,
      version: this.#releases.of(member.id),
      ...this.#maintenance.availabilityOf(member),
      ...(member.isSelf && disk !== null ? { disk } : {}),
      ...(member.goneAt === undefined ? {} : { goneMs: Math.round(now - member.goneAt) }),
    }));
    return this.#base.diskReports
      .annotate(rows)
      .sort((a, b) => place(a) - place(b) || (a.id < b.id ? -1 : 1));
  }

  /** What a supervisor decides by. */
  standing(): Standing {
    const { role, state } = this.#control.log;
    const reason = role.kind === 'failed' ? role.reason : null;
    return {
      address: this.address,
      store: this.#store,
      members: this.#memberRows(),
      voters: this.#control.row().voters,
      state,
      controlFailure: diskFailureOf(reason) ?? (isFault(reason, 'DISK_FAILED') ? 'failing' : null),
    };
  }

  async protocol(): ReturnType<ClusterService['protocol']> {
    return this.#membership.protocol();
  }

  async switchMode(
    ...[protocol, suspicion]: Parameters<ClusterService['switchMode']>
  ): ReturnType<ClusterService['switchMode']> {
    this.#membership.switchMode(protocol, suspicion);
    return this.#membership.protocol();
  }

  async control(): Promise<ControlRow> {
    return this.#control.row();
  }

  async points(): Promise<PointsRow> {
    return pointsRow(this.#control.state);
  }

  history(): Promise<readonly NodeEvent[]> {
    return this.#history.events();
  }

  removeVoter(address: string): Promise<void> {
    return this.#control.removeVoter(address);
  }

  drain(node: string, action: DrainAction): Promise<DrainRow> {
    return this.#maintenance.drain(node, action);
  }

  /**
   * Hands over its work and closes, but keeps its vote. The voter closes before membership hears of the
   * stop, so the others can decide only what they could after a crash. Nodes that stop together do not
   * announce it, or the last ones would take the first ones' replicas out of service.
   */
  async stop(): Promise<void> {
    this.#base.log.info('stopping; this node stays a member of the cluster');
    try {
      await this.#maintenance.handOver();
      await this.#control.close();
      if (this.#maintenance.areOthersStopping) return;
      await this.#maintenance.whileDeparting(() => this.#membership.leave());
    } finally {
      await this.close();
    }
  }

  /**
   * Leaves the cluster and closes. The node announces its departure before it resigns as a voter,
   * so that the leader does not make it a voter again.
   */
  async leave(): Promise<void> {
    const { log, clock } = this.#base;
    log.info('leaving the cluster');
    try {
      await this.#maintenance.handOver();
      await this.#control.handOver();
      await this.#membership.leave();
      await this.#control.giveVoteBack();
    } finally {
      // Let the reply to this request go out before the sockets close.
      clock.timer(0, () => void this.close());
    }
  }

  /** Closes without notifying the other nodes. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= closeAll(this.#base.closers).finally(() => this.#ended.resolve());
    return this.#closing;
  }

  /** Closes all parts at once, so that none stays in service while another waits for a failed disk. */
  async abort(): Promise<void> {
    const { closers, log } = this.#base;
    const closing = closers
      .splice(0)
      .reverse()
      .map(async (close) => close());
    for (const result of await Promise.allSettled(closing)) {
      if (result.status === 'fulfilled') continue;
      log.warn('a part of this node did not close cleanly', { reason: reasonOf(result.reason) });
    }
  }

  /** Creates the node from its open parts, and starts its command socket and its load reports. */
  static async assemble(base: BaseParts, parts: Parts): Promise<ClusterNode> {
    const node = new ClusterNode(base, parts);
    base.closers.push(await answerCommands(base, node.id, () => answersOf(node)));
    base.closers.push(measureLoad(base, parts.membership, parts.jobs));
    return node;
  }
}

async function openNode(base: BaseParts): Promise<ClusterNode> {
  const { options, closers, dir, clock, random, log, boot, keys } = base;
  const { sync = 'group', repairBytesPerSecond, threads, deadAfterMs = 0 } = options;
  const store = await openNodeStore({ ...base, root: dir.hydfs, sync });
  closers.push(() => store.files.close());

  const bind = formatAddress(options.bind, options.port);
  let control: ClusterControl | null = null;
  let address = options.advertise ?? bind;
  const identity: Identity = {
    // With port 0 the address is known only once it is bound.
    get node() {
      return `${address}#${boot}`;
    },
    role: 'node',
    term: () => control?.term ?? 0,
  };
  const transport = new TcpTransport({ identity, clock, log, secure: keyedSockets(() => keys) });
  const router = new ConnectionRouter(log);
  const clusterIdentity = await openIdentity(base, store, () => address);
  const { listener, datagrams } = await openNodeSockets({ transport, bind, log }, (connection) => {
    if (!clusterIdentity.intercept(connection)) router.accept(connection);
  });
  closers.push(async () => {
    await listener.close();
    router.close();
  });
  closers.push(() => datagrams.close());
  address = options.advertise ?? listener.address;

  const membership = MembershipDriver.start({
    datagrams: base.diskReports.filter(datagrams),
    advertise: address,
    seeds: options.join,
    clock,
    random,
    log,
    keys,
    boot,
    config: { ...defaultConfig, deadAfterMs },
    dropRate: options.dropRate,
  });
  closers.push(() => membership.close());

  const belonging = await clusterIdentity.resolve();
  control = await ClusterControl.open({
    disk: base.controlDisk,
    dir: dir.control,
    sync,
    address,
    nodeId: membership.self.id,
    cores: availableParallelism(),
    store: store.id,
    ...(options.copies === undefined ? {} : { copies: options.copies }),
    ...belonging,
    voters: options.voters,
    deadAfterMs,
    ...(options.replaceAfterMs === undefined ? {} : { replaceAfterMs: options.replaceAfterMs }),
    transport,
    membership,
    clock,
    random,
    log,
  });
  closers.push(() => control?.close());

  const shared = { control, transport, clock, random, log };
  const files = new ClusterFileParts({
    ...shared,
    requests: base.requests,
    store,
    nodeId: membership.self.id,
    repairBytesPerSecond,
    deadAfterMs,
  });
  closers.push(() => files.close());
  const { fs } = files;
  const checkDisk = base.supervision?.checkDisk;
  const jobs = new JobParts({
    rebalances: !options.keepsPlacement,
    ...shared,
    dir,
    fs,
    threads,
    checkDisk,
    deadAfterMs,
    membership,
  });
  closers.push(() => jobs.close());

  closers.push(watchSeeds({ seeds: options.join, transport, membership, clock, log }));
  const logs = new NodeLogs({
    folder: dir.logs,
    node: address,
    others: () => livingAddresses(membership),
    connect: (other) => files.clients.get(other),
  });
  const history = new NodeHistory({
    path: dir.nodeHistory,
    control: control.log,
    hasLeft: (id) => membership.members().some((each) => each.id === id && each.status === 'left'),
    address,
    clock,
    log,
  });
  closers.push(() => history.close());
  const releases = new MemberReleases({ membership, transport, clock, log });
  closers.push(() => releases.close());
  const maintenance = new Maintenance({ ...shared, membership, files, jobs });
  closers.push(() => maintenance.close());

  const parts = { membership, control, files, logs, jobs, history, releases, maintenance };
  const node = await ClusterNode.assemble(base, parts);
  const answers = {
    methods: () => ({ ...logs.methods(), ...clockMethods(clock), ...answersOf(node) }),
  };
  router.open([control.handler, files.handler, jobs.handler, maintenance, answers]);
  clusterIdentity.watch(control, membership);
  clusterIdentity.displaced
    .then(() => node.displace())
    .catch((error: unknown) =>
      log.warn('this node did not close cleanly', { reason: reasonOf(error) }),
    );
  log.info(`listening on ${address}`, { node: node.id });
  return node;
}

async function openIdentity(
  base: BaseParts,
  store: NodeStore,
  address: () => string,
): Promise<ClusterIdentity> {
  const { options, closers, disk, dir, clock, log, keys } = base;
  const identity = await ClusterIdentity.open({
    disk,
    dir,
    clock,
    log,
    address,
    greet: greeter(keys, clock),
    hasFixedPort: options.port !== 0,
    seeds: options.join,
    initialNodes: options.initialNodes,
    interrupted: options.interrupted,
    store: store.id,
    hasFiles: async () => (await store.files.pointsWithFiles()).length > 0,
  });
  closers.push(() => identity.close());
  return identity;
}

/** The requests that every admitted connection may make, whether local or over the network. */
function answersOf(node: ClusterNode): RpcMethods {
  const cluster = methodsOf<ClusterService>(clusterRequests, () => node);
  return { ...cluster, ...versionMethods(), ...serviceMethods(forClients(node.service)) };
}

function livingAddresses(membership: MembershipDriver): string[] {
  const living = membership.members().filter(({ status }) => status === 'alive');
  return [...new Set(living.map(({ address }) => address))].sort();
}
