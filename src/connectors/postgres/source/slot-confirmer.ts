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
 * 4. Because of (2), a long transaction in any database of the server holds the slot back. The reader
 *    then restarts its stream too, if that is likely to free enough of the log.
 * 5. Older servers have a bug in advancing a slot with SQL. There, (3) gets a warning, and (4) is left out.
 */
import { warning } from '../../../core/index.ts';
import type { JobWarning } from '../../../job/index.ts';
import type { Connection, Replication } from '../client/connection.ts';
import type { PostgresContext } from '../client/connection-options.ts';
import { formatLsn, type Lsn, parseLsn, statusUpdate } from './pgoutput.ts';
import { whenSlotIsFree } from './replication-slot.ts';

/** How long a stream runs before a restart (3). */
const RESTART_MS_MIN = 15_000;
const RESTART_MS_MAX = 600_000;
/** A start reads the catalog and the retained log, so a stream runs this many times as long as that took. */
const RESTART_COST_FACTOR = 20;

/** The server frees its log in segments, which have this size by default (4). */
const SEGMENT_BYTES = 16n * 1024n * 1024n;
/** No restart for (4) reads more of the confirmed log than this again. */
const REREAD_BYTES_MAX = 16n * SEGMENT_BYTES;

/**
 * By major version, the first minor one whose `pg_replication_slot_advance` keeps the catalog rows that decoding
 * still needs (5). Their release notes say "Prevent over-advancement of catalog xmin".
 */
const FIXED_MINOR_VERSIONS: Readonly<Record<number, number>> = {
  13: 21,
  14: 18,
  15: 13,
  16: 9,
  17: 5,
};

/** `age` counts from the next transaction id, without using it up. */
const STANDBY_FACTS = `SELECT current_setting('synchronous_standby_names') AS names,
    current_setting('server_version_num') AS version,
    oldest, oldest + age((oldest % 4294967296)::text::xid) AS next
  FROM txid_snapshot_xmin(txid_current_snapshot()) AS oldest`;

/** Whether the setting may match a connection of this name. It errs toward true. */
export function mayNameStandby(setting: string, applicationName: string): boolean {
  const quoted = applicationName.replaceAll('"', '""');
  return setting.includes('*') || setting.toLowerCase().includes(quoted.toLowerCase());
}

/** The release with this `server_version_num`, and the one with the fix; null if it can advance a slot with SQL safely (5). */
export function advanceBug(version: number): { version: string; fixed: string } | null {
  const [major, minor] = [Math.floor(version / 10_000), version % 10_000];
  const fixed = FIXED_MINOR_VERSIONS[major] ?? 0;
  if (minor >= fixed) return null;
  return { version: `${major}.${minor}`, fixed: `${major}.${fixed}` };
}

/**
 * Whether to restart a stream whose slot a long transaction holds back (4). If that transaction has written, the
 * server keeps its log whatever we confirm. `rereadBytes` then grows with each restart, which soon ends them.
 * @param heldBytes the log that the job has read, and may not confirm
 * @param rereadBytes the confirmed log that the server still keeps for the slot
 */
export function isWorthRestart(heldBytes: bigint, rereadBytes: bigint): boolean {
  return (
    heldBytes >= SEGMENT_BYTES && heldBytes >= 2n * rereadBytes && rereadBytes <= REREAD_BYTES_MAX
  );
}

export interface ConfirmerOptions {
  readonly slot: string;
  warn(warning: JobWarning): Promise<void>;
}

type Session = Pick<Connection, 'query'>;

export class SlotConfirmer {
  readonly #context: PostgresContext;
  readonly #replication: Replication;
  readonly #options: ConfirmerOptions;
  readonly #beganAt: number;
  #received: Lsn = 0n;
  #confirmed: Lsn = 0n;
  /** A position that may be sent once all transactions before `nextXid` have ended (2). */
  #pending: { readonly lsn: Lsn; readonly nextXid: bigint } | null = null;
  #restartMs = RESTART_MS_MIN;
  #restartAt: number | null = null;
  #hasWarned = false;

  /** Create it before the other work that a new stream needs, which counts toward its cost. */
  constructor(context: PostgresContext, replication: Replication, options: ConfirmerOptions) {
    this.#options = options;
    this.#context = context;
    this.#replication = replication;
    this.#beganAt = context.clock.now();
  }

  /** The slot advances only if the reader starts a new stream (3, 4). */
  get isRestartDue(): boolean {
    return this.#restartAt !== null && this.#restartAt <= this.#context.clock.now();
  }

  /** Before the stream starts, advances the slot to `lsn` if status updates may not (3, 4). */
  async advanceBeforeStart(lsn: Lsn): Promise<void> {
    const { connection, applicationName } = this.#replication;
    const [{ names, version }] = await connection.query(STANDBY_FACTS);
    const isMatched = mayNameStandby(names, applicationName);
    if (!isMatched && (names === '' || advanceBug(Number(version)) !== null)) return;
    const target = `'${formatLsn(lsn)}'::pg_lsn`;
    const sql = `SELECT pg_replication_slot_advance(slot_name, ${target}) FROM pg_replication_slots
      WHERE slot_name = '${this.#options.slot}' AND ${target} - confirmed_flush_lsn >= ${isMatched ? 1 : SEGMENT_BYTES}`;
    const advanced = await whenSlotIsFree(this.#context, () => connection.query(sql));
    if (isMatched || advanced.length > 0) this.#confirmed = lsn;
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
  async confirm(session: Session, lsn: Lsn): Promise<void> {
    if (lsn <= this.#confirmed) return;
    const [{ names, version, oldest, next }] = await session.query(STANDBY_FACTS);
    if (mayNameStandby(names, this.#replication.applicationName)) {
      this.#planRestart();
      return this.#warnOfVersion(Number(version));
    }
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
      const mayAdvance = advanceBug(Number(version)) === null;
      if (mayAdvance && (await this.#freesLog(session, lsn))) this.#planRestart();
      else this.#restartAt = null;
    }
  }

  #planRestart(): void {
    this.#restartAt ??= this.#context.clock.now() + this.#restartMs;
  }

  async #freesLog(session: Session, lsn: Lsn): Promise<boolean> {
    const [found] = await session.query(
      `SELECT confirmed_flush_lsn AS confirmed, restart_lsn AS restart FROM pg_catalog.pg_replication_slots
       WHERE slot_name = '${this.#options.slot}' AND restart_lsn IS NOT NULL`,
    );
    if (found === undefined) return false; // the reader notices a lost slot
    const confirmed = parseLsn(found.confirmed);
    return isWorthRestart(lsn - confirmed, confirmed - parseLsn(found.restart));
  }

  async #warnOfVersion(version: number): Promise<void> {
    const bug = advanceBug(version);
    if (bug === null || this.#hasWarned) return;
    this.#hasWarned = true;
    const message = warning('SLOT_ADVANCE_UNSAFE', { url: this.#context.url, ...bug });
    await this.#options.warn({ topic: 'slot advance', message });
  }

  /** The second update withdraws the position (1). */
  #flush(lsn: Lsn): void {
    this.#confirmed = lsn;
    this.#restartAt = null;
    const received = lsn > this.#received ? lsn : this.#received;
    const updates = [this.#status(lsn, lsn, false), this.#status(received, 0n, false)];
    this.#replication.connection.sendFrames(updates);
  }

  #status(received: Lsn, flushed: Lsn, wantsReply: boolean): Buffer {
    return statusUpdate({ received, flushed, wallMs: this.#context.clock.wall(), wantsReply });
  }
}
