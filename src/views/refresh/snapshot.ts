/**
 * An exported snapshot, which stays valid while its session keeps a transaction open.
 *
 * 1. Between queries the session holds no lock on a table, so no migration waits for it.
 * 2. The server ends the session after `IDLE_SECONDS_MAX`, so even a paused job delays VACUUM
 *    no longer than that.
 */
import { quoteText, type Session } from '../session.ts';
import { Conflict, failureOf } from './failures.ts';
import type { SessionPool } from './session-pool.ts';

const IDLE_SECONDS_MAX = 60;

/**
 * The lock timeout is below the default `deadlock_timeout`, so that we give way to a migration.
 * With `row_security` off, a policy raises an error instead of hiding rows.
 */
const SETTINGS = `SET LOCAL idle_in_transaction_session_timeout = '${IDLE_SECONDS_MAX}s';
  SET LOCAL lock_timeout = '500ms'; SET LOCAL row_security = off; SET LOCAL jit = off`;
const FLUSHED_LSN = `(SELECT lsn FROM pg_current_wal_insert_lsn() AS lsn
  WHERE pg_current_wal_flush_lsn() >= lsn)`;
const BEGIN = 'BEGIN ISOLATION LEVEL REPEATABLE READ';

export class Snapshot {
  readonly session: Session;
  readonly id: string;
  /** Whether it sees the changes of a committed transaction. */
  readonly sees: (xid: number) => boolean;
  /** Every commit that it sees lies before this LSN. Null if that is unknown or not yet flushed. */
  readonly flushedLsn: string | null;
  readonly #pool: SessionPool;
  #users = 1;

  /** Without a slot it asks for no LSN, which servers such as Amazon Aurora would refuse. */
  static async take(pool: SessionPool, { hasSlot }: { hasSlot: boolean }): Promise<Snapshot> {
    const session = await pool.take();
    const [row] = await session.query(
      `${BEGIN}; ${SETTINGS};
       SELECT pg_export_snapshot() AS id, txid_current_snapshot() AS xids,
         ${hasSlot ? FLUSHED_LSN : 'NULL'} AS lsn`,
    );
    return new Snapshot(pool, session, row);
  }

  private constructor(pool: SessionPool, session: Session, row: Record<string, string>) {
    this.#pool = pool;
    this.session = session;
    this.id = row.id;
    this.sees = visibilityIn(row.xids);
    this.flushedLsn = row.lsn;
  }

  /** Runs a query over tables after the `settings` statements, and releases its locks (1). */
  async read<Row>(settings: string, sql: string, values: readonly unknown[]): Promise<Row[]> {
    await this.session.query(`SAVEPOINT reading; ${settings}`);
    try {
      return await this.session.query<Row>(sql, values);
    } finally {
      await this.session.query('ROLLBACK TO reading; RELEASE reading');
    }
  }

  /** Keeps it valid until one more `release`. */
  retain(): this {
    this.#users += 1;
    return this;
  }

  async release(): Promise<void> {
    this.#users -= 1;
    if (this.#users === 0) await this.#pool.rollBack(this.session);
  }
}

/** Begins a transaction with a snapshot of its own. */
export async function beginNow(session: Session): Promise<void> {
  await session.query(`${BEGIN}; ${SETTINGS}`);
}

/** Begins a transaction that sees an exported snapshot. @throws Conflict if that has expired */
export async function beginAt(session: Session, snapshotId: string): Promise<void> {
  try {
    await session.query(`${BEGIN}; SET TRANSACTION SNAPSHOT ${quoteText(snapshotId)}; ${SETTINGS}`);
  } catch (error) {
    throw new Conflict(failureOf(session, error).message);
  }
}

/**
 * Reads `xmin:xmax:running,...`. A snapshot has 64-bit ids and a change only the low 32 bits,
 * which wrap around.
 */
export function visibilityIn(text: string): (xid: number) => boolean {
  const lowBits = (id: string): number => Number(BigInt.asUintN(32, BigInt(id)));
  const [, xmax, list] = text.split(':');
  const end = lowBits(xmax);
  const running = new Set(list === '' ? [] : list.split(',').map(lowBits));
  return (xid) => ((xid - end) | 0) < 0 && !running.has(xid);
}
