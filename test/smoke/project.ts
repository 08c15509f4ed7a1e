/** A folder in which a smoke test runs the program as a user does: as a process, with the shipped defaults. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { until } from '../helpers/poll.ts';
import { type Running, startRainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const PRINT_TABLE = `import json, sqlite3, sys
database, table = sqlite3.connect(sys.argv[1], timeout=60), sys.argv[2]
exists = database.execute('SELECT 1 FROM sqlite_master WHERE name = ?', [table]).fetchall()
print(json.dumps(database.execute(f'SELECT * FROM {table} ORDER BY 1').fetchall() if exists else []))`;

export class Project {
  readonly #t: ExecutionContext;
  readonly #dir: string;

  constructor(t: ExecutionContext, files: Readonly<Record<string, string | Uint8Array>>) {
    this.#t = t;
    this.#dir = tmpDir(t);
    for (const [name, content] of Object.entries(files)) this.write(name, content);
  }

  write(name: string, content: string | Uint8Array): void {
    writeFileSync(join(this.#dir, name), content);
  }

  append(name: string, text: string): void {
    appendFileSync(join(this.#dir, name), text);
  }

  /** Empty while the file does not exist. */
  text(name: string): string {
    try {
      return readFileSync(join(this.#dir, name), 'utf8');
    } catch (error) {
      if (error.code === 'ENOENT') return '';
      throw error;
    }
  }

  /** The rows of a SQLite table as Python reads them; none while the table does not exist. */
  table(database: string, table: string): unknown[][] {
    const path = join(this.#dir, database);
    if (!existsSync(path)) return [];
    return JSON.parse(execFileSync('python3', ['-c', PRINT_TABLE, path, table]).toString());
  }

  start(args: readonly string[], env: Readonly<Record<string, string>> = {}): Running {
    return startRainstorm(this.#t, args, { cwd: this.#dir, env });
  }

  /** Runs a command that must succeed, and returns its stdout. */
  async run(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.start(args).ended;
    this.#t.is(code, 0, stderr);
    return stdout;
  }

  /** Waits until the JSON Lines file has at least `count` records. */
  async untilRecords(name: string, count: number): Promise<void> {
    await until(() => recordsOf(this.text(name)).length >= count, {
      what: `${count} records in ${name}`,
    });
  }
}

/** Parses the complete lines of JSON Lines. */
export function recordsOf(text: string): Record<string, unknown>[] {
  const lines = text.split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}
