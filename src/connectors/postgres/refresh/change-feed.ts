/**
 * Reports changed rows from a temporary replication slot, for the views that the server refreshes.
 *
 * The slot ends with its connection, and a change is confirmed once it has arrived. So the server
 * retains no log for a job that is down, and the next attempt refreshes all keys instead.
 *
 * If the slot advances only with a new stream (`slot-confirmer.ts`), a new connection continues
 * with a copy of it. The changes of an unfinished transaction are then reported twice.
 */
import { present, sleep, type Timer } from '../../../core/index.ts';
import type { JobWarning } from '../../../job/index.ts';
import type { ChangedRow, ChangeFeed, Session } from '../../../views/index.ts';
import { temporary } from '../../external/errors.ts';
import { quoteName } from '../../sql/statements.ts';
import { holds } from '../client/catalog.ts';
import { Connection, serverError } from '../client/connection.ts';
import type { PostgresContext } from '../client/connection-options.ts';
import { lackOfSessions } from '../client/pool-room.ts';
import { poolerRefusal } from '../client/replication.ts';
import { checkReplication } from '../client/shared-sessions.ts';
import {
  formatLsn,
  type Lsn,
  parseLsn,
  parseWalMessage,
  type RelationColumn,
  type Tuple,
  type WalMessage,
} from '../source/pgoutput.ts';
import { SlotConfirmer } from '../source/slot-confirmer.ts';
import { slotName } from '../source/slot-names.ts';
import { openForReading } from '../source/source-sessions.ts';

const STATUS_INTERVAL_MS = 1000;
const TRANSACTION_POLL_MS = 100;
/** With a slot, three snapshots and two refreshes may each hold a session while they wait for one more. */
const SESSIONS = 6;

export interface FeedOptions {
  readonly epoch: number;
  readonly publication: string;
  onChange(row: ChangedRow): void;
  readonly warn?: ((warning: JobWarning) => Promise<void>) | undefined;
}

/** A connection and its temporary slot. */
interface Stream {
  readonly connection: Connection;
  readonly slot: string;
  readonly confirmer: SlotConfirmer;
}

/** Why no replication connection can be had; null if one can. It changes nothing. */
export async function replicationObstacle(context: PostgresContext): Promise<string | null> {
  try {
    await checkReplication(context);
    return null;
  } catch (error) {
    return `the job gets no replication connection (${refusalOf(error)})`;
  }
}

/**
 * Returns a running job's `replicationObstacle`, for which a pool that is too small counts too. It tries the pool only
 * once, because the application may have to wait meanwhile.
 */
export function feedObstacles(context: PostgresContext): () => Promise<string | null> {
  let ofPool: string | null | undefined;
  return async () => {
    const obstacle = await replicationObstacle(context);
    if (obstacle !== null) return obstacle;
    if (ofPool === undefined) ofPool = await poolObstacle(context);
    return ofPool;
  };
}

async function poolObstacle(context: PostgresContext): Promise<string | null> {
  const connection = await Connection.open(context);
  const isPooled = await connection.isPooled().finally(() => connection.close());
  const lack = isPooled ? await lackOfSessions(context, SESSIONS) : null;
  return lack && `the job cannot follow changes through this pooler (${lack})`;
}

/** A string is the server's reason for refusing. */
export async function openChangeFeed(
  context: PostgresContext,
  options: FeedOptions,
): Promise<ChangeFeed | string> {
  try {
    const stream = await openStream(context, options, async ({ connection, slot }) => {
      await connection.query(
        `CREATE_REPLICATION_SLOT ${slot} TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT`,
      );
      await awaitOpenTransactions(context, connection);
    });
    return new SlotReader(context, stream, options);
  } catch (error) {
    return refusalOf(error);
  }
}

/** @throws `error`, unless it is the answer of a server or a pooler */
function refusalOf(error: unknown): string {
  const refusal = poolerRefusal(error) ?? serverError(error)?.message;
  if (refusal === undefined) throw error;
  return refusal;
}

async function openStream(
  context: PostgresContext,
  { epoch, warn = async () => {} }: FeedOptions,
  createSlot: (stream: Stream) => Promise<void>,
): Promise<Stream> {
  const replication = await openForReading(context, epoch);
  const { connection } = replication;
  try {
    // The previous slot may outlive its connection for a moment.
    const [{ pid }] = await connection.query('SELECT pg_backend_pid() AS pid');
    const slot = slotName({ jobName: context.jobName, id: `views_${pid}` });
    const stream = {
      connection,
      slot,
      confirmer: new SlotConfirmer(context, replication, { slot, warn }),
    };
    await createSlot(stream);
    return stream;
  } catch (error) {
    connection.close();
    throw error;
  }
}

/**
 * A transaction that waits for a synchronous standby may have committed before the slot's start,
 * and still be invisible. Neither the slot nor the first snapshot would have its changes.
 */
