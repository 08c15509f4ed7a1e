/** The expressions that a key query can repeat, and their SQL around that of their arguments. */
import type { Routine } from '../definition/definitions.ts';
import type { TreeNode } from '../definition/node-tree.ts';
import { quoteName } from '../session.ts';
import { isPure } from './built-ins.ts';
import type { Facts, Operator } from './facts.ts';
import type { Call } from './formula.ts';
import { operatorSql } from './value-types.ts';

type Template = Omit<Call, 'args'> & { readonly nodes: readonly TreeNode[] };

const TEXT_ARRAY = 1009;

/** A condition of `CASE x WHEN ...` is a comparison whose first argument has a placeholder for x. */
function withTested(node: TreeNode, tested: TreeNode): TreeNode {
  if (node.tag === 'CASETESTEXPR') return tested;
  if (node.has('arg')) return node.with('arg', withTested(node.node('arg'), tested));
  if (!node.has('args')) return node;
  const [first, ...others] = node.nodes('args');
  return node.with('args', [withTested(first, tested), ...others]);
}

/** `CASE WHEN`, whose nodes are each condition and its result, and then the default. */
function caseTemplate(node: TreeNode): Template {
  const conditionOf = (when: TreeNode): TreeNode =>
    node.has('arg') ? withTested(when.node('expr'), node.node('arg')) : when.node('expr');
  const branches = node.nodes('args').map((when) => [conditionOf(when), when.node('result')]);
  function sql(args: readonly string[]): string {
    const whens = branches.map((_, place) => `WHEN ${args[2 * place]} THEN ${args[2 * place + 1]}`);
    return `CASE ${whens.join(' ')} ELSE ${args.at(-1)} END`;
  }
  return { nodes: [...branches.flat(), node.node('defresult')], sql };
}

function syntaxTemplate(node: TreeNode): Template | null {
  const named = (name: string): Template => ({
    nodes: node.nodes('args'),
    sql: (args) => `${name}(${args.join(', ')})`,
  });
  if (node.tag === 'COALESCEEXPR') return named('COALESCE');
  if (node.tag === 'MINMAXEXPR') return named(node.number('op') === 0 ? 'GREATEST' : 'LEAST');
  if (node.tag === 'CASEEXPR') return caseTemplate(node);
  if (node.tag === 'ARRAYEXPR' && node.has('elements')) {
    return { nodes: node.nodes('elements'), sql: (args) => `ARRAY[${args.join(', ')}]` };
  }
  // A `varchar` is compared with the list of an IN as `text`.
  if (
    node.tag === 'ARRAYCOERCEEXPR' &&
    node.number('resulttype') === TEXT_ARRAY &&
    node.node('elemexpr').tag === 'RELABELTYPE'
  ) {
    return { nodes: [node.node('arg')], sql: ([arg]) => `${arg}::text[]` };
  }
  if (node.tag === 'NULLTEST') {
    const test = node.number('nulltesttype') === 0 ? 'IS NULL' : 'IS NOT NULL';
    return { nodes: [node.node('arg')], sql: ([arg]) => `${arg} ${test}` };
  }
  if (node.tag !== 'BOOLEXPR') return null;
  const word = node.text('boolop').toUpperCase();
  if (word === 'NOT') return named(word);
  return { nodes: node.nodes('args'), sql: (args) => args.join(` ${word} `) };
}

function operatorTemplate(
  node: TreeNode,
  operator: Operator,
  { isStrict }: Routine,
): Template | null {
  const nodes = node.nodes('args');
  const name = operatorSql(operator);
  if (node.tag === 'SCALARARRAYOPEXPR') {
    const quantifier = node.flag('useOr') ? 'ANY' : 'ALL';
    return { nodes, sql: ([value, array]) => `${value} ${name} ${quantifier} (${array})` };
  }
  // NULLIF cannot name the schema of its operator.
  if (node.tag === 'NULLIFEXPR' && operator.schema === 'pg_catalog') {
    return { nodes, sql: (args) => `NULLIF(${args.join(', ')})` };
  }
  if (node.tag !== 'OPEXPR' || node.flag('opretset')) return null;
  return { nodes, isStrict, sql: (args) => [...args.slice(0, -1), name, args.at(-1)].join(' ') };
}

function functionTemplate(node: TreeNode, { schema, name, isStrict }: Routine): Template | null {
  if (node.flag('funcretset') || node.flag('funcvariadic')) return null;
  const qualified = `${quoteName(schema)}.${quoteName(name)}`;
  return { nodes: node.nodes('args'), isStrict, sql: (args) => `${qualified}(${args.join(', ')})` };
}

/** Null unless the node is a pure function of its arguments that we can write. */
export function templateOf(node: TreeNode, { operators, routines }: Facts): Template | null {
  const operator = node.has('opno') ? operators.get(node.number('opno')) : undefined;
  if (operator === undefined && node.tag !== 'FUNCEXPR') return syntaxTemplate(node);
  const routine = routines.get(operator?.routine ?? node.number('funcid'));
  if (routine === undefined || !isPure(routine)) return null;
  const template = operator
    ? operatorTemplate(node, operator, routine)
    : functionTemplate(node, routine);
  return template && { ...template, isStable: routine.volatility !== 'i' };
}
