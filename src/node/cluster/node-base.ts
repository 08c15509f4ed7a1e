/**
 * The options of a cluster node, and what it opens before any socket: its keys, data directory and
 * logs.
 */
import {
  type Clock,
  type Closer,
  type Logger,
  type Random,
  RequestLogFile,
  randomId,
} from '../../core/index.ts';
import {
  type DataDir,
  type Disk,
  type DiskFailure,
  reserveBackedDisk,
  type SyncMode,
} from '../../storage/index.ts';
import type { ClusterKeys } from '../../transport/index.ts';
import { NodeHome } from './node-home.ts';
import { DiskReports } from './supervisor/disk-reports.ts';

export interface ClusterNodeOptions {
  /** The path of the data directory. */
  readonly data: string;
  /** The address of this machine to listen on. */
  readonly bind: string;
  /** 0 picks a free port. */
  readonly port: number;
  /** The `host:port` at which other nodes reach this one. Default: the bound address. */
  readonly advertise?: string | undefined;
  /** The `host:port` of existing nodes; empty for the first node of a cluster. */
  readonly join: readonly string[];
  /** Those of `join` that form a new cluster. The first begins it, if none of the others has one. */
  readonly initialNodes?: readonly string[];
  /** Ends that node's wait for the others; it then opens without a cluster. */
  readonly interrupted?: AbortSignal;
  /** Null for the user's own key, which is created if it is absent. */
  readonly keyFile: string | null;
  readonly voters: 1 | 3 | 5;
  /** How many copies of each file the cluster keeps. Default: its current setting. */
  readonly copies?: number | undefined;
  /** A voter that has been dead this long is replaced. Default: one minute. */
  readonly replaceAfterMs?: number | undefined;
  /** The shortest silence after which a node is declared dead. Default: about two seconds. */
  readonly deadAfterMs?: number | undefined;
  /** Limits what this node sends for re-replication. */
  readonly repairBytesPerSecond?: number | undefined;
  /** For experiments: the share of membership datagrams to drop. */
  readonly dropRate: number;
  readonly sync?: SyncMode;
  /** The threads of the kernel pool, or 0 for none. `KernelPool` has the default. */
  readonly threads?: number | undefined;
  /** Running tasks move only off nodes that drain or stop. */
  readonly keepsPlacement?: boolean;
  readonly clock?: Clock;
  readonly random?: Random;
  /** Gets the same messages as the log file, for the user. */
  readonly console: Logger;
}

/** What a `NodeSupervisor` gives to each boot of its node. */
export interface Supervision {
  readonly home: NodeHome;
  watch(disk: Disk): Disk;
  failure(): DiskFailure | null;
  /** While the disk has failed, resolves only once the node has decided to stay, or gone offline. */
  whenDecided(): Promise<void>;
  /** Probes the disk, then waits like `whenDecided`. */
  checkDisk(): Promise<void>;
}

/** What the parts of a node share. */
export interface BaseParts {
  readonly options: ClusterNodeOptions;
  /** Takes writes only while this process owns the data directory. */
  readonly disk: Disk;
  /** The same disk, with access to the reserve, so that a full cluster can still delete files. */
  readonly controlDisk: Disk;
  readonly diskReports: DiskReports;
  readonly supervision: Supervision | undefined;
  readonly dir: DataDir;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly requests: RequestLogFile;
  /** A random id that distinguishes this run of the node from earlier ones. */
  readonly boot: string;
  readonly keys: ClusterKeys;
  readonly closers: Closer[];
}

/** Locks the data directory and opens the logs. Adds a function to `closers` to undo each step. */
export async function openBase(
  options: ClusterNodeOptions,
  closers: Closer[],
  supervision?: Supervision,
): Promise<BaseParts> {
  const home = supervision?.home ?? (await NodeHome.of(options));
  const { keys, dir, clock, random, log } = home;
  if (supervision === undefined) closers.push(() => home.release());
  await home.lock();
  const requests = new RequestLogFile({ path: dir.requestLog, clock, log });
  closers.push(() => requests.close());
  const disk = supervision?.watch(home.disk) ?? home.disk;
  return {
    options,
    disk,
    controlDisk: reserveBackedDisk(disk, dir.root),
    diskReports: new DiskReports(keys, clock),
    supervision,
    dir,
    clock,
    random,
    log,
    requests,
    boot: randomId(random),
    keys,
    closers,
  };
}
