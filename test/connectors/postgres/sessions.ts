/**
 * The connections through which tests read and change a PostgreSQL server. They stay open, but each use gets a session
 * to itself and finds it as a new one would be: without settings, locks, temporary tables or a transaction.
 * They end with the server, and an idle one does not keep the process alive.
 */
import type { Client, ClientConfig, QueryArrayResult } from 'pg';

const SETTINGS: ClientConfig = {
  host: '127.0.0.1',
  database: 'postgres',
  application_name: 'tests',
  ssl: false,
  // Values stay in the server's text, so that no parser is shared with the connector.
  types: { getTypeParser: () => String },
};

export class Sessions {
  readonly #config: ClientConfig;
  readonly #idle = new Set<Client>();

  constructor(config: ClientConfig) {
    this.#config = { ...SETTINGS, ...config };
  }

  /** Sends the statements as one request, and returns the lines that `psql -At -P null=NULL -c` would print. */
  async sql(text: string): Promise<string[]> {
    const client = await this.#take();
    try {
      const results = await client.query({ text, rowMode: 'array' });
      return [results].flat().flatMap(linesOf);
    } finally {
      await this.#release(client);
    }
  }

  /** Starts a transaction with `text`, and returns the function that commits it. Further calls of that do nothing. */
  async begin(text: string): Promise<() => Promise<void>> {
    const client = await this.#take();
    await client.query(`BEGIN; ${text}`);
    client.unref();
    const commit = async (): Promise<void> => {
      client.ref();
      await client.query('COMMIT').finally(() => this.#release(client));
    };
    let committed: Promise<void> | undefined;
    return () => (committed ??= commit());
  }

  async #take(): Promise<Client> {
    const [client] = this.#idle;
    if (client === undefined) return connect(this.#config, (lost) => this.#idle.delete(lost));
    this.#idle.delete(client);
    client.ref();
    return client;
  }

  async #release(client: Client): Promise<void> {
    // This fails if the connection is lost or a transaction is still open.
    const [reset] = await Promise.allSettled([client.query('DISCARD ALL')]);
    if (reset.status === 'rejected') return client.end();
    client.unref();
    this.#idle.add(client);
  }
}

/** Like `Sessions.sql`, in a new connection that is not reset afterwards. A pooler's session keeps what it has set. */
export async function sqlOnce(config: ClientConfig, text: string): Promise<string[]> {
  const client = await connect({ ...SETTINGS, ...config }, () => 'the query fails too');
  const results = await client.query({ text, rowMode: 'array' }).finally(() => client.end());
  return [results].flat().flatMap(linesOf);
}

async function connect(config: ClientConfig, onLost: (client: Client) => void): Promise<Client> {
  // Many tests import this module and never connect.
  const { default: pg } = await import('pg');
  const client = new pg.Client(config);
  client.on('error', () => onLost(client));
  await client.connect();
  return client;
}

function linesOf({ fields, rows }: QueryArrayResult): string[] {
  if (fields.length === 0) return [];
  const texts = rows.map((row) => row.map((value) => value ?? 'NULL').join('|'));
  return texts.flatMap((text) => text.split('\n'));
}
