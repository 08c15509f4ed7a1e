/**
 * Carries a migration through to the reader views of a table (`reader-mark.ts`).
 *
 * PostgreSQL neither drops nor retypes a column that a view uses, and can only append columns to a
 * view. So the transaction that alters the table drops the reader view first, and creates it again.
 */
import { definitionNameOf } from '../definition/reader-mark.ts';
import { type Catalog, quoteRelation, type RelationName } from '../session.ts';
import { takeDroppedIndexes } from './release-marks.ts';
import { creation, readProperties, type Selection, viewClause } from './view-properties.ts';

export interface TableMigration extends Selection {
  /** The columns that get another type or collation. */
  readonly retyped: readonly string[];
  /** Locks a view, and with it the table. Readers take their locks in that order too. */
  lock(view: RelationName): Promise<unknown>;
  /** The error for a problem, which comes with its remedy. */
  failure(problem: string): Error;
}

const READERS = `SELECT DISTINCT ev_class AS oid FROM pg_depend JOIN pg_rewrite r ON r.oid = objid
  WHERE classid = 'pg_rewrite'::regclass AND refclassid = 'pg_class'::regclass AND refobjid = to_regclass($1)
    AND ${definitionNameOf('ev_class')} IS NOT NULL`;

/** The objects that use the relation $1 or its row type. `view` is null unless it is a view of either kind. */
export const DEPENDENTS = `SELECT DISTINCT ev_class AS view,
    coalesce(pg_describe_object('pg_class'::regclass, ev_class, 0), pg_describe_object(classid, objid, 0)) AS name
  FROM pg_class used JOIN pg_depend ON deptype = 'n'
      AND (refclassid, refobjid) IN (('pg_class'::regclass, used.oid), ('pg_type'::regclass, used.reltype))
    LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid AND ev_type = '1'
  WHERE used.oid = $1 AND ev_class IS DISTINCT FROM used.oid ORDER BY name`;

/**
 * Drops the reader views that would block the migration.
 * @returns the statements that the same transaction must run once the table has its new columns. They
 *   also create the indexes that `release-sql.ts` has dropped.
 */
export async function releaseReaders(
  catalog: Catalog,
  migration: TableMigration,
): Promise<string[]> {
  const { table, columns, retyped } = migration;
  const statements = await takeDroppedIndexes(catalog, table);
  for (const { oid } of await catalog.queryCatalog(READERS, [quoteRelation(table)])) {
    const reader = await readProperties(catalog, Number(oid));
    const keepsColumns = reader.columns.every(
      ({ name }, place) => name === columns[place] && !retyped.includes(name),
    );
    if (keepsColumns && reader.columns.length === columns.length) continue;
    const [dependent] = keepsColumns ? [] : await catalog.queryCatalog(DEPENDENTS, [oid]);
    if (dependent !== undefined) {
      const problem = `the view ${reader.table} must get other columns, but the ${dependent.name} uses it`;
      throw migration.failure(`${problem}; drop that until the view has them`);
    }
    await migration.lock(reader);
    if (keepsColumns) {
      statements.push(`CREATE OR REPLACE ${viewClause(reader, migration)}`);
    } else {
      await catalog.query(`DROP VIEW ${quoteRelation(reader)}`);
      statements.push(...creation(reader, migration));
    }
  }
  return statements;
}
