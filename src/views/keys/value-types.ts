/** What the proof of a key needs to know about types and their equality. */
import { present } from '../../core/index.ts';
import { quoteName } from '../session.ts';
import type { Facts, Operator, TypeFacts } from './facts.ts';

const INTEGERS = ['int2', 'int4', 'int8'];
const STRINGS = ['text', 'varchar'];
const DATES = ['date', 'timestamp', 'timestamptz'];
const EXACT = [...INTEGERS, ...STRINGS, ...DATES, 'time', 'bool', 'uuid', 'bytea', 'oid', 'name'];
const OTHER_KEYS = ['numeric', 'bpchar', 'interval', 'inet', 'macaddr'];
const EXTENSION_KEYS = ['citext', 'ltree'];

export function isOneOf(type: TypeFacts, builtInNames: readonly string[]): boolean {
  return type.schema === 'pg_catalog' && builtInNames.includes(type.name);
}

/**
 * Whether no function can tell equal values apart, under a deterministic collation. That is false
 * for the `numeric` values 1.0 and 1.00, or the `citext` values a and A.
 */
export function isExact(type: TypeFacts): boolean {
  return type.category === 'E' || isOneOf(type, EXACT);
}

/** Whether it has an equality, and its values survive a round trip through text. */
export function isKeyType(type: TypeFacts): boolean {
  const isExtension = EXTENSION_KEYS.includes(type.name);
  return type.equals !== null && (isExact(type) || isOneOf(type, OTHER_KEYS) || isExtension);
}

/** Whether they share their equality, and a cast from one to the other never changes a value. */
export function areInterchangeable(left: TypeFacts, right: TypeFacts): boolean {
  const areIn = (names: readonly string[]): boolean =>
    isOneOf(left, names) && isOneOf(right, names);
  return left.base === right.base || areIn(INTEGERS) || areIn(STRINGS);
}

/** Whether a comparison of the two types converts the first to the second. */
export function widensTo(type: TypeFacts, other: TypeFacts): boolean {
  const areDates = isOneOf(type, DATES) && isOneOf(other, DATES);
  return areDates && DATES.indexOf(type.name) < DATES.indexOf(other.name);
}

/** Whether the operator agrees with the equality by which DISTINCT compares the type. */
export function isEqualityOf(type: TypeFacts, operator: number, { operators }: Facts): boolean {
  const familiesOf = (oid: number): readonly number[] => operators.get(oid)?.families ?? [];
  return familiesOf(type.equals ?? 0).some((family) => familiesOf(operator).includes(family));
}

/** Quoted, so that `bpchar` and `bit` get no default length. */
export function typeSql({ schema, name }: TypeFacts): string {
  return `${quoteName(schema)}.${quoteName(name)}`;
}

export function operatorSql({ schema, name }: Operator): string {
  return `OPERATOR(${quoteName(schema)}.${name})`;
}

export function equalsSql({ equals }: TypeFacts, { operators }: Facts): string {
  return operatorSql(present(operators.get(equals ?? 0), 'the equality of a type'));
}

/** JSON has times in ISO format. Other date styles name zones by ambiguous abbreviations. */
export function textSql(sql: string, type: TypeFacts): string {
  return isOneOf(type, DATES) ? `pg_catalog.to_json(${sql}) #>> '{}'` : `${sql}::text`;
}
