/**
 * Tells the columns of a table that jobs write from those that belong to the user.
 *
 * A new copy must reset a column in each row that lacks its field, even if all of them do, and even if only the job
 * before has written it. So the progress table lists the columns that have been written since the last new copy began.
 *
 * 1. Jobs that hold all rows of the table succeed each other, and share the row `columns of TABLE`.
 * 2. Any other job has the row `columns of TABLE by NAME`. Only a new copy by a job of that name resets these columns,
 *    since the job may still be writing them.
 */
import { ownsRows, type SinkSpec } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import type { SqlTable } from './sql-table.ts';

type Context = Pick<ConnectorContext<unknown, SinkSpec>, 'jobName' | 'spec'>;
/** By the `writer` of a row, the columns that it lists. */
type Lists = ReadonlyMap<string, ReadonlySet<string>>;

const NONE: ReadonlySet<string> = new Set();

export class WrittenColumns {
  readonly #table: SqlTable;
  readonly #rows: readonly [ofHolders: string, ofName: string];
  readonly #ownRow: string;
  /** As of the last commit; null until the first transaction. */
  #stored: Lists | null = null;
  /** What the current transaction has stored. */
  #pending: Lists = new Map();
  /** The columns since the last commit, also those of transactions that had to begin again. */
  readonly #added = new Set<string>();
  /** The columns since the last truncation in the current transaction; null if it has none. */
  #copied: Set<string> | null = null;

  constructor({ jobName, spec }: Context, table: SqlTable) {
    this.#table = table;
    this.#rows = [`columns of ${table.id}`, `columns of ${table.id} by ${jobName}`];
    this.#ownRow = this.#rows[ownsRows(spec) ? 0 : 1];
  }

  /** Call it at the start of each transaction. The job before may write until the first one commits. */
  async begin({ isFirst }: { readonly isFirst: boolean }): Promise<void> {
    this.#copied = null;
    this.#pending = new Map();
    if (this.#stored === null || isFirst) this.#stored = await this.#read();
    const isInherited = isFirst && this.#ownRow === this.#rows[0] && this.#stored.size > 0;
    // The user may have created the table again, and given its columns another purpose.
    if (isInherited && !(await this.#hasRows())) this.beginCopy();
  }

  beginCopy(): void {
    this.#copied = new Set();
  }

  /** Whether a new copy must reset the column. */
  has(name: string): boolean {
    return this.#added.has(name) || this.#rows.some((row) => this.#listedIn(row).has(name));
  }

  /** Whether `add` would change nothing. */
  isNoted(name: string): boolean {
    if (this.#copied !== null) return this.#copied.has(name);
    return this.#added.has(name) || this.#listedIn(this.#ownRow).has(name);
  }

  add(name: string): void {
    this.#added.add(name);
    this.#copied?.add(name);
  }

  /** Call it before each commit. */
  async store(): Promise<void> {
    if (this.#copied !== null) {
      for (const row of this.#rows)
        await this.#write(row, row === this.#ownRow ? this.#copied : NONE);
    } else if (this.#added.size > 0) {
      // Another writer of the job may have added to the list.
      const listed = (await this.#read()).get(this.#ownRow) ?? NONE;
      await this.#write(this.#ownRow, this.#added.union(listed));
    }
  }

  committed(): void {
    if (this.#stored !== null) this.#stored = new Map([...this.#stored, ...this.#pending]);
    this.#added.clear();
  }

  #listedIn(row: string): ReadonlySet<string> {
    return this.#stored?.get(row) ?? NONE;
  }

  async #hasRows(): Promise<boolean> {
    const table = this.#table;
    return table.exists && (await table.query(`SELECT 1 FROM ${table.name} LIMIT 1`)).length > 0;
  }

  async #read(): Promise<Lists> {
    const sql = `SELECT writer, job FROM ${this.#table.progress} WHERE writer IN ($1, $2)`;
    const found = await this.#table.query(sql, [...this.#rows]);
    return new Map(
      found.map(({ writer, job }) => [String(writer), new Set(JSON.parse(String(job)))]),
    );
  }

  async #write(row: string, names: ReadonlySet<string>): Promise<void> {
    if (new Set(names).symmetricDifference(this.#listedIn(row)).size === 0) return;
    await this.#table.query(
      `INSERT INTO ${this.#table.progress} (writer, job, epoch, delivered) VALUES ($1, $2, 0, 0)
       ON CONFLICT (writer) DO UPDATE SET job = excluded.job`,
      [row, JSON.stringify([...names])],
    );
    this.#pending = new Map([...this.#pending, [row, names]]);
  }
}
