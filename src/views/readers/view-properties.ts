/** What a reader view takes over from the view whose place it takes: its grants, comments and options. */
import { type Catalog, quoteName, quoteRelation, type RelationName } from '../session.ts';

export interface ViewProperties extends RelationName {
  /** Like the other roles and the comments, it is quoted for SQL. */
  readonly owner: string;
  /** Such as ` WITH (security_barrier=true)`, or empty. */
  readonly options: string;
  readonly comment: string | null;
  readonly columns: readonly { readonly name: string; readonly comment: string | null }[];
  /** Only of SELECT. Any other privilege would let readers write the table through the view. */
  readonly grants: readonly {
    readonly role: string;
    readonly column: string | null;
    readonly isGrantable: boolean;
  }[];
  /** The roles to which ALTER DEFAULT PRIVILEGES may open a new view. */
  readonly defaultGrantees: readonly string[];
}

/** Selects `options` for the relation `c`. */
export const VIEW_OPTIONS = `coalesce(
  CASE c.relkind WHEN 'v' THEN ' WITH (' || array_to_string(c.reloptions, ', ') || ')' END, '')`;
export const GRANTEE = "CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END";

const PROPERTIES = `SELECT json_build_object('schema', nspname, 'table', relname, 'owner', relowner::regrole::text,
    'options', ${VIEW_OPTIONS}, 'comment', quote_literal(obj_description(c.oid, 'pg_class')),
    'columns', ARRAY(SELECT json_build_object('name', attname, 'comment', quote_literal(col_description(c.oid, attnum)))
      FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
    'grants', ARRAY(SELECT json_build_object('role', ${GRANTEE}, 'column', name, 'isGrantable', is_grantable)
      FROM (SELECT NULL::name, coalesce(relacl, acldefault('r', relowner))
            UNION ALL SELECT attname, attacl FROM pg_attribute WHERE attrelid = c.oid) AS lists (name, list),
        aclexplode(list) WHERE privilege_type = 'SELECT'),
    'defaultGrantees', ARRAY(SELECT DISTINCT ${GRANTEE} FROM pg_default_acl, aclexplode(defaclacl)
      WHERE defaclobjtype = 'r' AND defaclnamespace IN (0, n.oid))) AS json
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1`;

export async function readProperties(catalog: Catalog, oid: number): Promise<ViewProperties> {
  const [{ json }] = await catalog.queryCatalog(PROPERTIES, [oid]);
  return JSON.parse(json);
}

/** What a reader view selects. */
export interface Selection {
  readonly table: RelationName;
  readonly columns: readonly string[];
}

/** What follows CREATE or CREATE OR REPLACE. */
export function viewClause(view: ViewProperties, { table, columns }: Selection): string {
  const select = `SELECT ${columns.map(quoteName).join(', ')} FROM ${quoteRelation(table)}`;
  return `VIEW ${quoteRelation(view)}${view.options} AS ${select}`;
}

/** The statements that create a reader view with these properties. */
export function creation(view: ViewProperties, selection: Selection): string[] {
  const name = quoteRelation(view);
  const statements = [
    `CREATE ${viewClause(view, selection)}`,
    `ALTER VIEW ${name} OWNER TO ${view.owner}`,
    `COMMENT ON VIEW ${name} IS ${view.comment}`,
  ];
  for (const column of view.columns) {
    if (column.comment === null || !selection.columns.includes(column.name)) continue;
    statements.push(`COMMENT ON COLUMN ${name}.${quoteName(column.name)} IS ${column.comment}`);
  }
  const strangers = view.defaultGrantees.filter((role) => role !== view.owner);
  if (strangers.length > 0) statements.push(`REVOKE ALL ON ${name} FROM ${strangers.join(', ')}`);
  return [...statements, ...granting(view, selection.columns)];
}

/** The GRANT statements for a view that now has these columns. */
export function granting(view: ViewProperties, columns: readonly string[]): string[] {
  const statements: string[] = [];
  for (const { role, column, isGrantable } of view.grants) {
    if (role === view.owner || (column !== null && !columns.includes(column))) continue;
    const privilege = column === null ? 'SELECT' : `SELECT (${quoteName(column)})`;
    const option = isGrantable ? ' WITH GRANT OPTION' : '';
    statements.push(`GRANT ${privilege} ON ${quoteRelation(view)} TO ${role}${option}`);
  }
  return statements;
}
