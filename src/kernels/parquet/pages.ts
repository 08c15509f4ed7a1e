/**
 * Encodes one primitive column (a *leaf*) of a row group as Parquet pages of version 2. It writes only
 * the bodies of the pages, and returns the figures that their headers need.
 *
 *   column    = [ snappy(dictionary) ] 1*data-page
 *   data-page = repetition-levels definition-levels snappy(values / dictionary-indexes)
 *
 * A leaf has one *entry* for each value, null and empty list, and each entry has two levels. Its repetition
 * level is 0 if it starts a row, and its definition level is the maximum if it has a value. So the rows
 * `[7, 8]` and `null` are three entries with two values.
 *
 * All thresholds are those of hyparquet-writer, because both writers must produce the same bytes.
 */
import { snappyCompress } from 'hyparquet-writer/src/snappy.js';
import { ByteSink, bytesOf } from '../growable.ts';
import { appendBitPacked, appendHybrid, bitWidthOf } from './hybrid-encoding.ts';
import type { Dictionary, LeafValues } from './leaf-values.ts';
import type { Leaf } from './shredder.ts';

const PAGE_BYTES = 1024 * 1024;
const SCRATCH_BYTES_KEPT = 2 * PAGE_BYTES;
/** This many booleans or fewer are bit-packed, without run-length encoding. */
const PLAIN_BOOLEANS_MAX = 16;
/** Strings and run-length encoded booleans are preceded by their length. */
const LENGTH_PREFIX_BYTES = 4;

export interface Page {
  /** The size of the page in the output, where it directly follows the previous page. */
  readonly storedBytes: number;
  readonly uncompressedBytes: number;
  /** Parquet's `num_values`, which includes nulls and empty lists. */
  readonly values: number;
}

export interface DataPage extends Page {
  readonly nulls: number;
  readonly rows: number;
  readonly repetitionBytes: number;
  readonly definitionBytes: number;
}

export interface LeafPages {
  readonly encoding: 'PLAIN' | 'RLE' | 'RLE_DICTIONARY';
  readonly dictionary: Page | null;
  readonly pages: readonly DataPage[];
}

/** The entries and the values of one page. The ends are exclusive. */
interface PageRange {
  readonly firstEntry: number;
  readonly endEntry: number;
  readonly firstValue: number;
  readonly endValue: number;
}

/** Holds the data of one page until it is compressed. */
const scratch = new ByteSink(1024);

/** Appends all pages of a leaf to `out`. */
export function appendPages(out: ByteSink, leaf: Leaf, values: LeafValues): LeafPages {
  const dictionary = values.dictionary();
  if (dictionary === null) return appendWithoutDictionary(out, leaf, values);
  const dictionaryPage = appendDictionary(out, values, dictionary);
  const pages: DataPage[] = [];
  for (const range of pageRanges(leaf, values.starts, Int32Array.BYTES_PER_ELEMENT)) {
    const indexes = dictionary.indexes.subarray(range.firstValue, range.endValue);
    pages.push(appendDataPage(out, leaf, range, encodeIndexes(indexes)));
  }
  return { encoding: 'RLE_DICTIONARY', dictionary: dictionaryPage, pages };
}

function appendWithoutDictionary(
  out: ByteSink,
  leaf: Leaf,
  { plain, starts }: LeafValues,
): LeafPages {
  const isBoolean = leaf.width === 1; // a byte in memory, but a bit in the file
  const valueBytes = isBoolean ? 1 / 8 : leaf.width;
  const hasRuns = isBoolean && leaf.definitions.length > PLAIN_BOOLEANS_MAX;
  const pages: DataPage[] = [];
  for (const range of pageRanges(leaf, starts, valueBytes)) {
    const bytes = plain.bytes.subarray(starts[range.firstValue], starts[range.endValue]);
    const data = isBoolean ? encodeBooleans(bytes, hasRuns) : bytes;
    pages.push(appendDataPage(out, leaf, range, data));
  }
  return { encoding: hasRuns ? 'RLE' : 'PLAIN', dictionary: null, pages };
}

