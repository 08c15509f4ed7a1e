/**
 * Finds the refresh keys at which a view may differ between two snapshots. The old snapshot has
 * the keys of deleted and moved rows, and the new one those of inserted and moved rows.
 */
import { isDeepStrictEqual } from 'node:util';
import { isFault } from '../../core/index.ts';
import type { KeyQuery } from '../keys/analysis.ts';
import type { TableChange } from './pending-changes.ts';
import type { PreparedView } from './prepared-view.ts';
import type { Snapshot } from './snapshot.ts';

/** Bounds the memory. More keys than this become all keys. */
export const KEYS_MAX = 20_000;
/** The other views wait for a key query, so a slower one gives way to a whole refresh. */
const KEY_QUERY_TIMEOUT = "SET LOCAL statement_timeout = '2s'";

/** Each key is the JSON of its values. */
export type Keys = ReadonlySet<string> | 'all';

export const NO_KEYS: Keys = new Set();

export function isEmpty(keys: Keys): boolean {
  return keys !== 'all' && keys.size === 0;
}

export function unionOf(keys: Keys, others: Keys): Keys {
  if (keys === 'all' || others === 'all') return 'all';
  const union = new Set([...keys, ...others]);
  return union.size > KEYS_MAX ? 'all' : union;
}

/** @param changes those of one table between the two `snapshots` */
export async function affectedKeys(
  view: PreparedView,
  query: KeyQuery,
  changes: readonly TableChange[],
  snapshots: readonly [Snapshot, Snapshot],
): Promise<Keys> {
  const changed = new Set<string>();
  for (const change of changes) {
    if (change.kind === 'any' || !isDeepStrictEqual(change.columns, query.rowColumns)) return 'all';
    for (const row of change.rows) changed.add(row);
  }
  const rows = [...changed].map((row): string[] => JSON.parse(row));
  const values = query.rowColumns.map((_, i) => rows.map((row) => row[i]));
  const settings = `${KEY_QUERY_TIMEOUT}; ${view.searchPath}`;
  const sql = `SELECT * FROM (${query.sql}) AS keys LIMIT ${KEYS_MAX + 1}`;
  let keys = NO_KEYS;
  for (const snapshot of snapshots) {
    try {
      const found = await snapshot.read<Record<string, string | null>>(settings, sql, values);
      if (found.length > KEYS_MAX) return 'all';
      const encoded = found.map((row) => JSON.stringify(view.key.map((_, i) => row[`k${i}`])));
      keys = unionOf(keys, new Set(encoded));
    } catch (error) {
      // A key query has no filters, so it may fail where the view does not. Its snapshot may also
      // be lost. If the view fails too, the whole refresh reports that.
      if (isFault(error)) return 'all';
      throw error;
    }
  }
  return keys;
}
