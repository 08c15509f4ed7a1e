/**
 * One version of an object, read in ranges. The ranges grow while reading is sequential, and the next one
 * is requested while the current one is processed.
 */
import {
  HYDFS_INODE,
  type SharedFiles,
  type SourceIdentity,
  type SourceInput,
} from '../source-input.ts';
import type { Bucket } from './bucket.ts';
import type { S3Object } from './responses.ts';

const RANGE_BYTES_MIN = 128 * 1024;
const RANGE_BYTES_MAX = 8 * 1024 * 1024;

interface Range {
  readonly start: number;
  readonly end: number;
  readonly bytes: Promise<Buffer>;
}

/** Like a HyDFS file, a version never changes, so the readers compute no checksums of it. */
export function identityOf({ size }: S3Object): SourceIdentity {
  return { size, modifiedMs: 0, inode: HYDFS_INODE };
}

/** For the readers of a source. Each request has the listed ETag as its condition. */
export function sharedObjects(bucket: Bucket): SharedFiles {
  return {
    read: (version, from, to) => bucket.read(version as S3Object, from, to - from),
    close: () => bucket.close(),
  };
}

export class ObjectInput implements SourceInput {
  readonly name: string;
  readonly version: S3Object;
  readonly #bucket: Bucket;
  readonly #rangeBytesMax: number;
  #current: Range | null = null;
  #next: Range | null = null;

  /** @param isOneOfMany many objects are open at once, so each keeps little in memory */
  constructor(bucket: Bucket, object: S3Object, { isOneOfMany = false } = {}) {
    this.name = bucket.urlOf(object.key);
    this.#bucket = bucket;
    this.version = object;
    this.#rangeBytesMax = isOneOfMany ? RANGE_BYTES_MIN : RANGE_BYTES_MAX;
  }

  async identity(): Promise<SourceIdentity> {
    return identityOf(this.version);
  }

  /** Requests the first range before it is needed. */
  prefetch(): void {
    this.#current ??= this.#request(0, RANGE_BYTES_MIN);
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    if (offset >= this.version.size || into.length === 0) return 0;
    const { start, bytes } = this.#rangeAt(offset, into.length);
    return (await bytes).copy(into, 0, offset - start);
  }

  async close(): Promise<void> {
    this.#current = null;
    this.#next = null;
  }

  #rangeAt(offset: number, wanted: number): Range {
    const before = this.#current;
    if (before !== null && offset >= before.start && offset < before.end) return before;
    const range =
      this.#next?.start === offset
        ? this.#next
        : this.#request(offset, Math.min(RANGE_BYTES_MAX, Math.max(RANGE_BYTES_MIN, wanted)));
    const readsAhead = before?.end === offset && range.end < this.version.size;
    const ahead = Math.min(this.#rangeBytesMax, 2 * (range.end - range.start));
    this.#current = range;
    this.#next =
      readsAhead && ahead >= Math.min(wanted, RANGE_BYTES_MAX)
        ? this.#request(range.end, ahead)
        : null;
    return range;
  }

  #request(start: number, length: number): Range {
    const end = Math.min(this.version.size, start + length);
    const bytes = this.#bucket.read(this.version, start, end - start);
    bytes.catch(() => undefined); // reported if the range is read
    return { start, end, bytes };
  }
}
