/** Reads the foreign keys of a SQLite table, and checks deferred ones before the commit. */

import type { SelfReference, SqlTable } from '../sql/sql-table.ts';
import { nameList, quoteName } from '../sql/statements.ts';
import { RowRejected } from '../types/row.ts';

type Database = Pick<SqlTable, 'query'>;

export interface ForeignKey extends SelfReference {
  readonly parent: string;
}

export async function foreignKeysOf(database: Database, table: string): Promise<ForeignKey[]> {
  // A key that names no columns refers to the primary key.
  const parts = await database.query(
    `SELECT id, "table", "from",
       coalesce("to", (SELECT name FROM pragma_table_info(part."table") WHERE pk = part.seq + 1)) AS "to"
     FROM pragma_foreign_key_list($1) AS part ORDER BY id, seq`,
    [table],
  );
  return [...new Set(parts.map(({ id }) => id))].map((id) => {
    const key = parts.filter((part) => part.id === id);
    return {
      parent: String(key[0].table),
      columns: key.map(({ from }) => String(from)),
      referenced: key.map(({ to }) => String(to)),
    };
  });
}

/**
 * SQLite checks deferred keys only in COMMIT, or by scanning the whole table. So temporary triggers, which vanish with the
 * transaction, collect the values that are written.
 */
export async function watchForeignKeys(
  database: Database,
  table: string,
): Promise<() => Promise<void>> {
  const keys = await foreignKeysOf(database, table);
  for (const [i, { columns }] of keys.entries()) {
    const values = columns.map((name) => `new.${quoteName(name)}`);
    await database.query(`CREATE TEMP TABLE rainstorm_key_${i} (${nameList(columns)})`);
    for (const [j, event] of ['INSERT', `UPDATE OF ${nameList(columns)}`].entries()) {
      await database.query(
        `CREATE TEMP TRIGGER rainstorm_key_${i}_${j} AFTER ${event} ON main.${quoteName(table)}
         BEGIN INSERT INTO rainstorm_key_${i} VALUES (${values}); END`,
      );
    }
  }
  return async () => {
    for (const [i, { parent, columns, referenced }] of keys.entries()) {
      // The plus sign makes the parent's affinity apply, as it does for a foreign key.
      const values = columns.map((name) => `+child.${quoteName(name)}`);
      const matches = referenced.map((name, j) => `parent.${quoteName(name)} = ${values[j]}`);
      const orphans = await database.query(
        `SELECT 1 FROM rainstorm_key_${i} AS child WHERE ${values.map((value) => `${value} NOTNULL`).join(' AND ')}
         AND NOT EXISTS (SELECT 1 FROM main.${quoteName(parent)} AS parent WHERE ${matches.join(' AND ')}) LIMIT 1`,
      );
      if (orphans.length > 0) {
        throw new RowRejected(
          `FOREIGN KEY constraint failed: ${parent} has no row for (${columns.join(', ')})`,
        );
      }
      await database.query(`DELETE FROM rainstorm_key_${i}`);
    }
  };
}
