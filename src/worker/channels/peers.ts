/** One outgoing connection per address, made on demand and shared by all channels to it. */
import { type Connection, dispatch, type Receiver, type Transport } from '../../transport/index.ts';

export interface PeersOptions {
  readonly transport: Transport;
  /** Creates the handler for messages received on an outgoing connection. */
  receiver(connection: Connection): Receiver;
}

export class Peers {
  readonly #options: PeersOptions;
  readonly #connections = new Map<string, Promise<Connection>>();
  readonly #closing = new AbortController();
  readonly #lost = new WeakSet<Connection>();

  constructor(options: PeersOptions) {
    this.#options = options;
  }

  /** The connection to `address`. After a loss or failure, the next call reconnects. */
  get(address: string): Promise<Connection> {
    const known = this.#connections.get(address);
    if (known !== undefined) return known;
    const made = this.#connect(address);
    this.#connections.set(address, made);
    made.catch(() => this.#forget(address, made));
    return made;
  }

  /** Whether a connection has closed, possibly before its requester received it. */
  hasLost(connection: Connection): boolean {
    return this.#lost.has(connection);
  }

  /** Closes every connection, also those that are being made. */
  async close(): Promise<void> {
    this.#closing.abort();
    const all = [...this.#connections.values()];
    this.#connections.clear();
    for (const result of await Promise.allSettled(all)) {
      if (result.status === 'fulfilled') result.value.close();
    }
  }

  async #connect(address: string): Promise<Connection> {
    const connection = await this.#options.transport.connect(address, this.#closing.signal);
    const made = this.#connections.get(address);
    const forget: Receiver = {
      receive: () => false,
      closed: () => {
        this.#lost.add(connection);
        if (made !== undefined) this.#forget(address, made);
      },
    };
    dispatch(connection, [this.#options.receiver(connection), forget]);
    return connection;
  }

  #forget(address: string, made: Promise<Connection>): void {
    if (this.#connections.get(address) === made) this.#connections.delete(address);
  }
}
