/**
 * Reports changed rows from a temporary replication slot, for the views that the server refreshes.
 *
 * The slot ends with its connection, and each change is confirmed as soon as it has arrived. So the
 * server retains no log for a job that is down, and the next attempt refreshes all keys instead.
 */
import { present, sleep, type Timer } from '../../../core/index.ts';
import type { ChangedRow, ChangeFeed } from '../../../views/index.ts';
import { temporary } from '../../external/errors.ts';
import { quoteName } from '../../sql/statements.ts';
import { holds } from '../client/catalog.ts';
import { Connection, serverError } from '../client/connection.ts';
import type { PostgresContext } from '../client/connection-options.ts';
import {
  type Lsn,
  parseLsn,
  parseWalMessage,
  type RelationColumn,
  statusUpdate,
  type Tuple,
  type WalMessage,
} from '../source/pgoutput.ts';
import { slotName } from '../source/slot-names.ts';
import { readingSettings, serverVersion } from '../source/source-sessions.ts';

const STATUS_INTERVAL_MS = 1000;
const TRANSACTION_POLL_MS = 100;

export interface FeedOptions {
  readonly epoch: number;
  readonly publication: string;
  onChange(row: ChangedRow): void;
}

/** A string is the server's reason for refusing. */
export async function openChangeFeed(
  context: PostgresContext,
  options: FeedOptions,
): Promise<ChangeFeed | string> {
  let connection: Connection | undefined;
  try {
    connection = await Connection.open(context, { epoch: options.epoch, isReplication: true });
    await connection.query(readingSettings('SESSION', await serverVersion(connection)));
    // The previous slot may outlive its connection for a moment.
    const [{ pid }] = await connection.query('SELECT pg_backend_pid() AS pid');
    const slot = slotName({ jobName: context.jobName, id: `views_${pid}` });
    await connection.query(
      `CREATE_REPLICATION_SLOT ${slot} TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT`,
    );
    await awaitOpenTransactions(context, connection);
    return new SlotReader(context, connection, slot, options);
  } catch (error) {
    connection?.close();
    const refusal = serverError(error);
    if (refusal === null) throw error;
    return refusal.message;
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
  readonly #connection: Connection;
  readonly #options: FeedOptions;
  readonly #columns = new Map<number, readonly RelationColumn[]>();
  /** Every commit before this LSN has been reported. */
  #position: Lsn = 0n;
  #xid = 0;
  #timer: Timer | null = null;
  #failure: { readonly error: unknown } | null = null;
  #onProgress: (() => void) | null = null;

  constructor(
    context: PostgresContext,
    connection: Connection,
    slot: string,
    options: FeedOptions,
  ) {
    this.#context = context;
    this.#connection = connection;
    this.#options = options;
    this.#read(slot).catch((error: unknown) => {
      this.#failure = { error };
      this.close();
      this.#onProgress?.();
    });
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

  close(): void {
    this.#timer?.cancel();
    this.#connection.close();
  }

  async #read(slot: string): Promise<never> {
    const names = quoteName(this.#options.publication).replaceAll("'", "''");
    const inbox = this.#connection.frames(
      `START_REPLICATION SLOT ${slot} LOGICAL 0/0 (proto_version '1', publication_names '${names}')`,
    );
    for (;;) {
      const frames = await inbox.take();
      if (frames === null) throw temporary(this.#context, 'the server ended replication');
      for (const frame of frames) this.#handle(parseWalMessage(frame));
      if (this.#timer === null) this.#sendStatus();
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
    const status = { received: this.#position, flushed: this.#position, wallMs: clock.wall() };
    this.#connection.sendFrame(statusUpdate({ ...status, wantsReply: true }));
    this.#timer = clock.timer(STATUS_INTERVAL_MS, () => this.#sendStatus());
  }
}
