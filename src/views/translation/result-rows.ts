/**
 * Finishes the translation of a query in a PostgreSQL view: its columns, DISTINCT, ORDER BY and
 * LIMIT. An order that nothing depends on is dropped. Otherwise an inner SELECT computes the sort
 * keys as further columns. In outline, the first query becomes the second:
 *
 *     SELECT name FROM t ORDER BY price LIMIT 3
 *     SELECT c1 FROM (SELECT name AS c1, price AS c2 FROM t) ORDER BY c2 LIMIT 3
 */

import type { TreeNode } from '../definition/node-tree.ts';
import { checkedKey } from './aggregate-calls.ts';
import { expression } from './expressions.ts';
import { columnsOf, selectList } from './from-clause.ts';
import { refuse } from './refusal.ts';
import type { QueryOptions, Rows, Scope } from './scope.ts';
import { orderBy, type SortKey, sortKeyOf, targetOf } from './sorting.ts';
import type { Stage } from './stages.ts';
import type { Value } from './values.ts';

/** A value of PostgreSQL's `LimitOption`. */
const WITH_TIES = 1;

interface Limits {
  readonly limit: string | undefined;
  readonly offset: string | undefined;
  readonly keepsTies: boolean;
}

/** The SELECT that computes the columns, and after them the keys that an outer SELECT needs. */
class Selection {
  readonly columns: readonly Value[];
  readonly alias: string;
  readonly items: Pick<Value, 'sql'>[];
  readonly #targets: readonly TreeNode[];
  readonly #shown: readonly TreeNode[];
  readonly #scope: Scope;

  constructor(query: TreeNode, scope: Scope) {
    this.#scope = scope;
    this.#targets = query.nodes('targetList');
    // A junk target is only a key, and no column of the result.
    this.#shown = this.#targets.filter((target) => !target.flag('resjunk'));
    this.columns = this.#shown.map((target) => {
      const clause = target.has('resname') ? `column ${target.text('resname')}` : '';
      return expression(target.node('expr'), { ...scope, clause });
    });
    this.items = [...this.columns];
    this.alias = scope.translation.alias();
  }

  distinctKeys(clauses: readonly TreeNode[]): string[] {
    const scope = { ...this.#scope, clause: 'DISTINCT' };
    return clauses.map((clause) => {
      const { node, value } = this.#keyOf(clause, scope);
      return this.#selected(checkedKey(value, node, scope).sql);
    });
  }

  sortKeys(clauses: readonly TreeNode[]): SortKey[] {
    const scope = { ...this.#scope, clause: 'ORDER BY' };
    return clauses.map((clause) => {
      const { node, value } = this.#keyOf(clause, scope);
      const key = sortKeyOf(clause, node, value, scope);
      return { ...key, sql: this.#selected(key.sql) };
    });
  }

  #keyOf(clause: TreeNode, scope: Scope): { node: TreeNode; value: Value } {
    const target = targetOf(clause, this.#targets);
    const node = target.node('expr');
    const column = this.columns[this.#shown.indexOf(target)];
    return { node, value: column ?? expression(node, scope) };
  }

  /** The column in which the outer SELECT finds a key. */
  #selected(sql: string): string {
    if (!this.items.some((item) => item.sql === sql)) this.items.push({ sql });
    return `${this.alias}.c${this.items.findIndex((item) => item.sql === sql) + 1}`;
  }
}

function rowCount(query: TreeNode, field: string, scope: Scope): string | undefined {
  if (!query.has(field)) return undefined;
  const { constant } = expression(query.node(field), { ...scope, clause: 'LIMIT' });
  if (constant === null) return undefined;
  return /^\d+$/.test(String(constant))
    ? String(constant)
    : refuse('a LIMIT or OFFSET that is negative or not a constant');
}

function limitsOf(query: TreeNode, scope: Scope, isFirstRow = false): Limits {
  const offset = rowCount(query, 'limitOffset', scope);
  const written = rowCount(query, 'limitCount', scope);
  const limit = isFirstRow && written !== '0' ? '1' : written;
  return { limit, offset, keepsTies: query.number('limitOption') === WITH_TIES && !isFirstRow };
}

function limitClause({ limit, offset, keepsTies }: Limits, order: readonly SortKey[]): string {
  if (keepsTies) {
    if (offset !== undefined || limit === undefined) refuse('WITH TIES beside OFFSET');
    return ` QUALIFY rank() OVER (ORDER BY ${orderBy(order)}) <= ${limit}`;
  }
  let clause = order.length > 0 ? ` ORDER BY ${orderBy(order)}` : '';
  if (limit !== undefined) clause += ` LIMIT ${limit}`;
  if (offset !== undefined) clause += ` OFFSET ${offset}`;
  return clause;
}

/** The whole SELECT, given the `stage` that has everything from FROM on. */
export function finished(query: TreeNode, stage: Stage, options: QueryOptions): Rows {
  const { scope } = stage;
  const limits = limitsOf(query, scope, options.isFirstRow);
  const isLimited = limits.limit !== undefined || limits.offset !== undefined;
  const isDistinctOn = query.flag('hasDistinctOn');
  const selection = new Selection(query, scope);
  const { columns, alias } = selection;
  const keys = selection.distinctKeys(query.nodes('distinctClause'));
  const sortClauses = query.nodes('sortClause');
  const order = isLimited || options.keepsOrder ? selection.sortKeys(sortClauses) : [];
  // The keys of DISTINCT ON lead ORDER BY, and their own order does not matter.
  const preference = isDistinctOn ? selection.sortKeys(sortClauses.slice(keys.length)) : [];
  const distinct = keys.length > 0 && !isDistinctOn ? 'DISTINCT ' : '';
  let sql = `SELECT ${distinct}${selectList(selection.items)} ${stage.from()}`;
  if (!isLimited && !isDistinctOn && order.length === 0) return { sql, columns };

  if (isLimited || isDistinctOn) {
    // Among rows that tie, PostgreSQL may choose other ones.
    scope.translation.latitudes.add('order');
    if (order.length + preference.length === 0 && scope.readsSortedRows)
      refuse(
        'LIMIT or DISTINCT ON that takes its order from a subquery; give it an ORDER BY of its own',
      );
  }
  if (isDistinctOn) {
    const preferred = preference.length > 0 ? ` ORDER BY ${orderBy(preference)}` : '';
    const window = `PARTITION BY ${keys.join(', ')}${preferred}`;
    sql = `SELECT * FROM (${sql}) AS ${alias} QUALIFY row_number() OVER (${window}) = 1`;
  }
  // A caller that needs the order gets the sort keys as further columns.
  const kept = options.keepsOrder ? order : [];
  sql = `SELECT ${selectList([...columnsOf(alias, columns), ...kept])} FROM (${sql}) AS ${alias}`;
  if (isLimited) sql += limitClause(limits, order);
  const keptKeys = kept.map(({ direction }, place) => ({
    sql: `c${columns.length + place + 1}`,
    direction,
  }));
  return { sql, columns, order: orderBy(keptKeys) };
}
