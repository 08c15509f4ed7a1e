/** What a process keeps when it reopens its node: the keys, the log and the locked data directory. */
import { mkdir } from 'node:fs/promises';
import {
  type Clock,
  fault,
  fileLog,
  type Logger,
  present,
  type Random,
  reasonOf,
  severalLogs,
  systemClock,
  systemRandom,
} from '../../core/index.ts';
import {
  type DataDir,
  type DataDirLock,
  type Disk,
  dataDir,
  fencedDisk,
  lockDataDir,
  nodeDisk,
  withReserve,
} from '../../storage/index.ts';
import {
  type ClusterKeys,
  ensureKeyFile,
  formatAddress,
  isLoopback,
  ownerKeyFile,
  parseAddress,
  readKeyFile,
} from '../../transport/index.ts';

interface HomeOptions {
  readonly data: string;
  readonly join: readonly string[];
  readonly bind: string;
  readonly port: number;
  readonly advertise?: string | undefined;
  readonly keyFile: string | null;
  readonly clock?: Clock;
  readonly random?: Random;
  readonly console: Logger;
}

export class NodeHome {
  readonly keys: ClusterKeys;
  readonly dir: DataDir;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  #lock: DataDirLock | null = null;
  #locking: Promise<void> | null = null;

  private constructor(options: HomeOptions, keys: ClusterKeys) {
    this.keys = keys;
    this.dir = dataDir(options.data);
    this.clock = options.clock ?? systemClock;
    this.random = options.random ?? systemRandom;
    this.log = severalLogs(options.console, fileLog(this.dir.nodeLog));
  }

  /** Writes nothing into the data directory. @throws KEY_FILE_*, KEY_REQUIRED, ADDRESS_INVALID */
  static async of(options: HomeOptions): Promise<NodeHome> {
    const keys = await readKeyFile(options.keyFile ?? (await defaultKeyFile(options)));
    for (const seed of options.join) parseAddress(seed); // rejects a bad address early
    return new NodeHome(options, keys);
  }

  get isLocked(): boolean {
    return this.#lock !== null;
  }

  /** Takes writes only while this process owns the data directory. */
  get disk(): Disk {
    return fencedDisk(nodeDisk, present(this.#lock, 'the data directory is locked'));
  }

  /** Locks the data directory, unless this process has it already. @throws as `lockDataDir` */
  lock(): Promise<void> {
    this.#locking ??= this.#acquire().catch((error: unknown) => {
      this.#locking = null;
      throw error;
    });
    return this.#locking;
  }

  /** A lock that a failed disk cannot mark as released ends with the process. */
  async release(): Promise<void> {
    await this.#lock?.release().catch((error: unknown) => {
      this.log.warn('cannot release the data directory', { reason: reasonOf(error) });
    });
  }

  async #acquire(): Promise<void> {
    const { root, socket, logs } = this.dir;
    this.#lock ??= await withReserve(root, () => lockDataDir(root, { socket }));
    await mkdir(logs, { recursive: true, mode: 0o700 });
  }
}

/** Only for a cluster on one machine, because each machine would create a key of its own. */
async function defaultKeyFile({
  bind,
  port,
  advertise,
  console: log,
}: HomeOptions): Promise<string> {
  for (const address of [formatAddress(bind, port), advertise]) {
    const isReachable = address !== undefined && !isLoopback(parseAddress(address));
    if (isReachable) throw fault('KEY_REQUIRED', { address });
  }
  const path = ownerKeyFile();
  if (await ensureKeyFile(path)) log.info(`created the cluster key ${path}`);
  return path;
}
