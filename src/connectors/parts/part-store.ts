/** Where a sink keeps its parts: a folder on the local disk or in S3. Paths are relative to that folder. */
import type { SourceInput } from '../source-input.ts';

export const PART_PREFIX = 'part-';
const OFFSET_DIGITS = 16;

/** The name of a batch's parts, without the extension. The names of one writer sort by their offsets. */
export function partStem(id: string, offset: number): string {
  return `${PART_PREFIX}${id}-${String(offset).padStart(OFFSET_DIGITS, '0')}`;
}

export interface StoredFile {
  readonly path: string;
  /** What a message calls it. */
  readonly shown: string;
  readonly size: number;
  readonly modifiedMs: number;
  open(): Promise<Pick<SourceInput, 'name' | 'read' | 'close'>>;
}

export interface PartStore {
  /** What a message calls a part. */
  readonly noun: 'file' | 'object';
  /** Those whose names start with `PART_PREFIX`, also in partitions. */
  list(): AsyncIterable<StoredFile>;
  /** Why nothing can be stored at `path`, as the end of a sentence; null if something can. */
  pathProblem(path: string): string | null;
  /** Stores a part, unless it exists. A reader sees all of it or nothing. */
  create(path: string, content: Buffer<ArrayBuffer>, contentType: string): Promise<void>;
  /** Makes the parts durable that were passed to `create`, also those that existed. */
  sync(): Promise<void>;
  close(): Promise<void>;
}
