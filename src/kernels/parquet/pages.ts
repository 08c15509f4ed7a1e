/**
 * Encodes one primitive column (a *leaf*) of a row group as Parquet pages of version 2, without their headers. A data page
 * has repetition levels, definition levels, and then the compressed values or dictionary indexes. All thresholds are those
 * of the library, because both must give the same bytes.
 */
import { snappyCompress } from 'hyparquet-writer/src/snappy.js';
import { ByteSink, bytesOf } from '../growable.ts';
import type { Dictionary, LeafValues } from './leaf-values.ts';
import type { Leaf } from './shredder.ts';

const PAGE_BYTES = 1024 * 1024;
const SCRATCH_BYTES_KEPT = 2 * PAGE_BYTES;
/** This many booleans or fewer are bit-packed, without run-length encoding. */
const PACKED_BOOLEANS_MAX = 16;

export interface Page {
  /** Its size in the kernel's `bytes`, where each page follows the one before. */
  readonly storedBytes: number;
  readonly uncompressedBytes: number;
  /** With nulls and empty lists. */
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

/** A page has the levels from `from` up to `to`, and the values that are not null from `first` up to `end`. */
interface Range {
  readonly from: number;
  readonly to: number;
  readonly first: number;
  readonly end: number;
}

const scratch = new ByteSink(1024);

export function appendPages(out: ByteSink, leaf: Leaf, values: LeafValues): LeafPages {
  const dictionary = values.dictionary();
  const isBoolean = leaf.width === 1;
  const hasRuns = isBoolean && leaf.definitions.length > PACKED_BOOLEANS_MAX;
  const plainEncoding = hasRuns ? 'RLE' : 'PLAIN';
  const encoding = dictionary === null ? plainEncoding : 'RLE_DICTIONARY';
  const dictionaryPage = dictionary && appendDictionary(out, values, dictionary);
  const plainSize = isBoolean ? 1 / 8 : leaf.width;
  const fixedSize = dictionary === null ? plainSize : Int32Array.BYTES_PER_ELEMENT;
  const pages = pageRanges(leaf, values.starts, fixedSize).map(({ from, to, first, end }) => {
    const repetitions = leaf.repetitions.bytes.subarray(from, leaf.repetitionMax === 0 ? 0 : to);
    const definitions = leaf.definitions.bytes.subarray(from, to);
    const start = out.length;
    const repetitionBytes = appendHybrid(out, repetitions, bitsOf(leaf.repetitionMax));
    const definitionBytes = appendHybrid(out, definitions, bitsOf(leaf.definitionMax));
    let data: Uint8Array = values.plain.bytes.subarray(values.starts[first], values.starts[end]);
    if (dictionary !== null) data = encodeIndexes(dictionary.indexes.subarray(first, end));
    else if (isBoolean) data = encodeBooleans(data, hasRuns);
    appendSnappy(out, data);
    return {
      storedBytes: out.length - start,
      uncompressedBytes: repetitionBytes + definitionBytes + data.length,
      values: to - from,
      nulls: to - from - (end - first),
      rows: repetitions.reduce((rows, level) => (level === 0 ? rows : rows - 1), to - from),
      repetitionBytes,
      definitionBytes,
    };
  });
  return { encoding, dictionary: dictionaryPage, pages };
}

function appendDictionary(out: ByteSink, values: LeafValues, { firsts }: Dictionary): Page {
  const { plain, starts } = values;
  const start = out.length;
  scratch.reset(SCRATCH_BYTES_KEPT);
  for (const n of firsts) scratch.append(plain, starts[n], starts[n + 1] - starts[n]);
  appendSnappy(out, scratch.bytes.subarray(0, scratch.length));
  const storedBytes = out.length - start;
  return { storedBytes, uncompressedBytes: scratch.length, values: firsts.length };
}

/** A page ends before the first row that starts at or beyond its size. @param fixedSize of a value; 0 if it varies */
function pageRanges(leaf: Leaf, starts: Int32Array, fixedSize: number): Range[] {
  const { definitions, definitionMax, repetitions, repetitionMax } = leaf;
  const ranges: Range[] = [];
  let [from, first, n, bytes] = [0, 0, 0, 0];
  for (let i = 0; i < definitions.length; i++) {
    const hasValue = definitions.bytes[i] === definitionMax;
    const size = hasValue ? fixedSize || starts[n + 1] - starts[n] - 4 : 0;
    bytes += size;
    if (bytes >= PAGE_BYTES && i > from && (repetitionMax === 0 || repetitions.bytes[i] === 0)) {
      ranges.push({ from, to: i, first, end: n });
      [from, first, bytes] = [i, n, size];
    }
    if (hasValue) n++;
  }
  return [...ranges, { from, to: definitions.length, first, end: n }];
}

function encodeIndexes(indexes: Int32Array): Uint8Array {
  let all = 0;
  for (let i = 0; i < indexes.length; i++) all |= indexes[i];
  scratch.reset(SCRATCH_BYTES_KEPT);
  scratch.bytes[scratch.length++] = bitsOf(all);
  appendHybrid(scratch, indexes, bitsOf(all));
  return scratch.bytes.subarray(0, scratch.length);
}

function encodeBooleans(values: Uint8Array, hasRuns: boolean): Uint8Array {
  scratch.reset(SCRATCH_BYTES_KEPT);
  if (hasRuns) {
    scratch.length = 4;
    const length = appendHybrid(scratch, values, 1);
    scratch.view.setInt32(0, length, true);
  } else appendPacked(scratch, values, 0, Math.ceil(values.length / 8), 1);
  return scratch.bytes.subarray(0, scratch.length);
}

function appendSnappy(out: ByteSink, data: Uint8Array): void {
  const compressed = snappyCompress(data);
  out.append(bytesOf(compressed), 0, compressed.length);
}

function appendVarint(out: ByteSink, value: number): void {
  out.reserve(5);
  let rest = value;
  for (; rest > 127; rest >>>= 7) out.bytes[out.length++] = rest | 128;
  out.bytes[out.length++] = rest;
}

function bitsOf(value: number): number {
  return 32 - Math.clz32(value);
}

/** Runs of eight or more equal values, with bit-packed groups of eight between them. Returns the size in bytes. */
function appendHybrid(out: ByteSink, values: Uint8Array | Int32Array, bits: number): number {
  const start = out.length;
  for (let i = 0; i < values.length; ) {
    const from = i;
    let run = 0;
    for (; i < values.length; i += 8) {
      for (run = 1; i + run < values.length && values[i + run] === values[i]; ) run++;
      if (run >= 8) break;
    }
    if (i > from) {
      const groups = (i - from) / 8;
      appendVarint(out, 2 * groups + 1); // the lowest bit tells packed groups from a run
      appendPacked(out, values, from, groups, bits);
    }
    if (run < 8) break;
    appendVarint(out, 2 * run);
    out.reserve(4);
    for (let shift = 0; shift < bits; shift += 8) out.bytes[out.length++] = values[i] >> shift;
    i += run;
  }
  return out.length - start;
}

function appendPacked(
  out: ByteSink,
  values: Uint8Array | Int32Array,
  from: number,
  groups: number,
  bits: number,
): void {
  out.reserve(groups * bits);
  const { bytes } = out;
  let to = out.length;
  for (let i = from, word = 0, used = 0; i < from + 8 * groups; i++) {
    if (i < values.length) word |= values[i] << used;
    for (used += bits; used >= 8; used -= 8, word >>>= 8) bytes[to++] = word;
  }
  out.length = to;
}
