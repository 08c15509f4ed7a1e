/** Translates an expression of a bound query. Every result can be an operand without further parentheses. */
import { present } from '../../../core/index.ts';
import {
  applyOperator,
  castThroughText,
  implicitCast,
  operatorCall,
  routineCall,
} from './calls.ts';
import { constantOf, nullOf } from './constants.ts';
import { decodeDatum } from './datums.ts';
import type { TreeNode } from './node-tree.ts';
import { extreme, listOf, unify } from './ordering.ts';
import { refuse } from './refusal.ts';
import { attempt, type Scope, scopeAbove } from './scope.ts';
import { jsonbSubscript } from './signatures/jsonb.ts';
import { CLOCK_AS_VALUE } from './signatures/rule.ts';
import { inZone } from './signatures/times.ts';
import { arrayComparison, sublink } from './subqueries.ts';
import { BOOLEAN, elementOf, fill, heldIn, mapList, type Value } from './values.ts';

type Translate = (node: TreeNode, scope: Scope) => Value;

const BOOLEAN_TESTS = ['TRUE', 'NOT TRUE', 'FALSE', 'NOT FALSE', 'NULL', 'NOT NULL'];
/** By `SQLValueFunctionOp`. */
const [CURRENT_DATE, CURRENT_TIMESTAMP, LOCALTIMESTAMP] = [0, 3, 7];
const NAMES: Readonly<Record<string, string>> = {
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

/** An operand of a call, which may be the current time. */
export function operand(node: TreeNode, scope: Scope): Value {
  const translate = (): Value => {
    const computed = scope.computed?.(node, scope);
    if (computed !== undefined) return computed;
    const rule = RULES[node.tag] ?? refuse(NAMES[node.tag] ?? `the expression ${node.tag}`);
    return rule(node, scope);
  };
  return attempt(scope, translate, () => standIn(node, scope));
}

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

function variable(node: TreeNode, scope: Scope): Value {
  const level = scopeAbove(scope, node.number('varlevelsup'));
  if (node.number('varattno') === 0) refuse('a whole row as a value');
  if (node.number('varattno') < 0) refuse('a system column');
  if (level === scope) return present(scope.variable, 'the tables of a query')(node, scope);
  return operand(node.with('varlevelsup', '0'), level);
}

function constant(node: TreeNode, { translation }: Scope): Value {
  const [bytes, type] = [node.fields.get('constvalue'), translation.typeOf(node)];
  return constantOf(Buffer.isBuffer(bytes) ? decodeDatum(bytes, type) : null, type);
}

function parameter(node: TreeNode, scope: Scope): Value {
  const given = [scope.parameters, undefined, scope.subqueryColumns][node.number('paramkind')];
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
  const [lefts, rights] = [values(node, scope, 'largs'), values(node, scope, 'rargs')];
  const { operators, collations } = scope.translation.definitions;
  let sql = '';
  for (const [place, oid] of [...node.numbers('opnos').entries()].reverse()) {
    const signature = present(operators.get(oid), 'an operator of a view');
    const collation = collations.get(node.numbers('inputcollids')[place]);
    const compare = (name: string): string =>
      applyOperator(name, [lefts[place], rights[place]], { scope, collation, type: BOOLEAN }).sql;
    const isEqual = sql && compare(signature.replace(/^[<>]=?/, '='));
    sql = sql
      ? `CASE WHEN ${isEqual} THEN ${sql} ELSE ${compare(signature)} END`
      : compare(signature);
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
  const [value, type] = [operand(node.node('arg'), scope), scope.translation.typeOf(node)];
  if (value.type.name === type.name || value.isRefused) return { ...value, type };
  if (
    !['text', 'varchar'].includes(value.type.name) ||
    !/^(?:text|varchar|bpchar)$/.test(type.name)
  )
    refuse(`the cast from ${value.type.name} to ${type.name}`);
  return implicitCast(value, type, scope);
}

function arrayCast(node: TreeNode, scope: Scope): Value {
  const [list, type] = [argument(node, scope), scope.translation.typeOf(node)];
  const cast = (tested: Value): Value => expression(node.node('elemexpr'), { ...scope, tested });
  if (list.elements) return listOf(list.elements.map(cast), type);
  const sql = mapList(list.sql, (item) => cast(elementOf(item, list)).sql);
  return heldIn(sql, { ...cast(elementOf('NULL', list)), type });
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

/** DuckDB would count a negative index from the end. */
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
  return heldIn(
    fill(slice, [`(${list.sql})`, lower?.sql ?? '1', upper?.sql ?? '2147483647']),
    list,
  );
}

function coalesce(node: TreeNode, scope: Scope): Value {
  const choices = unify(values(node, scope));
  return heldIn(`coalesce(${choices.map(({ sql }) => sql).join(', ')})`, choices[0]);
}

function greatestOrLeast(node: TreeNode, scope: Scope): Value {
  const choices = unify(values(node, scope));
  const collation = scope.translation.definitions.collations.get(node.number('inputcollid'));
  const name = node.number('op') === 0 ? 'greatest' : 'least';
  return heldIn(
    extreme(choices, collation, (keys) => `${name}(${keys.join(', ')})`),
    choices[0],
  );
}

function currentTime(node: TreeNode, { translation }: Scope): Value {
  const [kind, type] = [node.number('op'), translation.typeOf(node)];
  if (kind === CURRENT_TIMESTAMP) return { sql: 'now()', type, isClock: true };
  if (kind !== CURRENT_DATE && kind !== LOCALTIMESTAMP)
    refuse(
      type.name === 'name'
        ? 'the current user, schema or database'
        : 'this form of the current time',
    );
  const local = inZone('now()', translation.timeZone());
  return { sql: kind === CURRENT_DATE ? `${local}::DATE` : local, type, isClock: true };
}

function nullTest(node: TreeNode, scope: Scope): Value {
  if (node.flag('argisrow')) refuse('IS NULL on a row');
  const not = node.number('nulltesttype') === 0 ? '' : 'NOT ';
  return condition(`${argument(node, scope).sql} IS ${not}NULL`);
}
