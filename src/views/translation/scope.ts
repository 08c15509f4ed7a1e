/**
 * The state that is passed around while a PostgreSQL view is translated into DuckDB's SQL. One
 * `Translation` collects what the whole view reads and why it may be refused. Each query or
 * subquery has a `Scope`, which says what its expressions can refer to.
 */

import { present } from '../../core/index.ts';
import {
  COLLATION_FIELD,
  type Collation,
  type Definitions,
  type Relation,
  TYPE_FIELDS,
} from '../definition/definitions.ts';
import type { TreeNode } from '../definition/node-tree.ts';
import type { PgType } from '../definition/pg-type.ts';
import { type Problem, refuse, Unsupported } from './refusal.ts';
import { BOOLEAN, heldIn, type Value } from './values.ts';

export type TableSql = (table: Pick<Relation, 'oid' | 'schema' | 'table'>) => string;

/** A translated query. Its columns are named c1, c2 and so on, and these values describe them. */
export interface Rows {
  readonly sql: string;
  readonly columns: readonly Value[];
  /** With `keepsOrder`, an ORDER BY over further columns. */
  readonly order?: string;
}

export interface QueryOptions {
  /** The caller needs the order of the rows, as `ARRAY(SELECT ...)` does. */
  readonly keepsOrder?: boolean;
  /** Only the first row is wanted, as from the body of a function that returns one value. */
  readonly isFirstRow?: boolean;
}

/**
 * A way in which a result may differ from PostgreSQL's without being wrong: in the last places of a
 * quotient, in the last bits of a float, or in the order of rows that tie.
 */
export type Latitude = 'quotient' | 'float' | 'order';

/** A value of PostgreSQL's `SubLinkType`. */
const SCALAR_SUBQUERY = 4;
/** A name from the time zone database, such as `Europe/Berlin`. */
const NAMED_ZONE = /^(?:UTC|GMT|Etc\/[\w+-]+|(?!posix|right)[A-Z][A-Za-z]+\/[A-Za-z_/-]+)$/;

export class Translation {
  readonly definitions: Definitions;
  readonly tableSql: TableSql;
  /** Translates a subquery. It is passed in, because queries and expressions contain each other. */
  readonly query: (node: TreeNode, outer: Scope, options?: QueryOptions) => Rows;
  readonly problems: Problem[] = [];
  /** The columns that are read, by the OID of their table. */
  readonly tables = new Map<number, Set<string>>();
  readonly views = new Set<number>();
  readonly functions = new Set<number>();
  /** The owners of the views and functions that read with their rights, by their names in `expanding`. */
  readonly runsAs = new Map<string, string>();
  readonly latitudes = new Set<Latitude>();
  usesTimeZone = false;
  isRecursive = false;
  /** Where the current time is first compared. */
  clockPlace: string | undefined;
  #aliases = 0;

  constructor(definitions: Definitions, tableSql: TableSql, query: Translation['query']) {
    this.definitions = definitions;
    this.tableSql = tableSql;
    this.query = query;
  }

  alias(): string {
    this.#aliases += 1;
    return `__t${this.#aliases}`;
  }

  type(oid: number): PgType {
    return present(this.definitions.types.get(oid), 'a type of a view');
  }

  typeOf(node: TreeNode): PgType {
    const field = TYPE_FIELDS.find((name) => node.has(name));
    if (field !== undefined) return this.type(node.number(field));
    if (node.tag === 'COLLATEEXPR') return this.typeOf(node.node('arg'));
    if (node.tag === 'SUBLINK' && node.number('subLinkType') === SCALAR_SUBQUERY) {
      const [target] = node.node('subselect').nodes('targetList');
      return this.typeOf(target.node('expr'));
    }
    return BOOLEAN; // conditions, such as AND and IS NULL, have no field for their type
  }

