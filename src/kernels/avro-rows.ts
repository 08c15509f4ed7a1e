/**
 * Encodes the usual JSON of a record as Avro, from bytes to bytes. Its members must be those of the schema, in that
 * order, and each union must be one type and null. `avro-writer.ts` takes any other message, and explains what is
 * wrong with it. `test/connectors/schemas/avro-routes.test.ts` compares the two.
 */
import { isUtf8 } from 'node:buffer';
import { avroDecimal, type DecimalShape } from './avro-decimal.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';
import { skipSpace, skipValue } from './json-member.ts';
import {
  appendBoolean,
  appendDate,
  appendDouble,
  appendInteger,
  appendString,
  appendTimestamp,
  UNUSUAL,
} from './parquet/plain-values.ts';
import { endOfObject, memberNames, valueAfter } from './parquet/shredder.ts';

/** A map, because the pool sends it whole, so a record may contain itself. */
type Fields = ReadonlyMap<string, AvroShape>;

/** A schema without functions, which another thread can receive. */
export type AvroShape =
  | { readonly kind: 'null' | 'boolean' | 'double' | 'string' | 'other' }
  | { readonly kind: 'int' | 'long'; readonly logicalType: string }
  | ({ readonly kind: 'decimal'; readonly isFixed: boolean } & DecimalShape)
  | { readonly kind: 'enum'; readonly symbols: readonly string[] }
  | { readonly kind: 'array'; readonly items: AvroShape }
  | { readonly kind: 'union'; readonly branches: readonly AvroShape[] }
  | { readonly kind: 'record'; readonly fields: Fields };

export interface AvroRowsArgs {
  readonly shape: AvroShape;
  /** Precedes each message. */
  readonly prefix: Uint8Array;
  readonly text: Uint8Array;
  readonly starts: ArrayLike<number>;
  readonly ends: ArrayLike<number>;
}

export interface AvroRows {
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Where each message begins, and where the last one ends. An unusual row has no bytes. */
  readonly offsets: Int32Array;
}

const SCRATCH_BYTES_KEPT = 1024 * 1024;
const [QUOTE, COMMA, LETTER_N, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT] = Buffer.from('",n[]{');

const out = new ByteSink(1024);
/** One value, as Parquet stores it. */
const plain = new ByteSink(1024);
const names = new WeakMap<Fields, readonly Buffer[]>();

export function avroRows({ shape, prefix, text, starts, ends }: AvroRowsArgs): AvroRows {
  const [from, before, offsets] = [
    bytesOf(text),
    bytesOf(prefix),
    new Int32Array(starts.length + 1),
  ];
  out.reset(SCRATCH_BYTES_KEPT);
  plain.reset(SCRATCH_BYTES_KEPT);
  for (let i = 0; i < starts.length; i++) {
    out.append(before, 0, prefix.length);
    if (!appendRow(shape, from, starts[i], ends[i])) out.length = offsets[i];
    offsets[i + 1] = out.length;
  }
  return { bytes: out.take(), offsets };
}

/** A single message, as in an envelope. Null if it is unusual. */
export function avroRow(shape: AvroShape, json: Buffer): Buffer | null {
  out.reset(SCRATCH_BYTES_KEPT);
  plain.reset(SCRATCH_BYTES_KEPT);
  if (!appendRow(shape, bytesOf(json), 0, json.length)) return null;
  return Buffer.from(out.bytes.subarray(0, out.length));
}

function appendRow(shape: AvroShape, from: Bytes, at: number, end: number): boolean {
  if (shape.kind !== 'record' || skipValue(from.bytes, at, end, 0) !== end) return false;
  return isUtf8(from.bytes.subarray(at, end)) && write(shape, from, at) !== UNUSUAL;
}

/** Appends the value at `at`, and returns its end. */
function write(type: AvroShape, from: Bytes, at: number): number {
  plain.length = 0;
  switch (type.kind) {
    case 'union':
      return writeOptional(type.branches, from, at);
    case 'record':
      return writeRecord(type.fields, from, at);
    case 'array':
      return writeArray(type.items, from, at);
    case 'boolean':
      return appendBoolean(out, from, at);
    case 'double':
      return appendDouble(out, from, at);
    case 'int':
    case 'long':
      return writeInteger(type, from, at);
    case 'string':
    case 'enum':
      return writeText(type, from, at);
    case 'decimal':
      return writeDecimal(type, from, at);
    default:
      return UNUSUAL;
  }
}

