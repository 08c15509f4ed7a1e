/** A translated expression, and the pieces of SQL from which all are built. */
import type { Datum } from './datums.ts';
import type { PgType } from './pg-type.ts';

/** How a `numeric`, or each one in an array, is held (`decimals.ts`). */
export interface NumericForm {
  /** Text in one spelling, which holds any value. Otherwise it is a DECIMAL with `scale` places. */
  readonly isText: boolean;
  readonly scale: number;
  /** Whether PostgreSQL prints each value with `scale` places. */
  readonly hasFixedScale: boolean;
  /** Whether it comes from a quotient or a float, whose places beyond the 20th are dropped. */
  readonly isCut?: boolean;
}

export interface Value {
  readonly sql: string;
  readonly type: PgType;
  readonly form?: NumericForm | undefined;
  /** The length of a `char(n)`, which is held without its padding. */
  readonly width?: number | undefined;
  /** Only for a constant. */
  readonly constant?: Datum | undefined;
  /** Those of `ARRAY[...]` or of a constant array. */
  readonly elements?: readonly Value[] | undefined;
  /** The columns of a set of records, which is held as a list of structs. */
  readonly fields?: Readonly<Record<string, PgType>>;
  /** The parts of a comparison that DuckDB's own operator makes. */
  readonly comparison?: {
    readonly left: string;
    readonly operator: string;
    readonly right: string;
    readonly hasClock: boolean;
  };
  /** It is a rising function of the current time, which only a comparison may use. */
  readonly isClock?: boolean;
  /** Such a function that gives the start of a day, and therefore still rises when months are added. */
  readonly isMidnight?: boolean;
  /** It stands in for an expression that has been refused, so that the rest is still checked. */
  readonly isRefused?: boolean | undefined;
}

export const BOOLEAN: PgType = { name: 'bool' };
export const BIGINT: PgType = { name: 'int8' };
export const TEXT: PgType = { name: 'text' };
export const NUMERIC: PgType = { name: 'numeric' };
export const DIGITS_MAX = 38;
/** A type modifier includes the size of a length word. */
export const MODIFIER_BIAS = 4;

/** DuckDB's type and RainStorm's. Other types are held as their text. */
const HELD: Readonly<Record<string, readonly [string, string]>> = {
  bool: ['BOOLEAN', 'boolean'],
  bytea: ['BLOB', 'binary(hex)'],
  date: ['DATE', 'date'],
  float4: ['FLOAT', 'float'],
  float8: ['DOUBLE', 'double'],
  int2: ['SMALLINT', 'int16'],
  int4: ['INTEGER', 'int32'],
  int8: ['BIGINT', 'int64'],
  interval: ['INTERVAL', 'interval'],
  json: ['JSON', 'json'],
  jsonb: ['JSON', 'json'],
  oid: ['BIGINT', 'int64'],
  time: ['TIME', 'time'],
  timestamp: ['TIMESTAMP', 'timestamp'],
  timestamptz: ['TIMESTAMPTZ', 'timestamptz'],
  uuid: ['UUID', 'uuid'],
};

export function duckType(type: PgType, form?: NumericForm): string {
  if (type.element) return `${duckType(type.element, form)}[]`;
  if (form && !form.isText) return `DECIMAL(${DIGITS_MAX},${form.scale})`;
  return HELD[type.name]?.[0] ?? 'VARCHAR';
}

/** As a source declares a column that is held in this way. */
export function fieldType(type: PgType, form?: NumericForm): string {
  if (type.element) return `list<${fieldType(type.element, form)}>`;
  if (form) return form.isText ? 'decimal' : `decimal(${DIGITS_MAX},${form.scale})`;
  return HELD[type.name]?.[1] ?? 'string';
}

export function isNumeric(type: PgType): boolean {
  return (type.element ?? type).name === 'numeric';
}

/** The same values, read from a column or a variable. */
export function heldIn(sql: string, { type, form, width, isRefused }: Value): Value {
  return { sql, type, form, width, isRefused };
}

export function elementOf(sql: string, array: Value): Value {
  return heldIn(sql, { ...array, type: array.type.element ?? array.type });
}

export function literal(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

export function identifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

export function failIf(condition: string, message: string, otherwise: string): string {
  return `CASE WHEN ${condition} THEN error(${literal(message)}) ELSE ${otherwise} END`;
}

/** A column, a variable or a short constant, perhaps with a cast. */
const CHEAP = /^(?:[\w."]+|'[^']{0,40}'|\(-[\d.]+\))(?:::\w+(?:\(\d+,\d+\))?)*$/;
let variables = 0;

export function isCheap(sql: string): boolean {
  return CHEAP.test(sql);
}

/** A name for the parameter of a lambda. `withNumberedVariables` makes these repeatable. */
export function newVariable(): string {
  variables += 1;
  return `__v${variables}`;
}

export function withNumberedVariables<Result>(translate: () => Result): Result {
  variables = 0;
  return translate();
}

/** `body` of the operands, each of which is written and computed once, however often `body` uses it. */
export function bind(operands: readonly string[], body: (...names: string[]) => string): string {
  if (operands.every(isCheap)) return body(...operands);
  const variable = newVariable();
  // A lambda cannot read the columns of an outer query, so the cheap operands are passed too.
  const members = operands.map((operand, place) => `p${place} := ${operand}`);
  const names = operands.map((_, place) => `${variable}.p${place}`);
  return `list_transform([struct_pack(${members.join(', ')})], lambda ${variable}: ${body(...names)})[1]`;
}

/** Replaces `$1`, `$2` and so on. */
export function fill(template: string, operands: readonly string[]): string {
  const filled = (...names: string[]): string =>
    `(${template.replace(/\$(\d)/g, (_, number) => names[number - 1])})`;
  const uses: string[] = template.match(/\$\d/g) ?? [];
  const repeated = uses.filter((use, place) => uses.indexOf(use) !== place);
  const repeatsCheaply = repeated.every((use) => isCheap(operands[Number(use[1]) - 1]));
  return repeatsCheaply ? filled(...operands) : bind(operands, filled);
}

export function mapList(list: string, change: (item: string) => string): string {
  const variable = newVariable();
  const changed = change(variable);
  return changed === variable ? list : `list_transform(${list}, lambda ${variable}: ${changed})`;
}
