/**
 * What the SQL of `release-sql.ts` and a job agree on. Users commit that SQL, so none of it may change.
 *
 * A job leaves a *claim*, in JSON, on its publication and for each view's table. A dump carries claims
 * along, so each names its database by the server's system identifier and its own OID. A restored
 * dump has others, but a promoted standby has the same.
 */
import { PROGRESS_TABLE } from '../definition/table-mark.ts';
import {
  type Catalog,
  quoteName,
  quoteRelation,
  quoteText,
  type RelationName,
} from '../session.ts';

/** It precedes the claim in the last line of the comment on a publication. */
export const PUBLICATION_MARK = 'RainStorm follows views through this publication: ';

/** With the table's name and the sink's id, the `writer` of the progress row that has a table's claim. */
export const TABLE_CLAIM_PREFIX = 'follower of ';

/** It precedes a `ReleaseNote` in the last line of the comment on a converted column. */
export const RELEASED_MARK = 'RainStorm restores the types and indexes of this table: ';

/**
 * An advisory lock. A migration shares it, and a job takes it to publish a table. Otherwise a job that
 * is taking a view up after one migration could block the next.
 */
export const PUBLISHING_LOCK = "hashtextextended('rainstorm release', 0)";

/** A provider may hide the system identifier. The database's OID then decides alone. */
export const MAY_READ_SYSTEM =
  "has_function_privilege('pg_catalog.pg_control_system()', 'EXECUTE')";
export const SYSTEM = 'SELECT system_identifier::text AS system FROM pg_control_system()';
export const DATABASE = 'SELECT oid::text FROM pg_database WHERE datname = current_database()';

export interface Claim {
  /** It is set if the job could not recover from a release, which is therefore refused. */
  readonly refusal?: Refusal | undefined;
}

interface Refusal {
  /** The job's name. */
  readonly job: string;
  /** The views that the engine computes for it. */
  readonly views: readonly RelationName[];
  /** The job can resume for as long as one of these replication slots exists. */
  readonly slots: readonly string[];
}

interface TableClaim extends Claim {
  readonly jobId: string;
}

interface ReleaseNote {
  /** Of the jobs that had claimed the table. */
  readonly jobIds: readonly string[];
  /** The definitions of the dropped indexes. */
  readonly indexes: readonly string[];
}

const RELEASE_NOTES = `SELECT attname AS name, quote_nullable(nullif(rtrim(parts[1], chr(10)), '')) AS comment,
    parts[2] AS json
  FROM unnest($1::text[]) AS name JOIN pg_attribute ON attrelid = to_regclass(name),
    string_to_array(col_description(attrelid, attnum), $2) AS parts
  WHERE attnum > 0 AND parts[2] IS NOT NULL`;

/** The claim as it is stored in this database. */
async function claimText(catalog: Catalog, claim: Claim): Promise<string> {
  const [{ database, may_read }] = await catalog.queryCatalog(
    `SELECT (${DATABASE}) AS database, ${MAY_READ_SYSTEM} AS may_read`,
  );
  const [{ system }] = may_read === 't' ? await catalog.queryCatalog(SYSTEM) : [{ system: null }];
  return JSON.stringify({ system, database, ...claim });
}

/** The statement that claims a new publication. */
export async function claimingSql(
  catalog: Catalog,
  publication: string,
  claim: Claim,
): Promise<string> {
  return commentSql(publication, [PUBLICATION_MARK + (await claimText(catalog, claim))]);
}

/** Replaces or removes the claim of an existing publication, if the user owns that. Other lines of its comment stay. */
export async function claimPublication(
  catalog: Catalog,
  publication: string,
  claim: Claim | null,
): Promise<void> {
  const [found] = await catalog.queryCatalog<{ comment: string | null }>(
    `SELECT obj_description(oid, 'pg_publication') AS comment FROM pg_publication
     WHERE pubname = $1 AND pg_has_role(pubowner, 'USAGE')`,
    [publication],
  );
  if (found === undefined) return;
  const before = found.comment?.split('\n') ?? [];
  const lines = before.filter((line) => !line.startsWith(PUBLICATION_MARK));
  if (claim !== null) lines.push(PUBLICATION_MARK + (await claimText(catalog, claim)));
  if (lines.join('\n') !== before.join('\n')) await catalog.query(commentSql(publication, lines));
}

function commentSql(publication: string, lines: readonly string[]): string {
  return `COMMENT ON PUBLICATION ${quoteName(publication)} IS ${quoteText(lines.join('\n'))}`;
}

/** Records that a sink follows a view into this table, which need not exist yet. The progress table must. */
export async function claimTable(
  catalog: Catalog,
  table: RelationName,
  sinkId: string,
  claim: TableClaim,
): Promise<void> {
  const progress = quoteRelation({ schema: table.schema, table: PROGRESS_TABLE });
  await catalog.query(
    `INSERT INTO ${progress} AS known (writer, job, epoch, delivered) VALUES ($1, $2, 0, 0)
     ON CONFLICT (writer) DO UPDATE SET job = excluded.job WHERE known.job <> excluded.job`,
    [`${TABLE_CLAIM_PREFIX}${quoteRelation(table)} ${sinkId}`, await claimText(catalog, claim)],
  );
}

/** Whether a release has converted one of these tables since the job claimed it. */
export async function hasReleasedTable(
  catalog: Catalog,
  tables: readonly RelationName[],
  jobId: string,
): Promise<boolean> {
  const notes = await catalog.queryCatalog(RELEASE_NOTES, [
    tables.map(quoteRelation),
    RELEASED_MARK,
  ]);
  return notes.some(({ json }) => (JSON.parse(json) as ReleaseNote).jobIds.includes(jobId));
}

/**
 * Takes the notes of a release off a table's columns.
 * @returns the statements that create its indexes again, once the columns have the view's types
 */
export async function takeDroppedIndexes(catalog: Catalog, name: RelationName): Promise<string[]> {
  const table = quoteRelation(name);
  const statements: string[] = [];
  for (const column of await catalog.queryCatalog(RELEASE_NOTES, [[table], RELEASED_MARK])) {
    const { indexes }: ReleaseNote = JSON.parse(column.json);
    statements.push(...indexes.map(ifStillValid));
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
