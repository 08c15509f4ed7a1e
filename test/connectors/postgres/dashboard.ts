/**
 * Two result tables over tables that keep changing, and the texts between which their job is edited.
 *
 * Each transaction ends by storing PostgreSQL's own answer to every text. A reader looks at both result tables in one
 * statement, and must find them among the answers to the old or the new text.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '../../../src/core/index.ts';
import { scaled } from '../../helpers/soak.ts';
import type { PostgresServer } from './server.ts';

const COUNTRIES = 'SELECT country, count(*) AS orders FROM @orders GROUP BY 1';
const PRODUCTS = 'SELECT product, min(price) AS lowest FROM @orders GROUP BY 1';
const REVENUE = 'SELECT country, sum(price) AS revenue FROM @orders';

/** The queries of the tables `one` and `two`. */
export const TEXTS: readonly (readonly [string, string])[] = [
  [`${REVENUE} GROUP BY 1`, COUNTRIES],
  ['SELECT country, sum(price)::text AS revenue FROM @orders GROUP BY 1', COUNTRIES],
  [`${REVENUE} WHERE price > 500 GROUP BY 1`, PRODUCTS],
  ['SELECT country, product, count(*) AS n FROM @orders GROUP BY 1, 2', PRODUCTS],
  ['SELECT country, sum(price) AS total FROM @orders GROUP BY 1', COUNTRIES],
  ['SELECT product, max(price) AS revenue FROM @orders GROUP BY 1', COUNTRIES],
  ['SELECT count(*) AS n, sum(price) AS total FROM @orders', PRODUCTS],
  ['SELECT id, price FROM @orders WHERE id % 200 = 0', COUNTRIES],
  [`${REVENUE} WHERE price < 0 GROUP BY 1`, PRODUCTS],
  [
    'SELECT grade, sum(price) AS revenue FROM @orders o JOIN @products p ON p.id = o.product GROUP BY 1',
    PRODUCTS,
  ],
];

/** The rows with their column names, and with strings in quotes. */
function answerOf(queries: readonly string[]): string {
  const rows = (query: string): string =>
    `(SELECT coalesce(jsonb_agg(to_jsonb(t) ORDER BY to_jsonb(t)::text), '[]') FROM (${query}) t)`;
  return `jsonb_build_array(${queries.map(rows)})::text`;
}

const SHOWN = answerOf(['TABLE one', 'TABLE two']);

export class Dashboard {
  readonly #server: PostgresServer;
  readonly #schema: string;
  readonly #random: Random;

  constructor(server: PostgresServer, schema: string, random: Random) {
    this.#server = server;
    this.#schema = schema;
    this.#random = random;
  }

  /** The job's file with text number `text`. */
  script(text: number): string {
    const url = (table: string) => `'${this.#server.directUrl(table)}?schema=${this.#schema}'`;
    const [one, two] = TEXTS[text].map((query) => query.replace(/@(\w+)/g, (_, name) => url(name)));
    return `COPY (${one}) TO ${url('one')};\nCOPY (${two}) TO ${url('two')};\n`;
  }

  async create(orders: number): Promise<void> {
    await this.#server.sql(`CREATE SCHEMA ${this.#schema}`);
    await this.#sql(`CREATE TABLE products (id int PRIMARY KEY, grade int);
      CREATE TABLE orders (id serial PRIMARY KEY, country text, product int, price int);
      CREATE TABLE history (number serial, text int, answer text);
      CREATE INDEX ON history USING hash (answer);
      CREATE TABLE allowed (text int);
      INSERT INTO products SELECT n, n % 3 FROM generate_series(0, 6) n`);
    await this.#commit(this.#orders(orders));
  }

  /** Commits a random transaction, and leaves the processor to the job for a while. */
  async change(): Promise<void> {
    const some = (every: number) => `id % ${every} = ${this.#below(every)}`;
    await this.#commit(`${this.#orders(1 + this.#below(20))};
      UPDATE orders SET price = price % 997 + 3 WHERE ${some(101)};
      DELETE FROM orders WHERE ${some(997)};
      UPDATE products SET grade = (grade + 1) % 3 WHERE ${some(20)}`);
    await pause(this.#below(800));
  }

  /** The reader accepts the answers to these texts from now on. Without any, it ends. */
  async allow(...texts: number[]): Promise<void> {
    await this.#sql(`DELETE FROM allowed; INSERT INTO allowed SELECT unnest('{${texts}}'::int[])`);
  }

  /** Polls many times a second, and resolves with the number of reads. @throws at the first wrong one */
  async read(): Promise<number> {
    const [reads] = await this.#sql(`CREATE PROCEDURE poll(INOUT reads int) LANGUAGE plpgsql AS $$
      DECLARE shown text; texts int[]; is_true boolean;
      BEGIN
        SET search_path = ${this.#schema};
        LOOP
          EXECUTE $q$ WITH seen AS MATERIALIZED (SELECT ${SHOWN} AS shown)
            SELECT shown, (SELECT array_agg(text) FROM allowed),
              EXISTS (SELECT FROM history JOIN allowed USING (text) WHERE answer = shown) FROM seen
          $q$ INTO shown, texts, is_true;
          EXIT WHEN texts IS NULL;
          IF NOT is_true THEN RAISE 'never an answer to the texts %: %', texts, shown; END IF;
          reads := reads + 1;
          COMMIT;
          PERFORM pg_sleep(${scaled(0.05, 0.01)});
        END LOOP;
      END $$`).then(() => this.#server.sql(`CALL ${this.#schema}.poll(0)`));
    return Number(reads);
  }

  /** Whether the tables have an answer to `text`, or with `isLatest` the present one. */
  async shows(text: number, { isLatest = false } = {}): Promise<boolean> {
    const [exists] = await this.#sql(
      "SELECT to_regclass('one') IS NOT NULL AND to_regclass('two') IS NOT NULL",
    );
    if (exists === 'f') return false;
    const answers = `SELECT answer FROM history WHERE text = ${text} ORDER BY number DESC`;
    const [isShown] = await this.#sql(
      `SELECT ${SHOWN} IN (${answers} ${isLatest ? 'LIMIT 1' : ''})`,
    );
    return isShown === 't';
  }

  async slots(): Promise<number> {
    const pattern = `rainstorm_${this.#schema}_%`;
    return (await this.#sql(`SELECT 1 FROM pg_replication_slots WHERE slot_name LIKE '${pattern}'`))
      .length;
  }

  #sql(text: string): Promise<string[]> {
    return this.#server.sql(`SET search_path = ${this.#schema}; ${text}`);
  }

  async #commit(statements: string): Promise<void> {
    const answers = TEXTS.map((queries, text) => {
      return `(${text}, ${answerOf(queries.map((query) => query.replaceAll('@', '')))})`;
    });
    await this.#sql(`${statements}; INSERT INTO history (text, answer) VALUES ${answers}`);
  }

  #orders(count: number): string {
    return `INSERT INTO orders (country, product, price)
      SELECT 'c' || n % 5, n % 7, n * 31 % 1000 FROM generate_series(1, ${count}) i, LATERAL (SELECT i + ${this.#below(1000)} AS n) t`;
  }

  #below(limit: number): number {
    return this.#random.u32() % limit;
  }
}
