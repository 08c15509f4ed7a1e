/** Decodes the constants of a node tree, which are in the server's memory format. Only little-endian servers are read. */
import type { PgType } from './pg-type.ts';
import { refuse } from './refusal.ts';

export interface Interval {
  readonly months: number;
  readonly days: number;
  readonly micros: bigint;
}

/** The numbers of a `jsonb` keep their digits. */
export type Jsonb =
  | { readonly kind: 'scalar'; readonly json: string }
  | { readonly kind: 'array'; readonly items: readonly Jsonb[] }
  | { readonly kind: 'object'; readonly members: readonly (readonly [string, Jsonb])[] };

/** Most values are text. A date counts days from 2000-01-01, and a timestamp microseconds. */
export type Datum = string | null | Interval | Jsonb | readonly Datum[];

const LENGTH_BYTES = 4;

interface FixedType {
  readonly size: number;
  readonly alignment: number;
  read(bytes: Buffer): Datum;
}

function fixed(size: number, read: FixedType['read'], alignment = size): FixedType {
  return { size, alignment, read };
}

const int32 = fixed(4, (bytes) => String(bytes.readInt32LE()));
const int64 = fixed(8, (bytes) => String(bytes.readBigInt64LE()));
const floatText = (number: number): string => (Object.is(number, -0) ? '-0.0' : String(number));
const FIXED: Readonly<Record<string, FixedType>> = {
  bool: fixed(1, (bytes) => String(bytes[0] !== 0)),
  int2: fixed(2, (bytes) => String(bytes.readInt16LE())),
  int4: int32,
  int8: int64,
  float4: fixed(4, (bytes) => floatText(bytes.readFloatLE())),
  float8: fixed(8, (bytes) => floatText(bytes.readDoubleLE())),
  date: int32,
  time: int64,
  timestamp: int64,
  timestamptz: int64,
  uuid: fixed(16, (bytes) => bytes.toString('hex', 0, 16), 1),
  interval: fixed(16, readInterval, 8),
};

function readInterval(bytes: Buffer): Interval {
  return {
    micros: bytes.readBigInt64LE(),
    days: bytes.readInt32LE(8),
    months: bytes.readInt32LE(12),
  };
}

function fixedType({ name, labels }: PgType): FixedType | undefined {
  if (labels === undefined) return FIXED[name];
  return fixed(4, (bytes) => labels.get(bytes.readUInt32LE()) ?? refuse(`a label of ${name}`));
}

function aligned(offset: number, alignment: number): number {
  return Math.ceil(offset / alignment) * alignment;
}

/** The bytes of a value of variable length, after its header. */
function contents(bytes: Buffer): Buffer {
  const header = bytes.readUInt32LE();
  if (header % 4 !== 0 || header / 4 > bytes.length) refuse("a constant in this server's format");
  return bytes.subarray(LENGTH_BYTES, header / 4);
}

export function decodeDatum(bytes: Buffer, type: PgType): Datum {
  if (type.element) return readArray(bytes, type.element);
  const known = fixedType(type);
  if (known !== undefined) return known.read(bytes);
  if (['text', 'varchar', 'bpchar'].includes(type.name)) return contents(bytes).toString();
  if (type.name === 'unknown') return bytes.toString('utf8', 0, bytes.length - 1);
  if (type.name === 'bytea') return contents(bytes).toString('hex');
  if (type.name === 'numeric') return readNumeric(contents(bytes));
  if (type.name === 'jsonb') return readJsonb(contents(bytes));
  return refuse(`a constant of the type ${type.name}`);
}

