/** Which JSON values a type describes, and how the types of a step and of a source combine (`row.ts`). */
import type { DataType } from '../../job/index.ts';

export interface JsonValue {
  /** `nested` is an object or an array. */
  readonly kind: 'null' | 'boolean' | 'number' | 'string' | 'nested';
  /** The content of a string; the JSON text of any other value. Bytes that are not UTF-8 are lone surrogates. */
  readonly text: string;
}

const INTEGER = /^-?\d+$/;
const DECIMAL = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|NaN|-?Infinity)$/;
export const NOT_FINITE = /^(?:NaN|-?Infinity)$/;
/** With the infinities and the dates before the year 1 of PostgreSQL and DuckDB. */
const DATE = /^(?:[+-]?\d{4,}-\d\d-\d\d(?: BC| \(BC\))?|-?infinity)$/;
const TIME = /^\d\d:\d\d:\d\d(?:\.\d{1,9})?$/;
const LOCAL = /^(?:[+-]?\d{4,}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d{1,9})?(?: BC)?|-?infinity)$/;
const INSTANT =
  /^(?:[+-]?\d{4,}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d(?::\d\d){0,2})(?: BC)?|-?infinity)$/;
export const PERIOD =
  /^(-)?P(?=.)(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?)?$/;
export const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;
const HEX = /^\\x[\da-f]*$/i;

const STRING_FORMS: Partial<Record<DataType['kind'], RegExp>> = {
  float: NOT_FINITE,
  double: NOT_FINITE,
  decimal: DECIMAL,
  date: DATE,
  time: TIME,
  time_ns: TIME,
  timestamp: LOCAL,
  timestamp_ns: LOCAL,
  timestamptz: INSTANT,
  timestamptz_ns: INSTANT,
  duration: PERIOD,
  interval: PERIOD,
  uuid: UUID,
};

/** In a type, `null` stands for a part about which nothing is known. */
const UNKNOWN: DataType = { kind: 'null' };

export function isInteger({ kind }: DataType): boolean {
  return kind !== 'interval' && /^u?int/.test(kind);
}

/** Whether a value that is not null can be one of this type. Only the outermost level is checked. */
export function hasForm({ kind, text }: JsonValue, type: DataType): boolean {
  switch (type.kind) {
    case 'json':
      return true;
    case 'boolean':
    case 'string':
      return kind === type.kind;
    case 'list':
      return kind === 'nested' && text[0] === '[';
    case 'map':
    case 'struct':
      return kind === 'nested' && text[0] === '{';
    case 'binary':
      if (kind !== 'string' || type.encoding === 'utf8') return kind === 'string';
      if (type.encoding === 'hex') return text.length % 2 === 0 && HEX.test(text);
      return Buffer.from(text, 'base64').toString('base64') === text;
    case 'float':
    case 'double':
    case 'decimal':
      if (kind === 'number') return true;
      break;
    case 'duration':
      if (kind === 'number') return type.unit === null || INTEGER.test(text);
      break;
    case 'interval':
      if (kind === 'nested')
        return /^\{"months": ?\d+, ?"days": ?\d+, ?"milliseconds": ?\d+\}$/.test(text);
      break;
    default:
      if (kind === 'number') return isInteger(type) && INTEGER.test(text);
  }
  return kind === 'string' && STRING_FORMS[type.kind]?.test(text) === true;
}

/** `type` without the parts whose values look like plain text or numbers. The same object if it has none. */
export function unambiguous(type: DataType): DataType {
  return mapLeaves(type, (leaf) => {
    const isBase64 = leaf.kind === 'binary' && leaf.encoding === 'base64';
    return isBase64 || (leaf.kind === 'duration' && leaf.unit !== null) ? UNKNOWN : leaf;
  });
}

/** Whether a list, map or struct has bytes that are spelled in base64. */
export function hasBase64(type: DataType): boolean {
  const isBase64 = (leaf: DataType) => leaf.kind === 'binary' && leaf.encoding === 'base64';
  return !isBase64(type) && mapLeaves(type, (leaf) => (isBase64(leaf) ? UNKNOWN : leaf)) !== type;
}

/** Replaces each type that is no container. Returns the same object if nothing changes. */
export function mapLeaves(type: DataType, replace: (leaf: DataType) => DataType): DataType {
  if (type.kind === 'list') {
    const item = mapLeaves(type.item, replace);
    return item === type.item ? type : { ...type, item };
  }
  if (type.kind === 'map') {
    const [key, value] = [mapLeaves(type.key, replace), mapLeaves(type.value, replace)];
    return key === type.key && value === type.value ? type : { ...type, key, value };
  }
  if (type.kind !== 'struct') return replace(type);
  const fields = [...type.fields].map(([name, each]) => [name, mapLeaves(each, replace)] as const);
  const isSame = fields.every(([name, each]) => type.fields.get(name) === each);
  return isSame ? type : { ...type, fields: new Map(fields) };
}

/** A reported type, with what only the source knows: a decimal's precision, a unit, or that a dictionary is a map. */
export function refined(reported: DataType, source: DataType): DataType {
  if (reported.kind === 'null') return source;
  if (reported.kind === 'decimal' && source.kind === 'decimal') {
    // Only a query reports a precision, which may have widened since its first plan.
    const hasWidened = (reported.precision ?? 0) > (source.precision ?? Infinity);
    return source.scale === null || hasWidened ? reported : source;
  }
  if (source.kind === `${reported.kind}_ns`) return source;
  if (reported.kind === 'list' && source.kind === 'list') {
    return { kind: 'list', item: refined(reported.item, source.item) };
  }
  if (reported.kind !== 'struct') return reported;
  if (source.kind === 'map') {
    const [first = UNKNOWN, ...others] = reported.fields.values();
    const isUniform = others.every(({ kind }) => kind === first.kind);
    if (!isUniform) return reported;
    return { kind: 'map', key: unambiguous(source.key), value: refined(first, source.value) };
  }
  if (source.kind !== 'struct') return reported;
  const fields = new Map(source.fields);
  for (const [name, type] of reported.fields) {
    fields.set(name, refined(type, source.fields.get(name) ?? UNKNOWN));
  }
  return { kind: 'struct', fields };
}
