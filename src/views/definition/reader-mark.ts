/**
 * After a switch, the name of a materialized view belongs to a *reader view* over the job's table. The
 * last line of its comment names the *definition*, which is the renamed view in the same schema. To a
 * job, a reader view stands for that definition.
 */
import { type Catalog, quoteName, quoteRelation, type RelationName } from '../session.ts';

export const READER_MARK = 'RainStorm keeps this view current with the definition ';

/** SQL for the name of the definition of a relation; null unless that is a reader view. */
export function definitionNameOf(oid: string): string {
  return `(SELECT substring(description FROM '${READER_MARK}(.+)$') FROM pg_description
    WHERE objoid = ${oid} AND classoid = 'pg_class'::regclass AND objsubid = 0)`;
}

/** SQL for the OID of that definition, which is null too while it is missing. */
export function definitionOf(oid: string): string {
  return `(SELECT defining.oid FROM pg_class defining
    WHERE defining.relname = ${definitionNameOf(oid)}::name AND defining.relkind IN ('v', 'm')
      AND defining.relnamespace = (SELECT marked.relnamespace FROM pg_class marked WHERE marked.oid = ${oid}))`;
}

/** SQL for that OID while the reader view's columns are the first ones of its definition. */
export function matchingDefinitionOf(oid: string): string {
  const columns = `SELECT attnum, attname, atttypid FROM pg_attribute WHERE attnum > 0 AND attrelid`;
  return `(SELECT found FROM ${definitionOf(oid)} AS definition (found) WHERE found IS NOT NULL
    AND NOT EXISTS (${columns} = ${oid} EXCEPT ${columns} = found))`;
}

export interface NamedView extends RelationName {
  /** The view to compute: the named one, or the definition of a reader view. */
  readonly oid: number;
}

/** Null if no view has the name, or if its definition is missing. An empty schema means the search path. */
export async function findDefinition(
  catalog: Catalog,
  name: RelationName,
): Promise<NamedView | null> {
  const [found] = await catalog.queryCatalog(
    `SELECT nspname AS schema,
       CASE WHEN ${definitionNameOf('c.oid')} IS NULL THEN c.oid ELSE ${definitionOf('c.oid')} END AS oid
     FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
     WHERE c.oid = to_regclass($1) AND relkind IN ('v', 'm')`,
    [name.schema === '' ? quoteName(name.table) : quoteRelation(name)],
  );
  return found?.oid ? { schema: found.schema, table: name.table, oid: Number(found.oid) } : null;
}
