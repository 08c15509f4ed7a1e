/**
 * The connections from one Raft voter to the others.
 *
 * 1. A voter normally sends on the connections that it has opened, one to each other voter, and
 *    receives on those that the others have opened.
 * 2. Sending never waits. A message that cannot be sent is dropped, because Raft repeats what
 *    matters. A few messages are queued while a connection is being opened.
 * 3. A failed connection is retried with exponential backoff.
 * 4. An address from the membership protocol overrides the one in the log. If all nodes have moved,
 *    they must reach each other before a leader can write the new addresses to the log.
 * 5. Without an open connection to a voter, a message goes back over the one on which that voter
 *    was last heard. This reaches a sender that is not a known member, such as a leader that is
 *    adding this voter, and one whose new address is not known yet.
 */
import {
  between,
  type Clock,
  type Fault,
  type Logger,
  type Random,
  type Timer,
} from '../core/index.ts';
import type { Connection, ConnectionHandler, Transport } from '../transport/index.ts';
import type { Member, RaftMessage } from './raft/index.ts';

/** Messages kept while a connection is made: those of one election and the entries after it. */
const KEPT_MAX = 32;
/** Messages are dropped while a connection has this much unsent. */
const QUEUE_BYTES_MAX = 4 * 1024 * 1024;
const RETRY_MS = 50;
const RETRY_MS_MAX = 1_000;

type Link =
  | { readonly kind: 'waiting'; readonly timer: Timer; readonly failures: number }
  | { readonly kind: 'dialling'; readonly abort: AbortController; readonly kept: RaftMessage[] }
  | { readonly kind: 'open'; readonly connection: Connection };

export interface LinksOptions {
  readonly transport: Pick<Transport, 'connect'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Serves a connection that was made. */
  readonly handler: (connection: Connection) => Pick<ConnectionHandler, 'message'>;
  /** Called when recent messages to voter `id` may have been lost. */
  readonly lost: (id: string) => void;
}

export class VoterLinks {
  readonly #options: LinksOptions;
  readonly #links = new Map<string, { readonly address: string; link: Link }>();
  /** The connection on which each voter was last heard (5). */
  readonly #heard = new Map<string, Connection>();
  /** Addresses of voters by id, as membership tells them (4). */
  readonly #newAddresses = new Map<string, string>();
  #closed = false;

  constructor(options: LinksOptions) {
    this.#options = options;
  }

  /** Voter `id` is at `address` (4). */
  found(id: string, address: string): void {
    this.#newAddresses.set(id, address);
  }

  /** Sends `message` to `to`, or drops it (2). */
  send(to: Member, message: RaftMessage): void {
    if (this.#closed) return;
    const member = { ...to, address: this.#newAddresses.get(to.id) ?? to.address };
    const known = this.#links.get(member.id);
    if (known !== undefined && known.address !== member.address) this.#forget(member.id);
    const link = this.#links.get(member.id)?.link ?? this.#dial(member, 0);
    if (link.kind === 'open') {
      if (link.connection.queuedBytes < QUEUE_BYTES_MAX) link.connection.send(message);
    } else if (this.#heard.has(member.id)) {
      this.answer(member.id, message);
    } else if (link.kind === 'dialling' && link.kept.length < KEPT_MAX) {
      link.kept.push(message);
    }
  }

  /** Voter `id` has said something on `connection`. */
  heard(id: string, connection: Connection): void {
    if (this.#heard.get(id) !== connection) this.#heard.set(id, connection);
  }

  /** `connection` has ended. */
  left(connection: Connection): void {
    for (const [id, each] of this.#heard) if (each === connection) this.#heard.delete(id);
  }

  /** Sends `message` to `id` on the connection that it was last heard on (5), or drops it. */
  answer(id: string, message: RaftMessage): void {
    const connection = this.#heard.get(id);
    if (connection !== undefined && connection.queuedBytes < QUEUE_BYTES_MAX) {
      connection.send(message);
    }
  }

  /** Closes the connections to all voters but `ids`. */
  keepOnly(ids: ReadonlySet<string>): void {
    for (const id of [...this.#links.keys()]) if (!ids.has(id)) this.#forget(id);
  }

  close(): void {
    this.#closed = true;
    this.keepOnly(new Set());
    this.#heard.clear();
  }

  #dial(member: Member, failures: number): Link {
    const link: Link = { kind: 'dialling', abort: new AbortController(), kept: [] };
    const { id, address } = member;
    this.#links.set(id, { address, link });
    this.#options.transport.connect(address, link.abort.signal).then(
      (connection) => this.#opened(member, link, connection),
      (error: unknown) => {
        if (this.#links.get(id)?.link === link) this.#retry(member, failures + 1, error);
      },
    );
    return link;
  }

  #opened(member: Member, link: Extract<Link, { kind: 'dialling' }>, connection: Connection): void {
    const entry = this.#links.get(member.id);
    if (entry?.link !== link) return connection.close();
    const open: Link = { kind: 'open', connection };
    entry.link = open;
    const { message } = this.#options.handler(connection);
    const closed = (reason: Fault | null): void => {
      this.left(connection);
      if (this.#links.get(member.id)?.link !== open) return;
      this.#retry(member, 1, reason);
      this.#options.lost(member.id);
    };
    connection.serve({ message, closed });
    for (const kept of link.kept) connection.send(kept);
  }

  /** Reconnects after a delay that grows with each failure (3). */
  #retry(member: Member, failures: number, reason: unknown): void {
    const { clock, random, log } = this.#options;
    const { id, address } = member;
    const longest = Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** (failures - 1));
    const timer = clock.timer(between(random, longest / 2, longest + 1), () => {
      if (this.#links.get(id)?.link.kind === 'waiting') this.#dial(member, failures);
    });
    if (failures === 1) log.debug('a voter cannot be reached', { voter: id, reason: `${reason}` });
    this.#links.set(id, { address, link: { kind: 'waiting', timer, failures } });
  }

  #forget(id: string): void {
    const link = this.#links.get(id)?.link;
    this.#links.delete(id);
    if (link?.kind === 'waiting') link.timer.cancel();
    if (link?.kind === 'dialling') link.abort.abort(new Error('the voter is no longer needed'));
    if (link?.kind === 'open') link.connection.close();
  }
}
