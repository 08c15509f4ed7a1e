/**
 * A table of accounts under random transactions, and readers of its mirrors.
 *
 * After each transaction the balances add up to `TOTAL`, and each large note has its stated size. Within one they do not,
 * so a reader that sees anything else has seen half of a transaction.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import type { Random } from '../../../src/core/index.ts';
import type { PostgresServer } from './server.ts';

const TOTAL = 1000;
const ACCOUNTS = 200;
/** More than a table sink writes in one batch. */
const MANY = 10_500;
const COLUMNS = `region text, id int, email varchar(60) UNIQUE, balance numeric(12,2) NOT NULL, note text, size int,
  opened timestamptz, photo bytea, tags smallint[], extra jsonb, PRIMARY KEY (region, id)`;
const STATE = 'SELECT round(sum(balance), 2) AS total, sum(abs(length(note) - size)) AS wrong';

export type Account = Readonly<Record<string, unknown>>;

export class Bank {
  readonly table: string;
  /** A mirror that the user has created, with constraints, and with a trigger that checks every commit. */
  readonly checked: string;
  /** What readers have seen of incomplete transactions. */
  readonly violations: string[] = [];
  /** How often a reader has found rows. */
  reads = 0;
  readonly #server: PostgresServer;
  readonly #random: Random;
  readonly #filled = new Set<string>();
  #added = 0;

  constructor(server: PostgresServer, name: string, random: Random) {
    this.#server = server;
    this.#random = random;
    this.table = name;
    this.checked = `${name}_checked`;
  }

