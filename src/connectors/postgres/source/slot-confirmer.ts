/**
 * Advances a replication slot without ever acting as a synchronous standby. All status updates of
 * a replication stream come from here.
 *
 * The *flush position* of a status update advances the slot. But if `synchronous_standby_names`
 * matches the connection, the server also confirms the application's commits up to that position,
 * and may stop listening to the real standby. The setting can change at any moment. A connection
 * whose last flush position is 0 never counts (`syncrep.c` in PostgreSQL).
 *
 * 1. A status update has the flush position 0. Any other is withdrawn within the same packet.
 * 2. A position is sent only once no commit before it can still be waiting for a standby. A waiting
 *    transaction counts as running, so all that ran when the position arrived must have ended.
 *    Whatever the setting has become by then, we confirm no commit.
 * 3. While the setting matches, no position is sent at all. The reader restarts its stream from
 *    time to time instead, and the slot is advanced with SQL in between.
 *
 * Because of (2), a long transaction in any database of the server makes it keep its log.
 */
import type { Connection, Replication } from '../client/connection.ts';
import type { PostgresContext } from '../client/connection-options.ts';
import { formatLsn, type Lsn, statusUpdate } from './pgoutput.ts';
import { whenSlotIsFree } from './replication-slot.ts';

/** How long a stream runs before a restart (3). */
const RESTART_MS_MIN = 15_000;
const RESTART_MS_MAX = 600_000;
/** A start reads the catalog and the retained log, so a stream runs this many times as long as that took. */
const RESTART_COST_FACTOR = 20;

/** `age` counts from the next transaction id, without using it up. */
const STANDBY_FACTS = `SELECT current_setting('synchronous_standby_names') AS names,
    oldest, oldest + age((oldest % 4294967296)::text::xid) AS next
  FROM txid_snapshot_xmin(txid_current_snapshot()) AS oldest`;

/** Whether the setting may match a connection of this name. It errs toward true. */
export function mayNameStandby(setting: string, applicationName: string): boolean {
  const quoted = applicationName.replaceAll('"', '""');
  return setting.includes('*') || setting.toLowerCase().includes(quoted.toLowerCase());
}

export class SlotConfirmer {
  readonly #context: PostgresContext;
  readonly #replication: Replication;
  readonly #beganAt: number;
  #received: Lsn = 0n;
  #confirmed: Lsn = 0n;
  /** A position that may be sent once all transactions before `nextXid` have ended (2). */
  #pending: { readonly lsn: Lsn; readonly nextXid: bigint } | null = null;
  #restartMs = RESTART_MS_MIN;
  #restartAt: number | null = null;

  /** Create it before the other work that a new stream needs, which counts toward its cost. */
  constructor(context: PostgresContext, replication: Replication) {
    this.#context = context;
    this.#replication = replication;
    this.#beganAt = context.clock.now();
  }

  /** The slot advances only if the reader starts a new stream (3). */
  get isRestartDue(): boolean {
    return this.#restartAt !== null && this.#restartAt <= this.#context.clock.now();
  }

  /** Before the stream starts, advances the slot to `lsn` if status updates will not (3). */
  async advanceBeforeStart(slot: string, lsn: Lsn): Promise<void> {
    const { connection, applicationName } = this.#replication;
    const [{ names }] = await connection.query(STANDBY_FACTS);
    if (!mayNameStandby(names, applicationName)) return;
    const target = `'${formatLsn(lsn)}'`;
    const sql = `SELECT pg_replication_slot_advance(slot_name, ${target}) FROM pg_replication_slots
      WHERE slot_name = '${slot}' AND confirmed_flush_lsn < ${target}`;
    await whenSlotIsFree(this.#context, () => connection.query(sql));
    this.#confirmed = lsn;
    const wantedMs = RESTART_COST_FACTOR * (this.#context.clock.now() - this.#beganAt);
    this.#restartMs = Math.min(RESTART_MS_MAX, Math.max(RESTART_MS_MIN, wantedMs));
  }

  /** Keeps the stream alive, and confirms nothing (1). */
  report(received: Lsn, wantsReply: boolean): void {
    this.#received = received;
    this.#replication.connection.sendFrames([this.#status(received, 0n, wantsReply)]);
  }

  /**
   * Lets the server discard its log before `lsn`, with this call or a later one.
   * @param session an ordinary one. A transaction serves for only one call.
   */
  async confirm(session: Pick<Connection, 'query'>, lsn: Lsn): Promise<void> {
    if (lsn <= this.#confirmed) return;
    const [{ names, oldest, next }] = await session.query(STANDBY_FACTS);
    if (mayNameStandby(names, this.#replication.applicationName)) {
      this.#restartAt ??= this.#context.clock.now() + this.#restartMs;
      return;
    }
    this.#restartAt = null;
    const newest = { lsn, nextXid: BigInt(next) };
    const isSettled = ({ nextXid }: typeof newest) => names === '' || nextXid <= BigInt(oldest);
    const pending = this.#pending ?? newest;
    if (isSettled(newest)) {
      this.#flush(lsn);
      this.#pending = null;
    } else if (isSettled(pending)) {
      this.#flush(pending.lsn);
      this.#pending = newest;
    } else {
      this.#pending = pending;
    }
  }

  /** The second update withdraws the position (1). */
  #flush(lsn: Lsn): void {
    this.#confirmed = lsn;
    const received = lsn > this.#received ? lsn : this.#received;
    const updates = [this.#status(lsn, lsn, false), this.#status(received, 0n, false)];
    this.#replication.connection.sendFrames(updates);
  }

  #status(received: Lsn, flushed: Lsn, wantsReply: boolean): Buffer {
    return statusUpdate({ received, flushed, wallMs: this.#context.clock.wall(), wantsReply });
  }
}
