/**
 * Decodes the constants in a view's stored query. PostgreSQL keeps each as a *datum*: the raw bytes
 * that the value has in the server's memory. For example, the `int4` with the bytes `42 0 0 0`
 * becomes the string "42". Only little-endian servers are supported.
 */
import type { PgType } from '../definition/pg-type.ts';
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

/** The byte offsets in an array of one dimension. */
const ARRAY_AT = { dimensions: 4, dataOffset: 8, count: 16, lowerBound: 20, nullBitmap: 24 };

/** The highest two bits in the header of a `numeric` choose its format. */
const NUMERIC_SHORT = 0x8000;
const NUMERIC_SPECIAL = 0xc000;
const NUMERIC_INFINITY = 0xd000;
const NUMERIC_MINUS_INFINITY = 0xf000;

/** A header or an entry of a `jsonb` has a number in its low 28 bits, and flags above that. */
const JSONB_NUMBER_MASK = 0x0fffffff;
const JSONB_IS_SCALAR = 0x10000000;
const JSONB_IS_OBJECT = 0x20000000;
/** Indexed by the three type bits of an entry. */
const JSONB_KINDS = ['string', 'number', 'false', 'true', 'null', 'container'];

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
  // The value of an enum is the OID of its label.
  return fixed(4, (bytes) => labels.get(bytes.readUInt32LE()) ?? refuse(`a label of ${name}`));
}

function aligned(offset: number, alignment: number): number {
  return Math.ceil(offset / alignment) * alignment;
}

/** The bytes of a value of variable length, after its header. */
function contents(bytes: Buffer): Buffer {
  // The header has the total length, shifted left by two bits that are zero in the plain format.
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
  const dimensions = bytes.readInt32LE(ARRAY_AT.dimensions);
  if (dimensions === 0) return [];
  if (dimensions > 1 || bytes.readInt32LE(ARRAY_AT.lowerBound) !== 1)
    refuse('an array with several dimensions, or with bounds');
  const dataOffset = bytes.readInt32LE(ARRAY_AT.dataOffset);
  const count = bytes.readInt32LE(ARRAY_AT.count);
  const hasBitmap = dataOffset !== 0;
  const isPresent = (index: number) =>
    bytes[ARRAY_AT.nullBitmap + (index >> 3)] & (1 << (index % 8));
  const known = fixedType(element);
  const items: Datum[] = [];
  let offset = hasBitmap ? dataOffset : ARRAY_AT.nullBitmap;
  for (let index = 0; index < count; index++) {
    if (hasBitmap && !isPresent(index)) {
      items.push(null);
      continue;
    }
    items.push(decodeDatum(bytes.subarray(offset), element));
    const size = known?.size ?? bytes.readUInt32LE(offset) / 4;
    offset = aligned(offset + size, known?.alignment ?? LENGTH_BYTES);
  }
  return items;
}

/** `NumericChoice` in `numeric.c`: a header, and digits in base 10,000. */
function readNumeric(bytes: Buffer): string {
  const header = bytes.readUInt16LE();
  if (header === NUMERIC_INFINITY) return 'Infinity';
  if (header === NUMERIC_MINUS_INFINITY) return '-Infinity';
  if (header >= NUMERIC_SPECIAL) return 'NaN';
  // The short format packs a sign bit, 6 bits of scale and 7 of signed weight into the header. The
  // long one has the weight in a second word. The first digit is worth 10,000 ** weight.
  const isShort = header >= NUMERIC_SHORT;
  const isNegative = (header & (isShort ? 0x2000 : 0x4000)) !== 0;
  const scale = isShort ? (header & 0x1f80) >> 7 : header & 0x3fff;
  const weight = isShort ? (header & 0x3f) - (header & 0x40) : bytes.readInt16LE(2);
  let digits = '';
  for (let offset = isShort ? 2 : 4; offset < bytes.length; offset += 2) {
    digits += String(bytes.readInt16LE(offset)).padStart(4, '0');
  }
  const point = Math.max(0, (weight + 1) * 4);
  const leadingZeros = '0000'.repeat(Math.max(0, -weight - 1));
  digits = (leadingZeros + digits).padEnd(point + scale, '0');
  const whole = digits.slice(0, point).replace(/^0+/, '') || '0';
  const fraction = scale > 0 ? `.${digits.slice(point, point + scale)}` : '';
  return `${isNegative ? '-' : ''}${whole}${fraction}`;
}

/** `JsonbContainer` in `jsonb.h`: a header, an entry for each key and value, and their data. */
function readJsonb(bytes: Buffer): Jsonb {
  const header = bytes.readUInt32LE();
  const count = header & JSONB_NUMBER_MASK;
  const isScalar = header & JSONB_IS_SCALAR;
  const isObject = header & JSONB_IS_OBJECT;
  // An object has all its keys first, and then all its values.
  const entries = isObject ? count * 2 : count;
  const data = bytes.subarray(4 + entries * 4);
  const items: Jsonb[] = [];
  let start = 0;
  for (let index = 0; index < entries; index++) {
    const entry = bytes.readUInt32LE(4 + index * 4);
    // The highest bit says whether the entry has the item's end or its length.
    const hasOffset = entry >>> 31 === 1;
    const end = (entry & JSONB_NUMBER_MASK) + (hasOffset ? 0 : start);
    const kind = JSONB_KINDS[(entry >>> 28) & 7];
    const afterPadding = kind === 'string' ? start : aligned(start, 4);
    items.push(readJsonbItem(kind, data.subarray(afterPadding, end)));
    start = end;
  }
  if (isScalar) return items[0];
  if (!isObject) return { kind: 'array', items };
  const keys = items.slice(0, count).map((key) => JSON.parse(jsonbText(key)));
  return { kind: 'object', members: keys.map((key, index) => [key, items[count + index]]) };
}

function readJsonbItem(kind: string, bytes: Buffer): Jsonb {
  if (kind === 'string') return { kind: 'scalar', json: JSON.stringify(bytes.toString()) };
  if (kind === 'number') return { kind: 'scalar', json: readNumeric(contents(bytes)) };
  if (kind === 'container') return readJsonb(bytes);
  return { kind: 'scalar', json: kind }; // false, true or null
}

export function jsonbText(value: Jsonb): string {
  if (value.kind === 'scalar') return value.json;
  if (value.kind === 'array') return `[${value.items.map(jsonbText).join(',')}]`;
  const members = value.members.map(([key, item]) => `${JSON.stringify(key)}:${jsonbText(item)}`);
  return `{${members.join(',')}}`;
}
