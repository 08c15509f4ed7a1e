/**
 * Files as served by the primary of their ring points.
 *
 * The `FileSystem` methods throw NOT_PRIMARY when this node is not the primary of the file's point,
 * and REPLICA_NOT_READY when it is but timed out waiting for a replica or a commit. Both are
 * retryable, and the failed attempt may have taken effect. No call waits indefinitely.
 */
import type { FileInfo, FileSystem } from '../file-system.ts';
import type { FileFacts } from '../peek-file.ts';
import type { WriterAppend } from './stored-files.ts';

export interface PrimaryInfo extends FileInfo {
  /** The configuration version under which this was read. */
  readonly version: number;
}

export interface MergeOutcome {
  /** Replicas that were compared, excluding this one. */
  readonly replicas: number;
  /** Blocks that were compared in each. */
  readonly blocks: number;
  /** The stores whose copy differed and was rebuilt. */
  readonly repaired: readonly string[];
}

/** The files of the points whose primary this node is now. */
export interface PointListing {
  readonly points: readonly { readonly point: number; readonly version: number }[];
  /** By name; null when the attributes are not available without waiting. */
  readonly files: ReadonlyMap<string, FileFacts | null>;
}

export interface CopyRange {
  readonly from: number;
  /** The byte after the last; at most a length that the primary reported under `version`. */
  readonly to: number;
  readonly version: number;
  readonly signal?: AbortSignal;
}

export interface PrimaryFiles extends FileSystem {
  create(name: string, token?: string): Promise<PrimaryInfo>;
  stat(name: string): Promise<PrimaryInfo>;
  append(
    name: string,
    data: Uint8Array,
  ): Promise<{ readonly length: number; readonly version: number }>;
  /**
   * Like `FileWriter.append`, without the object from `openWriter`. Returns the file's length at or
   * after this append, and the configuration version.
   */
  appendAs(
    name: string,
    append: WriterAppend,
  ): Promise<{ readonly length: number; readonly version: number }>;
  /** Waits until all replicas hold the same bytes; rebuilds those that differ. */
  merge(name: string): Promise<MergeOutcome>;
  /** The files of the points that this node serves as primary, and which points are covered. */
  listing(prefix?: string): Promise<PointListing>;
  /**
   * Reads this node's copy, as any replica of configuration `version`.
   * @throws REPLICA_NOT_READY when this node is not such a replica, or lacks the bytes
   */
  readCopy(name: string, range: CopyRange): AsyncIterable<Uint8Array>;
}
