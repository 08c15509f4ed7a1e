/** A folder with connectors of its own, which need no server. */
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { ExecutionContext } from 'ava';
import { Place } from '../../e2e/helpers/place.ts';

const PRELUDE = `import os
from datetime import *
from decimal import Decimal
from uuid import UUID
from rainstorm.connectors import *
`;

export class PluginPlace extends Place {
  constructor(t: ExecutionContext) {
    super(t);
    cpSync(join(import.meta.dirname, 'connectors'), this.path('connectors'), { recursive: true });
  }

  /** Writes the connector `name`, whose source or sink has these members. */
  connector(name: string, role: 'source' | 'sink', members: string): void {
    const base = role === 'source' ? 'Source' : 'Sink';
    const guarantee = "    def guarantee(self): return 'exactly-once'";
    const body = members.trim().replaceAll(/^/gm, '    ');
    const text = `${PRELUDE}class Own(${base}):\n${guarantee}\n${body}\nconnector = Connector(${role}=Own)\n`;
    this.write(`connectors/${name}.py`, text);
  }

  /** The first column of each row; none while the file or its table is missing. */
  column(file: string, table: string, name: string): string[] {
    if (!existsSync(this.path(file))) return [];
    using database = new DatabaseSync(this.path(file), { timeout: 60_000 });
    const exists = database.prepare('SELECT 1 FROM sqlite_master WHERE name = ?').get(table);
    const rows = exists ? database.prepare(`SELECT ${name} FROM ${table}`).all() : [];
    return rows.map((row) => String(row[name]));
  }

  /** The rows of a `store://` sink, sorted. */
  stored(file = 'out.db'): string[] {
    return this.column(file, 'rows', 'body').sort();
  }

  /** Python's text for each batch that a `store://` sink has got. */
  batches(file = 'out.db'): string[] {
    return this.column(file, 'batches', 'shown');
  }

  execute(file: string, statements: string): void {
    using database = new DatabaseSync(this.path(file), { timeout: 60_000 });
    database.exec(statements);
  }

  /** Commits one transaction to `ledger://shop.db`. A number deletes that id. */
  ledger(...entries: readonly (number | { id: number; city: string; price: string })[]): void {
    const values = entries.map((entry, i) => {
      const [id, row] =
        typeof entry === 'number' ? [entry, 'NULL'] : [entry.id, `'${JSON.stringify(entry)}'`];
      return `(${id}, ${row}, ${i === entries.length - 1})`;
    });
    this.execute(
      'shop.db',
      `CREATE TABLE IF NOT EXISTS log (number INTEGER PRIMARY KEY, id, row, is_last);
       CREATE TABLE IF NOT EXISTS columns AS SELECT column1 AS name, column2 AS type
         FROM (VALUES ('id', 'int64'), ('city', 'string'), ('price', 'decimal(9,2)'));
       INSERT INTO log (id, row, is_last) VALUES ${values.join()}`,
    );
  }
}
