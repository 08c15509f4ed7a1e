/**
 * Reads and cuts ranges of a file or an object, in a task that consumes the source (`../ranges.ts`).
 *
 * A reader does not know what precedes its bytes, so it takes the lines that begin in them and assumes that the first
 * one begins a record. `lent-text.ts` uses only the ranges for which that is true. All offsets here are those of the file.
 */
import { assert, crc32, fault, spareBytes } from '../../core/index.ts';
import { type RecordFormat, type SplitSourceResult, textRun } from '../../kernels/index.ts';
import { totalsLabel } from '../../records/index.ts';
import {
  type FetchedRange,
  RANGE_RECORDS_MAX,
  type RangeReader,
  type RangeReaderOptions,
  type RangeRecords,
} from '../ranges.ts';
import type { SharedFiles } from '../source-input.ts';

const LF = 10;

/** What all ranges of a file have in common. */
export interface RangedFile {
  /** See `SourceInput.version`. */
  readonly version: object;
  /** The name in the keys of its records, and its number if the source has many files. */
  readonly name: string;
  readonly number?: number | undefined;
  readonly format: RecordFormat;
}

/** The lines that begin in `[from, to)`, as far as they end before `limit`. */
export interface WantedLines {
  readonly file: RangedFile;
  readonly from: number;
  readonly to: number;
  readonly limit: number;
}

/** Whole records. This is logged. */
export interface FileRange {
  readonly file: RangedFile;
  readonly from: number;
  readonly to: number;
  readonly count: number;
  readonly crc: number;
}

export interface FileRangeReport extends Omit<FileRange, 'file'> {
  /** Set if the last record looks like a row of totals. */
  readonly totals?: string | undefined;
}

interface Cut {
  readonly first: number;
  readonly most: number;
  /** The text is known to end with a whole record. */
  readonly isWhole: boolean;
}

export class FileRangeReader implements RangeReader {
  readonly #task: RangeReaderOptions;
  readonly #files: SharedFiles;

  constructor(task: RangeReaderOptions, files: SharedFiles) {
    this.#task = task;
    this.#files = files;
  }

  /** The range ends early before a record that is incomplete or too long. The source task then reads that one. */
  async read(wanted: object): Promise<FetchedRange> {
    const { file, from, to, limit } = wanted as WantedLines;
    const offset = from - 1; // that byte tells whether a line begins at `from`
    const bytes = await this.#files.read(file.version, offset, limit);
    const end = bytes.indexOf(LF, to - 1 - offset) + 1 || bytes.lastIndexOf(LF) + 1;
    const start = bytes.indexOf(LF) + 1;
    const lines = bytes.subarray(start, end);
    const cut = await this.#measure(file, lines, {
      first: 0,
      most: RANGE_RECORDS_MAX,
      isWhole: false,
    });
    const text = lines.subarray(0, cut.consumedBytes);
    const found = {
      from: offset + start,
      to: offset + start + text.length,
      count: cut.lines,
      crc: crc32(text),
    };
    const range: FileRange = { file, ...found };
    const report: FileRangeReport = { ...found, totals: totalsLabel(text) };
    return { records: this.#records(file, text, cut.lines), bytes: text.length, range, report };
  }

  /** @throws SOURCE_CHANGED */
  async reread(range: object, skip: number): ReturnType<RangeReader['reread']> {
    const { file, from, to, count, crc } = range as FileRange;
    const text = await this.#files.read(file.version, from, to);
    if (crc32(text) !== crc)
      throw fault('SOURCE_CHANGED', { source: file.name, how: 'it was modified' });
    if (skip === 0) return [this.#records(file, text, count)];
    const skipped = await this.#measure(file, text, { first: 0, most: skip, isWhole: true });
    return [this.#records(file, text.subarray(skipped.consumedBytes), count - skip)];
  }

  async close(): Promise<void> {
    this.#files.close();
  }

  /** Their numbers are not known when they are counted, so the text is cut again. */
  #records(file: RangedFile, text: Uint8Array, count: number): RangeRecords {
    const blocks: RangeRecords['blocks'] = async (line) => {
      const first = line - firstIdOf(file, this.#task.index, 0).first;
      const cut = await this.#cut(file, text, { first, most: count, isWhole: true });
      assert(cut.lines === count, 'the same text has the same records');
      return cut.blocks;
    };
    return { kind: 'records', count, blocks };
  }

  async #measure(
    file: RangedFile,
    text: Uint8Array,
    cut: Cut,
  ): Promise<Pick<SplitSourceResult, 'lines' | 'consumedBytes'>> {
    const { lines, consumedBytes, blocks } = await this.#cut(file, text, cut);
    for (const { bytes } of blocks) spareBytes.give(bytes);
    return { lines, consumedBytes };
  }

  #cut(
    { name, number, format }: RangedFile,
    chunk: Uint8Array,
    { first, most, isWhole }: Cut,
  ): Promise<SplitSourceResult> {
    const { kernels, index, routes } = this.#task;
    return kernels.run('source', {
      format,
      chunk,
      final: isWhole,
      sourceIndex: index,
      ...(number === undefined ? {} : { file: number }),
      keyPrefix: Buffer.from(`${name}:`),
      firstLine: first,
      maxTuples: most,
      ...routes,
    });
  }
}

/** How a block numbers record `firstLine` of a file. Its id includes the number of the file. */
export function firstIdOf(
  { number }: RangedFile,
  sourceIndex: number,
  firstLine: number,
): { readonly source: number; readonly first: number } {
  const file = number === undefined ? {} : { file: number };
  return textRun({ sourceIndex, ...file, firstLine, keyPrefix: new Uint8Array(0) });
}
