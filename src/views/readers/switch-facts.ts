/** Reads what the switch of one materialized view has to carry over. */
import { READER_MARK } from '../definition/reader-mark.ts';
import { type Catalog, quoteRelation } from '../session.ts';
import { fittingName, liveTableOf, type MaterializedView } from './materialized-views.ts';
import { DEPENDENTS } from './reader-views.ts';
import { readProperties, VIEW_OPTIONS, type ViewProperties } from './view-properties.ts';

export interface SwitchFacts {
  readonly view: MaterializedView;
  /** The name of the materialized view after the switch. */
  readonly definition: string;
  /** False if a migration has made the definition a plain view. */
  readonly isMaterialized: boolean;
  /** Those of the relation that readers use now. */
  readonly properties: ViewProperties;
  /** Its comment with the mark of a reader view, quoted. */
  readonly markedComment: string;
  /** Null unless the table exists and has the view's columns. */
  readonly tableOwner: string | null;
  /** The columns that have another type or collation in the table. */
  readonly retyped: readonly string[];
  /** The indexes that the table lacks. A `clause` begins with USING. */
  readonly indexes: readonly { readonly name: string; readonly clause: string }[];
  /** The objects that are bound to that relation. A plain view has a statement that binds it by name again. */
  readonly dependents: readonly {
    readonly name: string;
    readonly view: number | null;
    readonly rebinding: string | null;
  }[];
}

const FACTS = `WITH indexes AS (
    SELECT indrelid, i.relname AS name, substr(pg_get_indexdef(i.oid), 1 + length(format('CREATE %sINDEX %I ON %s ',
      CASE WHEN indisunique THEN 'UNIQUE ' END, i.relname, indrelid::regclass))) AS clause
    FROM pg_index JOIN pg_class i ON i.oid = indexrelid WHERE indrelid IN ($1::oid, to_regclass($2)) AND indisvalid)
  SELECT json_build_object(
    'isMaterialized', (SELECT relkind = 'm' FROM pg_class WHERE oid = $4),
    'markedComment', quote_literal(concat_ws(chr(10), obj_description($1, 'pg_class'), $3::text)),
    'tableOwner', (SELECT relowner::regrole::text FROM pg_class t WHERE oid = to_regclass($2) AND relkind IN ('r', 'p')
      AND NOT EXISTS (SELECT attname FROM pg_attribute WHERE attrelid = $1 AND attnum > 0
        EXCEPT SELECT attname FROM pg_attribute WHERE attrelid = t.oid)),
    'retyped', ARRAY(SELECT attname FROM pg_attribute v JOIN pg_attribute t USING (attname)
      WHERE v.attrelid = $1 AND t.attrelid = to_regclass($2)
        AND (v.atttypid, v.atttypmod, v.attcollation) <> (t.atttypid, t.atttypmod, t.attcollation) ORDER BY v.attnum),
    'indexes', ARRAY(SELECT json_build_object('name', name, 'clause', clause) FROM indexes
      WHERE clause NOT IN (SELECT clause FROM indexes WHERE indrelid <> $1) ORDER BY name),
    'dependents', ARRAY(SELECT json_build_object('name', name, 'view', view::bigint, 'rebinding', (
        SELECT format('CREATE OR REPLACE VIEW %s%s AS%s', c.oid::regclass, ${VIEW_OPTIONS}, rtrim(pg_get_viewdef(c.oid), ';'))
        FROM pg_class c WHERE c.oid = view AND relkind = 'v'))
      FROM (${DEPENDENTS}) AS dependents)) AS json`;

/** The session must not be in a transaction. */
export async function readSwitchFacts(
  catalog: Catalog,
  view: MaterializedView,
): Promise<SwitchFacts> {
  const named = view.reader?.oid ?? view.oid;
  const definition = view.reader?.definition ?? fittingName(`${view.table}_definition`);
  const table = quoteRelation(liveTableOf(view));
  // With these settings, any session reads the printed names and constants alike.
  await catalog.query(
    "BEGIN READ ONLY; SET LOCAL search_path = ''; SET LOCAL DateStyle = ISO; SET LOCAL IntervalStyle = postgres",
  );
  try {
    const [{ json }] = await catalog.query(FACTS, [
      named,
      table,
      READER_MARK + definition,
      view.oid,
    ]);
    const properties = await readProperties(catalog, named);
    return { ...JSON.parse(json), view, definition, properties };
  } finally {
    await catalog.query('ROLLBACK');
  }
}
