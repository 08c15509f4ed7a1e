/**
 * Lets the table of a followed view store a key that is too long for a B-tree.
 *
 * The first such row replaces the table's key with a *hashed key*: an index that has hashes in the place
 * of long values. Hashes may collide, so it is not unique, and an upsert becomes a deletion and an insert.
 */
import { createHash } from 'node:crypto';
import { quoteName } from '../../sql/statements.ts';
import type { Row } from '../../types/row.ts';
import { quoteTable } from '../client/address.ts';
import { HASHED_KEY_PREFIX, type TableDefinition } from '../client/catalog.ts';

/** An index row has at most 2,704 bytes, which include headers and padding. */
const KEY_BYTES_MAX = 2400;
/** A digit and a comma in an array or in JSON can take this many times their size when stored. */
const NESTED_GROWTH = 8;
/** The types of unlimited size that have a hash function. Arrays begin with an underscore. */
const HASHED_TYPE =
  /^(?:text|varchar|bpchar|citext|bytea|numeric|jsonb|hstore|_(?!(?:var)?bit$|ltree$|ts(?:vector|query)$).+)$/;

export function hasLongKey(row: Row, keys: readonly string[]): boolean {
  let bytes = 0;
  for (const key of keys) {
    const field = row.get(key);
    if (field === undefined) continue;
    bytes += Buffer.byteLength(field.text) * (field.kind === 'nested' ? NESTED_GROWTH : 1);
  }
  return bytes > KEY_BYTES_MAX;
}

export function hasHashedKey(table: TableDefinition, keys: readonly string[]): boolean {
  return table.hashedKey?.endsWith(digestOf(keys)) === true;
}

/** What a hashed key holds for `value`, which is SQL for a value of this column. */
export function indexedValue(table: TableDefinition, column: string, value: string): string {
  const type = table.columns.find(({ name }) => name === column)?.typeName ?? '';
  return HASHED_TYPE.test(type) ? `hash_array(ARRAY[${value}])` : value;
}

export function createHashedKey(table: TableDefinition, keys: readonly string[]): string {
  const elements = keys.map((key) => indexedValue(table, key, quoteName(key)));
  const name = `${HASHED_KEY_PREFIX}${table.oid}_${digestOf(keys)}`;
  return `CREATE INDEX ${name} ON ${quoteTable(table)} (${elements})`;
}

function digestOf(keys: readonly string[]): string {
  return createHash('sha256').update(JSON.stringify(keys.toSorted())).digest('hex').slice(0, 12);
}
