/**
 * A *signature*, such as `abs(int4)`, names one of PostgreSQL's functions, operators or casts. Its
 * *rule*, such as `abs($1)`, says how DuckDB computes it.
 */

import type { Collation } from '../../definition/definitions.ts';
import type { PgType } from '../../definition/pg-type.ts';
import { fromInteger } from '../decimals.ts';
import { refuse } from '../refusal.ts';
import type { Translation } from '../scope.ts';
import type { SortKey } from '../sorting.ts';
import { fill, type Value } from '../values.ts';

export interface Call {
  readonly args: readonly Value[];
  /** The type of the result. */
  readonly type: PgType;
  /** The collation of the arguments. */
  readonly collation: Collation | undefined;
  readonly translation: Translation;
}

export interface AggregateCall extends Call {
  readonly isDistinct: boolean;
  readonly isWindow?: boolean;
  /**
   * Calls one of DuckDB's aggregates with this call's DISTINCT, FILTER and OVER, and returns the
   * column that has the result.
   */
  aggregate(name: string, operands: readonly string[], order?: readonly SortKey[]): string;
  /** The call's ORDER BY. Only a rule that depends on the order asks for it. */
  sorted(): SortKey[];
}

/** A template with `$1`, `$2` and so on, or a function that returns SQL or a whole value. */
export type Rule<Given = Call> = string | ((call: Given) => string | Value);
export type Rules<Given = Call> = Record<string, Rule<Given>>;

export const CLOCK_AS_VALUE =
  "the current time, other than in a comparison such as ts > now() - interval '1 day'";
export const INTEGERS = ['int2', 'int4', 'int8'];
export const FLOATS = ['float4', 'float8'];

/** Applies a rule. One that returns plain SQL for a `numeric` must compute a whole number. */
export function resultOf<Given extends Call>(rule: Rule<Given>, call: Given): Value {
  const result = typeof rule === 'string' ? filled(rule, call) : rule(call);
  if (typeof result !== 'string') return { ...result, type: call.type };
  return call.type.name === 'numeric' ? fromInteger(result) : { sql: result, type: call.type };
}

export function filled(template: string, { args }: Pick<Call, 'args'>): string {
  return fill(
    template,
    args.map(({ sql }) => sql),
  );
}

/** @param role such as `the pattern of to_char()` */
export function constantText({ constant }: Value, role: string): string {
  return typeof constant === 'string' ? constant : refuse(`${role}, which is not a constant`);
}

/** The same rule for several signatures. */
export function each<Given = Call>(signatures: readonly string[], rule: Rule<Given>): Rules<Given> {
  return Object.fromEntries(signatures.map((signature) => [signature, rule]));
}

/** `left,right` for all pairs of these types. */
export function pairs(types: readonly string[]): string[] {
  return types.flatMap((left) => types.map((right) => `${left},${right}`));
}

/** The signatures of one function or operator, such as `abs(int2)` and `abs(int4)`. */
export function overloads(name: string, argumentLists: readonly string[]): string[] {
  return argumentLists.map((types) => `${name}(${types})`);
}
