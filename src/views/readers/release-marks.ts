/** What the SQL of `release-sql.ts` and a job agree on. Users commit that SQL, so none of it may change. */
import {
  type Catalog,
  quoteName,
  quoteRelation,
  quoteText,
  type RelationName,
} from '../session.ts';

/** The last line of the comment on a publication whose job can do without its changes. */
export const RELEASABLE_MARK =
  'RainStorm computes its views again if a migration drops this publication';

/** In the comment on a released column, it precedes a JSON list of the dropped indexes' definitions. */
export const DROPPED_INDEXES_MARK = 'RainStorm creates these indexes again: ';

/**
 * An advisory lock. A migration shares it, and a job takes it to publish a table. Otherwise a job that
 * is taking a view up after one migration could block the next.
 */
export const PUBLISHING_LOCK = "hashtextextended('rainstorm release', 0)";

const DROPPED_INDEXES = `SELECT attname AS name, quote_nullable(nullif(rtrim(parts[1], chr(10)), '')) AS comment,
    parts[2] AS json
  FROM pg_attribute, string_to_array(col_description(attrelid, attnum), $2) AS parts
  WHERE attrelid = to_regclass($1) AND attnum > 0 AND parts[2] IS NOT NULL`;

/** The statement that marks a publication. An `earlier` comment stays. */
export function markingSql(publication: string, earlier: string | null = null): string {
  const comment = earlier === null ? RELEASABLE_MARK : `${earlier}\n${RELEASABLE_MARK}`;
  return `COMMENT ON PUBLICATION ${quoteName(publication)} IS ${quoteText(comment)}`;
}

/** Adds or removes the mark of an existing publication, if the user owns that. */
export async function markPublication(
  catalog: Catalog,
  publication: string,
  isReleasable: boolean,
): Promise<void> {
  const [found] = await catalog.queryCatalog<{ comment: string | null }>(
    `SELECT obj_description(oid, 'pg_publication') AS comment FROM pg_publication
     WHERE pubname = $1 AND pg_has_role(pubowner, 'USAGE')`,
    [publication],
  );
  if (found === undefined) return;
  const lines = found.comment?.split('\n') ?? [];
  if (lines.includes(RELEASABLE_MARK) === isReleasable) return;
  const unmarked = quoteText(lines.filter((line) => line !== RELEASABLE_MARK).join('\n'));
  await catalog.query(
    isReleasable
      ? markingSql(publication, found.comment)
      : `COMMENT ON PUBLICATION ${quoteName(publication)} IS ${unmarked}`,
  );
}

/**
 * Takes the notes of a release off a table's columns.
 * @returns the statements that create its indexes again, once the columns have the view's types
 */
export async function takeDroppedIndexes(catalog: Catalog, name: RelationName): Promise<string[]> {
  const table = quoteRelation(name);
  const statements: string[] = [];
  for (const column of await catalog.queryCatalog(DROPPED_INDEXES, [table, DROPPED_INDEXES_MARK])) {
    const definitions: string[] = JSON.parse(column.json);
    statements.push(...definitions.map(ifStillValid));
    await catalog.query(
      `COMMENT ON COLUMN ${table}.${quoteName(column.name)} IS ${column.comment}`,
    );
  }
  return statements;
}

/** The migration may have removed a column, a type or a label that the index uses. */
function ifStillValid(definition: string): string {
  const block = `BEGIN EXECUTE ${quoteText(definition)};
    EXCEPTION WHEN syntax_error_or_access_rule_violation OR data_exception THEN
      RAISE WARNING 'RainStorm cannot repeat %: %', ${quoteText(definition)}, SQLERRM; END`;
  return `DO ${quoteText(block)}`;
}
