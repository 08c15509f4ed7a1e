/**
 * Translates an expression of a PostgreSQL view into DuckDB's SQL. `RULES` has a function for each
 * kind of node in the stored tree; the tags and fields are those of PostgreSQL's `primnodes.h`.
 *
 * Every result can be an operand without further parentheses. An unsupported expression is recorded
 * as a problem and replaced by a null, so that the rest of the view is still checked.
 */
import { present } from '../../core/index.ts';
import type { TreeNode } from '../definition/node-tree.ts';
import {
  applyOperator,
  castThroughText,
  implicitCast,
  operatorCall,
  routineCall,
} from './calls.ts';
import { constantOf, nullOf } from './constants.ts';
import { decodeDatum } from './datums.ts';
import { extreme, listOf, unify } from './ordering.ts';
import { refuse } from './refusal.ts';
import { attempt, type Scope, scopeAbove } from './scope.ts';
import { jsonbSubscript } from './signatures/jsonb.ts';
import { CLOCK_AS_VALUE } from './signatures/rule.ts';
import { inZone } from './signatures/times.ts';
import { arrayComparison, sublink } from './subqueries.ts';
import { BOOLEAN, elementOf, fill, heldIn, mapList, type Value } from './values.ts';

type Translate = (node: TreeNode, scope: Scope) => Value;

/** Indexed by `BoolTestType`. */
const BOOLEAN_TESTS = ['TRUE', 'NOT TRUE', 'FALSE', 'NOT FALSE', 'NULL', 'NOT NULL'];
// The values of `SQLValueFunctionOp`.
const CURRENT_DATE = 0;
const CURRENT_TIMESTAMP = 3;
const LOCALTIMESTAMP = 7;
// The values of `ParamKind`.
const FUNCTION_ARGUMENT = 0;
const SUBQUERY_COLUMN = 2;
/** What a refusal calls the nodes that have no rule. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  COERCETODOMAIN: 'a cast to a domain',
  FIELDSELECT: 'a field of a composite value',
  ROWEXPR: 'a row as a value',
  XMLEXPR: 'XML',
  AGGREF: 'an aggregate of an outer query',
};

const RULES: Readonly<Record<string, Translate>> = {
  VAR: variable,
  CONST: constant,
  PARAM: parameter,
  FUNCEXPR: (node, scope) => routineCall(node, scope, operand),
  OPEXPR: (node, scope) => operatorCall(node, scope, operands(node, scope)),
  DISTINCTEXPR: isDistinct,
  NULLIFEXPR: nullIf,
  SCALARARRAYOPEXPR: (node, scope) => arrayComparison(node, scope, values(node, scope)),
  ROWCOMPAREEXPR: rowComparison,
  BOOLEXPR: connective,
  SUBLINK: (node, scope) => sublink(node, scope, expression),
  RELABELTYPE: relabel,
  COERCEVIAIO: (node, scope) => castThroughText(node, scope, argument(node, scope)),
  ARRAYCOERCEEXPR: arrayCast,
  COLLATEEXPR: argument,
  CASEEXPR: caseOf,
  CASETESTEXPR: (_, scope) => present(scope.tested, 'the operand of CASE'),
  ARRAYEXPR: array,
  SUBSCRIPTINGREF: subscript,
  COALESCEEXPR: coalesce,
  MINMAXEXPR: greatestOrLeast,
  SQLVALUEFUNCTION: currentTime,
  NULLTEST: nullTest,
  BOOLEANTEST: (node, scope) =>
    condition(`${argument(node, scope).sql} IS ${BOOLEAN_TESTS[node.number('booltesttype')]}`),
};

/** Translates an operand of a call. It may be the current time, which a comparison can use. */
export function operand(node: TreeNode, scope: Scope): Value {
  const translate = (): Value => {
    const computed = scope.computed?.(node, scope);
    if (computed !== undefined) return computed;
    const rule = RULES[node.tag] ?? refuse(UNSUPPORTED[node.tag] ?? `the expression ${node.tag}`);
    return rule(node, scope);
  };
  return attempt(scope, translate, () => standIn(node, scope));
}

/** Translates an expression in any other place, where the current time is refused. */
export function expression(node: TreeNode, scope: Scope): Value {
  const value = operand(node, scope);
  const checked = (): Value => (value.isClock ? refuse(CLOCK_AS_VALUE) : value);
  return attempt(scope, checked, () => standIn(node, scope));
}

