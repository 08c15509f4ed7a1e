/** Turns parsed JSON (`exact-json.ts`) into Avro's binary encoding. */

import { type Field, innerTyping, type Typing, typed } from '../types/row.ts';
import { bytesIn, doubleOf, floatOf, intervalBytes } from '../types/values.ts';
import { ambiguous, namedBranch, rankedBranches } from './avro-branches.ts';
import type { AvroField, AvroType } from './avro-types.ts';
import { BadData, fromBase64, within } from './bad-data.ts';
import { checkDepth } from './data-schema.ts';
import { Digits, isObject, type Members } from './exact-json.ts';

const NOT_FINITE: readonly unknown[] = ['NaN', 'Infinity', '-Infinity'];
/** The numbers that take one byte and are not negative, such as most lengths and indexes. */
const SMALL = Array.from({ length: 64 }, (_, value) => Buffer.of(2 * value));

interface Place {
  readonly depth: number;
  /** A default is in Avro's own JSON encoding: bytes are Latin-1, and logical types do not apply. */
  readonly isDefault: boolean;
  readonly typing?: Typing | undefined;
}

/** @throws BadData */
export function avroFromJson(type: AvroType, json: unknown, typing?: Typing): Buffer {
  const parts: Buffer[] = [];
  write(parts, type, json, { depth: 0, isDefault: false, typing });
  return Buffer.concat(parts);
}

/** The encoding of a field's default. @throws BadData */
export function avroFromDefault(type: AvroType, json: unknown): Buffer {
  const parts: Buffer[] = [];
  write(parts, type, json, { depth: 0, isDefault: true });
  return Buffer.concat(parts);
}

/** The content of a `bytes` or `fixed` value. @throws BadData */
export function binaryOf(type: AvroType, json: unknown, typing?: Typing): Buffer {
  const field = typedField(json, typing);
  const bytes = field && (bytesIn(field) ?? fixedBytes(type, field));
  if (bytes) return Buffer.from(bytes);
  const text = type.logical && json instanceof Digits ? json.text : json;
  if (typeof text !== 'string') throw expected(type);
  return (type.logical?.parse(text) as Buffer | undefined) ?? fromBase64(text);
}

function write(parts: Buffer[], type: AvroType, json: unknown, place: Place): void {
  checkDepth(place.depth);
  if (type.kind === 'union') {
    writeUnion(parts, type.branches, json, place);
  } else if (type.kind === 'record' && isObject(json)) {
    writeRecord(parts, type.fields, json, place);
  } else if (type.kind === 'array' && Array.isArray(json)) {
    if (json.length > 0) parts.push(long(json.length));
    for (const item of json) write(parts, type.items, item, inside(place, ''));
    parts.push(long(0));
  } else if (type.kind === 'map' && isObject(json)) {
    const entries = Object.entries(json);
    if (entries.length > 0) parts.push(long(entries.length));
    for (const [key, value] of entries) {
      if (!key.isWellFormed()) throw new BadData('has a key that is not valid UTF-8');
      parts.push(withLength(Buffer.from(key)));
      write(parts, type.items, value, inside(place, key));
    }
    parts.push(long(0));
  } else {
    const bytes = scalar(type, json, place);
    if (bytes === null) throw expected(type);
    parts.push(bytes);
  }
}

function inside({ depth, isDefault, typing }: Place, name: string): Place {
  return { depth: depth + 1, isDefault, typing: typing && innerTyping(typing, name) };
}

/** Null unless the value is a scalar that has a type or a hint. */
function typedField(json: unknown, typing: Typing | undefined): Field | null {
  if (typing === undefined) return null;
  const plain: Field | null =
    json instanceof Digits
      ? { kind: 'number', text: json.text }
      : typeof json === 'string'
        ? { kind: 'string', text: json }
        : null;
  const field = plain && typed(plain, typing);
  return field?.type || field?.hint ? field : null;
}

/** A UUID or a duration as Avro's `fixed` stores it. @throws BadData */
function fixedBytes({ annotation }: AvroType, field: Field): Buffer | undefined {
  const { kind } = field.type ?? field.hint ?? {};
  if (annotation?.logicalType === 'uuid' && kind === 'uuid') {
    return Buffer.from(field.text.replaceAll('-', ''), 'hex');
  }
  if (annotation?.logicalType !== 'duration' || (kind !== 'duration' && kind !== 'interval'))
    return undefined;
  const bytes = intervalBytes(field);
  if (bytes !== undefined) return bytes;
  throw new BadData("Avro's duration holds only whole milliseconds, and nothing negative");
}

function writeRecord(
  parts: Buffer[],
  fields: readonly AvroField[],
  json: Members,
  place: Place,
): void {
  const unknown = Object.keys(json).find((key) => !fields.some(({ name }) => name === key));
  if (unknown !== undefined && !place.isDefault) {
    throw new BadData(`the schema has no field ${unknown}`);
  }
  for (const { name, type, default: fallback } of fields) {
    if (Object.hasOwn(json, name)) {
      within(name, () => write(parts, type, json[name], inside(place, name)));
    } else if (fallback === undefined) {
      throw new BadData(`the field ${name} is missing`);
    } else {
      const asDefault = { depth: place.depth + 1, isDefault: true };
      within(`the default of ${name}`, () => write(parts, type, fallback, asDefault));
    }
  }
}

