/** A followed query in `q.sql` that writes to SQLite, and is edited while it runs. */
import { DatabaseSync } from 'node:sqlite';
import type { ExecutionContext } from 'ava';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { Place, type Running } from './place.ts';

export const RUN = ['run', 'q.sql', '--follow'];

/** An output of `q.sql` that groups a source. */
export function totals(columns: string, table = 't', source = 'in.csv'): string {
  return `COPY (SELECT ${columns} FROM '${source}' GROUP BY ALL) TO 'sqlite:shop.db/${table}';\n`;
}

export class EditedQuery {
  readonly place: Place;
  readonly database: DatabaseSync;
  readonly #t: ExecutionContext;
  #running: Running | null = null;

  /** Writes the query `text` and its input. With null, `dir` already has both. */
  constructor(t: ExecutionContext, text: string | null, dir?: string) {
    this.#t = t;
    this.place = new Place(t, dir);
    if (text !== null) {
      this.place.write('in.csv', 'country,channel,price\nDE,1,20\nFR,1,35\nDE,2,5\n');
      this.place.write('q.sql', text);
    }
    this.database = new DatabaseSync(this.place.path('shop.db'));
    this.database.exec('PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 30000');
    t.teardown(() => this.database[Symbol.dispose]());
  }

  start(words: readonly string[] = RUN): Running {
    const running = this.place.start(words);
    this.#running = running;
    this.#t.teardown(async () => {
      running.interrupt();
      await running.ended;
    });
    return running;
  }

  async suspend(): Promise<void> {
    this.#running?.interrupt();
    await this.#running?.ended;
  }

  /** The exit code and the messages, in one line. */
  async update(text: string, ...flags: string[]): Promise<string> {
    this.place.write('q.sql', text);
    const { code, stdout, stderr } = await this.place.run(['update', 'q', ...flags]);
    return `${code} ${oneLine(stderr)} ${stdout}`.replace(/\s+/g, ' ');
  }

  /** Sorted, with `|` between the columns. */
  rows(table = 't'): string {
    const exists = this.database.prepare('SELECT 1 FROM sqlite_master WHERE name = ?').get(table);
    if (exists === undefined) return 'no table';
    const rows = this.database.prepare(`SELECT * FROM ${table}`).all();
    return rows
      .map((row) => Object.values(row).join('|'))
      .sort()
      .join(' ');
  }

  /** @throws if the run ends first */
  async shows(wanted: string, table = 't'): Promise<void> {
    const ended = this.#running?.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
    const shown = until(() => this.rows(table) === wanted, { what: wanted });
    await Promise.race([shown, ...(ended ? [ended] : [])]);
  }
}