/** Appends the levels of `range`, and then its encoded values, `data`. */
function appendDataPage(out: ByteSink, leaf: Leaf, range: PageRange, data: Uint8Array): DataPage {
  const { firstEntry, endEntry, firstValue, endValue } = range;
  const isInList = leaf.repetitionMax > 0;
  const repetitions = isInList
    ? leaf.repetitions.bytes.subarray(firstEntry, endEntry)
    : new Uint8Array(0);
  const definitions = leaf.definitions.bytes.subarray(firstEntry, endEntry);

  const start = out.length;
  const repetitionBytes = appendHybrid(out, repetitions, bitWidthOf(leaf.repetitionMax));
  const definitionBytes = appendHybrid(out, definitions, bitWidthOf(leaf.definitionMax));
  appendSnappy(out, data);

  const entries = endEntry - firstEntry;
  return {
    storedBytes: out.length - start,
    uncompressedBytes: repetitionBytes + definitionBytes + data.length,
    values: entries,
    nulls: entries - (endValue - firstValue),
    rows: isInList ? countRows(repetitions) : entries,
    repetitionBytes,
    definitionBytes,
  };
}

function countRows(repetitions: Uint8Array): number {
  return repetitions.reduce((rows, level) => (level === 0 ? rows + 1 : rows), 0);
}

/** Appends the page that lists the first occurrence of each distinct value. */
function appendDictionary(out: ByteSink, values: LeafValues, { firsts }: Dictionary): Page {
  const { plain, starts } = values;
  const start = out.length;
  scratch.reset(SCRATCH_BYTES_KEPT);
  for (const value of firsts)
    scratch.append(plain, starts[value], starts[value + 1] - starts[value]);
  appendSnappy(out, scratch.bytes.subarray(0, scratch.length));
  const storedBytes = out.length - start;
  return { storedBytes, uncompressedBytes: scratch.length, values: firsts.length };
}

/**
 * Cuts a leaf into pages of about `PAGE_BYTES`, without splitting a row.
 * @param starts the byte offset of each value
 * @param valueBytes the size of every value, or 0 if the sizes vary
 */
function pageRanges(leaf: Leaf, starts: Int32Array, valueBytes: number): PageRange[] {
  const { definitions, definitionMax, repetitions, repetitionMax } = leaf;
  const ranges: PageRange[] = [];
  let firstEntry = 0;
  let firstValue = 0;
  let pageBytes = 0;
  let value = 0;
  for (let entry = 0; entry < definitions.length; entry++) {
    const hasValue = definitions.bytes[entry] === definitionMax;
    let size = 0;
    if (hasValue) size = valueBytes || starts[value + 1] - starts[value] - LENGTH_PREFIX_BYTES;
    pageBytes += size;
    if (pageBytes >= PAGE_BYTES && entry > firstEntry) {
      const startsRow = repetitionMax === 0 || repetitions.bytes[entry] === 0;
      if (startsRow) {
        ranges.push({ firstEntry, endEntry: entry, firstValue, endValue: value });
        firstEntry = entry;
        firstValue = value;
        pageBytes = size;
      }
    }
    if (hasValue) value++;
  }
  ranges.push({ firstEntry, endEntry: definitions.length, firstValue, endValue: value });
  return ranges;
}

/** Returns a view of `scratch` with one byte for the bit width, followed by the indexes. */
function encodeIndexes(indexes: Int32Array): Uint8Array {
  let usedBits = 0;
  for (let i = 0; i < indexes.length; i++) usedBits |= indexes[i];
  const bitWidth = bitWidthOf(usedBits);
  scratch.reset(SCRATCH_BYTES_KEPT);
  scratch.bytes[scratch.length++] = bitWidth;
  appendHybrid(scratch, indexes, bitWidth);
  return scratch.bytes.subarray(0, scratch.length);
}

/** Returns a view of `scratch`. */
function encodeBooleans(values: Uint8Array, hasRuns: boolean): Uint8Array {
  const bitWidth = 1;
  scratch.reset(SCRATCH_BYTES_KEPT);
  if (hasRuns) {
    scratch.length = LENGTH_PREFIX_BYTES;
    const length = appendHybrid(scratch, values, bitWidth);
    scratch.view.setInt32(0, length, true);
  } else {
    appendBitPacked(scratch, values, 0, values.length, bitWidth);
  }
  return scratch.bytes.subarray(0, scratch.length);
}

function appendSnappy(out: ByteSink, data: Uint8Array): void {
  const compressed = snappyCompress(data);
  out.append(bytesOf(compressed), 0, compressed.length);
}
