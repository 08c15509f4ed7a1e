/**
 * Checks key queries against their promise: each row by which a view differs after some changes
 * has a key that they return before or after. The loop runs in the server, which plans it once.
 */
import { between, type Random } from '../../src/core/index.ts';
import type { ViewAnalysis } from '../../src/views/keys/analysis.ts';
import type { Catalog } from '../../src/views/session.ts';
import { drawChange, TABLES } from './drawn-changes.ts';

function checkerSql(view: string, { key, tables, sql }: ViewAnalysis): string {
  const branches = tables.flatMap(({ table, keyQuery }) => {
    if (keyQuery === null) return [];
    return `IF $3 = '${table}' THEN RETURN QUERY SELECT to_jsonb(k) FROM (${keyQuery.sql}) k; END IF;`;
  });
  const matches = key.map(({ name, type, equals }, place) => {
    const value = `(k ->> 'k${place}')::${type}`;
    return `(r."${name}" ${equals} ${value} OR r."${name}" IS NULL AND ${value} IS NULL)`;
  });
  const keys = `ARRAY(SELECT keys_of(ids, '{p,p}', "table") FROM jsonb_to_recordset(step) AS c (ids text[], "table" text))`;
  return `CREATE OR REPLACE FUNCTION keys_of(text[], text[], text) RETURNS SETOF jsonb LANGUAGE plpgsql
    AS $body$ BEGIN ${branches.join('\n')} END $body$;
    CREATE OR REPLACE FUNCTION missed(steps jsonb[]) RETURNS SETOF text LANGUAGE plpgsql
    SET plan_cache_mode = force_generic_plan AS $body$
    DECLARE step jsonb; change jsonb; keys jsonb[]; old ${view}[]; new ${view}[];
    BEGIN
      FOREACH step IN ARRAY steps LOOP
        keys := ${keys};
        FOR change IN SELECT jsonb_array_elements(step) LOOP EXECUTE change ->> 'sql'; END LOOP;
        keys := keys || ${keys};
        old := new;
        new := ARRAY(SELECT ROW(r.*)::${view} FROM (${sql}) r);
        CONTINUE WHEN old IS NULL OR old = new;
        RETURN QUERY WITH o AS (SELECT * FROM unnest(old)), n AS (SELECT * FROM unnest(new))
          SELECT format('%s after %s', r, step) FROM ((TABLE o EXCEPT ALL TABLE n) UNION (TABLE n EXCEPT ALL TABLE o)) r
          WHERE NOT EXISTS (SELECT FROM unnest(keys) k WHERE ${matches.join(' AND ')});
      END LOOP;
    END $body$`;
}

/** Changes the drawn tables that have key queries, and returns the first row that would be stale. */
export async function missedRows(
  catalog: Catalog,
  view: string,
  analysis: ViewAnalysis,
  random: Random,
): Promise<string[]> {
  const covered = analysis.tables.filter(({ keyQuery }) => keyQuery).map(({ table }) => table);
  const tables = TABLES.filter((table) => covered.includes(table));
  if (tables.length === 0) return [];
  const drawStep = () =>
    Array.from({ length: between(random, 1, 4) }, () => drawChange(random, tables));
  const steps = Array.from({ length: 30 }, () => JSON.stringify(drawStep()));
  await catalog.query(checkerSql(view, analysis));
  const rows = await catalog.query('SELECT missed($1) LIMIT 1', [steps]);
  return rows.map(({ missed }) => missed);
}