  /**
   * Every sink of the database updates the progress table, but only a transaction that has written the mirror records
   * its state. Another could see the state before a commit, and record it after that commit has recorded its own.
   */
  async create(): Promise<void> {
    const { table, checked } = this;
    await this.#server.sql(`CREATE TABLE ${table} (${COLUMNS});
      ALTER TABLE ${table} ALTER note SET STORAGE EXTERNAL;
      CREATE TABLE ${checked} (${COLUMNS}, grade int, seen date);
      CREATE TABLE ${checked}_commits (total numeric, wrong int, number serial);
      CREATE TABLE IF NOT EXISTS rainstorm_progress (
        writer text PRIMARY KEY, job text NOT NULL, epoch bigint NOT NULL, delivered bigint NOT NULL);
      CREATE FUNCTION ${checked}_written() RETURNS trigger LANGUAGE plpgsql AS
        $$ BEGIN SET LOCAL written.${checked} = 'yes'; RETURN NULL; END $$;
      CREATE TRIGGER written AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON ${checked}
        EXECUTE FUNCTION ${checked}_written();
      CREATE FUNCTION ${checked}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF current_setting('written.${checked}', true) = 'yes' THEN
          INSERT INTO ${checked}_commits ${STATE} FROM ${checked};
        END IF;
        RETURN NULL;
      END $$;
      CREATE CONSTRAINT TRIGGER ${checked} AFTER UPDATE ON rainstorm_progress INITIALLY DEFERRED
        FOR EACH ROW EXECUTE FUNCTION ${checked}();
      ${this.#transaction([this.#insert(1, ACCOUNTS)])}`);
  }

  /** Commits `count` transactions of random statements. */
  async change(count: number): Promise<void> {
    const some = () => Array.from({ length: 1 + this.#below(4) }, () => this.#statement());
    await this.#server.sql(Array.from({ length: count }, () => this.#transaction(some())).join(''));
  }

  async truncate(): Promise<void> {
    const refill = this.#insert(this.#below(50), ACCOUNTS);
    await this.#server.sql(this.#transaction([`TRUNCATE ${this.table}`, refill]));
  }

  async changeMany(): Promise<void> {
    const insert = `INSERT INTO ${this.table} (region, id, balance) SELECT 'many', n, 1 FROM generate_series(1, ${MANY}) n`;
    const remove = `DELETE FROM ${this.table} WHERE region = 'many' AND id > 3`;
    await this.#server.sql(
      this.#transaction([`DELETE FROM ${this.table} WHERE region = 'many'`, insert, remove]),
    );
  }

  /** The first column has only later values; the second one has a default, which PostgreSQL does not report. */
  async addColumn(): Promise<void> {
    const { table } = this;
    const next = [
      `ALTER TABLE ${table} ADD seen date; UPDATE ${table} SET seen = '2026-03-01' WHERE id % 2 = 0`,
      `ALTER TABLE ${table} ADD grade int DEFAULT 7`,
    ].at(this.#added++);
    if (next !== undefined) await this.#server.sql(next);
  }

  async readPostgres(table: string): Promise<void> {
    if (
      !this.#filled.has(table) &&
      (await this.#server.sql(`SELECT to_regclass('${table}')`))[0] === 'NULL'
    )
      return;
    const [state] = await this.#server.sql(`${STATE} FROM ${table}`);
    this.#saw(table, ...state.split('|'));
  }

  readSqlite(path: string): void {
    const [state] = this.#sqlite(path, STATE);
    if (state !== undefined) this.#saw(path, String(state.total ?? 'NULL'), String(state.wrong));
  }

  /** Adds the states that the trigger has recorded. */
  async readCommits(): Promise<void> {
    for (const state of await this.#server.sql(
      `SELECT total, wrong FROM ${this.checked}_commits ORDER BY number`,
    ))
      this.#saw('a commit', ...state.split('|'));
  }

  /** All columns, as PostgreSQL writes them. */
  async exactRows(table: string): Promise<string[]> {
    const row = `(SELECT jsonb_object_agg(key, value) FROM jsonb_each(to_jsonb(t)) WHERE value <> 'null')`;
    return (
      await this.#server.sql(`SELECT md5(${row}::text), extra IS NULL, region, id FROM ${table} t`)
    ).sort();
  }

  async sourceRows(): Promise<string[]> {
    const rows = await this.#server.sql(`SELECT to_jsonb(t) FROM ${this.table} t`);
    return comparable(rows.map((row) => JSON.parse(row)));
  }

  sqliteRows(path: string): string[] {
    return comparable(this.#sqlite(path, 'SELECT *'));
  }

  #sqlite(path: string, select: string): Account[] {
    if (!existsSync(path)) return [];
    using database = new DatabaseSync(path, { timeout: 10_000 });
    const exists = database.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?').get(this.table);
    return exists === undefined ? [] : database.prepare(`${select} FROM ${this.table}`).all();
  }

  #saw(where: string, ...[total, wrong]: string[]): void {
    if (total === 'NULL' && !this.#filled.has(where)) return;
    this.#filled.add(where);
    this.reads += 1;
    if (Number(total) === TOTAL && Number(wrong) === 0) return;
    this.violations.push(
      `${where} has the total ${total}, and its notes are ${wrong} characters off`,
    );
  }

  #transaction(statements: readonly string[]): string {
    const { table } = this;
    return `BEGIN; ${statements.join('; ')};
      INSERT INTO ${table} AS t (region, id, balance) SELECT 'bank', 0, ${TOTAL} - sum(balance) FROM ${table}
      ON CONFLICT (region, id) DO UPDATE SET balance = t.balance + excluded.balance; COMMIT;`;
  }

  #statement(): string {
    const { table } = this;
    const some = (every: number) => `region <> 'bank' AND id % ${every} = ${this.#below(every)}`;
    const size = 3000 + this.#below(500);
    const [first, second] = [0, 1].map(
      (
        turn,
      ) => `(region, id) = (SELECT region, id FROM ${table} WHERE region IN ('n', 's') ORDER BY id, region
        OFFSET ${2 * this.#below(20) + turn} LIMIT 1)`,
    );
    const choices = [
      `UPDATE ${table} SET balance = balance + ${this.#below(900)}.25 WHERE ${some(19)}`,
      `UPDATE ${table} SET note = repeat('é', ${size}), size = ${size}, balance = 3 WHERE ${some(29)}`,
      `DELETE FROM ${table} WHERE ${some(23)}`,
      this.#insert(this.#below(ACCOUNTS), 30),
      `UPDATE ${table} t SET region = translate(region, 'ns', 'sn') WHERE ${some(17)} AND region <> 'many'
         AND NOT EXISTS (SELECT FROM ${table} o WHERE o.id = t.id AND o.region <> t.region)`,
      // Two rows swap a unique value.
      `SELECT set_config('swap.a', (SELECT email FROM ${table} WHERE ${first}), true),
         set_config('swap.b', (SELECT email FROM ${table} WHERE ${second}), true);
       UPDATE ${table} SET email = NULL WHERE ${first};
       UPDATE ${table} SET email = nullif(current_setting('swap.a'), '') WHERE ${second};
       UPDATE ${table} SET email = nullif(current_setting('swap.b'), '') WHERE ${first}`,
    ];
    return choices[this.#below(choices.length)];
  }

  #insert(first: number, count: number): string {
    return `INSERT INTO ${this.table} (region, id, email, balance, note, size, opened, photo, tags, extra)
      SELECT CASE n % 2 WHEN 0 THEN 'n' ELSE 's' END, n, n || '-${this.#random.u32()}@example.org', n / 4.0,
        repeat('x', size), size, timestamptz '2026-01-01 00:00:00.25+02' + n * interval '1 hour',
        int4send(n) || '\\x00ff', ARRAY[n, NULL], CASE n % 7 WHEN 0 THEN 'null' ELSE jsonb_build_object('rate', n / 7.0, 'tab', E'a\\tb') END
      FROM generate_series(${first}, ${first + count}) n, LATERAL (SELECT CASE n % 5 WHEN 0 THEN 2500 ELSE 9 END AS size) s
      ON CONFLICT DO NOTHING`;
  }

  #below(limit: number): number {
    return this.#random.u32() % limit;
  }
}

/** The columns that every kind of sink writes in the same way. */
export function comparable(rows: readonly Account[]): string[] {
  const lines = rows.map(({ region, id, email, balance, note, size, seen, grade }) => {
    const digest = createHash('md5').update(String(note)).digest('hex');
    return [region, id, email, Number(balance), digest, size, seen, grade].join('|');
  });
  return lines.sort();
}
