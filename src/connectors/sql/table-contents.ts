/**
 * Compares a table with what it was at a savepoint, so that a restored job knows whether it can continue the rows.
 * The savepoint stores a "fingerprint": a digest of the rows, and how far the sink had delivered.
 *
 * 1. The digest covers the columns of the results, so a user's own columns may change.
 * 2. The first transaction of a restored query adds a row to the progress table. It shows a later restore that the table
 *    has moved on, even if the savepoint has no digest or the table has other writers.
 */
import { isUpsert, type SinkSpec } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import type { ContentsFound, SavedContents, SinkFingerprint } from '../sink-contents.ts';
import { readLoadMark } from './load-mark.ts';
import type { SqlTable } from './sql-table.ts';

type Context = ConnectorContext<unknown, SinkSpec>;

export interface ReadableTable {
  readonly id: string;
  /** The quoted name of the table. */
  readonly name: string;
  /** The quoted name of the progress table; null if there is none. */
  readonly progress: string | null;
  readonly columns: readonly string[];
  /** The user may not see all of its rows. */
  readonly hidesRows?: boolean;
  query(sql: string, values?: string[]): Promise<readonly Record<string, unknown>[]>;
  digest(columns: readonly string[]): Promise<string>;
}

/** Calls `use` with the sink's table; resolves with null if that does not exist. */
type Reading<C> = <T>(context: C, use: (table: ReadableTable) => Promise<T>) => Promise<T | null>;

const MISSING: ContentsFound = {
  matchesFingerprint: false,
  isEmpty: true,
  knowsWriter: false,
  hasMoved: null,
};

/** Implements `SinkConnector.contents` for a database. */
export function tableContents<C extends Context>(reading: Reading<C>) {
  return {
    async count(context: C) {
      const counted = await reading(context, countOf);
      return counted === null ? 0 : counted.rows;
    },
    fingerprint: (context: C) => reading(context, (table) => fingerprintOf(context, table)),
    async compare(context: C, saved: SavedContents) {
      const found = await reading(context, (table) => compare(table, saved));
      return found ?? MISSING;
    },
  };
}

/** Adds the progress row that shows a later restore that the table has moved on from the savepoint (2). */
export async function markContinued(context: Context, table: SqlTable): Promise<void> {
  const { restoredFrom, jobName, spec } = context;
  if (restoredFrom === undefined || !isUpsert(spec)) return;
  await table.query(
    `INSERT INTO ${table.progress} (writer, job, epoch, delivered) VALUES ($1, $2, 0, 0)
     ON CONFLICT (writer) DO NOTHING`,
    [continuedRow(table, restoredFrom), jobName],
  );
}

async function fingerprintOf(
  { id, spec }: Context,
  table: ReadableTable,
): Promise<SinkFingerprint> {
  const results = (spec.resultColumns ?? table.columns).map((name) => name.toLowerCase());
  // The digest leaves out the user's own columns, which may change (1).
  const columns = table.columns.filter((name) => results.includes(name.toLowerCase()));
  return {
    kind: 'table',
    isEmpty: await isEmpty(table),
    columns,
    digest: await table.digest(columns),
    delivered: await progressOf(table, id),
  };
}

async function compare(table: ReadableTable, saved: SavedContents): Promise<ContentsFound> {
  const before = saved.fingerprint?.kind === 'table' ? saved.fingerprint : undefined;
  const delivered = await progressOf(table, saved.writer);
  const isContinued = (await progressOf(table, continuedRow(table, saved.savepoint))) !== null;
  // Without a fingerprint, it is unknown whether the saved job has delivered more.
  const hasDeliveredMore = before === undefined ? null : delivered !== before.delivered;
  const hasColumns = before?.columns.every((name) => table.columns.includes(name)) === true;
  return {
    matchesFingerprint: hasColumns && (await table.digest(before.columns)) === before.digest,
    isEmpty: await isEmpty(table),
    knowsWriter: delivered !== null,
    hasMoved: isContinued || hasDeliveredMore,
    ...(saved.load !== undefined && { mark: await readLoadMark(table, saved.load) }),
  };
}

/** `rows` is null if the user cannot see all of them. */
async function countOf(table: ReadableTable): Promise<{ readonly rows: number | null }> {
  if (table.columns.length === 0 || table.hidesRows) return { rows: null };
  const [{ count }] = await table.query(`SELECT count(*) AS count FROM ${table.name}`);
  return { rows: Number(count) };
}

async function isEmpty(table: ReadableTable): Promise<boolean> {
  return (await table.query(`SELECT 1 FROM ${table.name} LIMIT 1`)).length === 0;
}

async function progressOf(table: ReadableTable, writer: string): Promise<number | null> {
  if (table.progress === null) return null;
  const sql = `SELECT delivered FROM ${table.progress} WHERE writer = $1`;
  const [row] = await table.query(sql, [writer]);
  return row === undefined ? null : Number(row.delivered);
}

function continuedRow({ id }: { readonly id: string }, savepoint: string): string {
  return `${id} after savepoint ${savepoint}`;
}