function standIn(node: TreeNode, { translation }: Scope): Value {
  return { ...nullOf(translation.typeOf(node)), isRefused: true };
}

function operands(node: TreeNode, scope: Scope): Value[] {
  return node.nodes('args').map((child) => operand(child, scope));
}

function values(node: TreeNode, scope: Scope, field = 'args'): Value[] {
  return node.nodes(field).map((child) => expression(child, scope));
}

function argument(node: TreeNode, scope: Scope): Value {
  return expression(node.node('arg'), scope);
}

function condition(sql: string): Value {
  return { sql: `(${sql})`, type: BOOLEAN };
}

/** A column. `varlevelsup` says how many queries further out its table is. */
function variable(node: TreeNode, scope: Scope): Value {
  const level = scopeAbove(scope, node.number('varlevelsup'));
  if (node.number('varattno') === 0) refuse('a whole row as a value');
  if (node.number('varattno') < 0) refuse('a system column');
  if (level === scope) return present(scope.variable, 'the tables of a query')(node, scope);
  return operand(node.with('varlevelsup', '0'), level);
}

function constant(node: TreeNode, { translation }: Scope): Value {
  const bytes = node.fields.get('constvalue');
  const type = translation.typeOf(node);
  return constantOf(Buffer.isBuffer(bytes) ? decodeDatum(bytes, type) : null, type);
}

function parameter(node: TreeNode, scope: Scope): Value {
  const kind = node.number('paramkind');
  let given: readonly Value[] | undefined;
  if (kind === FUNCTION_ARGUMENT) given = scope.parameters;
  if (kind === SUBQUERY_COLUMN) given = scope.subqueryColumns;
  return given?.[node.number('paramid') - 1] ?? refuse('this kind of parameter');
}

function isDistinct(node: TreeNode, scope: Scope): Value {
  const [left, right] = values(node, scope);
  const isEqual = operatorCall(node, scope, [left, right]).sql;
  return condition(`NOT coalesce(${isEqual}, ${left.sql} IS NULL AND ${right.sql} IS NULL)`);
}

function nullIf(node: TreeNode, scope: Scope): Value {
  const [left, right] = values(node, scope);
  const isEqual = operatorCall(node, scope, [left, right]).sql;
  return heldIn(`CASE WHEN ${isEqual} THEN NULL ELSE ${left.sql} END`, left);
}

/** `(a, b) < (c, d)`: the first pair that is not equal decides. */
function rowComparison(node: TreeNode, scope: Scope): Value {
  const lefts = values(node, scope, 'largs');
  const rights = values(node, scope, 'rargs');
  const { operators, collations } = scope.translation.definitions;
  // Start with the last pair, and wrap a CASE around it for each earlier one.
  let sql = '';
  for (const [place, oid] of [...node.numbers('opnos').entries()].reverse()) {
    const signature = present(operators.get(oid), 'an operator of a view');
    const collation = collations.get(node.numbers('inputcollids')[place]);
    const compare = (name: string): string =>
      applyOperator(name, [lefts[place], rights[place]], { scope, collation, type: BOOLEAN }).sql;
    if (sql === '') {
      sql = compare(signature);
      continue;
    }
    const isEqual = compare(signature.replace(/^[<>]=?/, '='));
    sql = `CASE WHEN ${isEqual} THEN ${sql} ELSE ${compare(signature)} END`;
  }
  return condition(sql);
}

function connective(node: TreeNode, scope: Scope): Value {
  const parts = values(node, scope).map(({ sql }) => sql);
  const word = node.text('boolop').toUpperCase();
  return condition(word === 'NOT' ? `NOT ${parts[0]}` : parts.join(` ${word} `));
}

/** A cast between types with the same bytes, or from a domain. */
function relabel(node: TreeNode, scope: Scope): Value {
  const value = operand(node.node('arg'), scope);
  const type = scope.translation.typeOf(node);
  if (value.type.name === type.name || value.isRefused) return { ...value, type };
  const isFromText = ['text', 'varchar'].includes(value.type.name);
  const isToText = ['text', 'varchar', 'bpchar'].includes(type.name);
  if (!isFromText || !isToText) refuse(`the cast from ${value.type.name} to ${type.name}`);
  return implicitCast(value, type, scope);
}

