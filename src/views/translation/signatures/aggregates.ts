/**
 * Translates PostgreSQL's aggregates and window functions into DuckDB's SQL.
 *
 * Each signature, such as `avg(int4)`, has a *rule* that builds its result from DuckDB's
 * aggregates, here a sum divided by a count. `call.aggregate` writes one of those, with the
 * DISTINCT, FILTER and OVER of the original call. A rule adds a *latitude* if its last digits may
 * differ from PostgreSQL's. `fill` and `bind` (`values.ts`) put operands into SQL without computing
 * them twice.
 */
import {
  asDecimal,
  combine,
  divide,
  formOf,
  fromFloat,
  fromInteger,
  multiply,
  numeric,
  toFloat,
} from '../decimals.ts';
import { extreme, unify } from '../ordering.ts';
import { refuse } from '../refusal.ts';
import { bind, failIf, fill, heldIn, mapList, type Value } from '../values.ts';
import { jsonArray, jsonOf } from './jsonb.ts';
import { objectAgg } from './jsonb-objects.ts';
import {
  type AggregateCall,
  constantText,
  each,
  FLOATS,
  INTEGERS,
  overloads,
  type Rule,
  type Rules,
} from './rule.ts';
import { intervalParts, scaleInterval } from './times.ts';

type AggregateRule = Rule<AggregateCall>;

/** The number types that are not floats. */
const EXACT = [...INTEGERS, 'numeric'];
const ORDERED = [
  ...EXACT,
  ...FLOATS,
  ...'anyarray anyenum bpchar date interval text time timestamp timestamptz'.split(' '),
];

function sqlOf(values: readonly Value[]): string[] {
  return values.map(({ sql }) => sql);
}

/** DuckDB's function of this name, with the same arguments. */
function same(name: string, cast = ''): AggregateRule {
  return ({ aggregate, args }) => aggregate(name, sqlOf(args)) + cast;
}

function exactSum({ aggregate }: AggregateCall, value: Value): Value {
  if (value.form === undefined) return fromInteger(aggregate('sum', [value.sql]));
  const decimal = asDecimal(value);
  return numeric(aggregate('sum', [decimal.sql]), formOf(decimal));
}

function count({ aggregate, args }: AggregateCall): Value {
  return fromInteger(aggregate('count', [args[0].sql]));
}

/** The sum of no rows is null, so nothing is divided by their count. */
function exactAverage(call: AggregateCall): Value {
  call.translation.latitudes.add('quotient');
  return divide(exactSum(call, call.args[0]), count(call));
}

/** `(n * sum(x * x) - sum(x) * sum(x)) / (n * (n - 1))`, or with `n * n`, as in PostgreSQL. */
function exactVariance(call: AggregateCall, isSample: boolean): Value {
  if (call.isDistinct) refuse('DISTINCT in a variance');
  call.translation.latitudes.add('quotient');
  const [value] = call.args;
  const number = value.form ? value : fromInteger(value.sql);
  const rows = count(call);
  const sum = exactSum(call, number);
  const sumOfSquares = exactSum(call, multiply(number, number));
  const spread = combine('-', multiply(rows, sumOfSquares), multiply(sum, sum));
  const degreesOfFreedom = `${rows.sql} - ${isSample ? 1 : 0}`;
  return divide(spread, fromInteger(`nullif(${rows.sql} * (${degreesOfFreedom}), 0)`));
}

function exactDeviation(call: AggregateCall, isSample: boolean): Value {
  call.translation.latitudes.add('float');
  return fromFloat(`sqrt(${toFloat(exactVariance(call, isSample), 'DOUBLE')})`, 17);
}

/**
 * A variance or standard deviation of floats. Its last digits depend on the order of the rows, in
 * PostgreSQL too, and so does whether a square overflows.
 */
function floatSpread(name: string): AggregateRule {
  return ({ aggregate, args: [{ sql }], translation, isWindow }) => {
    translation.latitudes.add('float');
    const checked = failIf('NOT abs($1) < 1e150', 'value out of range for a variance', '$1');
    const number = fill(checked, [`${sql}::DOUBLE`]);
    // A list for each row of a window would take quadratic time.
    if (isWindow) return aggregate(name, [number]);
    // DuckDB's running mean loses more digits than PostgreSQL's sums do, unless the values are
    // first moved close to zero.
    const moved = bind([aggregate('list', [number])], (all) =>
      bind([all, `list_min(${all})`], (values, least) =>
        mapList(values, (value) => `${value} - ${least}`),
      ),
    );
    return `list_aggregate(${moved}, '${name}')`;
  };
}

