/**
 * Reads the beginning of a source, so that its encoding, format and fields can be detected before the job
 * starts.
 *
 *   const encoding = await SourceSample.with(job, 0, (sample) => sample.encoding());
 */

import { basename, dirname, join } from 'node:path';
import {
  type ConnectorHost,
  checkText,
  extentOf,
  fileLocation,
  firstLines,
  firstLocation,
  HYDFS_INODE,
  isCompressed,
  isExternal,
  isParquetInput,
  openInput,
  ParquetRows,
  parquetFile,
  recordRuns,
  type SourceInput,
  SourceText,
  sampleOf,
  specOfFurtherFile,
  withDecompression,
} from '../../connectors/index.ts';
import {
  closingAfter,
  Fault,
  processEnvironment,
  silentLog,
  systemClock,
  unsetBytes,
} from '../../core/index.ts';

import type { FileSystem } from '../../hydfs/index.ts';
import type { FieldRef, JobSpec, SourceSpec } from '../../job/index.ts';
import { type SplitSourceResult, valuesOf } from '../../kernels/index.ts';
import { compressionOf, encodingOf, markedEncoding, type TextCheck } from '../../records/index.ts';

/** Enough text to detect the delimiter and columns: thousands of records, which take milliseconds to read. */
const SAMPLE_BYTES = 256 * 1024;

export interface FirstRecords {
  readonly count: number;
  /** the value of the first one; null without records */
  readonly first: string | null;
  /** for each field that was looked for, how many records lack it */
  readonly missing: readonly number[];
}

export interface SampledJob {
  readonly id: string;
  readonly spec: JobSpec;
  readonly fs: FileSystem;
  /** For connectors; default: this process. */
  readonly host?: ConnectorHost;
}

function ownHost(): ConnectorHost {
  return { env: processEnvironment(), clock: systemClock, log: silentLog };
}

/** Stands for a source of messages or rows, which has nothing to detect. */
function noInput(name: string): SourceInput {
  const identity = { size: 0, modifiedMs: 0, inode: 0 };
  return { name, identity: async () => identity, read: async () => 0, close: async () => {} };
}

/** A declared encoding has it, unless the source continues one that lacks it. */
export function hasStandardDecoding({ encoding, standardDecoding }: SourceSpec): boolean {
  return standardDecoding ?? (encoding !== 'auto' && encoding !== 'bytes');
}

export class SourceSample {
  readonly #input: SourceInput;
  readonly #source: SourceSpec;
  /** where the file ends; null while more is to come */
  readonly #end: number | null;

  private constructor(input: SourceInput, source: SourceSpec, end: number | null) {
    this.#input = input;
    this.#source = source;
    this.#end = end;
  }

  /** Opens the first file of the source `index`, passes it to `use`, and closes it. */
  static async with<T>(
    { id, spec, fs, host }: SampledJob,
    index: number,
    use: (sample: SourceSample) => Promise<T>,
  ): Promise<T> {
    const source = spec.sources[index];
    const location = isExternal(source) ? null : await firstLocation({ id, spec }, index, fs);
    const found = isExternal(source)
      ? await sampleOf({ id, spec }, index, host ?? ownHost())
      : location && (await openInput(location, fs));
    const input = found ?? noInput(source.file);
    try {
      const identity = await input.identity();
      const isOneOfMany = spec.sources[index].pattern === true;
      const extent = extentOf({ id, spec }, index, identity, fs);
      const end = isOneOfMany ? identity.size : await extent.findEnd();
      return await use(new SourceSample(input, spec.sources[index], end));
    } finally {
      await input.close();
    }
  }

  /** The same for one of its files. Null if that is faulty, which the source task reports when it gets there. */
  static async ofFile<T>(
    { spec, fs }: SampledJob,
    index: number,
    name: string,
    use: (sample: SourceSample) => Promise<T>,
  ): Promise<T | null> {
    try {
      const input = await openInput(fileLocation(spec, name), fs);
      return await closingAfter(
        () => input.close(),
        async () =>
          use(new SourceSample(input, spec.sources[index], (await input.identity()).size)),
      );
    } catch (error) {
      if (error instanceof Fault && error.domain !== 'internal') return null;
      throw error;
    }
  }