/** Takes the best branch that the value fits (`avro-branches.ts`). An empty CSV cell may be null. */
function writeUnion(
  parts: Buffer[],
  branches: readonly AvroType[],
  json: unknown,
  place: Place,
): void {
  const problems: string[] = [];
  const attempt = (index: number, value: unknown): Buffer[] | null => {
    const written = [long(index)];
    try {
      write(written, branches[index], value, place);
      return written;
    } catch (error) {
      if (!(error instanceof BadData)) throw error;
      problems.push(error.message);
      return null;
    }
  };
  const nullAt = branches.findIndex(({ kind }) => kind === 'null');
  let found = json === null && nullAt >= 0 ? [long(nullAt)] : null;
  const ranked = found ? [] : rankedBranches(branches, json, typedField(json, place.typing));
  for (const { index, rivals } of ranked) {
    found = attempt(index, json);
    if (found === null) continue;
    const rival = place.isDefault ? undefined : rivals.find((other) => attempt(other, json));
    if (rival !== undefined) throw ambiguous(branches[index], branches[rival]);
    break;
  }
  const named = found ? null : namedBranch(branches, json);
  if (named !== null) found = attempt(named.index, named.value);
  if (found === null && json === '' && nullAt >= 0) found = [long(nullAt)];
  if (found === null) throw new BadData(problems.join(', or ') || 'expected null');
  for (const part of found) parts.push(part);
}

/** Null if the value has another type. */
function scalar(type: AvroType, json: unknown, { isDefault, typing }: Place): Buffer | null {
  const field = typedField(json, typing);
  switch (type.kind) {
    case 'null':
      return json === null ? Buffer.alloc(0) : null;
    case 'boolean':
      return typeof json === 'boolean' ? Buffer.of(Number(json)) : null;
    case 'int':
    case 'long': {
      const value = integerOf(type, json);
      const bits = type.kind === 'int' ? 32 : 64;
      return value !== null && BigInt.asIntN(bits, value) === value ? long(value) : null;
    }
    case 'float':
    case 'double': {
      const value = isDefault ? defaultFloat(json) : floatIn(type.kind, json, field);
      if (value === null) return null;
      const bytes = Buffer.allocUnsafe(type.kind === 'float' ? 4 : 8);
      if (type.kind === 'float') bytes.writeFloatLE(value);
      else bytes.writeDoubleLE(value);
      return bytes;
    }
    case 'string':
      if (field?.type?.kind === 'decimal') return withLength(Buffer.from(field.text));
      if (typeof json === 'string' && !json.isWellFormed()) throw new BadData('is not valid UTF-8');
      return typeof json === 'string' ? withLength(Buffer.from(json)) : null;
    case 'enum':
      return type.symbols.includes(json as string)
        ? long(type.symbols.indexOf(json as string))
        : null;
    case 'bytes':
    case 'fixed': {
      const isLatin1 = isDefault && typeof json === 'string';
      const bytes = isLatin1 ? Buffer.from(json, 'latin1') : binaryOf(type, json, typing);
      if (type.kind !== 'fixed') return withLength(bytes);
      return bytes.length === type.size ? bytes : null;
    }
    default:
      return null;
  }
}

function defaultFloat(json: unknown): number | null {
  if (json instanceof Digits) return Number(json.text);
  return NOT_FINITE.includes(json) ? Number(json) : null;
}

/** Only a double with a fraction, which is approximate already, is narrowed to a `float`. @throws BadData */
function floatIn(kind: 'float' | 'double', json: unknown, field: Field | null): number | null {
  const isTypedNumber = /^(?:decimal|double|float)$/.test(field?.type?.kind ?? '');
  const number: Field | null = isTypedNumber
    ? field
    : json instanceof Digits
      ? { kind: 'number', text: json.text }
      : null;
  if (number === null) return null;
  const double = doubleOf(number);
  const isApproximate =
    /[.e]/i.test(number.text) &&
    number.type?.kind !== 'decimal' &&
    Number.isFinite(Math.fround(double ?? 0));
  const value = kind === 'double' || isApproximate ? double : floatOf(number);
  if (value === undefined) throw new BadData(`${kind} would round ${number.text}`);
  return value;
}

function integerOf({ logical }: AvroType, json: unknown): bigint | null {
  if (typeof json === 'string' && logical) return logical.parse(json) as bigint;
  const whole = json instanceof Digits ? /^(-?\d{1,20})(?:\.0+)?$/.exec(json.text) : null;
  return whole === null ? null : BigInt(whole[1]);
}

function expected(type: AvroType): BadData {
  if (type.kind === 'enum') return new BadData(`expected one of ${type.symbols.join(', ')}`);
  return new BadData(`expected a value of type ${'name' in type ? type.name : type.kind}`);
}

function withLength(bytes: Buffer): Buffer {
  return Buffer.concat([long(bytes.length), bytes]);
}

/** A zigzag varint. */
function long(value: number | bigint): Buffer {
  if (value >= 0 && value < SMALL.length) return SMALL[Number(value)];
  const bytes: number[] = [];
  let rest = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n);
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  bytes.push(Number(rest));
  return Buffer.from(bytes);
}
