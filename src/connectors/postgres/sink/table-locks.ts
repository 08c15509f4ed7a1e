/**
 * Takes the ACCESS EXCLUSIVE locks that ALTER TABLE needs, so that no reader of several tables is aborted for a deadlock.
 *
 * A session looks for a deadlock once, when it has waited for `deadlock_timeout`, and aborts itself if it finds one
 * (PostgreSQL manual, "Lock Management"). A short `lock_timeout` is not enough, since that moment may fall into any wait.
 *
 * A "holder" is another transaction that has a lock on the table.
 *
 * 1. While the sink may hold an exclusive lock, it does not wait for a holder that is itself waiting.
 *    Any other holder has its whole `deadlock_timeout` left, and the sink gives up after half of that.
 * 2. When it gives up, it rolls back. Until the batch is committed, each transaction then begins with all the locks that
 *    the batch has needed. So the rows are written again at most once for each table.
 * 3. The table that it did not get comes first next time, which finds the order in which readers take their locks.
 * 4. A waiting lock blocks new readers. So after a timeout, the sink asks again only when those holders have ended.
 * 5. Waiting for the first lock cannot deadlock. That wait doubles with each timeout, to get past slow readers that overlap.
 */

import { temporary } from '../../external/errors.ts';
import { type RetryContext, retrying } from '../../external/outage.ts';
import { BeginAgain, type ExclusiveLocks } from '../../sql/sql-table.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { withCatalogPath } from '../client/catalog-query.ts';
import { type Connection, serverError } from '../client/connection.ts';
import { runUnlimited } from './delete-rows.ts';
import { lockDefinition } from './own-table.ts';

const SHORT_WAIT_MS = 500;
const FIRST_WAIT_MS_MAX = 4000;
/** How many lock orders to try without a pause (3). If readers use opposite orders, each try is a matter of luck. */
const ORDERS_MAX = 20;
const LOCK_NOT_AVAILABLE = '55P03';

/** Follows FROM in a query for the granted table locks of this database. */
const TABLE_LOCKS = `pg_locks WHERE locktype = 'relation' AND granted AND mode <> 'SIReadLock'
  AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`;

/** A table that the sink could not lock. */
interface Obstacle {
  readonly oid: number;
  /** The virtual ids of the transactions that have outlasted a wait; null if the sink did not wait (1). */
  readonly holders: readonly string[] | null;
}

/** Tables that commit together share one instance. */
export class TableLocks implements ExclusiveLocks {
  readonly #context: RetryContext;
  readonly #session: { readonly connection: Connection };
  /** The tables that this batch has needed, by their oids. */
  #needed = new Map<number, TableName>();
  #obstacle: Obstacle | null = null;
  #firstWaitMs = SHORT_WAIT_MS;
  /** What `takeNeeded` has thrown last. */
  #refusal: unknown = null;

  constructor(context: RetryContext, session: { readonly connection: Connection }) {
    this.#context = context;
    this.#session = session;
  }