function arrayCast(node: TreeNode, scope: Scope): Value {
  const list = argument(node, scope);
  const type = scope.translation.typeOf(node);
  const cast = (tested: Value): Value => expression(node.node('elemexpr'), { ...scope, tested });
  if (list.elements) return listOf(list.elements.map(cast), type);
  const sql = mapList(list.sql, (item) => cast(elementOf(item, list)).sql);
  // Casting a sample shows how the elements are held afterwards.
  const sample = cast(elementOf('NULL', list));
  return heldIn(sql, { ...sample, type });
}

function caseOf(node: TreeNode, scope: Scope): Value {
  const inner = node.has('arg') ? { ...scope, tested: argument(node, scope) } : scope;
  const branches = node.nodes('args');
  const resultNodes = [node.node('defresult'), ...branches.map((branch) => branch.node('result'))];
  const [otherwise, ...results] = unify(resultNodes.map((result) => expression(result, scope)));
  const tests = branches.map((branch) => expression(branch.node('expr'), inner).sql);
  const whens = tests.map((test, place) => `WHEN ${test} THEN ${results[place].sql}`);
  return heldIn(`CASE ${whens.join(' ')} ELSE ${otherwise.sql} END`, otherwise);
}

function array(node: TreeNode, scope: Scope): Value {
  if (node.flag('multidims')) refuse('an array with several dimensions');
  return listOf(values(node, scope, 'elements'), scope.translation.typeOf(node));
}

/**
 * `list[i]` or `list[i:j]`. The indexes are clamped, as DuckDB counts negative ones from the end.
 */
function subscript(node: TreeNode, scope: Scope): Value {
  const list = expression(node.node('refexpr'), scope);
  if (list.type.name === 'jsonb')
    return jsonbSubscript(list, values(node, scope, 'refupperindexpr'));
  if (!list.type.element) refuse(`a subscript of the type ${list.type.name}`);
  if (node.list('refupperindexpr').length > 1) refuse('an array with several dimensions');
  const [upper] = values(node, scope, 'refupperindexpr');
  if (!node.has('reflowerindexpr'))
    return elementOf(`list_extract(${list.sql}, greatest(${upper.sql}, 0))`, list);
  const [lower] = values(node, scope, 'reflowerindexpr');
  const slice =
    'CASE WHEN $2 IS NOT NULL AND $3 IS NOT NULL THEN $1[greatest($2, 1):greatest($3, 0)] END';
  const first = lower?.sql ?? '1';
  const last = upper?.sql ?? '2147483647';
  return heldIn(fill(slice, [`(${list.sql})`, first, last]), list);
}

function coalesce(node: TreeNode, scope: Scope): Value {
  const choices = unify(values(node, scope));
  return heldIn(`coalesce(${choices.map(({ sql }) => sql).join(', ')})`, choices[0]);
}

function greatestOrLeast(node: TreeNode, scope: Scope): Value {
  const choices = unify(values(node, scope));
  const collation = scope.translation.definitions.collations.get(node.number('inputcollid'));
  const name = node.number('op') === 0 ? 'greatest' : 'least';
  const sql = extreme(choices, collation, (keys) => `${name}(${keys.join(', ')})`);
  return heldIn(sql, choices[0]);
}

function currentTime(node: TreeNode, { translation }: Scope): Value {
  const kind = node.number('op');
  const type = translation.typeOf(node);
  if (kind === CURRENT_TIMESTAMP) return { sql: 'now()', type, isClock: true };
  if (kind !== CURRENT_DATE && kind !== LOCALTIMESTAMP) {
    if (type.name === 'name') refuse('the current user, schema or database');
    refuse('this form of the current time');
  }
  const local = inZone('now()', translation.timeZone());
  return { sql: kind === CURRENT_DATE ? `${local}::DATE` : local, type, isClock: true };
}

function nullTest(node: TreeNode, scope: Scope): Value {
  if (node.flag('argisrow')) refuse('IS NULL on a row');
  const not = node.number('nulltesttype') === 0 ? '' : 'NOT ';
  return condition(`${argument(node, scope).sql} IS ${not}NULL`);
}
