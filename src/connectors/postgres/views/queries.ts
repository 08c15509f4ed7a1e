/** Translates a QUERY node into a SELECT whose columns are named c1, c2 and so on. */
import { implicitCast, listCall } from './calls.ts';
import { nullOf } from './constants.ts';
import { inForm, TEXT_FORM } from './decimals.ts';
import { expression } from './expressions.ts';
import { FromClause, selectList } from './from-clause.ts';
import { checkedKey, grouped, layered, type Stage, windowed } from './grouping.ts';
import { nodesOf, type TreeNode, walk } from './node-tree.ts';
import { requireEquality, unify } from './ordering.ts';
import { refuse } from './refusal.ts';
import { attempt, type QueryOptions, type Rows, type Scope } from './scope.ts';
import { orderBy, type SortKey, sortKeyOf, targetOf } from './sorting.ts';
import { elementOf, heldIn, type Value } from './values.ts';

/** By `SetOperation`. */
const SET_OPERATIONS = ['', 'UNION', 'INTERSECT', 'EXCEPT'];
const SELECT_COMMAND = 1;
/** `LimitOption` */
const WITH_TIES = 1;

export function translateQuery(query: TreeNode, outer: Scope, options: QueryOptions = {}): Rows {
  const { translation, owner, expanding, parameters } = outer;
  const ctes = new Map<string, Rows>();
  const from = new FromClause(query);
  const scope: Scope = {
    ...{ translation, owner, expanding, parameters, outer, ctes, clause: '' },
    variable: (node, inner) => from.variable(node, inner),
    readsSortedRows: readsSortedRows(query, outer),
  };
  const translate = (): Rows => {
    if (query.number('commandType') !== SELECT_COMMAND) refuse('a statement that changes data');
    if (query.has('rowMarks')) refuse('FOR UPDATE or FOR SHARE');
    const prefix = withClause(query, scope, ctes);
    const stage = query.has('setOperations')
      ? setStage(query, scope)
      : selectStage(query, scope, from);
    const rows = finished(query, stage, options);
    return { ...rows, sql: prefix + rows.sql };
  };
  const refused = (): Rows => {
    const types = query
      .nodes('targetList')
      .map((target) => translation.typeOf(target.node('expr')));
    return { sql: '', columns: types.map((type) => ({ ...nullOf(type), isRefused: true })) };
  };
  return attempt(scope, translate, refused);
}

/** Whether PostgreSQL may read rows in the order of a subquery, a WITH query or a view. */
function readsSortedRows(query: TreeNode, outer: Scope): boolean {
  const { relations } = outer.translation.definitions;
  const isSorted = (inner: TreeNode): boolean =>
    inner.has('sortClause') || readsSortedRows(inner, outer);
  const hasSortedCte = [...walk(query.list('cteList'))].some((node) => node.has('sortClause'));
  return query.nodes('rtable').some((entry) => {
    if (entry.has('subquery')) return isSorted(entry.node('subquery'));
    if (entry.has('ctename')) return hasSortedCte || outer.readsSortedRows === true;
    // Before PostgreSQL 16, a view lists itself too.
    const view =
      entry.has('relid') && entry.flag('inFromCl')
        ? relations.get(entry.number('relid'))
        : undefined;
    return nodesOf(view?.tree ?? null).some((inner) => inner.has('sortClause'));
  });
}

function withClause(query: TreeNode, scope: Scope, ctes: Map<string, Rows>): string {
  const { translation } = scope;
  const definitions: string[] = [];
  for (const cte of query.nodes('cteList')) {
    if (cte.number('cterefcount') === 0) continue;
    if (cte.has('search_clause') || cte.has('cycle_clause')) refuse('SEARCH or CYCLE');
    const [name, alias] = [cte.text('ctename'), translation.alias()];
    const declare = (columns: readonly Value[]): unknown => ctes.set(name, { sql: alias, columns });
    const body = cte.node('ctequery');
    const rows = cte.flag('cterecursive')
      ? recursion(body, scope, declare)
      : translateQuery(body, scope);
    declare(rows.columns);
    definitions.push(`${alias} AS (${rows.sql})`);
  }
  const isRecursive = query.nodes('cteList').some((cte) => cte.flag('cterecursive'));
  return definitions.length === 0
    ? ''
    : `WITH ${isRecursive ? 'RECURSIVE ' : ''}${definitions.join(', ')} `;
}

