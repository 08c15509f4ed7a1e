/**
 * Builds the DuckDB SQL for arithmetic on PostgreSQL's `numeric`. That type has any number of
 * digits, and DuckDB's DECIMAL has 38. The *form* of a value says how it is held:
 *
 * 1. A number with a declared scale is a DECIMAL with that scale. Sums and products derive theirs
 *    as PostgreSQL does.
 * 2. A number without one is text, so it can be copied, compared and grouped whatever its size.
 *    Arithmetic gives it 20 places.
 * 3. A value that does not fit fails the query. The exception is a *cut* number, which comes from a
 *    quotient or a float, and loses its places beyond the 20th. It is truncated, and not rounded,
 *    so that rounding it later gives what PostgreSQL gives.
 *
 * In the SQL, `//` is integer division, and `fill` replaces `$1`, `$2` and so on by operands.
 */
import { present } from '../../core/index.ts';
import {
  bind,
  DIGITS_MAX,
  duckType,
  failIf,
  fill,
  MODIFIER_BIAS,
  mapList,
  NUMERIC,
  type NumericForm,
  newVariable,
  type Value,
} from './values.ts';

export const SCALE_MAX = 20;
/** The places that a number has at least if it is held as text. */
export const TEXT_PLACES = 9;
export const TEXT_FORM: NumericForm = { isText: true, scale: SCALE_MAX, hasFixedScale: false };
export const CUT_FORM: NumericForm = { ...TEXT_FORM, isText: false, isCut: true };
const TOO_MANY_PLACES = `a numeric has more than ${SCALE_MAX} decimal places; round it in the view`;

export function fixedForm(scale: number): NumericForm {
  return { isText: false, scale, hasFixedScale: true };
}

export function formOf(value: Value): NumericForm {
  return present(value.form, 'the form of a numeric');
}

export function numeric(sql: string, form: NumericForm): Value {
  return { sql, type: NUMERIC, form };
}

export function fromInteger(sql: string): Value {
  return numeric(`${sql}::DECIMAL(${DIGITS_MAX},0)`, fixedForm(0));
}

/** The precision and scale in a type modifier. The scale may be negative. */
export function declaredDigits(modifier: number): { precision: number; scale: number } {
  const bits = modifier - MODIFIER_BIAS;
  // The precision is in the upper 16 bits, and the scale is a signed number in the lowest 11.
  const precision = bits >> 16;
  const scale = ((bits & 0x7ff) ^ 1024) - 1024;
  return { precision, scale };
}

/** Gives a table's `numeric` column the form that its type modifier calls for. */
export function storedNumeric(column: Value, modifier: number): Value {
  if (modifier < 0) return { ...column, form: { ...TEXT_FORM, hasLostScale: true } };
  const { precision, scale } = declaredDigits(modifier);
  const hasUsualScale = scale >= 0 && scale <= Math.min(precision, SCALE_MAX);
  if (precision > DIGITS_MAX || !hasUsualScale) {
    // DuckDB writes a decimal without whole digits as .5
    const respelled = (sql: string): string =>
      inOneSpelling(`regexp_replace(${sql}::VARCHAR, '^(-?)\\.', '\\10.')`);
    const sql = column.type.element ? mapList(column.sql, respelled) : respelled(column.sql);
    return { ...column, sql, form: TEXT_FORM };
  }
  // Once the table has had a NaN, the query stores the column as text. This cast fails for a NaN.
  const held = `DECIMAL(${precision},${scale})${column.type.element ? '[]' : ''}`;
  return { ...column, sql: `${column.sql}::${held}`, form: fixedForm(scale) };
}

/** The same number, or array of numbers, in a form that is at least as wide. */
export function inForm(value: Value, form: NumericForm): Value {
  const own = formOf(value);
  const convert = (sql: string): string => {
    if (own.isText && form.isText) return sql;
    if (form.isText) return decimalText(sql, own.scale);
    const cast = `::${duckType(NUMERIC, form)}`;
    if (!own.isText) return sql.endsWith(cast) ? sql : sql + cast;
    const isLong = `strlen(split_part($1, '.', 2)) > ${SCALE_MAX}`;
    return fill(failIf(isLong, TOO_MANY_PLACES, `$1${cast}`), [sql]);
  };
  const sql = value.type.element ? mapList(value.sql, convert) : convert(value.sql);
  return { sql, type: value.type, form, openOrder: value.openOrder };
}

/**
 * Pads or trims trailing zeros so that equal numbers have equal text: `1.5` and `1.50` both become
 * `1.500000000`. `sql/read/postgres_values.py` stores columns in the same spelling.
 */
export function inOneSpelling(text: string): string {
  const fraction = "rtrim(split_part($1, '.', 2), '0')";
  const padded = `split_part($1, '.', 1) || '.' || ${fraction} || repeat('0', ${TEXT_PLACES} - strlen(${fraction}))`;
  const isNanOrInfinity = "suffix($1, 'N') OR suffix($1, 'y')";
  return fill(`CASE WHEN ${isNanOrInfinity} THEN $1 ELSE ${padded} END`, [text]);
}

