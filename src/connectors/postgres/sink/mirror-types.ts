/**
 * Widens the columns of a mirror that RainStorm created, when a value does not fit and no new copy of the source has
 * brought its exact types (`retypeMirror`). PostgreSQL would round a number or a time to fit the old column.
 * For example, 1.234 turns `numeric(8,2)` into `numeric`.
 *
 * Types are SQL text here. In `numeric(8,2)[]`, the "base" is `numeric`, the "modifier" is `8,2` and the
 * "suffix" is `[]`. A type is "named" if a field's own type identifies it, as `int32` does `integer`.
 * Values of any other type, such as `inet`, arrive as plain strings or JSON.
 */
import { parseType } from '../../../job/index.ts';
import { elementsOf, type Field, NULL } from '../../types/row.ts';
import type { TableColumn } from '../client/catalog.ts';
import { fits, sqlType } from './sink-types.ts';

const TIMESTAMP = 'timestamp without time zone';
const TIMESTAMPTZ = 'timestamp with time zone';
const CALENDAR = ['date', TIMESTAMP, TIMESTAMPTZ];
const EXACT_NUMBERS = ['smallint', 'integer', 'bigint', 'numeric'];
const FRACTIONS = ['real', 'double precision', 'numeric'];
/** In each list, a type holds the values of those before it. */
const LADDERS = [EXACT_NUMBERS, FRACTIONS, CALENDAR];
const NUMBERS = [...EXACT_NUMBERS, ...FRACTIONS];
/** The named types that are on no ladder. */
const NAMED = ['boolean', 'time without time zone', 'interval', 'uuid', 'bytea'];
/** Without a modifier, these two types have a length of one. */
const UNLIMITED: Readonly<Record<string, string>> = { character: 'text', bit: 'bit varying' };
const MODIFIER = /\(([-\d,]+)\)/;

/**
 * The SQL type that `column` needs for these values; null if its present type holds them.
 * They may have several types, if the source was migrated between them.
 */
export function mirroredType(column: TableColumn, fields: readonly Field[]): string | null {
  let type = column.sqlType;
  let previous: Field | undefined;
  for (const field of fields) {
    if (field.kind === 'null') continue;
    if (field.type === previous?.type && field.sqlType === previous?.sqlType) continue;
    type = typeFor(type, field);
    previous = field;
  }
  const base = baseOf(type);
  const modifier = MODIFIER.exec(type)?.[1];
  if (modifier !== undefined && exceeds(fields, base, modifier))
    type = (UNLIMITED[base] ?? base) + suffixOf(type);
  return type === column.sqlType ? null : type;
}

/**
 * The type that `column` needs for a source column of the type `source`. A named type stays for now,
 * because `mirroredType` will see from the values whether it has to change.
 */
export function typeForSource({ sqlType: type }: TableColumn, source: string): string {
  return isNamed(type) ? type : typeFor(type, { ...NULL, sqlType: source });
}

/** A type for the values of a column of the type `type`, and for those of the source column of `field`. */
function typeFor(type: string, field: Field): string {
  const exact = field.sqlType ?? type;
  const wanted = field.type === undefined ? exact : sqlType(field.type);
  if (!isNamed(type)) {
    // `wanted` is only text or JSON for such a type, so the source's SQL type shows whether it has changed.
    const isUnchanged = exact === type || differsOnlyInSize(type, exact);
    if (type === 'text' || isUnchanged) return type;
  }
  const suffix = suffixOf(type);
  // Only text holds both arrays and scalars.
  if (suffix !== suffixOf(wanted)) return 'text';
  const now = baseOf(type);
  const next = baseOf(wanted);
  const wider = isNamed(type) ? widerThanNamed(now, next) : widerThanUnnamed(now, next);
  return wider === null ? type : wider + suffix;
}

/** A base type for the values of both; null if `now` is one. */
function widerThanNamed(now: string, next: string): string | null {
  if (now === next) return null;
  // A time without a zone would get that of the session.
  if (now === TIMESTAMPTZ && CALENDAR.includes(next)) return TIMESTAMP;
  const ladder = LADDERS.find((types) => types.includes(now) && types.includes(next));
  if (ladder !== undefined) return ladder.indexOf(next) > ladder.indexOf(now) ? next : null;
  const areNumbers = NUMBERS.includes(now) && NUMBERS.includes(next);
  return areNumbers ? 'numeric' : 'text';
}

function widerThanUnnamed(now: string, next: string): string {
  if (now === 'money' && NUMBERS.includes(next)) return 'numeric';
  if (now.startsWith('interval') && next === 'interval') return 'interval';
  if (now.startsWith('json') && next.startsWith('json')) return 'json';
  return 'text';
}

/** Whether `mirroredType` notices every value of the type `next` that a column of the type `now` would change. */
export function differsOnlyInSize(now: string, next: string): boolean {
  const unsized = withoutSize(now);
  // `character` pads its values to its size.
  return unsized === withoutSize(next) && !unsized.startsWith('character');
}

function withoutSize(type: string): string {
  return type.replace(MODIFIER, '').replace('character varying', 'text');
}

function isNamed(type: string): boolean {
  return [...LADDERS.flat(), ...NAMED].includes(baseOf(type));
}

function baseOf(type: string): string {
  return type.replace(MODIFIER, '').replace('[]', '');
}

function suffixOf(type: string): string {
  return type.endsWith('[]') ? '[]' : '';
}

/** Whether a value has more digits or characters than the type's modifier allows. */
function exceeds(fields: readonly Field[], base: string, modifier: string): boolean {
  const decimal = base === 'numeric' ? parseType(`decimal(${modifier})`) : null;
  const limit = Number(modifier);
  const limitsFraction = /^(?:time|interval)/.test(base);
  const isLonger = (field: Field): boolean => {
    const { kind, text } = field;
    if (kind === 'null') return false;
    if (kind === 'nested') return text[0] === '[' && elementsOf(field).some(isLonger);
    if (base === 'numeric') return decimal === null || !fits(field, decimal);
    if (limitsFraction) {
      const fraction = /\.(\d*[1-9])/.exec(text)?.[1] ?? '';
      return fraction.length > limit;
    }
    // PostgreSQL counts code points. The first test is cheaper, and settles most values.
    return text.length > limit && [...text].length > limit;
  };
  return fields.some(isLonger);
}
