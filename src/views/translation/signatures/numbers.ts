/**
 * Translates PostgreSQL's arithmetic and its casts between numbers into DuckDB's SQL.
 *
 * Each signature has a *rule*: a template in which `$1` and `$2` are the operands, or a function
 * that builds the SQL. A cast is named after its result, so `int4(bool)` casts a boolean to an
 * integer.
 *
 * For integers, DuckDB fails on overflow and division by zero as PostgreSQL does. Floats need
 * explicit checks, and `numeric` is computed in `decimals.ts`.
 */
import { constantOf } from '../constants.ts';
import {
  asDecimal,
  combine,
  declaredDigits,
  divide,
  formOf,
  fromFloat,
  fromInteger,
  multiply,
  numeric,
  rounded,
  SCALE_MAX,
  toFloat,
  unscaled,
} from '../decimals.ts';
import { refuse } from '../refusal.ts';
import { DIGITS_MAX, duckType, failIf, fill, type Value } from '../values.ts';
import {
  type Call,
  constantText,
  each,
  FLOATS,
  filled,
  INTEGERS,
  overloads,
  pairs,
  type Rule,
  type Rules,
  resultOf,
} from './rule.ts';
import { rising } from './times.ts';

const OUT_OF_RANGE = 'value out of range';
const SAME_INTEGERS = INTEGERS.map((type) => `${type},${type}`);

/** Casts both operands to PostgreSQL's result type first, since DuckDB might choose another one. */
function inResultType(template: string): Rule {
  return ({ args, type }) => {
    const cast = (value: Value): string =>
      value.type.name === type.name ? value.sql : `${value.sql}::${duckType(type)}`;
    return fill(template, args.map(cast));
  };
}

/**
 * PostgreSQL fails where finite operands give infinity, or where `underflows` holds for a result of
 * 0.
 */
function checkedFloat(result: string, underflows = 'false'): string {
  const overflows = `isinf(${result}) AND isfinite($1) AND isfinite($2)`;
  return failIf(`(${overflows}) OR (${result} = 0 AND ${underflows})`, OUT_OF_RANGE, result);
}

const FLOAT_QUOTIENT = failIf(
  '$2 = 0 AND $1 IS NOT NULL',
  'division by zero',
  checkedFloat('$1 / $2', '$1 <> 0 AND isfinite($2)'),
);
const FLOAT_OPERATORS = {
  '+': checkedFloat('$1 + $2'),
  '-': checkedFloat('$1 - $2'),
  '*': checkedFloat('$1 * $2', '$1 <> 0 AND $2 <> 0'),
  // NaN divided by zero is NaN, and no error.
  '/': `CASE WHEN isnan($1) AND $2 IS NOT NULL THEN $1 ELSE ${FLOAT_QUOTIENT} END`,
};
/** The smallest integer modulo -1 would overflow. */
const REMAINDER = '$1 % CASE WHEN $2 = -1 THEN 1 ELSE $2 END';

/**
 * A cast from an integer. A constant that is sure to fit stays a constant, which some rules need.
 */
function integerCast(call: Call): string | Value {
  const [{ constant, sql }] = call.args;
  const isSmallConstant = typeof constant === 'string' && Math.abs(Number(constant)) < 2 ** 15;
  const holdsAnyInteger = call.type.name === 'numeric' || call.type.name === 'int8';
  if (isSmallConstant || (constant !== undefined && holdsAnyInteger))
    return constantOf(constant, call.type);
  return call.type.name === 'numeric' ? fromInteger(sql) : `${sql}::${duckType(call.type)}`;
}

function places(value: Value | undefined): number {
  const count = value === undefined ? 0 : Number(constantText(value, 'a number of decimal places'));
  return Math.abs(count) <= SCALE_MAX ? count : refuse(`more than ${SCALE_MAX} decimal places`);
}

