/** Runs a Refresher in this process, over a schema of its own. Each view V has the table live_V. */
import { Connection } from '../../src/connectors/postgres/client/connection.ts';
import type { PostgresContext } from '../../src/connectors/postgres/client/connection-options.ts';
import {
  openChangeFeed,
  replicationObstacle,
} from '../../src/connectors/postgres/refresh/change-feed.ts';
import { silentLog, systemClock } from '../../src/core/index.ts';
import {
  Refresher,
  type RefreshOptions,
  type ServerView,
  type ViewStatus,
} from '../../src/views/index.ts';
import { PASSWORD, type PostgresServer } from '../connectors/postgres/server.ts';

/** With this freshness, a view is refreshed only at the start and by `catchUp`. */
const ON_DEMAND_MS = 3_600_000;

type Options = Partial<RefreshOptions & Pick<ServerView, 'mayWrite'>> & { readonly user?: string };

export class Refreshing {
  readonly schema: string;
  readonly #server: PostgresServer;
  #views: readonly string[] = [];
  #running: { refresher: Refresher; ended: Promise<void> } | null = null;
  #stopping = new AbortController();

  static async create(
    server: PostgresServer,
    schema: string,
    statements: string,
  ): Promise<Refreshing> {
    const refreshing = new Refreshing(server, schema);
    await refreshing.sql(`CREATE SCHEMA ${schema}; ${statements}`);
    return refreshing;
  }

  private constructor(server: PostgresServer, schema: string) {
    this.#server = server;
    this.schema = schema;
  }

  sql(text: string): Promise<string[]> {
    return this.#server.sql(`SET LOCAL search_path = ${this.schema}, public; ${text}`);
  }

  context(user = 'test'): PostgresContext {
    return {
      url: this.#server.directUrl('unused', user),
      options: {},
      spec: {},
      id: this.schema,
      jobName: this.schema,
      baseDir: '.',
      env: { PGPASSWORD: PASSWORD },
      clock: systemClock,
      log: silentLog,
      signal: this.#stopping.signal,
    };
  }

  /** Resolves after the first refresh of each view. */
  start(
    views: readonly string[],
    { user, mayWrite = async () => true, ...options }: Options = {},
  ): Promise<void> {
    const { schema } = this;
    const context = this.context(user);
    const { publication = { name: schema, isOwn: true } } = options;
    const refresher = new Refresher({
      views: views.map((table) => ({
        view: { schema, table },
        table: { schema, table: `live_${table}` },
        mayWrite,
      })),
      publication,
      clock: systemClock,
      freshnessMs: () => ON_DEMAND_MS,
      connect: () => Connection.open(context),
      replicationObstacle: () => replicationObstacle(context),
      openFeed: (onChange) =>
        openChangeFeed(context, { epoch: 0, publication: publication.name, onChange }),
      onStatus: async () => {},
      ...options,
    });
    this.#views = views;
    this.#running = { refresher, ended: refresher.run() };
    return this.catchUp();
  }

  catchUp(): Promise<void> {
    return Promise.race([this.#started.refresher.catchUp(), this.#started.ended]);
  }

  /** Runs the statements, and waits for the tables. */
  async change(text: string): Promise<void> {
    await this.sql(text);
    await this.catchUp();
  }

  status(view: string): ViewStatus {
    return this.#started.refresher.statuses()[this.#views.indexOf(view)];
  }

  /** The view's problem, or the rows that only its table or only `expected` has. */
  async differences(view: string, expected = `TABLE ${view}`): Promise<string[]> {
    const { problem } = this.status(view);
    if (problem !== null) return [problem];
    return this.sql(
      `WITH wanted AS (SELECT ROW(r.*)::text FROM (${expected}) r), stored AS (SELECT ROW(r.*)::text FROM live_${view} r)
       SELECT 'missing', * FROM (TABLE wanted EXCEPT ALL TABLE stored) d
       UNION ALL SELECT 'surplus', * FROM (TABLE stored EXCEPT ALL TABLE wanted) d`,
    );
  }

  stop(): void {
    this.#running?.refresher.close();
    this.#stopping.abort();
    this.#stopping = new AbortController();
  }

  get #started() {
    if (this.#running === null) throw new Error('start the refresher first');
    return this.#running;
  }
}
