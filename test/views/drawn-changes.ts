/** Four small tables, and seeded changes of them. Few values make rows meet, and leave some alone. */
import { between, type Random } from '../../src/core/index.ts';

export const TABLES = ['a', 'b', 'c', 'd'];
const ID_MAX = 9;
const COLUMNS =
  "id int, part text DEFAULT 'p', x int, y bigint, n numeric, s citext, t timestamptz";

export interface DrawnChange {
  readonly table: string;
  readonly sql: string;
  /** The row's `id` before and after the change. */
  readonly ids: readonly number[];
}

export function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[between(random, 0, items.length)];
}

function drawValues(random: Random): Record<string, string> {
  const number = (): number => between(random, 1, ID_MAX + 1);
  const orNull = (sql: string | number): string => (number() === 1 ? 'NULL' : String(sql));
  return {
    x: orNull(number()),
    y: orNull(number()),
    n: orNull(number() + pick(random, ['', '.0', '.00'])),
    s: orNull(`'${pick(random, [...'aAbBéÉ', 'a ', 'NULL', '"\\', ''])}'`),
    t: orNull(`'2024-03-0${number()} ${number() * 2}:00:00.000001+00'`),
  };
}

function insertion(random: Random, table: string, id: number): string {
  const values = drawValues(random);
  return `INSERT INTO ${table} (id, ${Object.keys(values)}) VALUES (${id}, ${Object.values(values)}) ON CONFLICT DO NOTHING`;
}

/** The statements that create and fill the tables, each with another kind of replica identity. */
export function drawTables(random: Random): string {
  const rows = TABLES.flatMap((table) =>
    [1, 2, 4, 5, 6, 8].map((id) => insertion(random, table, id)),
  );
  return `CREATE EXTENSION IF NOT EXISTS citext SCHEMA public;
    CREATE TABLE a (${COLUMNS}, PRIMARY KEY (id));
    CREATE TABLE b (${COLUMNS}, PRIMARY KEY (id));
    ALTER TABLE b REPLICA IDENTITY FULL;
    CREATE TABLE c (${COLUMNS}, PRIMARY KEY (id)) PARTITION BY RANGE (id);
    CREATE TABLE c_low PARTITION OF c FOR VALUES FROM (0) TO (5);
    CREATE TABLE c_high PARTITION OF c DEFAULT;
    CREATE TABLE d (${COLUMNS}, PRIMARY KEY (id, part));
    ${rows.join(';')}; ANALYZE ${TABLES}`;
}

export function drawChange(random: Random, tables: readonly string[]): DrawnChange {
  const table = pick(random, tables);
  const id = between(random, 1, ID_MAX + 1);
  const kind = pick(random, ['insert', 'insert', 'delete', 'update', 'update', 'update', 'move']);
  if (kind === 'insert') return { table, ids: [id], sql: insertion(random, table, id) };
  if (kind === 'delete') return { table, ids: [id], sql: `DELETE FROM ${table} WHERE id = ${id}` };
  if (kind === 'move') {
    const to = between(random, 1, ID_MAX + 1);
    const sql = `UPDATE ${table} SET id = ${to} WHERE id = ${id} AND ${to} NOT IN (SELECT id FROM ${table})`;
    return { table, ids: [id, to], sql };
  }
  const kept = pick(random, ['x', 'y', 's']);
  const values = Object.entries(drawValues(random)).filter(([column]) => column !== kept);
  const assignments = values.map(([column, value]) => `${column} = ${value}`);
  return { table, ids: [id], sql: `UPDATE ${table} SET ${assignments} WHERE id = ${id}` };
}