/** The cast to `numeric(precision, scale)`. */
function withDigits({ args: [value, modifier] }: Call): Value {
  const { precision, scale } = declaredDigits(Number(modifier.constant));
  if (Math.abs(scale) > SCALE_MAX) refuse(`more than ${SCALE_MAX} decimal places`);
  const result = rounded(value, scale);
  if (precision >= DIGITS_MAX) return result;
  if (scale < 0 || scale > precision) refuse(`the type numeric(${precision},${scale})`);
  const overflows = `abs($1) >= 1${'0'.repeat(precision - scale)}`;
  return { ...result, sql: fill(failIf(overflows, 'numeric field overflow', '$1'), [result.sql]) };
}

/** A function of a `numeric` whose result has the same scale. */
function sameForm(template: string): Rule {
  return ({ args: [value] }) => {
    const decimal = asDecimal(value);
    return numeric(fill(template, [decimal.sql]), formOf(decimal));
  };
}

function wholeNumber(name: string): Rule {
  return ({ args: [value] }) => `${name}(${asDecimal(value).sql})`;
}

function floatToNumeric(digits: number): Rule {
  return ({ args: [value], translation }) => {
    translation.latitudes.add('quotient');
    return fromFloat(value.sql, digits);
  };
}

/** Records that the last digit may differ. It depends on the math library, in PostgreSQL too. */
function approximate(template: string): Rule {
  return (call) => {
    call.translation.latitudes.add('float');
    return filled(template, call);
  };
}

function logarithm(name: string): Rule {
  return approximate(
    failIf('$1 <= 0', 'cannot take logarithm of zero or a negative number', `${name}($1)`),
  );
}

/** An infinite operand fails too, because the systems have different rules for it. */
const FLOAT_POWER = failIf(
  'NOT isfinite($1 + $2 + pow($1, $2)) OR (pow($1, $2) = 0 AND $1 <> 0)',
  'a power is undefined or out of range',
  'pow($1, $2)',
);

/**
 * Lets an existing rule take a value of the current time, as in `extract(year FROM now()) - 1`.
 * `template` is used then, which is simple enough for the query's compiler to see that the result
 * never decreases.
 */
function keepingClock(signature: string, template: Rule): void {
  const usual = NUMBERS[signature];
  const ofClock = rising(template);
  NUMBERS[signature] = (call) => resultOf(call.args[0].isClock ? ofClock : usual, call);
}

