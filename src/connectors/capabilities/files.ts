/** The capabilities of a system that stores files, whose formats the engine reads. */
import type { SourceSpec } from '../../job/index.ts';
import type { CheckContext, CheckedContext, ConnectorContext } from '../connector-context.ts';
import type { SourceInput } from '../source-input.ts';

/** A source of several files, which stores their list as a folder does. */
export interface SourceFiles<Options, Checked> {
  /** The first file, from which submission detects the encoding, delimiter and header; null if it has none. */
  sample(context: CheckedContext<Options, SourceSpec, Checked>): Promise<SourceInput | null>;
  /**
   * Their total size. It is called before `check`, to find out whether the input is short, and may
   * return null once the bytes so far no longer `fit`.
   */
  size(
    context: ConnectorContext<Options, SourceSpec>,
    fits: (bytes: number) => Promise<boolean>,
  ): Promise<number | null>;
  /** The URLs of the Hive partitions that it can skip (`sets/skipped-partitions.ts`). */
  partitionFolders(context: CheckedContext<Options, SourceSpec, Checked>): Promise<string[]>;
}

/** A source that may be one file. Submission then stores it, and `open` is not used. */
export interface Downloads<Options> {
  isWanted(options: Options): boolean;
  start(context: CheckContext<Options, SourceSpec>, reader: DownloadReader): Promise<Download>;
}

export interface DownloadReader {
  /** A query names the source without a format, so it need not be CSV, as its settings say for now. */
  readonly detectsFormat: boolean;
}

export interface Download {
  readonly chunks: AsyncIterable<Uint8Array>;
  /**
   * After the last chunk: the encoding that the server declared, or null to keep the source's
   * setting.
   */
  encoding(): string | null;
}