/** `sum` or `avg` of floats. As in PostgreSQL, it fails if finite values have an infinite sum. */
function floatTotal(name: string, cast = ''): AggregateRule {
  return ({ aggregate, args: [{ sql }], translation }) => {
    translation.latitudes.add('float');
    const sum = aggregate('sum', [`${sql}::DOUBLE`]);
    const rows = aggregate('count', [sql]);
    const nonFiniteRows = aggregate('count', [`CASE WHEN NOT isfinite(${sql}) THEN 1 END`]);
    const hasOverflowed = `${nonFiniteRows} = 0 AND NOT isfinite(${sum})`;
    const result = name === 'sum' ? sum + cast : `${sum} / ${rows}`;
    return `(${failIf(hasOverflowed, 'value out of range: overflow', result)})`;
  };
}

function intervalSum({ aggregate, args: [{ sql }], isDistinct }: AggregateCall): string {
  if (isDistinct) refuse('DISTINCT in a sum of intervals');
  const sums = intervalParts('$1').map((part) => aggregate('sum', [fill(part, [sql])]));
  return fill('to_months($1::INTEGER) + to_days($2::INTEGER) + to_microseconds($3::BIGINT)', sums);
}

function minOrMax(name: string): AggregateRule {
  return ({ aggregate, args, collation }) => {
    const sql = extreme(args, collation, (keys) => aggregate(name, keys));
    return heldIn(sql, args[0]);
  };
}

function stringAgg({ aggregate, args: [value, separator], sorted }: AggregateCall): string {
  const text = separator.constant === null ? "''" : separator.sql;
  if (separator.constant === undefined)
    refuse('a separator of string_agg() that is not a constant');
  return aggregate('string_agg', [value.sql, text], sorted());
}

function arrayAgg({ aggregate, args: [value], sorted }: AggregateCall): Value {
  return heldIn(aggregate('list', [value.sql], sorted()), value);
}

function fractionOf(value: Value): string {
  const fraction = Number(constantText(value, 'the fraction of a percentile'));
  return fraction >= 0 && fraction <= 1
    ? `'${fraction}'::DOUBLE`
    : refuse('a fraction outside 0 to 1');
}

/** The values that are not null, in the order of WITHIN GROUP. */
function sortedValues({ aggregate, args, sorted }: AggregateCall): string {
  return `list_filter(${aggregate('list', [args[args.length - 1].sql], sorted())}, lambda __item: __item IS NOT NULL)`;
}

function percentileCont(call: AggregateCall): string {
  const fraction = fractionOf(call.args[0]);
  return bind([sortedValues(call)], (values) => {
    const position = `(${fraction} * (len(${values}) - 1))`;
    const low = `${values}[floor(${position})::BIGINT + 1]`;
    const high = `${values}[ceil(${position})::BIGINT + 1]`;
    const between = `${low} + (${position} - floor(${position})) * (${high} - ${low})`;
    return `CASE WHEN ${position} = floor(${position}) THEN ${low} ELSE ${between} END`;
  });
}

function percentileDisc(call: AggregateCall): Value {
  const template = `$1[greatest(ceil(${fractionOf(call.args[0])} * len($1))::BIGINT, 1)]`;
  return heldIn(fill(template, [sortedValues(call)]), call.args[1]);
}

/** The most frequent value, which is the first longest run in the sorted values. */
function mode(call: AggregateCall): Value {
  const sql = bind([sortedValues(call)], (values) => {
    const isFirst = `__place = 1 OR ${values}[__place] <> ${values}[__place - 1]`;
    const end = `len(${values}) + 1`;
    const starts = `list_filter(range(1, ${end}), lambda __place: ${isFirst})`;
    // For [a, a, b], the places are [1, 3, 4] and the lengths are [2, 1].
    return bind([values, `list_append(${starts}, ${end})`], (all, places) => {
      const lengths = mapList(
        `range(1, len(${places}))`,
        (run) => `${places}[${run} + 1] - ${places}[${run}]`,
      );
      return fill('$1[$2[list_position($3, list_max($3))]]', [all, places, lengths]);
    });
  });
  return heldIn(sql, call.args[0]);
}