function writeOptional(branches: readonly AvroShape[], from: Bytes, at: number): number {
  const nullAt = branches.findIndex(({ kind }) => kind === 'null');
  const isNull = from.bytes[at] === LETTER_N;
  if (nullAt < 0 || (!isNull && branches.length !== 2)) return UNUSUAL;
  appendLong(isNull ? nullAt : 1 - nullAt, 0);
  return isNull ? at + 4 : write(branches[1 - nullAt], from, at);
}

function writeRecord(fields: Fields, from: Bytes, at: number): number {
  if (from.bytes[at] !== OPEN_OBJECT) return UNUSUAL;
  const members = names.get(fields) ?? memberNames([...fields.keys()]);
  names.set(fields, members);
  let [end, i] = [at, 0];
  for (const type of fields.values()) {
    end = valueAfter(from.bytes, end, members[i++]);
    if (end !== UNUSUAL) end = write(type, from, end);
    if (end === UNUSUAL) return UNUSUAL;
  }
  return endOfObject(from.bytes, end);
}

function writeArray(items: AvroShape, from: Bytes, at: number): number {
  const { bytes } = from;
  if (bytes[at] !== OPEN_ARRAY) return UNUSUAL;
  const skip = (i: number): number => skipSpace(bytes, i, bytes.length);
  const next = (end: number): number =>
    bytes[skip(end)] === COMMA ? skip(skip(end) + 1) : skip(end);
  let [i, count] = [skip(at + 1), 0];
  for (let k = i; bytes[k] !== CLOSE_ARRAY; k = next(skipValue(bytes, k, bytes.length, 1))) count++;
  if (count > 0) appendLong(count, 0);
  for (; bytes[i] !== CLOSE_ARRAY; i = next(i)) {
    i = write(items, from, i);
    if (i === UNUSUAL) return UNUSUAL;
  }
  appendLong(0, 0);
  return i + 1;
}

function writeInteger(type: AvroShape & { kind: 'int' | 'long' }, from: Bytes, at: number): number {
  const end =
    from.bytes[at] === QUOTE
      ? readTime(type.logicalType, from, at)
      : appendInteger(plain, from, at, type.kind === 'int' ? 32 : 64);
  if (end === UNUSUAL) return UNUSUAL;
  const low = plain.view.getInt32(0, true);
  appendLong(low, plain.length === 4 ? low >> 31 : plain.view.getInt32(4, true));
  return end;
}

/** A time without an offset is in UTC. */
function readTime(name: string, from: Bytes, at: number): number {
  if (name === 'date') return appendDate(plain, from, at);
  const isMillis = name.endsWith('timestamp-millis');
  if (!isMillis && !name.endsWith('timestamp-micros')) return UNUSUAL;
  let end = appendTimestamp(plain, from, at, false);
  if (end === UNUSUAL) end = appendTimestamp(plain, from, at, true);
  if (end === UNUSUAL || !isMillis) return end;
  const micros = plain.view.getBigInt64(0, true);
  plain.view.setBigInt64(0, micros / 1000n, true);
  return micros % 1000n === 0n ? end : UNUSUAL;
}

function writeText(type: AvroShape, from: Bytes, at: number): number {
  const end = appendString(plain, from, at);
  if (end === UNUSUAL) return UNUSUAL;
  if (type.kind === 'enum') {
    const index = type.symbols.indexOf(plain.bytes.toString('utf8', 4, plain.length));
    appendLong(index, 0);
    return index < 0 ? UNUSUAL : end;
  }
  appendLong(plain.length - 4, 0);
  out.append(plain, 4, plain.length - 4);
  return end;
}

/** Only a number, because the types of a result decide what a string means. */
function writeDecimal(type: AvroShape & { kind: 'decimal' }, { bytes }: Bytes, at: number): number {
  const end = skipValue(bytes, at, bytes.length, 1);
  const value = avroDecimal(bytes.toString('latin1', at, end), type);
  if (typeof value === 'string') return UNUSUAL;
  if (!type.isFixed) appendLong(value.length, 0);
  out.append(bytesOf(value), 0, value.length);
  return end;
}

/** A zigzag varint, of a number in two words. */
function appendLong(lowWord: number, highWord: number): void {
  const sign = highWord >> 31;
  let low = (lowWord << 1) ^ sign;
  let high = ((highWord << 1) | (lowWord >>> 31)) ^ sign;
  out.reserve(10);
  for (; high !== 0 || low >>> 7 !== 0; high >>>= 7) {
    out.bytes[out.length++] = low | 128;
    low = (low >>> 7) | (high << 25);
  }
  out.bytes[out.length++] = low;
}
