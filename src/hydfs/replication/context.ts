import { type Clock, isFault, type Logger, type Random } from '../../core/index.ts';
import type { FileSystem } from '../file-system.ts';
import type { FirstUse } from './first-use.ts';
import type { ReplicaLimits, ReplicaPlacement } from './options.ts';
import type { Peers } from './peers.ts';
import type { Rate } from './rate.ts';
import type { Semaphore } from './semaphore.ts';
import type { StoredFiles } from './stored-files.ts';

/** The points that may have files here; known once `ready` resolves. */
export interface OccupiedPoints {
  readonly ready: Promise<void>;
  readonly points: Set<number>;
}

/** What the parts of a store's replication share. */
export interface ReplicaContext {
  readonly files: FileSystem & StoredFiles;
  readonly store: string;
  readonly placement: ReplicaPlacement;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly limits: ReplicaLimits;
  readonly peers: Peers;
  readonly firstUse: FirstUse;
  /** The rate limit shared by all fills and background comparisons. */
  readonly repairs: Rate;
  /** Limits on concurrent disk reads: for required replicas, and for stores being filled. */
  readonly pushes: Semaphore;
  readonly fills: Semaphore;
  readonly occupied: OccupiedPoints;
  /** Aborts when replication ends. */
  readonly ended: AbortSignal;
  /** Logs an error and reports to the point keeper that a store cannot keep its replica. */
  replicaFailed(store: string, point: number, version: number, error: unknown): void;
}

/** True for disk faults that a retry does not fix. */
export function isDiskFault(error: unknown): boolean {
  const codes = ['DISK_FULL', 'DISK_FAILED', 'OPEN_FILES_EXHAUSTED'] as const;
  return codes.some((code) => isFault(error, code));
}

/** True for corrupt data. */
export function isDamage(error: unknown): boolean {
  return isFault(error, 'LOG_CORRUPT');
}