/** `ArrayType` in `array.h`. */
function readArray(bytes: Buffer, element: PgType): Datum[] {
  const dimensions = bytes.readInt32LE(4);
  if (dimensions === 0) return [];
  if (dimensions > 1 || bytes.readInt32LE(20) !== 1)
    refuse('an array with several dimensions, or with bounds');
  const [dataOffset, count, nullsOffset] = [bytes.readInt32LE(8), bytes.readInt32LE(16), 24];
  const known = fixedType(element);
  const items: Datum[] = [];
  let offset = dataOffset || nullsOffset;
  for (let index = 0; index < count; index++) {
    const isNull = dataOffset !== 0 && !(bytes[nullsOffset + (index >> 3)] & (1 << (index % 8)));
    items.push(isNull ? null : decodeDatum(bytes.subarray(offset), element));
    if (isNull) continue;
    const size = known?.size ?? bytes.readUInt32LE(offset) / 4;
    offset = aligned(offset + size, known?.alignment ?? LENGTH_BYTES);
  }
  return items;
}

/** `NumericChoice` in `numeric.c`: a header, and digits in base 10,000. */
function readNumeric(bytes: Buffer): string {
  const header = bytes.readUInt16LE();
  if (header >= 0xc000) return { 53248: 'Infinity', 61440: '-Infinity' }[header] ?? 'NaN';
  const isShort = header >= 0x8000;
  const isNegative = (header & (isShort ? 0x2000 : 0x4000)) !== 0;
  const scale = isShort ? (header & 0x1f80) >> 7 : header & 0x3fff;
  const weight = isShort ? (header & 0x3f) - (header & 0x40) : bytes.readInt16LE(2);
  let digits = '';
  for (let offset = isShort ? 2 : 4; offset < bytes.length; offset += 2) {
    digits += String(bytes.readInt16LE(offset)).padStart(4, '0');
  }
  const point = Math.max(0, (weight + 1) * 4);
  digits = ('0000'.repeat(Math.max(0, -weight - 1)) + digits).padEnd(point + scale, '0');
  const whole = digits.slice(0, point).replace(/^0+/, '') || '0';
  const fraction = scale > 0 ? `.${digits.slice(point, point + scale)}` : '';
  return `${isNegative ? '-' : ''}${whole}${fraction}`;
}

/** `JsonbContainer` in `jsonb.h`: a header, an entry for each key and value, and their data. */
function readJsonb(bytes: Buffer): Jsonb {
  const header = bytes.readUInt32LE();
  const [count, isScalar, isObject] = [
    header & 0x0fffffff,
    header & 0x10000000,
    header & 0x20000000,
  ];
  const entries = isObject ? count * 2 : count;
  const data = bytes.subarray(4 + entries * 4);
  const items: Jsonb[] = [];
  let start = 0;
  for (let index = 0; index < entries; index++) {
    const entry = bytes.readUInt32LE(4 + index * 4);
    const hasOffset = entry >>> 31 === 1;
    const end = (entry & 0x0fffffff) + (hasOffset ? 0 : start);
    const kind = (entry >>> 28) & 7;
    items.push(readJsonbItem(kind, data.subarray(kind === 0 ? start : aligned(start, 4), end)));
    start = end;
  }
  if (isScalar) return items[0];
  if (!isObject) return { kind: 'array', items };
  const keys = items.slice(0, count).map((key) => JSON.parse(jsonbText(key)));
  return { kind: 'object', members: keys.map((key, index) => [key, items[count + index]]) };
}

function readJsonbItem(kind: number, bytes: Buffer): Jsonb {
  if (kind === 0) return { kind: 'scalar', json: JSON.stringify(bytes.toString()) };
  if (kind === 1) return { kind: 'scalar', json: readNumeric(contents(bytes)) };
  return kind === 5
    ? readJsonb(bytes)
    : { kind: 'scalar', json: ['false', 'true', 'null'][kind - 2] };
}

export function jsonbText(value: Jsonb): string {
  if (value.kind === 'scalar') return value.json;
  if (value.kind === 'array') return `[${value.items.map(jsonbText).join(',')}]`;
  const members = value.members.map(([key, item]) => `${JSON.stringify(key)}:${jsonbText(item)}`);
  return `{${members.join(',')}}`;
}