  /** The collation of the node's result. */
  collationOf(node: TreeNode): Collation | undefined {
    if (node.tag === 'SUBLINK') {
      const [first] = node.node('subselect').nodes('targetList');
      return first && this.collationOf(first.node('expr'));
    }
    const isOwn = (name: string): boolean => COLLATION_FIELD.test(name) && name !== 'inputcollid';
    const field = [...node.fields.keys()].find(isOwn);
    return field === undefined ? undefined : this.definitions.collations.get(node.number(field));
  }

  timeZone(): string {
    this.usesTimeZone = true;
    return checkedZone(this.definitions.settings.timeZone);
  }
}

/** Refuses abbreviations and offsets, which PostgreSQL reads by rules of its own. */
export function checkedZone(name: string): string {
  if (name.toUpperCase() === 'UTC') return 'UTC';
  return NAMED_ZONE.test(name)
    ? name
    : refuse(`the time zone ${name}; use a name such as Europe/Berlin`);
}

/** A SELECT that computes values for the next one, such as the aggregates of a query. */
export class Layer {
  readonly alias: string;
  readonly #names = new Map<string, string>();

  constructor(alias: string) {
    this.alias = alias;
  }

  /** Selects `sql`, once, and returns the column in which the next SELECT finds it. */
  add(sql: string): string {
    const name = this.#names.get(sql) ?? `c${this.#names.size + 1}`;
    this.#names.set(sql, name);
    return `${this.alias}.${name}`;
  }

  pass(value: Value): Value {
    return heldIn(this.add(value.sql), value);
  }

  /** @param rest the text of the SELECT from FROM on */
  subquery(rest: string): string {
    const items = [...this.#names].map(([sql, name]) => `${sql} AS ${name}`);
    return `(SELECT ${items.join(', ') || '1 AS c1'} ${rest}) AS ${this.alias}`;
  }
}

/** What the expressions of one query level can refer to. */
export interface Scope {
  readonly translation: Translation;
  /** The view or function that a refusal names, such as `view public.sales`. */
  readonly owner: string;
  /** The place in it, such as `column total` or `WHERE`. */
  readonly clause: string;
  readonly outer?: Scope;
  /** The views and functions that are being expanded. */
  readonly expanding: readonly string[];
  /** This query's WITH queries, by name. The `sql` of each is only its alias. */
  readonly ctes?: ReadonlyMap<string, Rows>;
  /** Translates a VAR node, which refers to a column of this query's tables. */
  readonly variable?: (node: TreeNode, scope: Scope) => Value;
  /** The value of an expression that an earlier `Layer` computes. */
  readonly computed?: ((node: TreeNode, scope: Scope) => Value | undefined) | undefined;
  /** The arguments of a function in SQL. */
  readonly parameters?: readonly Value[] | undefined;
  /** The columns of the subquery in `x IN (...)`. */
  readonly subqueryColumns?: readonly Value[] | undefined;
  /** The `x` of `CASE x WHEN ...`, or an element of an array that is being cast. */
  readonly tested?: Value | undefined;
  /**
   * Whether it reads a subquery with an ORDER BY. PostgreSQL keeps that order, and a job does not.
   */
  readonly readsSortedRows?: boolean;
}

export function scopeAbove(scope: Scope, levels: number): Scope {
  return levels === 0 ? scope : scopeAbove(present(scope.outer, 'an outer query'), levels - 1);
}

export function placeOf({ clause, owner }: Scope): string {
  return clause === '' ? owner : `${clause} of ${owner}`;
}

/**
 * If `translate` refuses something, this records the problem and returns `fallback`, so that one
 * error can list all problems.
 */
export function attempt<Result>(
  scope: Scope,
  translate: () => Result,
  fallback: () => Result,
): Result {
  try {
    return translate();
  } catch (error) {
    if (!(error instanceof Unsupported)) throw error;
    const place = placeOf(scope);
    const { problems } = scope.translation;
    const isKnown = problems.some((known) => known.what === error.message && known.place === place);
    if (!isKnown) problems.push({ what: error.message, place });
    return fallback();
  }
}