export const AGGREGATE_RULES: Rules<AggregateCall> = {
  'count()': ({ aggregate }) => aggregate('count', ['*']),
  'count(any)': same('count'),
  ...each(overloads('sum', ['int2', 'int4']), same('sum', '::BIGINT')),
  ...each<AggregateCall>(overloads('sum', ['int8', 'numeric']), (call) =>
    exactSum(call, call.args[0]),
  ),
  'sum(float4)': floatTotal('sum', '::FLOAT'),
  'sum(float8)': floatTotal('sum'),
  'sum(interval)': intervalSum,
  ...each(overloads('avg', EXACT), exactAverage),
  ...each(overloads('avg', FLOATS), floatTotal('avg')),
  'avg(interval)': (call) =>
    scaleInterval(intervalSum(call), '/', `nullif(${count(call).sql}, 0)::DOUBLE`),
  ...each(overloads('min', ORDERED), minOrMax('min')),
  ...each(overloads('max', ORDERED), minOrMax('max')),
  ...each(['bool_and(bool)', 'every(bool)'], same('bool_and')),
  'bool_or(bool)': same('bool_or'),
  'string_agg(text,text)': stringAgg,
  'array_agg(anynonarray)': arrayAgg,
  'jsonb_agg(anyelement)': ({ aggregate, args, sorted }) =>
    `${jsonArray(aggregate('list', [jsonOf(args[0])], sorted()))}::JSON`,
  'jsonb_object_agg(any,any)': objectAgg,
  'mode(anyelement)': mode,
  'percentile_cont(float8,float8)': percentileCont,
  'percentile_disc(float8,anyelement)': percentileDisc,
};

for (const suffix of ['', '_samp', '_pop']) {
  const isSample = suffix !== '_pop';
  const variance = suffix ? `var${suffix}` : 'variance';
  const deviation = `stddev${suffix}`;
  for (const type of EXACT) {
    AGGREGATE_RULES[`${variance}(${type})`] = (call) => exactVariance(call, isSample);
    AGGREGATE_RULES[`${deviation}(${type})`] = (call) => exactDeviation(call, isSample);
  }
  for (const type of FLOATS) {
    AGGREGATE_RULES[`${variance}(${type})`] = floatSpread(variance);
    AGGREGATE_RULES[`${deviation}(${type})`] = floatSpread(deviation);
  }
}

/** Refuses the `n` of a call such as `ntile(n)` unless it is a constant of at least `least`. */
function checkCount(name: string, number: Value, least: number): void {
  const isInRange = Number(constantText(number, `the number in ${name}()`)) >= least;
  if (!isInRange) refuse(`${name}() with a number below ${least}`);
}

/** `row_number()` or `ntile(n)`. */
function numbering(name: string, cast = ''): AggregateRule {
  return ({ aggregate, args, sorted }) => {
    sorted(); // records that the result depends on the order of the rows
    if (args.length > 0) checkCount(name, args[0], 1);
    return aggregate(name, sqlOf(args)) + cast;
  };
}

/** A function that reads another row of the window: `name(value [, n [, fallback]])`. */
function otherRow(name: string): AggregateRule {
  return ({ aggregate, args: [given, number, ...givenFallback], sorted }) => {
    sorted(); // records that the result depends on the order of the rows
    if (number !== undefined) checkCount(name, number, name === 'nth_value' ? 1 : 0);
    const [value, ...fallback] = unify([given, ...givenFallback]);
    const operands = number === undefined ? [value] : [value, number, ...fallback];
    return heldIn(aggregate(name, sqlOf(operands)), value);
  };
}

const LAG_ARGUMENTS = ['anyelement', 'anyelement,int4', 'anycompatible,int4,anycompatible'];

export const WINDOW_RULES: Rules<AggregateCall> = {
  'row_number()': numbering('row_number'),
  'rank()': same('rank'),
  'dense_rank()': same('dense_rank'),
  'percent_rank()': same('percent_rank'),
  'cume_dist()': same('cume_dist'),
  'ntile(int4)': numbering('ntile', '::INTEGER'),
  ...each(overloads('lag', LAG_ARGUMENTS), otherRow('lag')),
  ...each(overloads('lead', LAG_ARGUMENTS), otherRow('lead')),
  'first_value(anyelement)': otherRow('first_value'),
  'last_value(anyelement)': otherRow('last_value'),
  'nth_value(anyelement,int4)': otherRow('nth_value'),
};
