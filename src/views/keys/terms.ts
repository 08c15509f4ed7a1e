/**
 * Turns expressions into terms, which a key query can compute. Equal expressions become the same
 * term. Any other expression, such as an aggregate or a subquery, becomes null.
 */
import { COLLATION_FIELD, TYPE_FIELDS } from '../definition/definitions.ts';
import type { TreeNode } from '../definition/node-tree.ts';
import { quoteName } from '../session.ts';
import { BOOLEAN, type Facts, type TypeFacts } from './facts.ts';
import type { Call, Term } from './formula.ts';
import { literalOf } from './literals.ts';
import { templateOf } from './templates.ts';
import { areInterchangeable, isOneOf, typeSql } from './value-types.ts';

/** Gives the term of a VAR or PARAM node. */
export type Resolver = (node: TreeNode) => Term | null;

/** The `typcategory` of pseudo-types and of `unknown`, to which nothing can be cast. */
const UNNAMED_CATEGORIES = ['P', 'X'];

export class Terms {
  readonly #facts: Facts;
  readonly #calls = new Map<string, Term>();
  #count = 0;

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  variable(type: TypeFacts, origin: Pick<Term, 'owner' | 'column'> = {}): Term {
    this.#count += 1;
    return { id: this.#count, type, isConstant: false, callers: [], ...origin };
  }

  nullOf(type: TypeFacts): Term {
    return this.#call(type, { args: [], isNull: true, sql: () => `NULL::${typeSql(type)}` });
  }

  cast(term: Term, type: TypeFacts, from = term.type): Term {
    if (areInterchangeable(from, type)) return term;
    const sql = ([arg]: readonly string[]): string => `${arg}::${typeSql(from)}::${typeSql(type)}`;
    const isStable = [from, type].some(({ category }) => !['N', 'S', 'U'].includes(category));
    return this.#call(type, { args: [term], isStrict: true, isStable, sql });
  }

  isDeterministic(collation: number): boolean {
    return this.#facts.collations.get(collation)?.isDeterministic !== false;
  }

  /** Null if no term can stand for the node, because of its type or one of its collations. */
  typeOf(node: TreeNode): TypeFacts | null {
    for (const name of node.fields.keys()) {
      if (COLLATION_FIELD.test(name) && !this.isDeterministic(node.number(name))) return null;
    }
    if (node.tag === 'COLLATEEXPR') return this.typeOf(node.node('arg'));
    const field = TYPE_FIELDS.find((name) => node.has(name));
    const type = this.#facts.types.get(field === undefined ? BOOLEAN : node.number(field));
    return type === undefined || UNNAMED_CATEGORIES.includes(type.category) ? null : type;
  }

  of(node: TreeNode, resolve: Resolver): Term | null {
    const type = this.typeOf(node);
    if (type === null) return null;
    if (node.tag === 'VAR' || node.tag === 'PARAM') return resolve(node);
    if (node.tag === 'CONST') return this.#constant(node, type);
    if (['RELABELTYPE', 'COERCEVIAIO', 'COERCETODOMAIN', 'COLLATEEXPR'].includes(node.tag)) {
      const term = this.of(node.node('arg'), resolve);
      const from = this.typeOf(node.node('arg'));
      return term && from && this.cast(term, type, from);
    }
    const template = templateOf(node, this.#facts);
    if (template === null) return null;
    const args = template.nodes.flatMap((arg) => this.of(arg, resolve) ?? []);
    if (args.length < template.nodes.length) return null;
    if (this.#isIntegerCast(node)) return args[0];
    const suffixes = template.nodes.map((arg) => this.#argumentSuffix(arg, node));
    const sql = (values: readonly string[]): string =>
      `(${template.sql(values.map((value, place) => value + suffixes[place]))})`;
    return this.#call(type, { ...template, args, sql });
  }

  #isIntegerCast(node: TreeNode): boolean {
    const routine = node.has('funcid')
      ? this.#facts.routines.get(node.number('funcid'))
      : undefined;
    return /^int[248]\(int[248]\)$/.test(routine?.signature ?? '');
  }

  /** An argument's value may come from an equal column that has another type or collation. */
  #argumentSuffix(arg: TreeNode, call: TreeNode): string {
    const type = this.typeOf(arg);
    if (type === null) return '';
    const { collations } = this.#facts;
    const isCollated =
      collations.size > 1 &&
      call.has('inputcollid') &&
      (type.category === 'S' || isOneOf(type, ['_text', '_varchar']));
    const collation = isCollated && collations.get(call.number('inputcollid'));
    return `::${typeSql(type)}${collation ? ` COLLATE ${collation.sql}` : ''}`;
  }

  #constant(node: TreeNode, type: TypeFacts): Term | null {
    const bytes = node.fields.get('constvalue');
    if (!Buffer.isBuffer(bytes)) return this.nullOf(type);
    const literal = this.#facts.hasReadableConstants ? literalOf(bytes, type) : null;
    if (literal === null) return null;
    return this.#call(type, { args: [], sql: () => `${literal}::${typeSql(type)}` });
  }

  #call(type: TypeFacts, call: Call): Term {
    const text = call.sql(call.args.map(({ id }) => `$${id}`));
    const known = this.#calls.get(text);
    if (known !== undefined) return known;
    const varying = call.args.filter(({ isConstant }) => !isConstant);
    const owners = new Set(varying.map(({ owner }) => owner));
    const owner = owners.size === 1 ? varying[0].owner : undefined;
    const term = { ...this.variable(type, { owner }), call, isConstant: varying.length === 0 };
    for (const arg of new Set(varying)) arg.callers.push(term);
    this.#calls.set(text, term);
    return term;
  }
}

/** A constant, or a term that has an owner, whose columns get the `prefix`. */
export function termSql({ call, column = '' }: Term, prefix = ''): string {
  return call ? call.sql(call.args.map((arg) => termSql(arg, prefix))) : prefix + quoteName(column);
}
