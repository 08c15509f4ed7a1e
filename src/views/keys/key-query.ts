/**
 * Writes the routes from a table's changed rows to the key as SQL. For `orders JOIN items` by
 * customer, the query of the items is in essence:
 *
 *   SELECT DISTINCT t0.customer FROM items t1, orders t0 WHERE t1.id = ANY ($1) AND t0.id = t1.order_id
 */
import type { Relation } from '../definition/definitions.ts';
import { quoteName, quoteRelation } from '../session.ts';
import type { KeyQuery } from './analysis.ts';
import type { Candidate, Route } from './choose-key.ts';
import type { Facts } from './facts.ts';
import type { Occurrence } from './formula.ts';
import { equalsSql, isKeyType, textSql, typeSql } from './value-types.ts';

type Column = Pick<Candidate, 'name' | 'type'>;

/**
 * The columns whose old and new values the slot reports for each change, in every partition or
 * child. They need not be unique: further rows only add keys.
 */
export function rowColumnsOf(table: Relation, facts: Facts): Column[] {
  const identities = facts.tables.get(table.oid)?.identities ?? [];
  return table.columns.flatMap(({ name, type: oid }) => {
    const type = facts.types.get(oid);
    const isReported =
      identities[0]?.columns.includes(name) &&
      identities.every(({ isFull, columns }) => isFull || columns.includes(name));
    return isReported && type !== undefined && isKeyType(type) ? [{ name, type }] : [];
  });
}

function isChangedSql({ alias, table }: Occurrence, facts: Facts): string {
  const columns = rowColumnsOf(table, facts);
  const arrays = columns.map(({ type }, place) => `$${place + 1}::text[]::${typeSql(type)}[]`);
  const tests = columns.map(
    ({ name, type }) => `${alias}.${quoteName(name)} ${equalsSql(type, facts)}`,
  );
  if (columns.length === 1) return `${tests[0]} ANY (${arrays[0]})`;
  const names = columns.map((_, place) => `c${place}`);
  const matches = tests.map((test, place) => `${test} changed.${names[place]}`);
  const changed = `unnest(${arrays.join(', ')}) AS changed (${names.join(', ')})`;
  return `EXISTS (SELECT FROM ${changed} WHERE ${matches.join(' AND ')})`;
}

function routeSql({ start, path }: Route, key: readonly Column[], facts: Facts): string {
  const steps = path.flatMap((value) => value.steps);
  const occurrences = new Set([start, ...steps.flatMap(({ occurrence }) => occurrence ?? [])]);
  const tables = [...occurrences].map(
    ({ isOnly, table, alias }) => `${isOnly ? 'ONLY ' : ''}${quoteRelation(table)} ${alias}`,
  );
  const conditions = new Set([
    isChangedSql(start, facts),
    ...steps.flatMap((step) => step.conditions),
  ]);
  // The routes may take a key from columns with different collations.
  const values = key.map(({ type }, place) => {
    const collation = type.category === 'S' ? ' COLLATE pg_catalog."default"' : '';
    return `${path[place].sql}::${typeSql(type)}${collation} AS k${place}`;
  });
  return `SELECT ${values.join(', ')} FROM ${tables.join(', ')} WHERE ${[...conditions].join(' AND ')}`;
}

/** `routes` start at the same table, and there is at least one. */
export function keyQueryOf(
  routes: readonly Route[],
  key: readonly Column[],
  facts: Facts,
): KeyQuery {
  const selects = new Set(routes.map((route) => routeSql(route, key, facts)));
  const texts = key.map(({ type }, place) => `${textSql(`k${place}`, type)} AS k${place}`);
  const keys = `SELECT DISTINCT * FROM (${[...selects].join('\nUNION ALL ')}) AS found`;
  return {
    rowColumns: rowColumnsOf(routes[0].start.table, facts).map(({ name }) => name),
    sql: `SELECT ${texts.join(', ')} FROM (${keys}) AS keys`,
  };
}