  /** How this further file of a resolved source is written; null if it is Parquet, or too short to tell. */
  async ownSettings(): Promise<SourceSpec | null> {
    const input = this.#input;
    if (await isParquetInput(input)) return null;
    const isArchive = await isCompressed(input);
    const source = isArchive ? withDecompression(this.#source) : this.#source;
    const extent = { end: this.#end, findEnd: () => Promise.resolve(this.#end) };
    return specOfFurtherFile(source, { input, extent, isCompressed: isArchive });
  }

  /** The same file, read with the settings of `source`. */
  as(source: SourceSpec): SourceSample {
    return new SourceSample(this.#input, source, this.#end);
  }

  /** The name of the sampled file. A rotated log has the name of the live one. */
  get name(): string {
    const { name } = this.#input;
    return this.#source.began ? join(dirname(name), basename(this.#source.file)) : name;
  }

  /** The same file with this delimiter. A table with a `quote` or `comment` of its own needs one. */
  withDelimiter(delimiter: string): SourceSample {
    return new SourceSample(this.#input, { ...this.#source, delimiter }, this.#end);
  }

  /** @throws SOURCE_NOT_TEXT */
  checkText(check: TextCheck): Promise<void> {
    return checkText(this.#input, check);
  }

  /**
   * The fields that are read from a Parquet file; null for any other file.
   * @throws PARQUET_UNREADABLE, PARQUET_NOT_SEEKABLE
   */
  async parquetFields(): Promise<Pick<ParquetRows, 'types' | 'total'> | null> {
    const input = this.#input;
    if (!(await isParquetInput(input))) return null;
    const { follow, hasCommitLog, columns, fieldNames } = this.#source;
    const isLog = follow && !hasCommitLog && (await input.identity()).inode !== HYDFS_INODE;
    const file = parquetFile(input, isLog ? null : this.#end);
    return ParquetRows.open(file, { columns, fieldNames });
  }

  /** Whether the file is uncompressed, and has no byte order mark of UTF-8. */
  async isPlain(): Promise<boolean> {
    const head = unsetBytes(16);
    const bytes = head.subarray(0, await this.#input.read(head, 0));
    return compressionOf(bytes, true) === 'none' && markedEncoding(bytes) !== 'utf-8';
  }

  /** The declared encoding, or else that of `encodingOf`. Without `standardDecoding`, it has UTF-16's byte order. */
  async encoding(): Promise<string | null> {
    const { encoding } = this.#source;
    const needsByteOrder = /^utf-?16/i.test(encoding) && !hasStandardDecoding(this.#source);
    if (encoding !== 'auto' && !needsByteOrder) return encoding;
    if (await isParquetInput(this.#input)) return 'utf-8';
    const { text, isAll } = await this.undecoded();
    if (encoding === 'auto') return encodingOf(text, isAll);
    return markedEncoding(text) === 'utf-16be' ? 'utf-16be' : encoding;
  }

  /** The first bytes of a source without `standardDecoding`, decompressed. */
  undecoded(): ReturnType<SourceSample['text']> {
    return this.withDelimiter('auto').text('utf-8'); // without a delimiter, quotes are not rewritten
  }

  /** The beginning of the text, and whether that is all there will ever be. */
  async text(encoding: string): Promise<{ readonly text: Uint8Array; readonly isAll: boolean }> {
    const text = this.#textIn(encoding, 0);
    try {
      const { sample, isAll } = await firstLines(text, SAMPLE_BYTES);
      return { text: sample, isAll };
    } finally {
      text.close();
    }
  }

  /** The end of a resolved source's text. Empty if it is long, and could only be decoded from its beginning. */
  async lastRows(): Promise<Uint8Array> {
    const text = this.#textIn(this.#source.encoding, this.#source.skip);
    try {
      const { sample, isAll } = await firstLines(text, SAMPLE_BYTES);
      if (isAll) return sample;
      if (!text.isPlain || text.end === null) return new Uint8Array(0);
      const last = unsetBytes(Math.min(SAMPLE_BYTES, text.end));
      return last.subarray(0, await text.read(last, text.end - last.length));
    } finally {
      text.close();
    }
  }

  /** Whether there is nothing but white space. */
  async isBlank(encoding: string): Promise<boolean> {
    const { text } = await this.text(encoding);
    return Buffer.from(text).toString().trim() === '';
  }

  /** Parses the first records of a resolved source, and counts those that lack each field of `keyBy`. */
  async records(keyBy: readonly FieldRef[]): Promise<FirstRecords> {
    for await (const { lines, blocks, missing } of this.#cuts(keyBy))
      return { count: lines, first: valuesOf(blocks)[0], missing };
    return { count: 0, first: null, missing: keyBy.map(() => 0) };
  }

  /** Whether the file is finished, and none of its records has the field. */
  async lacks(field: FieldRef): Promise<boolean> {
    if (this.#end === null) return false;
    for await (const { lines, missing } of this.#cuts([field]))
      if (missing[0] < lines) return false;
    return true;
  }

  #cuts(keyBy: readonly FieldRef[]): AsyncGenerator<SplitSourceResult> {
    const source = this.#source;
    const options = { source, keyBy, readBytes: SAMPLE_BYTES, isFinished: this.#end !== null };
    return recordRuns(this.#textIn(source.encoding, source.skip), options);
  }

  /** The text from its beginning, at most `most` bytes, in pieces. */
  async *pieces(
    encoding: string,
    most: number,
    skip: SourceSpec['skip'] = 0,
  ): AsyncGenerator<Uint8Array> {
    const text = this.#textIn(encoding, skip);
    try {
      for (let at = 0; at < most;) {
        const piece = unsetBytes(Math.min(SAMPLE_BYTES, most - at));
        const got = await text.read(piece, at);
        if (got === 0) return;
        at += got;
        yield piece.subarray(0, got);
      }
    } finally {
      text.close();
    }
  }

  #textIn(encoding: string, skip: SourceSpec['skip']): SourceText {
    const standardDecoding = hasStandardDecoding(this.#source);
    return new SourceText({
      input: this.#input,
      source: { ...this.#source, encoding, standardDecoding, skip },
      extent: { end: this.#end, findEnd: () => Promise.resolve(this.#end) },
    });
  }
}
