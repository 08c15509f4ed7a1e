import type { Clock, Logger, Random, RequestLog } from '../../core/index.ts';
import type { PrimaryFiles, ReplicaPeer, ReplicaPlacement } from '../replication/index.ts';

export interface ClusterFilesOptions {
  readonly placement: ReplicaPlacement;
  /** The id of this node's store, and its files; both null where there is none. */
  readonly store: string | null;
  readonly local: PrimaryFiles | null;
  /** Returns a pooled, shared connection. @throws PEER_UNREACHABLE */
  connect(address: string, signal?: AbortSignal): Promise<ReplicaPeer>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Logs this client's requests to its own node; by default they are not logged. */
  readonly requests?: RequestLog;
  readonly limits?: Partial<ClientLimits>;
}

/** Times in milliseconds, sizes in bytes. */
export interface ClientLimits {
  /** How long an operation is retried; for streams and appends, the time without progress. */
  readonly patienceMs: number;
  /** How long `merge` may take. */
  readonly mergeMs: number;
  /** The initial retry delay; it doubles up to `retryMsMax`. */
  readonly retryMs: number;
  readonly retryMsMax: number;
  /** Bytes and appends per request, unless a single append is larger. */
  readonly batchBytes: number;
  readonly batchAppends: number;
  /** Requests with small appends in flight per file, and the total bytes in flight. */
  readonly fileRequests: number;
  readonly fileBytes: number;
  /** Append requests in flight to one primary, and their total bytes. */
  readonly primaryRequests: number;
  readonly primaryBytes: number;
  /** The size of the cache for small reads of remote files. */
  readonly cacheBytes: number;
}

export const defaultClientLimits: ClientLimits = {
  patienceMs: 30_000,
  mergeMs: 600_000,
  retryMs: 20,
  retryMsMax: 1_000,
  batchBytes: 512 * 1024,
  batchAppends: 2_048,
  fileRequests: 3,
  fileBytes: 16 * 1024 * 1024,
  primaryRequests: 256,
  primaryBytes: 32 * 1024 * 1024,
  cacheBytes: 16 * 1024 * 1024,
};

/** The shortest wait: one that rounds to zero would not advance the clock, and repeat forever. */
export const MOMENT_MS = 1;
