/**
 * What a rebuild, which computes an earlier job's results again, knows about that job. It is stored before
 * it starts.
 */
import { isFault } from '../core/index.ts';
import { jsonLines } from './dead-letter.ts';

/** A followed log, or one of those in a folder. */
export interface ConsumedLog {
  readonly name: string;
  /** The source's own; null if it has read nothing. */
  readonly position: object | null;
  /** A file that is read as part of another log. */
  readonly isRotated?: boolean;
  /** The file in which reading began. */
  readonly first?: {
    readonly path: string;
    readonly inode: number;
    readonly size: number;
    readonly modifiedMs: number;
  };
  /** Without `first`: its files are read that were modified after this time. */
  readonly after?: number;
}

export interface RebuiltJob {
  /** The id of the savepoint that the command names, although the new job does not start from it. */
  readonly savepoint?: string | undefined;
  /** It had not caught up itself, so its tables reflect more input than it has read. */
  readonly wasCatchingUp?: true;
  /** The followed sources, by `SourceSpec.file`. Only local files have `logs`. */
  readonly sources: readonly { readonly file: string; readonly logs: readonly ConsumedLog[] }[];
  /** The URLs whose results the new job replaces. Where it appends, `rows` is `SinkSpec.replacesRows`. */
  readonly sinks: readonly {
    readonly file: string;
    readonly rows?: number;
    /** `SinkSpec.previousOwners`. */
    readonly owners?: readonly string[];
  }[];
  /** `SinkSpec.previousWriters`. */
  readonly writers?: readonly string[];
}

export function rebuiltFileName(job: string): string {
  return `jobs/${job}/rebuilt`;
}

/** Null if `job` rebuilds no other. */
export async function readRebuilt(
  files: { read(name: string): AsyncIterable<Uint8Array> },
  job: string,
): Promise<RebuiltJob | null> {
  try {
    for await (const rebuilt of jsonLines<RebuiltJob>(files.read(rebuiltFileName(job))))
      return rebuilt;
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
  return null;
}
