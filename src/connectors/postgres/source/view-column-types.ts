/** The types that a table in the database of a view needs to behave like that view. */
import type { StoredView } from '../../../job/index.ts';
import { COLLATE, portableTypes } from '../client/catalog.ts';
import { type Connection, serverError } from '../client/connection.ts';
import { blamesRow } from '../client/sqlstate.ts';

type ColumnTypes = Pick<StoredView['columns'][number], 'sqlType' | 'portableType'>;

interface Candidate {
  readonly column: string;
  readonly type: string;
  readonly collate: string;
  /** The domains among it and the types within it. */
  readonly domains: readonly string[];
}

/**
 * For each column, its type and then the types within its domains, also in an array. These are left out:
 *
 * - a type that the user may not use;
 * - a domain with a default, since a sink takes such a column for the user's own;
 * - a type that is or contains a domain with a constraint that existing values need not satisfy;
 * - a domain over an enum, which has no `=` to find rows by.
 */
function candidatesSql(view: number): string {
  return `SET LOCAL search_path = '';
    WITH RECURSIVE layers (number, depth, type, modifier) AS (
      SELECT attnum, 0, atttypid, atttypmod FROM pg_attribute WHERE attrelid = ${view} AND attnum > 0
      UNION ALL
      SELECT number, depth + 1, CASE WHEN d.oid = type THEN base.oid ELSE base.typarray END, d.typtypmod
      FROM layers JOIN pg_type d ON type IN (d.oid, d.typarray) AND d.typtype = 'd' JOIN pg_type base ON base.oid = d.typbasetype
      WHERE type <> 0
    ), parts (type, part) AS (
      SELECT type, type FROM layers
      UNION
      SELECT type, unnest(ARRAY[typbasetype, typelem] || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid))
      FROM parts JOIN pg_type ON oid = part)
    SELECT json_build_object('column', attname, 'type', format_type(type, modifier), 'collate', ${COLLATE},
      'domains', ARRAY(SELECT format_type(part, NULL) FROM parts JOIN pg_type d ON d.oid = part
        WHERE parts.type = l.type AND d.typtype = 'd' AND has_schema_privilege(d.typnamespace, 'USAGE'))) AS json
    FROM layers l JOIN pg_type t ON t.oid = type JOIN pg_attribute ON attrelid = ${view} AND attnum = number
    WHERE has_type_privilege(type, 'USAGE') AND has_schema_privilege(typnamespace, 'USAGE')
      AND (typtype <> 'd' OR typdefault IS NULL AND typcategory <> 'E')
      AND NOT EXISTS (SELECT FROM parts JOIN pg_constraint ON contypid = part
        WHERE parts.type = l.type AND contypid <> 0 AND NOT convalidated)
    ORDER BY depth`;
}

/** `sqlType` ends with any COLLATE clause. The connection must not be in a transaction. */
export async function viewColumnTypes(connection: Connection, oid: number): Promise<ColumnTypes[]> {
  const found = new Map<string, string>();
  for (const { json } of await connection.query(candidatesSql(oid))) {
    const { column, type, collate, domains }: Candidate = JSON.parse(json);
    if (found.has(column) || !(await takeNull(connection, domains))) continue;
    found.set(column, type + collate);
  }
  const portable = await portableTypes(connection, { oid });
  return portable.map(([name, type]) => ({ sqlType: found.get(name) ?? type, portableType: type }));
}

/** An outer join yields nulls of any domain. Only running its constraints shows whether a sink can write them. */
async function takeNull(connection: Connection, domains: readonly string[]): Promise<boolean> {
  try {
    for (const domain of domains) await connection.query(`SELECT NULL::${domain}`);
    return true;
  } catch (error) {
    const refusal = serverError(error);
    if (refusal !== null && blamesRow(refusal)) return false;
    throw error;
  }
}