export const NUMBERS: Rules = {
  ...each(overloads('mod', SAME_INTEGERS), REMAINDER),
  ...each(overloads('%', SAME_INTEGERS), REMAINDER),
  ...each(overloads('&', SAME_INTEGERS), '$1 & $2'),
  ...each(overloads('|', SAME_INTEGERS), '$1 | $2'),
  ...each(overloads('-', [...INTEGERS, ...FLOATS]), '- $1'),
  ...each(overloads('abs', [...INTEGERS, ...FLOATS]), 'abs($1)'),
  ...each(overloads('numeric', INTEGERS), integerCast),
  'int4(bool)': '$1::INTEGER',
  'bool(int4)': '$1 <> 0',

  'float8(float4)': '$1::DOUBLE',
  'float4(float8)': failIf('$1::FLOAT = 0 AND $1 <> 0', OUT_OF_RANGE, '$1::FLOAT'),
  // PostgreSQL rounds a half to the even neighbour.
  'round(float8)': 'CASE WHEN abs($1 - trunc($1)) = 0.5 THEN 2 * round($1 / 2) ELSE round($1) END',
  'trunc(float8)': 'trunc($1)',
  'floor(float8)': 'floor($1)',
  ...each(['ceil(float8)', 'ceiling(float8)'], 'ceil($1)'),
  'sqrt(float8)': failIf('$1 < 0', 'cannot take square root of a negative number', 'sqrt($1)'),
  ...each(
    ['^(float8,float8)', 'power(float8,float8)', 'pow(float8,float8)'],
    approximate(FLOAT_POWER),
  ),
  'exp(float8)': approximate(
    failIf('isfinite($1) AND (isinf(exp($1)) OR exp($1) = 0)', OUT_OF_RANGE, 'exp($1)'),
  ),
  'ln(float8)': logarithm('ln'),
  ...each(['log(float8)', 'log10(float8)'], logarithm('log10')),
  'numeric(float4)': floatToNumeric(6),
  'numeric(float8)': floatToNumeric(15),
  'float4(numeric)': ({ args, type }) => toFloat(args[0], duckType(type)),
  // The fraction in percentile_cont(0.5) is such a cast, and must stay a constant.
  'float8(numeric)': ({ args: [value], type }) => {
    return { sql: toFloat(value, duckType(type)), type, constant: value.constant };
  },

  '+(numeric,numeric)': ({ args }) => combine('+', args[0], args[1]),
  '-(numeric,numeric)': ({ args }) => combine('-', args[0], args[1]),
  ...each(['%(numeric,numeric)', 'mod(numeric,numeric)'], ({ args }) =>
    combine('%', args[0], args[1]),
  ),
  '*(numeric,numeric)': ({ args }) => multiply(args[0], args[1]),
  'div(numeric,numeric)': ({ args }) => {
    const scale = Math.max(...args.map((value) => formOf(value).scale));
    return `(${unscaled(args[0], scale)} // ${unscaled(args[1], scale)})`;
  },
  '/(numeric,numeric)': ({ args, translation }) => {
    translation.latitudes.add('quotient');
    return divide(args[0], args[1]);
  },
  '-(numeric)': sameForm('- $1'),
  'abs(numeric)': sameForm('abs($1)'),
  'sign(numeric)': wholeNumber('sign'),
  'floor(numeric)': wholeNumber('floor'),
  ...each(['ceil(numeric)', 'ceiling(numeric)'], wholeNumber('ceil')),
  ...each(['round(numeric)', 'round(numeric,int4)'], ({ args }) =>
    rounded(args[0], places(args[1])),
  ),
  ...each(['trunc(numeric)', 'trunc(numeric,int4)'], ({ args }) =>
    rounded(args[0], places(args[1]), 'trunc'),
  ),
  'numeric(numeric,int4)': withDigits,
};

// The four basic operators, for each pair of integer types and of float types.
for (const operands of pairs(INTEGERS)) {
  for (const operator of ['+', '-', '*'])
    NUMBERS[`${operator}(${operands})`] = inResultType(`$1 ${operator} $2`);
  NUMBERS[`/(${operands})`] = inResultType('$1 // $2');
}
for (const operands of pairs(FLOATS)) {
  for (const [operator, template] of Object.entries(FLOAT_OPERATORS))
    NUMBERS[`${operator}(${operands})`] = inResultType(template);
}

// The casts from and to integers.
for (const integer of INTEGERS) {
  for (const other of INTEGERS)
    if (other !== integer) NUMBERS[`${integer}(${other})`] = integerCast;
  NUMBERS[`${integer}(numeric)`] = ({ args, type }) =>
    `${rounded(args[0], 0).sql}::${duckType(type)}`;
  for (const float of FLOATS) {
    NUMBERS[`${float}(${integer})`] = (call) => {
      const { args, type } = call;
      return { sql: filled(`$1::${duckType(type)}`, call), type, constant: args[0].constant };
    };
    NUMBERS[`${integer}(${float})`] = (call) => filled(`$1::${duckType(call.type)}`, call);
  }
}

// The operations that may be applied to a value of the current time.
for (const operator of ['+', '-']) {
  keepingClock(`${operator}(numeric,numeric)`, NUMBERS[`${operator}(numeric,numeric)`]);
  for (const type of ['int4', 'float8'])
    keepingClock(`${operator}(${type},${type})`, `$1 ${operator} $2`);
}
for (const type of ['numeric', 'float8']) keepingClock(`int4(${type})`, '$1::INTEGER');
