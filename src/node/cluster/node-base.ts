/**
 * The options of a cluster node, and what it opens before any socket: its keys, data directory and
 * logs.
 */
import { mkdir } from 'node:fs/promises';
import {
  type Clock,
  type Closer,
  fileLog,
  type Logger,
  type Random,
  RequestLogFile,
  randomId,
  severalLogs,
  systemClock,
  systemRandom,
} from '../../core/index.ts';
import {
  type DataDir,
  type Disk,
  dataDir,
  fencedDisk,
  lockDataDir,
  nodeDisk,
  type SyncMode,
} from '../../storage/index.ts';
import { type ClusterKeys, parseAddress, readKeyFile } from '../../transport/index.ts';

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
  readonly keyFile: string | null;
  readonly voters: 1 | 3 | 5;
  /** How many copies of each file the cluster keeps. Default: its current setting. */
  readonly copies?: number | undefined;
  /** A voter that has been dead this long is replaced. Default: one minute. */
  readonly replaceAfterMs?: number | undefined;
  /** Limits what this node sends for re-replication. */
  readonly repairBytesPerSecond?: number | undefined;
  /** For experiments: the share of membership datagrams to drop. */
  readonly dropRate: number;
  readonly sync?: SyncMode;
  /** The threads of the kernel pool, or 0 for none. `KernelPool` has the default. */
  readonly threads?: number | undefined;
  readonly clock?: Clock;
  readonly random?: Random;
  /** Gets the same messages as the log file, for the user. */
  readonly console: Logger;
}

/** What the parts of a node share. */
export interface BaseParts {
  readonly options: ClusterNodeOptions;
  /** Takes writes only while this process owns the data directory. */
  readonly disk: Disk;
  readonly dir: DataDir;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly requests: RequestLogFile;
  /** A random id that distinguishes this run of the node from earlier ones. */
  readonly boot: string;
  readonly keys: ClusterKeys | null;
  readonly closers: Closer[];
}

/** Locks the data directory and opens the logs. Adds a function to `closers` to undo each step. */
export async function openBase(options: ClusterNodeOptions, closers: Closer[]): Promise<BaseParts> {
  const { clock = systemClock, random = systemRandom } = options;
  const keys = options.keyFile === null ? null : await readKeyFile(options.keyFile);
  for (const seed of options.join) parseAddress(seed); // rejects a bad address early
  const dir = dataDir(options.data);
  const lock = await lockDataDir(dir.root, { socket: dir.socket });
  closers.push(() => lock.release());
  await mkdir(dir.logs, { recursive: true, mode: 0o700 });
  const log = severalLogs(options.console, fileLog(dir.nodeLog));
  const requests = new RequestLogFile({ path: dir.requestLog, clock, log });
  closers.push(() => requests.close());
  const disk = fencedDisk(nodeDisk, lock);
  return {
    options,
    disk,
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