  async retrying<T>(write: () => Promise<T>): Promise<T> {
    const when = (error: unknown): boolean => error === this.#refusal;
    const result = await retrying(this.#context, write, { when });
    this.#needed.clear();
    this.#obstacle = null;
    this.#firstWaitMs = SHORT_WAIT_MS;
    return result;
  }

  /**
   * Locks the table. Call it before each statement that alters it.
   * @param column a column that may get another type; the other tables of its foreign keys are locked too
   * @throws BeginAgain
   */
  async take(name: TableName, column = ''): Promise<void> {
    const { connection } = this.#session;
    const missing = await missingLocks(connection, name, column);
    if (missing.size === 0) return;
    for (const [oid, table] of missing) this.#needed.set(oid, table);
    if (await this.#try([...missing.keys()], null)) return;
    await connection.query('ROLLBACK');
    throw new BeginAgain(); // the next transaction takes all the needed locks first (2)
  }

  async takeNeeded(): Promise<void> {
    if (this.#needed.size === 0) return;
    const { connection } = this.#session;
    const problem = await this.#takeAll().catch((error: unknown) => {
      if (serverError(error)?.code !== LOCK_NOT_AVAILABLE) throw error;
      return 'another session is altering or vacuuming a table that must be altered';
    });
    if (problem === null) return;
    await connection.query('ROLLBACK');
    this.#refusal = temporary(this.#context, problem);
    throw this.#refusal;
  }

  /** Takes all needed locks and returns null, or returns why it could not. */
  async #takeAll(): Promise<string | null> {
    const { connection } = this.#session;
    // This mode blocks no reader, so the sink can wait until the server cancels an autovacuum.
    for (const [, table] of [...this.#needed].sort(([a], [b]) => a - b)) {
      await lockDefinition(connection, table);
      await connection.query(`LOCK TABLE ${quoteTable(table)} IN SHARE UPDATE EXCLUSIVE MODE`);
    }
    // A waiting lock blocks new readers, so ask again only when the last holders have ended (4).
    let pids = await remainingHolders(connection, this.#obstacle);
    for (let orders = 0; orders < ORDERS_MAX && pids === null; orders++) {
      if (await this.#try([...this.#needed.keys()], this.#firstWaitMs)) return null;
      pids = await remainingHolders(connection, this.#obstacle);
      if (this.#obstacle?.holders) break; // the readers have waited, so they get a pause
    }
    const [{ schema, table }] = this.#needed.values();
    const users = pids ? `an open transaction (pid ${pids}) uses` : 'other transactions keep using';
    return `the table ${schema}.${table} must be altered, but ${users} it`;
  }

  /** Makes one attempt to lock these tables, and learns from a failure. */
  async #try(oids: readonly number[], firstWaitMs: number | null): Promise<boolean> {
    const obstacle = await lockAll(this.#session.connection, oids, firstWaitMs);
    this.#obstacle = obstacle;
    if (obstacle === null) return true;
    const first = [...this.#needed].filter(([oid]) => oid === obstacle.oid);
    // The table that could not be locked comes first next time (3).
    this.#needed = new Map([...first, ...this.#needed]);
    // Each timeout doubles the wait for the first lock, to outlast slow readers (5).
    if (obstacle.holders !== null)
      this.#firstWaitMs = Math.min(2 * this.#firstWaitMs, FIRST_WAIT_MS_MAX);
    return false;
  }
}

/** The tables to lock, without those that the transaction has locked or created. */
async function missingLocks(
  connection: Connection,
  name: TableName,
  column: string,
): Promise<Map<number, TableName>> {
  const tables = await connection.queryCatalog(
    `SELECT c.oid, nspname AS schema, relname AS table FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
     WHERE c.oid IN (
         SELECT $1::regclass::oid UNION
         SELECT other FROM pg_constraint, pg_attribute,
           LATERAL (VALUES (conrelid, conkey, confrelid), (confrelid, confkey, conrelid)) AS ends (own, numbers, other)
         WHERE contype = 'f' AND own = $1::regclass AND attrelid = own AND attname = $2 AND attnum = ANY (numbers)
           AND has_table_privilege(other, 'UPDATE, DELETE, TRUNCATE'))
       AND has_schema_privilege(n.oid, 'USAGE')
       AND c.oid NOT IN (SELECT relation FROM ${TABLE_LOCKS} AND pid = pg_backend_pid() AND mode = 'AccessExclusiveLock')`,
    [quoteTable(name), column],
  );
  return new Map(tables.map(({ oid, schema, table }) => [Number(oid), { schema, table }]));
}

/**
 * Takes all of the locks or none. The server runs it, so that no slow client separates the check from the wait (1).
 * The rest of the transaction keeps the short timeout. A DO block has no result, so a setting carries the obstacle.
 * @param firstWaitMs null if the transaction may already hold an exclusive lock
 */
async function lockAll(
  connection: Connection,
  oids: readonly number[],
  firstWaitMs: number | null,
): Promise<Obstacle | null> {
  await runUnlimited(
    connection,
    withCatalogPath(`DO $$ DECLARE
       deadlock_ms int := 1000 * extract(epoch FROM current_setting('deadlock_timeout')::interval);
       short_ms int := least(${SHORT_WAIT_MS}, greatest(1, deadlock_ms / 2));
       first_ms int := ${firstWaitMs ?? 'NULL'};
       wanted oid; holders text[];
     BEGIN
       FOREACH wanted IN ARRAY '{${oids}}'::oid[] LOOP
         BEGIN
           EXECUTE format('LOCK TABLE %s NOWAIT', wanted::regclass);
         EXCEPTION WHEN lock_not_available THEN
           holders := ARRAY(SELECT virtualtransaction FROM ${TABLE_LOCKS}
                            AND relation = wanted AND pid IS DISTINCT FROM pg_backend_pid());
           IF first_ms IS NULL AND holders && ARRAY(SELECT virtualtransaction FROM pg_locks WHERE NOT granted) THEN
             holders := NULL;
             RAISE;
           END IF;
           PERFORM set_config('lock_timeout', coalesce(first_ms, short_ms)::text, true);
           EXECUTE format('LOCK TABLE %s', wanted::regclass);
         END;
         first_ms := NULL;
       END LOOP;
       PERFORM set_config('lock_timeout', short_ms::text, true), set_config('rainstorm.obstacle', 'null', true);
     EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
       PERFORM set_config('rainstorm.obstacle', json_build_object('oid', wanted::bigint, 'holders', holders)::text, true);
     END $$`),
  );
  const [{ json }] = await connection.query("SELECT current_setting('rainstorm.obstacle') AS json");
  return JSON.parse(json);
}

/** The process ids of the holders that still have the table, as text; null if none has. A prepared transaction has no id. */
async function remainingHolders(
  connection: Connection,
  obstacle: Obstacle | null,
): Promise<string | null> {
  if (!obstacle?.holders) return null;
  const found = await connection.queryCatalog(
    `SELECT DISTINCT pid FROM ${TABLE_LOCKS} AND relation = $1 AND virtualtransaction = ANY ($2) ORDER BY pid`,
    [obstacle.oid, obstacle.holders],
  );
  return found.length === 0 ? null : found.flatMap(({ pid }) => pid ?? []).join(', ');
}