/** The scale of a number may grow in each round, so all are held as text. */
function recursion(
  query: TreeNode,
  outer: Scope,
  declare: (columns: readonly Value[]) => void,
): Rows {
  if (query.has('cteList')) refuse('WITH inside a recursive query');
  const scope = { ...outer, outer, ctes: new Map() };
  const operation = query.node('setOperations');

  function side(name: string): Rows {
    const { sql, columns } = setOperand(operation.node(name), query, scope);
    const alias = scope.translation.alias();
    const types = operation.numbers('colTypes').map((oid) => scope.translation.type(oid));
    const held = columnsOf(alias, columns).map((given, place) => {
      const column = implicitCast(given, types[place], scope);
      return column.form ? inForm(column, TEXT_FORM) : { ...column, width: undefined };
    });
    return { sql: `SELECT ${selectList(held)} FROM (${sql}) AS ${alias}`, columns: held };
  }

  const first = side('larg');
  declare(first.columns);
  checkSetKeys(operation, first.columns, scope);
  return {
    ...first,
    sql: `${first.sql} UNION ${operation.flag('all') ? 'ALL ' : ''}${side('rarg').sql}`,
  };
}

function columnsOf(alias: string, columns: readonly Value[]): Value[] {
  return columns.map((column, place) => heldIn(`${alias}.c${place + 1}`, column));
}

function checkSetKeys(
  operation: TreeNode,
  columns: readonly Value[],
  { translation }: Scope,
): void {
  if (!operation.has('groupClauses')) return;
  for (const [place, oid] of operation.numbers('colCollations').entries()) {
    requireEquality(columns[place], translation.definitions.collations.get(oid));
  }
}

function setOperand(node: TreeNode, query: TreeNode, scope: Scope): Rows {
  const { translation } = scope;
  if (node.tag === 'RANGETBLREF')
    return translateQuery(
      query.nodes('rtable')[node.number('rtindex') - 1].node('subquery'),
      scope,
    );
  const sides = [
    setOperand(node.node('larg'), query, scope),
    setOperand(node.node('rarg'), query, scope),
  ];
  const aliases = sides.map(() => translation.alias());
  const given = sides.map(({ columns }, side) => columnsOf(aliases[side], columns));
  const pairs = node.numbers('colTypes').map((oid, place) => {
    const type = translation.type(oid);
    return unify(given.map((columns) => implicitCast(columns[place], type, scope)));
  });
  const columns = pairs.map(([left]) => left);
  checkSetKeys(node, columns, scope);
  const selects = sides.map(
    ({ sql }, side) =>
      `(SELECT ${selectList(pairs.map((pair) => pair[side]))} FROM (${sql}) AS ${aliases[side]})`,
  );
  const operator = `${SET_OPERATIONS[node.number('op')]}${node.flag('all') ? ' ALL' : ''}`;
  return { sql: selects.join(` ${operator} `), columns };
}

/** The columns of the result refer to the leftmost query, but stand for those of the whole operation. */
function setStage(query: TreeNode, scope: Scope): Stage {
  const { sql, columns } = setOperand(query.node('setOperations'), query, scope);
  const alias = scope.translation.alias();
  const variable = (node: TreeNode): Value =>
    columnsOf(alias, columns)[node.number('varattno') - 1];
  return { scope: { ...scope, variable }, from: () => `FROM (${sql}) AS ${alias}` };
}

function selectStage(query: TreeNode, scope: Scope, from: FromClause): Stage {
  const sql = from.sql(scope);
  let stage: Stage = { scope, from: () => sql };
  const isGrouped =
    query.flag('hasAggs') ||
    ['groupClause', 'groupingSets', 'havingQual'].some((name) => query.has(name));
  if (isGrouped) stage = grouped(query, stage, from);
  if (query.flag('hasWindowFuncs')) stage = windowed(query, stage);
  if (!query.flag('hasTargetSRFs')) return stage;
  if (query.flag('hasDistinctOn')) refuse('a set-returning function beside DISTINCT ON');
  return layered(stage, (node, earlier, layer) => {
    const isSet = node.tag === 'FUNCEXPR' && node.flag('funcretset');
    const key = isSet ? earlier.computed?.(node, earlier) : undefined;
    const list = isSet && key === undefined ? listCall(node, earlier, expression) : undefined;
    return list && elementOf(layer.add(`unnest(${list.sql})`), list);
  });
}

