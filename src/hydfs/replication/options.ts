import type { PointConfig } from '../../control/index.ts';
import type { Clock, Logger, Random, RequestLog } from '../../core/index.ts';
import type { FileSystem } from '../file-system.ts';
import type { StoredFiles } from './stored-files.ts';

/**
 * A node's view of replica placement, and how it requests changes.
 *
 * C1 Versions are consecutive.
 * C2 Before this process takes part (the option `known`), every request of an earlier process of
 *    its store has taken effect or never will. Otherwise it could restart the fill of a store whose
 *    earlier caught-up report can still take effect.
 * C3 A point is fresh until its primary has marked it as used. A fresh point may be reassigned to
 *    any store, so no file is created on it.
 */
export interface ReplicaPlacement {
  config(point: number): PointConfig | null;
  /** `host:port` of the live node with that store, or null. */
  address(store: string): string | null;
  /**
   * Calls `listener` with the affected points after every change. Returns an unsubscribe function.
   */
  onChange(listener: (points: readonly number[]) => void): () => void;
  /** True until the point's primary has marked it as used (C3). */
  isFresh(point: number): boolean;
  /** True while the point has fewer replicas than it should, given the live stores. */
  lacksCopies(point: number): boolean;
  /** True when live stores hold the full number of copies, however few stores there are. */
  hasAllCopies(point: number): boolean;
  /**
   * Marks points as used before their first files are created. Afterwards, those whose version was
   * current are no longer fresh.
   */
  use(points: readonly { readonly point: number; readonly version: number }[]): Promise<void>;
  /** Requests the latest configurations in the background. */
  refresh(): void;
  /** Requests that a joining store become a replica; it must be known to hold everything. */
  caughtUp(
    store: string,
    points: readonly { readonly point: number; readonly version: number }[],
  ): Promise<void>;
  /** Requests that a replica or a joining store be removed from the configuration. */
  replicaFailed(store: string, point: number, version: number, reason: string): Promise<void>;
}

/** The part of `RpcClient` that is used. Shared with others: it is never closed here. */
export interface ReplicaPeer {
  call(
    method: string,
    params: unknown,
    signal?: AbortSignal,
    data?: readonly Uint8Array[],
  ): Promise<unknown>;
  stream(method: string, params: unknown, signal?: AbortSignal): AsyncGenerator<unknown>;
}

export interface ReplicasOptions {
  /** The files of this node: `StoredFiles` for replication, the rest for reading. */
  readonly files: FileSystem & StoredFiles;
  /** The id of this node's store. */
  readonly store: string;
  readonly placement: ReplicaPlacement;
  /** Returns a pooled, shared connection. @throws PEER_UNREACHABLE */
  connect(address: string, signal?: AbortSignal): Promise<ReplicaPeer>;
  /**
   * Resolves once `placement` knows every decision made before this store started; default: at
   * once. Until then the store takes no part: it has lost its session promises, and with a stale
   * view it could serve points that other stores have taken over.
   */
  readonly known?: Promise<void>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Logs requests from other stores; by default they are not logged. */
  readonly requests?: RequestLog;
  /** The total rate for filling joining stores; default 64 MiB/s. */
  readonly repairBytesPerSecond?: number;
  readonly limits?: Partial<ReplicaLimits>;
}

/** Times in milliseconds, sizes in bytes. */
export interface ReplicaLimits {
  /** How long a request waits for its point to become active. */
  readonly readyMs: number;
  /** How long to wait for a placed entry to commit. */
  readonly commitMs: number;
  /** The initial retry delay for a replica; it doubles up to `retryMsMax`. */
  readonly retryMs: number;
  readonly retryMsMax: number;
  /** How long one request to a replica may take. */
  readonly requestMs: number;
  /** The pause between background comparisons of files; 0 disables them. */
  readonly scrubMs: number;
  /** Bytes of one request, unless one entry alone is larger. */
  readonly batchBytes: number;
  /** A larger entry travels in pieces of this size. */
  readonly pieceBytes: number;
  /** Requests in flight per file and replica, and their total bytes when entries are large. */
  readonly window: number;
  readonly windowBytes: number;
  /**
   * Bytes of a file's newest entries kept in memory for replicas; older ones are read from disk.
   */
  readonly keptBytes: number;
}

export const defaultReplicaLimits: ReplicaLimits = {
  readyMs: 3_000,
  commitMs: 10_000,
  retryMs: 20,
  retryMsMax: 1_000,
  requestMs: 15_000,
  scrubMs: 30_000,
  batchBytes: 512 * 1024,
  pieceBytes: 4 * 1024 * 1024,
  window: 3,
  windowBytes: 16 * 1024 * 1024,
  keptBytes: 32 * 1024 * 1024,
};
