/**
 * The SELECT that computes a view, in which each materialized view stands for its definition.
 * A plain view is read by name, and so with its owner's rights, unless it hides a materialized one.
 */
import { present } from '../../core/index.ts';
import { type Catalog, quoteName, quoteRelation } from '../session.ts';
import { type Relation, rowsOf } from './definitions.ts';
import { type TreeNode, walk } from './node-tree.ts';
import { relationReferences } from './relation-references.ts';

export interface ViewSql {
  readonly sql: string;
  /** The inner views that their definitions have replaced. */
  readonly replaced: ReadonlySet<Relation>;
  /** Those that should have been replaced, but are read by name, as under TABLESAMPLE. */
  readonly kept: ReadonlySet<Relation>;
}

type Relations = ReadonlyMap<number, Relation>;

/** Other views wait while a definition is read, so it does not wait for a migration. */
export const LOCK_TIMEOUT = "SET LOCAL lock_timeout = '500ms'";
/** With these, names and constants are printed so that any session reads them alike. */
const PRINT_SETTINGS = `SET LOCAL search_path = ''; ${LOCK_TIMEOUT};
  SET LOCAL DateStyle = ISO; SET LOCAL IntervalStyle = postgres; SET LOCAL extra_float_digits = 3`;
/** The cast to `regclass` raises the usual error for a view that has just been dropped. */
const TEXTS = `SELECT json_build_array(oid::bigint,
  coalesce(pg_get_viewdef(oid), quote_ident(oid::text)::regclass::text)) AS json FROM unnest($1::oid[]) AS oid`;

/** The range table entries of the other relations that a view reads, by relation. */
function entriesOf(view: Relation, relations: Relations): Map<Relation, TreeNode[]> {
  const entries = new Map<Relation, TreeNode[]>();
  for (const node of walk(view.tree)) {
    const relation = node.has('relid') ? relations.get(node.number('relid')) : undefined;
    // Before PostgreSQL 16, each view has two unused entries for itself.
    if (relation === undefined || relation === view || !node.has('rtekind')) continue;
    entries.set(relation, [...(entries.get(relation) ?? []), node]);
  }
  return entries;
}

/** The view, and the relations that it reads directly or through views. */
export function relationsBelow(view: Relation, relations: Relations): Relation[] {
  const found = new Set([view]);
  for (const relation of found) {
    for (const inner of entriesOf(relation, relations).keys()) found.add(inner);
  }
  return [...found];
}

/** A subquery cannot be sampled, and its whole row takes the names of any column aliases. */
function needsRelation(entry: TreeNode, view: Relation): boolean {
  const isWholeRow = (node: TreeNode): boolean =>
    node.tag === 'VAR' && node.number('varattno') === 0;
  const renamesColumns = entry.has('alias') && entry.node('alias').has('colnames');
  return entry.has('tablesample') || (renamesColumns && [...walk(view.tree)].some(isWholeRow));
}

async function readTexts(catalog: Catalog, oids: readonly number[]): Promise<Map<number, string>> {
  await catalog.query('BEGIN');
  try {
    await catalog.query(PRINT_SETTINGS);
    return new Map(await rowsOf<[number, string]>(catalog, TEXTS, oids));
  } finally {
    await catalog.query('ROLLBACK');
  }
}

/** The connection must not be in a transaction. */
export async function readViewSql(
  catalog: Catalog,
  view: Relation,
  relations: Relations,
): Promise<ViewSql> {
  const replaced = new Set<Relation>();
  const kept = new Set<Relation>();
  const readsStoredRows = (relation: Relation): boolean =>
    relationsBelow(relation, relations).some(({ kind }) => kind === 'm');
  const oids = relationsBelow(view, relations)
    .filter(readsStoredRows)
    .map(({ definedBy }) => definedBy);
  if (oids.length === 0) return { sql: `SELECT * FROM ${quoteRelation(view)}`, replaced, kept };
  const texts = await readTexts(catalog, oids);

  function expanded(outer: Relation, path: readonly Relation[]): string {
    let sql = present(texts.get(outer.definedBy), 'the text of a view').replace(/;$/, '');
    const references = relationReferences(sql);
    const edits = [];
    for (const [inner, entries] of entriesOf(outer, relations)) {
      if (!texts.has(inner.definedBy)) continue;
      const found = references.filter((name) => quoteRelation(name) === quoteRelation(inner));
      const needsName = entries.some((entry) => needsRelation(entry, outer));
      if (found.length !== entries.length || needsName || path.includes(inner)) {
        kept.add(inner);
        continue;
      }
      replaced.add(inner);
      const definition = expanded(inner, [...path, inner]);
      edits.push(...found.map((reference) => ({ ...reference, definition })));
    }
    edits.sort((left, right) => right.start - left.start);
    for (const { start, end, hasAlias, table, definition } of edits) {
      const alias = hasAlias ? '' : ` ${quoteName(table)}`;
      sql = `${sql.slice(0, start)}(${definition})${alias}${sql.slice(end)}`;
    }
    return sql;
  }

  return { sql: expanded(view, [view]), replaced, kept };
}
