/** A shop with views in a schema of its own, for tests that follow them. */
import type { ExecutionContext } from 'ava';
import type { SourceVerdict } from '../../../src/verify/index.ts';
import { Place, type Running } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { scaled } from '../../helpers/soak.ts';
import { followedRun } from './followed-run.ts';
import { PASSWORD, type PostgresServer } from './server.ts';

const TABLES = `
  CREATE TYPE status AS ENUM ('open', 'paid', 'cancelled');
  CREATE TABLE stores (id int PRIMARY KEY, city varchar(20) NOT NULL);
  CREATE TABLE orders (id int PRIMARY KEY, store int, status status, total numeric(9,2), items int,
    at timestamptz DEFAULT now());
  INSERT INTO stores VALUES (1, 'Oslo'), (2, 'Rome');
  INSERT INTO orders VALUES (1, 1, 'paid', 20, 2), (2, 2, 'paid', 35, 3), (3, 1, 'open', 99, 2), (4, 1, 'paid', 20, 2);
  CREATE VIEW paid AS SELECT * FROM orders WHERE status = 'paid';
  CREATE VIEW sales AS SELECT city, count(*) AS orders, sum(total) AS revenue, sum(items) / count(*) AS items
    FROM paid JOIN stores s ON s.id = store GROUP BY city;
  CREATE MATERIALIZED VIEW baskets AS SELECT status, total, items FROM orders`;

export class ViewShop {
  readonly place: Place;
  /** It is also the name of the job. */
  readonly schema: string;
  readonly #t: ExecutionContext;
  readonly #server: PostgresServer;
  readonly #secret: string;

  static async create(t: ExecutionContext, server: PostgresServer, schema: string, more = '') {
    const shop = new ViewShop(t, server, schema);
    await shop.sql(`CREATE SCHEMA ${schema}; ${TABLES}; ${more}`);
    return shop;
  }

  private constructor(t: ExecutionContext, server: PostgresServer, schema: string) {
    this.place = new Place(t);
    this.schema = schema;
    this.#t = t;
    this.#server = server;
    this.#secret = `password.file=${this.place.write('password', PASSWORD)}`;
  }

  sql(text: string): Promise<string[]> {
    return this.#server.sql(`SET search_path = ${this.schema}; ${text}`);
  }

  url(name: string): string {
    return `${this.#server.directUrl(`${this.schema}.${name}`)}?${this.#secret}`;
  }

  /** With the URL of each `@name`, in quotes. */
  withUrls(text: string): string {
    return text.replace(/\B@(\w+)/g, (_, name) => `'${this.url(name)}'`);
  }

  /** The words that run these statements as a file. */
  script(text: string, ...flags: string[]): string[] {
    this.place.write(`${this.schema}.sql`, this.withUrls(text));
    return ['run', `${this.schema}.sql`, '--follow', ...flags];
  }

  /** The words that keep each view in a table with the prefix `live_`. */
  copying(views: readonly string[], ...flags: string[]): string[] {
    return this.script(views.map((v) => `COPY (FROM @${v}) TO @live_${v};`).join('\n'), ...flags);
  }

  start(words: readonly string[]): Running {
    return followedRun(this.#t, this.place, words);
  }

  /** Waits until a table has the rows of a query, as PostgreSQL computes them. */
  async untilEqual(running: Running | null, table: string, query: string): Promise<void> {
    const rowsOf = (from: string) => `ARRAY(SELECT t::text FROM (${from}) t ORDER BY 1)`;
    let ended: string | null = null;
    void running?.ended.then(({ stderr }) => {
      ended = oneLine(stderr);
    });
    await until(
      async () => {
        if (ended !== null) throw new Error(`the job has ended: ${ended}`);
        const [exists] = await this.sql(`SELECT to_regclass('${table}') IS NOT NULL`);
        if (exists === 'f') return false;
        const [isEqual] = await this.sql(`SELECT ${rowsOf(`TABLE ${table}`)} = ${rowsOf(query)}`);
        return isEqual === 't';
      },
      { what: `${table} to equal ${query}` },
    );
  }

  /** Waits for a message of a running job, and otherwise fails with all of its messages. */
  async untilSaid(running: Running, message: RegExp): Promise<void> {
    let hasEnded = false;
    void running.ended.then(() => {
      hasEnded = true;
    });
    const isSaid = (): boolean => {
      if (hasEnded) throw new Error('the job has ended');
      return message.test(oneLine(running.stderr()));
    };
    await until(isSaid, { what: String(message) }).catch((error: Error) => {
      throw new Error(`${error.message}: ${running.stderr()}`);
    });
  }

  /** The columns of a table or view with their types. */
  columnsOf(name: string): Promise<string[]> {
    return this.sql(`SELECT attname || ' ' || format_type(atttypid, atttypmod) FROM pg_attribute
      WHERE attrelid = '${name}'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum`);
  }

  slots(): Promise<string[]> {
    return this.sql(
      `SELECT slot_name FROM pg_replication_slots WHERE slot_name LIKE 'rainstorm_${this.schema}_%'`,
    );
  }

  async verify(): Promise<SourceVerdict & { readonly code: number }> {
    const words = ['verify', this.schema, '--source', '--json'];
    const { code, stdout, stderr } = await this.place.run(words);
    if (stdout === '') throw new Error(stderr);
    return { ...JSON.parse(stdout), code };
  }

  /** Commits small transactions over both tables, several a second, until the function that it returns is called. */
  async write(): Promise<() => Promise<void>> {
    await this.sql(
      'CREATE TABLE IF NOT EXISTS writing (); INSERT INTO writing DEFAULT VALUES; CREATE SEQUENCE IF NOT EXISTS ids START 100',
    );
    const [orders, stores] = ['orders', 'stores'].map((name) => `${this.schema}.${name}`);
    const writing = this.#server.sql(`DO $$ DECLARE n int; BEGIN
      WHILE EXISTS (SELECT FROM ${this.schema}.writing) LOOP
        n := nextval('${this.schema}.ids');
        INSERT INTO ${orders} VALUES (n, 1 + n % 2, 'paid', n % 7 + 0.25, 1 + n % 3, clock_timestamp());
        UPDATE ${orders} SET status = 'cancelled', total = total + 1 WHERE id = n - 5 AND n % 3 = 0;
        DELETE FROM ${orders} WHERE id = n - 8 AND n % 2 = 0;
        UPDATE ${stores} SET city = 'city ' || n % 3 WHERE id = 2 AND n % 5 = 0;
        COMMIT;
        PERFORM pg_sleep(${scaled(0.2, 0.01)});
      END LOOP; END $$`);
    const stop = async (): Promise<void> => {
      await this.sql('DELETE FROM writing');
      await writing;
    };
    this.#t.teardown(stop);
    return stop;
  }
}
