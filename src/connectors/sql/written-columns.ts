/**
 * Tells the columns of a table that jobs write from those that belong to the user.
 *
 * A new copy must reset a column in each row that lacks its field, even if all of them do. So the progress table lists the
 * columns that have been written since the last new copy began.
 *
 * If only the job before `--restart` has written one, its values may be outdated, or the user may have taken it over. So
 * the new job fails, and asks.
 *
 * Each job name has its own row, `columns of TABLE by NAME`. A column that a job of another name has written may be the
 * user's by now, or still be written by that job.
 */
import { ownsRows, type SinkSpec } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed } from '../external/errors.ts';
import type { SqlTable } from './sql-table.ts';
import { quoteName } from './statements.ts';

type Context = ConnectorContext<unknown, SinkSpec>;

export class WrittenColumns {
  readonly #context: Context;
  readonly #table: SqlTable;
  readonly #row: string;
  /** The current transaction is the job's first. */
  #isFirst = false;
  /** Whether each column that the job's first transaction has reset had any value. */
  readonly #hadValues = new Map<string, boolean>();
  /** As of the last commit; null until the first transaction. */
  #stored: ReadonlySet<string> | null = null;
  /** What the current transaction has stored; null if nothing. */
  #pending: ReadonlySet<string> | null = null;
  /** The columns since the last commit, also those of transactions that had to begin again. */
  readonly #added = new Set<string>();
  /** The columns since the last truncation in the current transaction; null if it has none. */
  #copied: Set<string> | null = null;

  constructor(context: Context, table: SqlTable) {
    this.#context = context;
    this.#table = table;
    this.#row = `columns of ${table.id} by ${context.jobName}`;
  }

  /** Call it at the start of each transaction. The job before may write until the first one commits. */
  async begin({ isFirst }: { readonly isFirst: boolean }): Promise<void> {
    this.#isFirst = isFirst;
    this.#hadValues.clear();
    this.#copied = null;
    this.#pending = null;
    if (this.#stored === null || isFirst) this.#stored = await this.#read();
    const isInherited = isFirst && ownsRows(this.#context.spec) && this.#stored.size > 0;
    // The user may have created the table again, and given its columns another purpose.
    if (isInherited && !(await this.#hasRows())) this.beginCopy();
  }

  beginCopy(): void {
    this.#copied = new Set();
  }

  /** Whether a new copy must reset the column. */
  has(name: string): boolean {
    return this.#added.has(name) || this.#stored?.has(name) === true;
  }

  /** Whether `add` would change nothing. */
  isNoted(name: string): boolean {
    return this.#copied?.has(name) ?? this.has(name);
  }

  add(name: string): void {
    this.#added.add(name);
    this.#copied?.add(name);
  }

  /** Call it before a new copy resets a column that would be the user's if no job had written it. */
  async beforeReset(name: string): Promise<void> {
    if (!this.#isFirst || this.#hadValues.has(name)) return;
    const sql = `SELECT 1 FROM ${this.#table.name} WHERE ${quoteName(name)} IS NOT NULL LIMIT 1`;
    this.#hadValues.set(name, (await this.#table.query(sql)).length > 0);
  }

  /** Call it before each commit. */
  async store(): Promise<void> {
    const [abandoned] =
      this.#hadValues.entries().find(([name, had]) => had && !this.#copied?.has(name)) ?? [];
    if (abandoned !== undefined) throw await this.#refusal(abandoned);
    if (this.#copied !== null) {
      await this.#write(this.#copied);
    } else if (this.#added.size > 0) {
      // Another writer of the job may have added to the list.
      await this.#write(this.#added.union(await this.#read()));
    }
  }

  committed(): void {
    this.#stored = this.#pending ?? this.#stored;
    this.#added.clear();
  }

  async #refusal(column: string): Promise<Error> {
    await this.#table.query('ROLLBACK');
    const forget = `DELETE FROM ${this.#table.progress} WHERE writer = '${this.#row.replaceAll("'", "''")}'`;
    return failed(
      this.#context,
      `the previous job wrote the column '${column}', and no row of this one has it; to clear it, set it to null in the table or in the job's results; to keep its values, run ${forget}`,
    );
  }

  async #hasRows(): Promise<boolean> {
    const table = this.#table;
    return table.exists && (await table.query(`SELECT 1 FROM ${table.name} LIMIT 1`)).length > 0;
  }

  async #read(): Promise<Set<string>> {
    const sql = `SELECT job FROM ${this.#table.progress} WHERE writer = $1`;
    const [found] = await this.#table.query(sql, [this.#row]);
    return new Set(found === undefined ? [] : JSON.parse(String(found.job)));
  }

  async #write(names: Set<string>): Promise<void> {
    if (names.symmetricDifference(this.#stored ?? new Set()).size === 0) return;
    await this.#table.query(
      `INSERT INTO ${this.#table.progress} (writer, job, epoch, delivered) VALUES ($1, $2, 0, 0)
       ON CONFLICT (writer) DO UPDATE SET job = excluded.job`,
      [this.#row, JSON.stringify([...names])],
    );
    this.#pending = names;
  }
}
