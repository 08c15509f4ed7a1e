/** The options of a cluster node, and what it opens before any socket: its keys, data directory and logs. */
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
  readonly data: string;
  /** address of this machine to listen on */
  readonly bind: string;
  /** 0 takes a free port */
  readonly port: number;
  /** `host:port` that others reach this node at; the bound one unless given */
  readonly advertise?: string | undefined;
  /** `host:port` of nodes of the cluster; none for its first node */
  readonly join: readonly string[];
  readonly keyFile: string | null;
  readonly voters: 1 | 3 | 5;
  /** how many copies of each file the cluster is to have; what has been decided unless given */
  readonly copies?: number | undefined;
  /** a voter that has been dead for so long is replaced; a minute unless given */
  readonly replaceAfterMs?: number | undefined;
  /** the most that this node sends for re-replication, in bytes per second */
  readonly repairBytesPerSecond?: number | undefined;
  /** for experiments: the share of membership datagrams that is thrown away */
  readonly dropRate: number;
  readonly sync?: SyncMode;
  /** threads of the kernel pool; 0 = none; default: see `KernelPool` */
  readonly threads?: number | undefined;
  readonly clock?: Clock;
  readonly random?: Random;
  /** where people read what happens, besides the log file */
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
  readonly boot: string;
  readonly keys: ClusterKeys | null;
  readonly closers: Closer[];
}

export async function openBase(options: ClusterNodeOptions, closers: Closer[]): Promise<BaseParts> {
  const { clock = systemClock, random = systemRandom } = options;
  const keys = options.keyFile === null ? null : await readKeyFile(options.keyFile);
  for (const seed of options.join) parseAddress(seed);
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