async function awaitOpenTransactions(
  { clock, signal }: PostgresContext,
  connection: Connection,
): Promise<void> {
  const [{ xid }] = await connection.query('SELECT txid_current() AS xid');
  while (await holds(connection, `txid_snapshot_xmin(txid_current_snapshot()) < ${BigInt(xid)}`))
    await sleep(clock, TRANSACTION_POLL_MS, signal);
}

class SlotReader implements ChangeFeed {
  readonly #context: PostgresContext;
  readonly #options: FeedOptions;
  readonly #columns = new Map<number, readonly RelationColumn[]>();
  #stream: Stream;
  #isRestarting = false;
  #isClosed = false;
  #confirmAt = 0;
  /** Every commit before this LSN has been reported. */
  #position: Lsn = 0n;
  #xid = 0;
  #timer: Timer | null = null;
  #failure: { readonly error: unknown } | null = null;
  #onProgress: (() => void) | null = null;

  constructor(context: PostgresContext, stream: Stream, options: FeedOptions) {
    this.#context = context;
    this.#stream = stream;
    this.#options = options;
    this.#follow(stream);
  }

  async reach(lsn: string): Promise<void> {
    const end = parseLsn(lsn);
    while (this.#failure === null && this.#position < end) {
      await new Promise<void>((resolve) => {
        this.#onProgress = resolve;
      });
    }
    if (this.#failure !== null) throw this.#failure.error;
  }

  async confirm(session: Session): Promise<void> {
    const now = this.#context.clock.now();
    if (now < this.#confirmAt || this.#isRestarting) return;
    this.#confirmAt = now + STATUS_INTERVAL_MS;
    const { confirmer } = this.#stream;
    // Only a stream that has started accepts status updates.
    if (this.#timer !== null) await confirmer.confirm(session, this.#position);
    if (confirmer.isRestartDue) this.#restart().catch((error: unknown) => this.#fail(error));
  }

  close(): void {
    this.#isClosed = true;
    this.#endStream();
  }

  #endStream(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#stream.connection.close();
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.close();
    this.#onProgress?.();
  }

  /** The old stream runs until the new one is ready. */
  async #restart(): Promise<void> {
    this.#isRestarting = true;
    const old = this.#stream;
    const next = await openStream(this.#context, this.#options, async (stream) => {
      const { connection, slot, confirmer } = stream;
      await connection.query(
        `SELECT pg_copy_logical_replication_slot('${old.slot}', '${slot}', true)`,
      );
      await confirmer.advanceBeforeStart(this.#position);
    });
    if (this.#isClosed) return next.connection.close();
    this.#endStream();
    this.#stream = next;
    this.#isRestarting = false;
    this.#follow(next);
  }

  #follow(stream: Stream): void {
    this.#read(stream).catch((error: unknown) => {
      if (stream === this.#stream) this.#fail(error);
    });
  }

  async #read(stream: Stream): Promise<void> {
    const names = quoteName(this.#options.publication).replaceAll("'", "''");
    const from = formatLsn(this.#position);
    const inbox = stream.connection.frames(
      `START_REPLICATION SLOT ${stream.slot} LOGICAL ${from} (proto_version '1', publication_names '${names}')`,
    );
    for (;;) {
      const frames = await inbox.take();
      if (stream !== this.#stream) return;
      if (frames === null) throw temporary(this.#context, 'the server ended replication');
      for (const frame of frames) this.#handle(parseWalMessage(frame));
      if (this.#timer === null && !this.#isClosed) this.#sendStatus();
      this.#onProgress?.();
    }
  }

  #handle(message: WalMessage): void {
    switch (message.kind) {
      case 'begin':
        this.#xid = message.xid;
        break;
      case 'commit':
        this.#advance(message.end);
        break;
      case 'keepalive':
        this.#advance(message.sent);
        break;
      case 'relation':
        this.#columns.set(message.relation, message.columns);
        break;
      case 'truncate':
        for (const table of message.relations) this.#report(table, []);
        break;
      case 'other':
        break;
      default:
        if (message.before !== null) this.#report(message.relation, message.before);
        if (message.after !== null) this.#report(message.relation, message.after);
    }
  }

  #advance(lsn: Lsn): void {
    if (lsn > this.#position) this.#position = lsn;
  }

  #report(table: number, tuple: Tuple): void {
    const columns = present(this.#columns.get(table), 'a relation is described before its changes');
    this.#options.onChange({
      table,
      xid: this.#xid,
      textOf(column) {
        // An update reports an old value only if it belongs to the replica identity.
        const value = tuple[columns.findIndex(({ name, isKey }) => isKey && name === column)];
        return typeof value === 'string' ? value : null;
      },
    });
  }

  /** The reply keeps a quiet connection alive, and has the position of a server that is never idle. */
  #sendStatus(): void {
    const { clock } = this.#context;
    this.#stream.confirmer.report(this.#position, true);
    this.#timer = clock.timer(STATUS_INTERVAL_MS, () => this.#sendStatus());
  }
}