function decimalText(sql: string, scale: number): string {
  const text = `${sql}::DECIMAL(${DIGITS_MAX},${scale})::VARCHAR`;
  if (scale > TEXT_PLACES) return inOneSpelling(text);
  const point = scale === 0 ? '.' : '';
  const zeros = '0'.repeat(TEXT_PLACES - scale);
  return `(${text} || '${point}${zeros}')`;
}

export function asDecimal(value: Value): Value {
  return inForm(value, { ...formOf(value), isText: false, hasLostScale: false });
}

/** The form that holds all of these. */
export function commonForm(values: readonly Value[]): NumericForm {
  const forms = values.filter(({ constant }) => constant !== null).map(formOf);
  const scale = Math.max(0, ...forms.map((form) => form.scale));
  return {
    isText: forms.some((form) => form.isText),
    scale,
    hasFixedScale: forms.every((form) => form.hasFixedScale && form.scale === scale),
    isCut: forms.some((form) => form.isCut),
    hasLostScale: forms.some((form) => form.hasLostScale),
  };
}

/**
 * Text that sorts as the number does: its sign, the count of its digits before the point, and all
 * its digits.
 */
export function sortKey(text: string): string {
  const whole = "ltrim(split_part($1, '.', 1), '-0')";
  const digits = `lpad(strlen(${whole})::VARCHAR, 6, '0') || ${whole} || rtrim(split_part($1, '.', 2), '0')`;
  // Inverted digits reverse the order. The tilde follows every digit, so that -1.5 follows -1.55.
  const negative = `'1' || translate(${digits}, '0123456789', '9876543210') || '~'`;
  const special =
    "WHEN $1 = '-Infinity' THEN '0' WHEN $1 = 'Infinity' THEN '3' WHEN $1 = 'NaN' THEN '4'";
  return fill(`CASE ${special} WHEN prefix($1, '-') THEN ${negative} ELSE '2' || ${digits} END`, [
    text,
  ]);
}

/** `+`, `-` or `%`, whose result has the larger scale. */
export function combine(operator: string, left: Value, right: Value): Value {
  const hasFixedScale = formOf(left).hasFixedScale && formOf(right).hasFixedScale;
  const form = { ...commonForm([left, right].map(asDecimal)), hasFixedScale };
  return numeric(`(${inForm(left, form).sql} ${operator} ${inForm(right, form).sql})`, form);
}

function powerOfTen(exponent: number): string {
  return `1${'0'.repeat(exponent)}::HUGEINT`;
}

/** The integer `value * 10 ** scale`. */
export function unscaled(value: Value, scale: number): string {
  return `replace(${inForm(value, fixedForm(scale)).sql}::VARCHAR, '.', '')::HUGEINT`;
}

/** The decimal `integer / 10 ** SCALE_MAX`. */
function scaled(integer: string): string {
  const unit = `0.${'1'.padStart(SCALE_MAX, '0')}`;
  return `((${integer})::DECIMAL(${DIGITS_MAX},0) * ${unit})`;
}

export function multiply(left: Value, right: Value): Value {
  const ours = formOf(left);
  const theirs = formOf(right);
  const scale = ours.scale + theirs.scale;
  const isCut = ours.isCut === true || theirs.isCut === true;
  if (scale <= SCALE_MAX) {
    const hasFixedScale = ours.hasFixedScale && theirs.hasFixedScale;
    const sql = `(${asDecimal(left).sql} * ${asDecimal(right).sql})`;
    return numeric(sql, { isText: false, scale, hasFixedScale, isCut });
  }
  return longProduct(left, right, isCut);
}

/**
 * A product with more than 20 places, computed from the unscaled integers $1 and $2. The whole
 * parts and the fractions are multiplied apart, so that no term overflows before the product does.
 */
function longProduct(left: Value, right: Value, isCut: boolean): Value {
  const unit = powerOfTen(SCALE_MAX);
  // Two fractions would make 40 digits, so the left one is split into halves of 10.
  const half = powerOfTen(SCALE_MAX / 2);
  const leftFraction = `$1 % ${unit}`;
  const rightFraction = `($2 % ${unit})`;
  const low = `$1 % ${half} * ${rightFraction}`;
  const high = `${leftFraction} // ${half} * ${rightFraction}`;
  const fractions = `(${high} + ${low} // ${half})`;
  const wholeTerms = `$1 // ${unit} * $2 + ${leftFraction} * ($2 // ${unit})`;
  const product = `${wholeTerms} + ${fractions} // ${half}`;
  const losesDigits = `${low} % ${half} <> 0 OR ${fractions} % ${half} <> 0`;
  const template = isCut ? product : failIf(losesDigits, TOO_MANY_PLACES, product);
  const integer = fill(template, [unscaled(left, SCALE_MAX), unscaled(right, SCALE_MAX)]);
  return numeric(scaled(integer), { ...CUT_FORM, isCut });
}

/**
 * The first 21 digits of `remainder / divisor`, by long division if the remainder cannot take that
 * many zeros.
 */
