/**
 * Translates the calls in a PostgreSQL view into DuckDB's SQL: functions, operators and casts.
 *
 * A built-in is looked up by its *signature*, such as `+(int4,int4)`, in the tables of
 * `signatures/`. The *rule* found there builds the SQL. A user's function that is written in SQL is
 * inlined. Anything else is refused.
 */

import { present } from '../../core/index.ts';
import type { Routine } from '../definition/definitions.ts';
import { nodesOf, TreeNode } from '../definition/node-tree.ts';
import type { PgType } from '../definition/pg-type.ts';
import { nullOf } from './constants.ts';
import { refuse } from './refusal.ts';
import { placeOf, type Rows, type Scope } from './scope.ts';
import { SCALARS, SET_RETURNING } from './signatures/accepted.ts';
import { type Call, CLOCK_AS_VALUE, type Rule, resultOf } from './signatures/rule.ts';
import { BOOLEAN, heldIn, TEXT, type Value } from './values.ts';

export type CallSite = Pick<Call, 'collation' | 'type'> & { readonly scope: Scope };
type Translate = (node: TreeNode, scope: Scope) => Value;

/** The signature of `/` or `%`. */
const DIVISION = /^[/%]\(/;
/** The types that are held like `text`. The group captures the underscore of an array type. */
const TEXT_ALIAS = /^(_?)(?:varchar|unknown)$/;

/** The result type and the collation with which the node's function or operator is called. */
export function callSite(node: TreeNode, scope: Scope): CallSite {
  const { translation } = scope;
  const oid = node.has('inputcollid') ? node.number('inputcollid') : 0;
  // NULLIF and IS DISTINCT FROM call `=`, whatever the type of their own result.
  const callsEquality = ['NULLIFEXPR', 'DISTINCTEXPR'].includes(node.tag);
  const type = callsEquality ? BOOLEAN : translation.typeOf(node);
  return { scope, type, collation: translation.definitions.collations.get(oid) };
}

export function signatureOf(node: TreeNode, { translation }: Scope): string {
  return present(
    translation.definitions.operators.get(node.number('opno')),
    'an operator of a view',
  );
}

export function routineOf(node: TreeNode, { translation }: Scope): Routine {
  const field = present(
    ['funcid', 'aggfnoid', 'winfnoid'].find((name) => node.has(name)),
    'a function',
  );
  return present(translation.definitions.routines.get(node.number(field)), 'a function of a view');
}

function applyRule(
  rule: Rule,
  args: readonly Value[],
  { scope, collation, type }: CallSite,
): Value {
  if (args.some((value) => value.isRefused)) return { ...nullOf(type), isRefused: true };
  const result = resultOf(rule, { args, collation, type, translation: scope.translation });
  if (result.comparison?.hasClock) scope.translation.clockPlace ??= placeOf(scope);
  // now() may only lead into a comparison. As a value, it would change the results all the time.
  const dropsClock = args.some((value) => value.isClock) && !result.isClock && !result.comparison;
  return dropsClock ? refuse(CLOCK_AS_VALUE) : result;
}

/** A hint to append to a refusal, if the same call is accepted with other types. */
function adviceFor(signature: string): string {
  if (SCALARS.has(signature.replaceAll('numeric', 'float8')))
    return '; cast its argument to float8';
  const withJsonb = signature.replace(/json(?!b)/g, 'jsonb');
  return SCALARS.has(withJsonb) || SET_RETURNING.has(withJsonb) ? '; use jsonb' : '';
}

export function applyOperator(signature: string, args: readonly Value[], site: CallSite): Value {
  // PostgreSQL computes constants first, so this fails there even in a branch that no row takes.
  const dividesConstant = DIVISION.test(signature) && typeof args[0].constant === 'string';
  if (dividesConstant && Number(args[1].constant ?? 1) === 0) refuse('a constant divided by zero');
  const rule = SCALARS.get(signature) ?? refuse(`the operator ${signature}${adviceFor(signature)}`);
  return applyRule(rule, args, site);
}

export function operatorCall(node: TreeNode, scope: Scope, args: readonly Value[]): Value {
  return applyOperator(signatureOf(node, scope), args, callSite(node, scope));
}

/**
 * A cast without a function of its own, for which PostgreSQL prints the value and parses the text.
 */
export function castThroughText(node: TreeNode, scope: Scope, value: Value): Value {
  const site = callSite(node, scope);
  const [from, to] = [value.type, site.type].map(({ name, labels }) => {
    if (labels !== undefined) return 'anyenum';
    return name === 'varchar' || name === 'unknown' ? 'text' : name;
  });
  if (from === 'text' && to === 'text') return { ...value, type: site.type };
  if (to === 'bpchar') {
    const toText = SCALARS.get(`${from}::text`) ?? refuse(`the cast from ${from} to char`);
    const text = applyRule(toText, [value], { ...site, type: TEXT });
    return implicitCast(text, site.type, scope);
  }
  const rule =
    SCALARS.get(`${from}::${to}`) ??
    refuse(`the cast from ${value.type.name} to ${site.type.name}`);
  return applyRule(rule, [value], site);
}

/** A cast that has no node in the tree, as for a column of a UNION or the result of a function. */
export function implicitCast(value: Value, type: PgType, scope: Scope): Value {
  const from = value.type.name.replace(TEXT_ALIAS, '$1text');
  const to = type.name.replace(TEXT_ALIAS, '$1text');
  if (value.isRefused) return { ...nullOf(type), isRefused: true };
  if (from === to) return { ...value, type };
  if (from === 'text' && to === 'bpchar') return { sql: `rtrim(${value.sql}, ' ')`, type };
  const rule =
    SCALARS.get(`${to}(${from})`) ?? refuse(`the cast from ${value.type.name} to ${type.name}`);
  return applyRule(rule, [value], { scope, type, collation: undefined });
}

/**
 * The arguments in the order of the parameters, with defaults for those that the call leaves out.
 */
function argumentsOf(node: TreeNode, scope: Scope, operand: Translate): Value[] {
  const { defaults, argumentCount } = routineOf(node, scope);
  const given: TreeNode[] = [];
  for (const [place, child] of node.nodes('args').entries()) {
    if (child.tag === 'NAMEDARGEXPR') given[child.number('argnumber')] = child.node('arg');
    else given[place] = child;
  }
  const defaultNodes = nodesOf(defaults);
  for (const [place, child] of defaultNodes.entries()) {
    given[argumentCount - defaultNodes.length + place] ??= child;
  }
  return given.map((child) => operand(child, scope));
}

/** A call of a function that returns one value. */
export function routineCall(node: TreeNode, scope: Scope, operand: Translate): Value {
  const routine = routineOf(node, scope);
  const args = argumentsOf(node, scope, operand);
  if (node.flag('funcretset'))
    refuse(`the set-returning function ${routine.signature} in this place`);
  if (node.flag('funcvariadic') && routine.signature.endsWith('any)')) refuse('VARIADIC');
  const rule = SCALARS.get(routine.signature);
  if (rule !== undefined) return applyRule(rule, args, callSite(node, scope));
  return inlinedCall(node, args, scope, operand);
}

/** Puts the body of a function that is written in SQL in the place of its call. */
function inlinedCall(
  node: TreeNode,
  args: readonly Value[],
  scope: Scope,
  operand: Translate,
): Value {
  const routine = routineOf(node, scope);
  const { query, inner } = bodyOf(routine, args, scope);
  const targets = query.nodes('targetList').filter((target) => !target.flag('resjunk'));
  const type = scope.translation.typeOf(node);
  if (targets.length !== 1) refuse(`the function ${routine.signature}, which returns a row`);
  const isOneExpression = isPlainSelect(query) && !query.flag('hasTargetSRFs');
  const returned = isOneExpression
    ? operand(targets[0].node('expr'), inner)
    : firstRow(query, inner);
  const result = implicitCast(returned, type, scope);
  // A strict function returns null if any argument is null.
  const nullable = args.filter(({ constant }) => constant === undefined || constant === null);
  if (!routine.isStrict || nullable.length === 0) return result;
  if (result.isClock || args.some((value) => value.isClock)) refuse(CLOCK_AS_VALUE);
  const isGiven = nullable.map(({ sql }) => `${sql} IS NOT NULL`).join(' AND ');
  return heldIn(`CASE WHEN ${isGiven} THEN ${result.sql} END`, result);
}

/** A SELECT without clauses, aggregates, windows or subqueries. */
export function isPlainSelect(query: TreeNode): boolean {
  const clauses = ['rtable', 'cteList', 'havingQual', 'limitCount', 'limitOffset', 'groupingSets'];
  const calls = ['hasAggs', 'hasWindowFuncs', 'hasSubLinks'];
  const hasClause = clauses.some((name) => query.has(name)) || query.node('jointree').has('quals');
  return !hasClause && !calls.some((name) => query.flag(name));
}

function firstRow(query: TreeNode, scope: Scope): Value {
  const rows = scope.translation.query(query, scope, { isFirstRow: true });
  return heldIn(`(${rows.sql})`, rows.columns[0]);
}

/** The only statement of a function, and the scope in which it sees its parameters. */
function bodyOf(
  routine: Routine,
  parameters: readonly Value[],
  scope: Scope,
): { query: TreeNode; inner: Scope } {
  const name = `function ${routine.signature}`;
  if (routine.isBuiltIn) refuse(`the ${name}${adviceFor(routine.signature)}`);
  if (routine.language !== 'sql') refuse(`the ${name}, which is written in ${routine.language}`);
  if (routine.obstacle !== undefined) refuse(`the ${name}, which ${routine.obstacle}`);
  if (routine.hasSettings) refuse(`the ${name}, which has SET`);
  if (scope.expanding.includes(name)) refuse(`the ${name}, which is recursive`);
  const statements =
    routine.tree instanceof TreeNode ? [routine.tree] : nodesOf([routine.tree].flat(2));
  if (statements.length !== 1) refuse(`the ${name}, which has several statements`);
  const { translation, expanding } = scope;
  translation.functions.add(routine.oid);
  if (routine.isSecurityDefiner) translation.runsAs.set(name, routine.owner);
  const inner = {
    translation,
    owner: name,
    clause: '',
    expanding: [...expanding, name],
    parameters,
  };
  return { query: statements[0], inner };
}

/**
 * A built-in function that returns a set, as a list of its rows. Undefined for any other function.
 */
export function listCall(node: TreeNode, scope: Scope, expression: Translate): Value | undefined {
  const rule = SET_RETURNING.get(routineOf(node, scope).signature);
  if (rule === undefined) return undefined;
  const site = callSite(node, scope);
  const type = { name: `_${site.type.name}`, element: site.type };
  return applyRule(rule, argumentsOf(node, scope, expression), { ...site, type });
}

/** Inlines a set-returning function that is written in SQL. */
export function tableCall(node: TreeNode, scope: Scope, expression: Translate): Rows {
  const routine = routineOf(node, scope);
  const args = argumentsOf(node, scope, expression);
  const { query, inner } = bodyOf(routine, args, scope);
  const { sql, columns } = scope.translation.query(query, inner);
  if (!routine.isStrict || args.length === 0) return { sql, columns };
  const isGiven = args.map((value) => `${value.sql} IS NOT NULL`).join(' AND ');
  return {
    sql: `SELECT * FROM (${sql}) AS ${scope.translation.alias()} WHERE ${isGiven}`,
    columns,
  };
}
