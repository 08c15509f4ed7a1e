/**
 * Finds the code in a database that refreshes materialized views. After a switch it fails, and with it every write that
 * fires such a trigger.
 *
 * The catalog records no dependency of a function on what its text names, so this searches the text, and errs on the side
 * of a warning. A REFRESH *may* concern any view unless it spells out the name of one.
 */
import type { Catalog, RelationName } from '../session.ts';

/** A function, a procedure or a job of pg_cron. */
export interface Code {
  /** Such as `function public.recount()`. */
  readonly title: string;
  /** The name by which other code calls it; null for a job. */
  readonly name: string | null;
  readonly text: string;
  /** The titles of the triggers that run it. */
  readonly triggers: readonly string[];
}

export interface DatabaseCode {
  readonly code: readonly Code[];
  /** Where pg_cron may have jobs that are not in `code`, such as `the database postgres`. */
  readonly unreadJobs: string | null;
  /** All materialized views, under their present names. */
  readonly views: readonly RelationName[];
}

/** A partition has a copy of its table's trigger. */
const ROUTINES = `SET LOCAL search_path = '';
  SELECT json_build_object('name', proname, 'text', coalesce(nullif(prosrc, ''), pg_get_functiondef(p.oid)),
    'title', concat(CASE prokind WHEN 'p' THEN 'procedure ' ELSE 'function ' END, p.oid::regprocedure),
    'triggers', ARRAY(
      SELECT format('trigger %I on %s', tgname, tgrelid::regclass) FROM pg_trigger t WHERE tgfoid = p.oid
        AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (t.tableoid, t.oid, 'P'))
      UNION SELECT format('event trigger %I', evtname) FROM pg_event_trigger WHERE evtfoid = p.oid
      ORDER BY 1)) AS json
  FROM pg_proc p WHERE p.oid >= 16384 AND prokind IN ('f', 'p')
    AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (p.tableoid, p.oid, 'e'))
  ORDER BY p.oid::regprocedure::text`;

const VIEWS = 'SELECT schemaname AS schema, matviewname AS table FROM pg_matviews';

/** pg_cron keeps the jobs of all databases in one, and shows a user only their own. */
const CRON_TABLE = `SELECT has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AS is_readable,
    row_security_active(c.oid) AS is_filtered
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = 'cron' AND relname = 'job'`;
const CRON_DATABASE = `SELECT setting FROM pg_settings
  WHERE name = 'cron.database_name' AND setting <> current_database()`;
/** Early versions of pg_cron have no `jobname`. */
const CRON_JOBS = `SELECT concat('pg_cron job ', jobid, ' (' || (to_jsonb(j) ->> 'jobname') || ')') AS title, command
  FROM cron.job j WHERE database = current_database() ORDER BY jobid`;

/** Between two words lie spaces, comments, or the seams of a statement that is put together from strings. */
const GAP = String.raw`(?:[\s'|]|--[^\n]*\n|/\*(?:(?!\*/).)*\*/)+`;
const LETTER = String.raw`[\w\u{80}-\u{10ffff}]`;
const IDENTIFIER = `"(?:[^"]|"")+"|${LETTER}+`;
const REFRESH = new RegExp(
  String.raw`\brefresh${GAP}materialized${GAP}view\b(?:${GAP}concurrently\b)?` +
    String.raw`(?:(?:\s|--[^\n]*\n)*(?:(?<schema>${IDENTIFIER})\s*\.\s*)?(?<table>${IDENTIFIER})(?<goesOn>[%.{]|'\s*\|\|)?)?`,
  'gisu',
);
const CALL = new RegExp(String.raw`(?<!${LETTER})(${IDENTIFIER})\s*\(`, 'gu');

/** The session must not be in a transaction. */
export async function readCode(catalog: Catalog): Promise<DatabaseCode> {
  const code: Code[] = (await catalog.query(ROUTINES)).map(({ json }) => JSON.parse(json));
  const views = await catalog.queryCatalog<RelationName>(VIEWS);
  const [table] = await catalog.queryCatalog(CRON_TABLE);
  if (table === undefined) {
    const [other] = await catalog.queryCatalog(CRON_DATABASE);
    return { code, views, unreadJobs: other ? `the database ${other.setting}` : null };
  }
  const jobs = table.is_readable === 't' ? await catalog.queryCatalog(CRON_JOBS) : [];
  for (const { title, command } of jobs)
    code.push({ title, name: null, text: command, triggers: [] });
  const seesAll = table.is_readable === 't' && table.is_filtered === 'f';
  return {
    code,
    views,
    unreadJobs: seesAll ? null : 'the rows of cron.job that this user cannot see',
  };
}

/** One note for each piece of code that refreshes, or may refresh, one of the `switched` views. */
export function notesOnRefreshers(
  { code, views, unreadJobs }: DatabaseCode,
  switched: readonly RelationName[],
): string[] {
  const notes: string[] = [];
  for (const refresher of code) {
    const action = actionOf(refresher.text, switched, views);
    if (action === null) continue;
    const users = usersOf(refresher, code).map((title) => `the ${title}`);
    const alsoFailing = users.length === 0 ? '' : `, and with it ${users.join(', ')}`;
    notes.push(`the ${refresher.title} ${action}${alsoFailing}; first remove that REFRESH`);
  }
  if (unreadJobs !== null)
    notes.push(`pg_cron may have a job that refreshes a view; look in ${unreadJobs}`);
  return notes;
}

function actionOf(
  text: string,
  switched: readonly RelationName[],
  views: readonly RelationName[],
): string | null {
  const named = new Set<string>();
  let isOpen = false;
  for (const { groups = {} } of text.matchAll(REFRESH)) {
    const { schema, table, goesOn } = groups;
    // Without a schema, the name depends on the caller's search path.
    const isNamed = (view: RelationName): boolean =>
      table !== undefined &&
      view.table === nameOf(table) &&
      (schema === undefined || view.schema === nameOf(schema));
    for (const view of switched.filter(isNamed)) named.add(view.table);
    isOpen ||= goesOn !== undefined || !views.some(isNamed);
  }
  if (named.size > 0) return `refreshes ${[...named].join(', ')}, so it will fail after the switch`;
  return isOpen ? 'refreshes a view whose name it computes; for a switched one it will fail' : null;
}

/** The titles of the triggers and the other code that run it, also indirectly. */
function usersOf(refresher: Code, code: readonly Code[]): string[] {
  // The loop also visits the callers that it adds.
  const reached = new Set([refresher]);
  for (const { name } of reached) {
    if (name === null) continue;
    for (const other of code) if (calls(other.text, name)) reached.add(other);
  }
  const [, ...callers] = reached;
  return [...refresher.triggers, ...callers.flatMap(({ title, triggers }) => [title, ...triggers])];
}

function calls(text: string, name: string): boolean {
  return [...text.matchAll(CALL)].some(([, identifier]) => nameOf(identifier) === name);
}

/** The server folds only ASCII letters. */
function nameOf(identifier: string): string {
  if (identifier.startsWith('"')) return identifier.slice(1, -1).replaceAll('""', '"');
  return identifier.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
}