function fractionDigits(remainder: string, divisor: string): string {
  const state = newVariable();
  // `list_reduce` is the loop. Each round appends a zero to the rest, and yields one more digit.
  const first = `struct_pack(digits := 0::HUGEINT, rest := ${remainder}, divisor := ${divisor})`;
  const next =
    `struct_pack(digits := ${state}.digits * 10 + ${state}.rest * 10 // ${state}.divisor, ` +
    `rest := ${state}.rest * 10 % ${state}.divisor, divisor := ${state}.divisor)`;
  const steps = `list_resize([${first}], ${SCALE_MAX + 2})`;
  const long = `struct_extract(list_reduce(${steps}, lambda ${state}, ${newVariable()}: ${next}), 'digits')`;
  const short = `${remainder} * ${powerOfTen(SCALE_MAX + 1)} // ${divisor}`;
  return `CASE WHEN ${divisor} < ${powerOfTen(DIGITS_MAX - SCALE_MAX - 1)} THEN ${short} ELSE ${long} END`;
}

/**
 * The number of places that PostgreSQL gives a quotient (`select_div_scale` in `numeric.c`): enough
 * for 16 significant digits, estimated from the leading digits in base 10,000, and at least as many
 * as either operand has.
 * @param integers the dividend and the divisor, both multiplied by `10 ** scale`
 * @param scale a multiple of 4, so that the digits in base 10,000 stay aligned
 */
function quotientScale(
  integers: readonly string[],
  forms: readonly NumericForm[],
  scale: number,
): string {
  const texts = integers.map((integer) => `abs(${integer})::VARCHAR`);
  const weights = texts.map((text) => `(strlen(${text}) - 1) // 4`);
  const firsts = texts.map((text) => `left(${text}, (strlen(${text}) - 1) % 4 + 1)::INTEGER`);
  const weight = `${weights[0]} - ${weights[1]} - (${firsts[0]} <= ${firsts[1]})::INTEGER`;
  const places = forms.map((form, side) => {
    if (form.hasFixedScale) return form.scale;
    // Count the places without the trailing zeros.
    return `${scale} - strlen(${texts[side]}) + strlen(rtrim(${texts[side]}, '0'))`;
  });
  return `greatest(16 - 4 * (${weight}), ${places.join(', ')}, 0)`;
}

/**
 * Divides as integers, since DuckDB would divide decimals as floats, and rounds where PostgreSQL
 * does.
 */
export function divide(left: Value, right: Value): Value {
  const forms = [formOf(left), formOf(right)];
  const scale = Math.ceil(Math.max(forms[0].scale, forms[1].scale) / 4) * 4;
  // $1 to $4 are `whole`, `digits`, `places` and `sign` below.
  const unit = `('1' || repeat('0', ${SCALE_MAX} - $3))::HUGEINT`;
  const roundedDigits = `($2 // ${unit} + 5) // 10 * ${unit}`;
  const fraction = `CASE WHEN $3 > ${SCALE_MAX} THEN $2 // 10 ELSE ${roundedDigits} END`;
  const quotient = `($1 * ${powerOfTen(SCALE_MAX)} + ${fraction}) * $4`;
  const integer = bind([unscaled(left, scale), unscaled(right, scale)], (dividend, divisor) => {
    const whole = `(abs(${dividend}) // abs(${divisor}))`;
    const remainder = `(abs(${dividend}) % abs(${divisor}))`;
    const digits = fractionDigits(remainder, `abs(${divisor})`);
    const places = quotientScale([dividend, divisor], forms, scale);
    const sign = `(sign(${dividend}) * sign(${divisor}))`;
    return fill(quotient, [whole, digits, places, sign]);
  });
  return numeric(scaled(integer), CUT_FORM);
}

/** `how` is `round` or `trunc`. Negative places round to tens, hundreds and so on. */
export function rounded(value: Value, places: number, how = 'round'): Value {
  const form = fixedForm(Math.max(0, places));
  // Further places cannot change the result, so a long number need not fail.
  const kept = Math.min(SCALE_MAX, form.scale + 1);
  const shortened = `regexp_replace(${value.sql}, '(\\.\\d{${kept}})\\d+', '\\1')`;
  const isShortened = formOf(value).isText && form.scale < SCALE_MAX;
  const decimal = isShortened
    ? `${shortened}::DECIMAL(${DIGITS_MAX},${kept})`
    : asDecimal(value).sql;
  return numeric(`${how}(${decimal}, ${places})::${duckType(NUMERIC, form)}`, form);
}

/** Converts through text, because DuckDB's own cast of a decimal may be off in the last bit. */
export function toFloat(value: Value, type: string): string {
  if (!formOf(value).isText) return `${value.sql}::VARCHAR::${type}`;
  const float = `$1::${type}`;
  const isOutside = `(isinf(${float}) OR ${float} = 0) AND regexp_matches($1, '[1-9]')`;
  return fill(failIf(isOutside, 'a numeric is out of range for a float', float), [value.sql]);
}

export function fromFloat(sql: string, digits: number): Value {
  return numeric(
    `printf('%.${digits}g', ${sql}::DOUBLE)::${duckType(NUMERIC, CUT_FORM)}`,
    CUT_FORM,
  );
}
