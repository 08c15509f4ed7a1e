/**
 * Widens the columns of a mirror whose rows come from a step or a topic, where only the values show that a type has
 * changed. A value that its column would not store exactly gives it the next type that does, and in the end text.
 * A query that takes over the table of a mirror does the same.
 *
 * For example, a `date` column becomes `timestamp` for "2026-01-01T08:00:00", and `text` for "soon".
 * A column is "marked" if its comment names the type for which a sink created it (`sink-types.ts`).
 */
import { type DataType, parseType } from '../../../job/index.ts';
import { elementsOf, type Field } from '../../types/row.ts';
import type { TableColumn } from '../client/catalog.ts';
import { mirroredType } from './mirror-types.ts';
import {
  createdType,
  fits,
  isNumberType,
  isWider,
  NUMERIC,
  sqlType,
  widerType,
} from './sink-types.ts';

const DATE: DataType = { kind: 'date' };
const TIMESTAMPS: readonly DataType[] = [{ kind: 'timestamp' }, { kind: 'timestamptz' }];
const PLAIN: readonly DataType[] = [NUMERIC, { kind: 'boolean' }];
const SIZED = ['int16', 'int32', 'int64', 'float', 'double', 'time'] as const;
const KNOWN: readonly DataType[] = [DATE, ...TIMESTAMPS, ...SIZED.map((kind) => ({ kind }))];
/** The other types whose input drops something silently, each with the values that lose it and a type for those. */
const CUTS = [
  // Fractions of a cent.
  { type: /^money/, lossy: /^-?\d+(?:\.\d\d+[1-9]0*|[.\d]*e-\d+)$/i, wider: 'numeric' },
  // The units that a type such as `interval day` leaves out.
  { type: /^interval \w/, lossy: /./, wider: 'interval' },
  // All after 63 bytes, which fewer characters can fill unless they are ASCII.
  { type: /^name/, lossy: /^.{64}|[^ -~]/s, wider: 'text' },
  // All after the first byte.
  { type: /^"char"/, lossy: /^[^\\]./s, wider: 'text' },
  // The time of day.
  { type: /^date(?:multi)?range/, lossy: /:/, wider: 'text' },
  // The offset from UTC.
  { type: /^ts(?:multi)?range/, lossy: /:\d\d(?:\.\d+)?[+-]/, wider: 'text' },
] as const;

/** The type that `column` needs for these values, which are in the order of their changes; null if its type holds them. */
export function typeForValues(column: TableColumn, fields: readonly Field[]): DataType | null {
  const created = createdType(column);
  const start = created ?? (column.comment === null ? unmarkedType(column) : null);
  if (start === null) return null;
  // The user may have chosen an unmarked type, so that PostgreSQL parses other spellings.
  const mayBeText = created !== null || PLAIN.includes(start);
  let type = widerType(column, fields) ?? start;
  for (const field of fields) {
    if (stores(field, type)) continue;
    const wider = mayBeText ? typesUpToText(type, field) : successors(type);
    type = wider.find((next) => stores(field, next)) ?? type;
  }
  return sqlType(type) === sqlType(start) ? null : type;
}

/**
 * The SQL type without the limit that these values exceed, as `numeric` is for `numeric(8,2)`; null if they fit.
 * A column has such a limit if an earlier mirror without steps copied the type from its source.
 */
export function typeWithoutLimit(column: TableColumn, fields: readonly Field[]): string | null {
  if (column.comment !== null) return null;
  const cut = CUTS.find(({ type }) => type.test(column.sqlType));
  if (cut !== undefined && fields.some((field) => hasMatch(field, cut.lossy))) {
    return column.isArray ? `${cut.wider}[]` : cut.wider;
  }
  if (!column.sqlType.includes('(')) return null;
  // Without their types, the values can only remove the column's size.
  const untyped = fields.map(({ kind, text }) => ({ kind, text }));
  return mirroredType(column, untyped);
}

/** Whether a mirror without steps, or the user, has chosen the column's type. */
export function isUnmarked(column: TableColumn): boolean {
  return column.comment === null && !PLAIN.some((type) => sqlType(type) === column.sqlType);
}

function unmarkedType({ sqlType: name, isArray }: TableColumn): DataType | null {
  const item = scalarType(name.replace('[]', ''));
  if (item === null) return null;
  return isArray ? { kind: 'list', item } : item;
}

function scalarType(name: string): DataType | null {
  if (name.startsWith('numeric(')) return parseType(name.replace('numeric', 'decimal'));
  const withoutPrecision = name.replace(/\(\d\)/, '');
  return [...PLAIN, ...KNOWN].find((type) => sqlType(type) === withoutPrecision) ?? null;
}

/** The types to try for a value that does not fit `type`, best first. The last one holds anything. */
function typesUpToText(type: DataType, field: Field): DataType[] {
  const types: DataType[] = [];
  if (field.type !== undefined && isWider(field.type, type)) types.push(field.type);
  types.push(...successors(type));
  types.push({ kind: type.kind === 'list' ? 'json' : 'string' });
  return types;
}

/** The wider types to which a column of this type can be converted, best first. */
function successors(type: DataType): readonly DataType[] {
  if (type.kind === 'list') return successors(type.item).map((item) => ({ kind: 'list', item }));
  if (isNumberType(type)) return [NUMERIC];
  return /^(?:date|timestamp)/.test(type.kind) ? TIMESTAMPS : [];
}

/** Whether a column of this type keeps all that the value says. */
function stores(field: Field, type: DataType): boolean {
  if (fits(field, type) || ['text', 'jsonb'].includes(sqlType(type))) return true;
  // A date becomes its midnight. With a zone, that would depend on the session.
  if (type.kind === 'timestamp' || type.kind === 'timestamp_ns') return fits(field, DATE);
  if (type.kind !== 'list' || !isList(field)) return false;
  return elementsOf(field).every((element) => {
    const isDimension = isList(element);
    return stores(element, isDimension ? type : type.item);
  });
}

/** Whether the value matches, or any element of it. */
function hasMatch(field: Field, pattern: RegExp): boolean {
  if (isList(field)) return elementsOf(field).some((element) => hasMatch(element, pattern));
  return field.kind !== 'null' && pattern.test(field.text);
}

function isList({ kind, text }: Field): boolean {
  return kind === 'nested' && text[0] === '[';
}
