/**
 * Lets `verify --source` read a view at the snapshot that its table reflects.
 *
 * 1. The verifier asks by holding a shared advisory lock for the table.
 * 2. The job refreshes the view as usual. A session of its own, the *pin*, keeps that snapshot, and
 *    shows its id in `application_name`. The job leaves the table alone while the pin exists.
 * 3. The verifier imports that snapshot for the view, takes a new one for the table, checks that
 *    the pin still exists, and releases the lock.
 */
import { createHash } from 'node:crypto';
import {
  type Catalog,
  quoteRelation,
  quoteText,
  type RelationName,
  type Session,
} from '../session.ts';
import { beginAt } from './snapshot.ts';

/** The first half of the lock's key. The second is `pinKey`. */
const LOCK_CLASS = 0x5253_7076;
const IN_DATABASE = '(SELECT oid FROM pg_database WHERE datname = current_database())';

export function pinKey(table: RelationName): number {
  return createHash('sha256').update(quoteRelation(table)).digest().readUInt32BE() >>> 1;
}

/** Asks for a pin until the session's transaction ends (1). Returns the id of the request. */
export async function requestPin(session: Catalog, table: RelationName): Promise<string> {
  const [{ pid }] = await session.queryCatalog(
    `SELECT pg_backend_pid() AS pid FROM pg_advisory_xact_lock_shared(${LOCK_CLASS}, ${pinKey(table)})`,
  );
  return `${pid}/${pinKey(table)}`;
}

/** By `pinKey`, the id of one request. */
export async function readPinRequests(catalog: Catalog): Promise<Map<number, string>> {
  const rows = await catalog.queryCatalog(
    `SELECT objid AS key, min(pid) AS pid FROM pg_locks
     WHERE locktype = 'advisory' AND classid = ${LOCK_CLASS} AND objsubid = 2 AND database = ${IN_DATABASE}
     GROUP BY 1`,
  );
  return new Map(rows.map(({ key, pid }) => [Number(key), `${pid}/${key}`]));
}

/** Makes `pin` keep the snapshot of the writer's open transaction (2). */
export async function copySnapshot(writer: Catalog, pin: Session): Promise<void> {
  const [{ id }] = await writer.query('SELECT pg_export_snapshot() AS id');
  await beginAt(pin, id);
}

/** Shows the snapshot to the verifier, once the writer has committed (2). */
export async function announcePin(pin: Catalog, request: string): Promise<void> {
  const name = `${quoteText(prefixOf(request))} || pg_export_snapshot()`;
  await pin.query(`SELECT set_config('application_name', ${name}, true)`);
}

/** The id of the pinned snapshot; null while there is none (3). */
export async function findPin(catalog: Catalog, request: string): Promise<string | null> {
  const prefix = prefixOf(request);
  await catalog.queryCatalog('SELECT pg_stat_clear_snapshot()');
  const [row] = await catalog.queryCatalog(
    `SELECT application_name AS name FROM pg_stat_activity WHERE starts_with(application_name, ${quoteText(prefix)})`,
  );
  return row === undefined ? null : row.name.slice(prefix.length);
}

function prefixOf(request: string): string {
  return `rainstorm pin ${request} `;
}
