/** Translates PostgreSQL's `=`, `<>`, `<`, `<=`, `>` and `>=` into DuckDB's SQL. */
import { asDecimal } from '../decimals.ts';
import { orderKey, requireEquality, unify } from '../ordering.ts';
import { refuse } from '../refusal.ts';
import { BOOLEAN, type Value } from '../values.ts';
import { type Call, CLOCK_AS_VALUE, FLOATS, INTEGERS, pairs, type Rules } from './rule.ts';
import { asInstant } from './times.ts';

const OPERATORS = ['=', '<>', '<', '<=', '>', '>='];
const SAME = 'anyarray anyenum bool bpchar bytea interval numeric text time uuid'.split(' ');
const OPERANDS = [
  ...SAME.map((type) => `${type},${type}`),
  ...pairs(INTEGERS),
  ...pairs(FLOATS),
  ...pairs(['date', 'timestamp', 'timestamptz']),
];
/** The columns of a translated query are all qualified with such an alias. */
const READS_ROWS = /\b__t\d/;

/** Converts the operands to one type, wherever DuckDB would convert them differently. */
function comparable({ args, translation }: Call): Value[] {
  if (args.some(({ type }) => type.name === 'timestamptz'))
    return args.map((value) => asInstant(value, translation));
  if (args.some(({ type }) => type.name === 'float8'))
    return args.map((value) => ({ ...value, sql: `${value.sql}::DOUBLE` }));
  // A number derived from now() stays a decimal. As text, the compiler could not see that it rises.
  if (args.some((value) => value.isClock && value.form)) return unify(args.map(asDecimal));
  return unify(args);
}

function compare(operator: string, call: Call): Value {
  const { args, collation } = call;
  if (args.every((value) => value.isClock)) refuse(CLOCK_AS_VALUE);
  if (args.some((value) => value.isClock && READS_ROWS.test(value.sql))) refuse(CLOCK_AS_VALUE);
  const isOrder = operator !== '=' && operator !== '<>';
  if (!isOrder) requireEquality(args[0], collation);
  const [left, right] = comparable(call).map((value) =>
    isOrder ? orderKey(value, collation) : value.sql,
  );
  return {
    sql: `(${left} ${operator} ${right})`,
    type: BOOLEAN,
    comparison: { left, operator, right, hasClock: args.some((value) => value.isClock) },
  };
}

export const COMPARISONS: Rules = {};
for (const operands of OPERANDS) {
  for (const operator of OPERATORS) {
    COMPARISONS[`${operator}(${operands})`] = (call) => compare(operator, call);
  }
}
