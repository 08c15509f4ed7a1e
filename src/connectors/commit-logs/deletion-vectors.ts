/**
 * Decodes a deletion vector: the numbers of the deleted rows of one file. Delta Lake and Iceberg share the format, which
 * is a magic number and a 64-bit Roaring bitmap (https://github.com/RoaringBitmap/RoaringFormatSpec).
 */
import { crc32 } from '../../core/index.ts';
import type { OpenFolder } from './commit-log.ts';

const MAGIC = 1681511377;
const COOKIE_WITH_RUNS = 12347;
const COOKIE_WITHOUT_RUNS = 12346;
/** A bitmap with runs lists the offsets of its containers only if it has this many. */
const OFFSETS_FROM = 4;
/** A container with more values is a set of bits. */
const ARRAY_VALUES_MAX = 4096;
const CONTAINER_VALUES = 2 ** 16;
const Z85 = '0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#';
const UUID_CHARS = 20;

/** As the `add` action of a Delta log describes it. */
export interface DeltaVector {
  /** `i`: in the action; `u`: in a file of the table; `p`: at an absolute path. */
  readonly storageType?: string;
  readonly pathOrInlineDv?: string;
  readonly offset?: number | null;
}

/** Reads files of a table by their paths. It lists each folder once, and keeps the last file, which may hold many vectors. */
export function fileReader(open: OpenFolder): (path: string) => Promise<Buffer> {
  const folders = new Map<string, ReturnType<OpenFolder>>();
  let last: { readonly path: string; readonly content: Buffer } | null = null;
  return async (path) => {
    const parent = path.slice(0, path.lastIndexOf('/') + 1);
    const folder = folders.get(parent) ?? open(parent);
    folders.set(parent, folder);
    if (last?.path !== path)
      last = { path, content: await (await folder).read(path.slice(parent.length)) };
    return last.content;
  };
}

/** @throws Error if the vector is damaged, or outside the table */
export async function deltaVectorRows(
  { storageType, pathOrInlineDv: text = '', offset }: DeltaVector,
  read: (path: string) => Promise<Buffer>,
): Promise<number[]> {
  if (storageType === 'i') return vectorRows(fromZ85(text));
  if (storageType !== 'u') throw new Error(`the deletion vector ${text} is outside the table`);
  const hex = fromZ85(text.slice(-UUID_CHARS)).toString('hex');
  const uuid = hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  const folder = text.length > UUID_CHARS ? `${text.slice(0, -UUID_CHARS)}/` : '';
  return storedVectorRows(await read(`${folder}deletion_vector_${uuid}.bin`), offset ?? 1);
}

/** In a file, a vector lies between its length and its checksum. @throws Error */
export function storedVectorRows(file: Buffer, offset: number): number[] {
  const end = offset + 4 + file.readUInt32BE(offset);
  const vector = file.subarray(offset + 4, end);
  if (file.readUInt32BE(end) !== crc32(vector) >>> 0)
    throw new Error('a deletion vector has a wrong checksum');
  return vectorRows(vector);
}

function vectorRows(vector: Buffer): number[] {
  if (vector.readUInt32LE(0) !== MAGIC) throw new Error('a deletion vector has an unknown format');
  const rows: number[] = [];
  let at = 12;
  for (let bitmaps = vector.readBigUInt64LE(4); bitmaps > 0n; bitmaps--) {
    const base = vector.readUInt32LE(at) * 2 ** 32;
    at = readBitmap(vector, at + 4, (value) => rows.push(base + value));
  }
  return rows;
}

/** Reads a 32-bit bitmap, and returns its end. */
function readBitmap(bytes: Buffer, start: number, add: (value: number) => void): number {
  const hasRuns = bytes.readUInt16LE(start) === COOKIE_WITH_RUNS;
  if (!hasRuns && bytes.readUInt32LE(start) !== COOKIE_WITHOUT_RUNS)
    throw new Error('a deletion vector is damaged');
  const count = hasRuns ? bytes.readUInt16LE(start + 2) + 1 : bytes.readUInt32LE(start + 4);
  const headers = start + 4 + (hasRuns ? Math.ceil(count / 8) : 4);
  const hasOffsets = !hasRuns || count >= OFFSETS_FROM;
  let at = headers + count * (hasOffsets ? 8 : 4);
  for (let i = 0; i < count; i++) {
    const base = bytes.readUInt16LE(headers + 4 * i) * CONTAINER_VALUES;
    const values = bytes.readUInt16LE(headers + 4 * i + 2) + 1;
    const addLow = (low: number): void => add(base + low);
    if (hasRuns && hasBit(bytes, start + 4, i)) at = readRuns(bytes, at, addLow);
    else if (values > ARRAY_VALUES_MAX) at = readBits(bytes, at, addLow);
    else for (const end = at + 2 * values; at < end; at += 2) addLow(bytes.readUInt16LE(at));
  }
  return at;
}

function readRuns(bytes: Buffer, start: number, add: (value: number) => void): number {
  const end = start + 2 + 4 * bytes.readUInt16LE(start);
  for (let at = start + 2; at < end; at += 4) {
    const first = bytes.readUInt16LE(at);
    const last = first + bytes.readUInt16LE(at + 2);
    for (let value = first; value <= last; value++) add(value);
  }
  return end;
}

function readBits(bytes: Buffer, start: number, add: (value: number) => void): number {
  for (let value = 0; value < CONTAINER_VALUES; value++)
    if (hasBit(bytes, start, value)) add(value);
  return start + CONTAINER_VALUES / 8;
}

function hasBit(bytes: Buffer, start: number, bit: number): boolean {
  return (bytes.readUInt8(start + (bit >> 3)) & (1 << (bit % 8))) !== 0;
}

/** Five characters stand for four bytes (https://rfc.zeromq.org/spec/32/). */
function fromZ85(text: string): Buffer {
  const bytes = Buffer.alloc(4 * Math.floor(text.length / 5));
  for (let word = 0; 4 * word < bytes.length; word++) {
    const digits = [...text.slice(5 * word, 5 * word + 5)].map((char) => Z85.indexOf(char));
    bytes.writeUInt32BE(
      digits.reduce((value, digit) => 85 * value + digit, 0),
      4 * word,
    );
  }
  return bytes;
}