function rowCount(query: TreeNode, field: string, scope: Scope): string | undefined {
  if (!query.has(field)) return undefined;
  const { constant } = expression(query.node(field), { ...scope, clause: 'LIMIT' });
  if (constant === null) return undefined;
  return /^\d+$/.test(String(constant))
    ? String(constant)
    : refuse('a LIMIT or OFFSET that is negative or not a constant');
}

/** Computes the columns, and applies DISTINCT, ORDER BY and LIMIT. An order that nothing depends on is dropped. */
function finished(query: TreeNode, stage: Stage, { keepsOrder, isFirstRow }: QueryOptions): Rows {
  const { scope } = stage;
  const { translation } = scope;
  const offset = rowCount(query, 'limitOffset', scope);
  const written = rowCount(query, 'limitCount', scope);
  const limit = isFirstRow && written !== '0' ? '1' : written;
  const isLimited = limit !== undefined || offset !== undefined;
  const isDistinctOn = query.flag('hasDistinctOn');
  const targets = query.nodes('targetList');
  const shown = targets.filter((target) => !target.flag('resjunk'));
  const columns = shown.map((target) => {
    const clause = target.has('resname') ? `column ${target.text('resname')}` : '';
    return expression(target.node('expr'), { ...scope, clause });
  });
  const items: Pick<Value, 'sql'>[] = [...columns];
  const alias = translation.alias();

  function keyOf(clause: TreeNode, inner: Scope): [TreeNode, Value] {
    const target = targetOf(clause, targets);
    const node = target.node('expr');
    return [node, columns[shown.indexOf(target)] ?? expression(node, inner)];
  }

  /** The column in which the outer SELECT finds a key. */
  function selected(sql: string): string {
    if (!items.some((item) => item.sql === sql)) items.push({ sql });
    return `${alias}.c${items.findIndex((item) => item.sql === sql) + 1}`;
  }

  const keyScope = { ...scope, clause: 'DISTINCT' };
  const keys = query.nodes('distinctClause').map((clause) => {
    const [node, value] = keyOf(clause, keyScope);
    return selected(checkedKey(value, node, keyScope).sql);
  });
  const sortScope = { ...scope, clause: 'ORDER BY' };
  const sortKeys = (clauses: readonly TreeNode[]): SortKey[] =>
    clauses.map((clause) => {
      const key = sortKeyOf(clause, ...keyOf(clause, sortScope), sortScope);
      return { ...key, sql: selected(key.sql) };
    });
  const order = isLimited || keepsOrder ? sortKeys(query.nodes('sortClause')) : [];
  // The keys of DISTINCT ON lead ORDER BY, and their own order does not matter.
  const preference = isDistinctOn ? sortKeys(query.nodes('sortClause').slice(keys.length)) : [];
  const distinct = keys.length > 0 && !isDistinctOn ? 'DISTINCT ' : '';
  let sql = `SELECT ${distinct}${selectList(items)} ${stage.from()}`;
  if (!isLimited && !isDistinctOn && order.length === 0) return { sql, columns };

  if (isLimited || isDistinctOn) {
    translation.latitudes.add('order');
    if (order.length + preference.length === 0 && scope.readsSortedRows)
      refuse(
        'LIMIT or DISTINCT ON that takes its order from a subquery; give it an ORDER BY of its own',
      );
  }
  if (isDistinctOn) {
    const window = `PARTITION BY ${keys.join(', ')}${preference.length > 0 ? ` ORDER BY ${orderBy(preference)}` : ''}`;
    sql = `SELECT * FROM (${sql}) AS ${alias} QUALIFY row_number() OVER (${window}) = 1`;
  }
  const kept = keepsOrder ? order : [];
  const outputs = selectList([...columnsOf(alias, columns), ...kept]);
  sql = `SELECT ${outputs} FROM (${sql}) AS ${alias}`;
  if (query.number('limitOption') === WITH_TIES && !isFirstRow) {
    if (offset !== undefined || limit === undefined) refuse('WITH TIES beside OFFSET');
    sql += ` QUALIFY rank() OVER (ORDER BY ${orderBy(order)}) <= ${limit}`;
  } else if (isLimited) {
    if (order.length > 0) sql += ` ORDER BY ${orderBy(order)}`;
    sql += `${limit === undefined ? '' : ` LIMIT ${limit}`}${offset === undefined ? '' : ` OFFSET ${offset}`}`;
  }
  const keptKeys = kept.map(({ direction }, place) => ({
    sql: `c${columns.length + place + 1}`,
    direction,
  }));
  return { sql, columns, order: orderBy(keptKeys) };
}
