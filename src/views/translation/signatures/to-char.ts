/**
 * Translates the common patterns of `to_char`, such as `YYYY-MM-DD` and `FM9,990.00`, and refuses
 * the others. The pattern must be a constant, since each part becomes its own SQL expression.
 * The prefix `FM` (fill mode) turns padding off.
 */
import { fixedForm, fromInteger, numeric, rounded, SCALE_MAX, unscaled } from '../decimals.ts';
import { refuse } from '../refusal.ts';
import { bind, duckType, failIf, fill, literal, NUMERIC } from '../values.ts';
import { type Call, constantText, each, type Rules } from './rule.ts';
import { inCommonEra, intervalParts, localTime } from './times.ts';

/** The keywords that print a number. `$` stands for the time. */
const NUMBERS: Readonly<Record<string, { sql: string; width: number }>> = {
  YYYY: { sql: 'year($)', width: 4 },
  YY: { sql: 'year($) % 100', width: 2 },
  IYYY: { sql: 'isoyear($)', width: 4 },
  MM: { sql: 'month($)', width: 2 },
  MI: { sql: 'minute($)', width: 2 },
  MS: { sql: 'millisecond($) % 1000', width: 3 },
  US: { sql: 'microsecond($) % 1000000', width: 6 },
  DDD: { sql: 'dayofyear($)', width: 3 },
  DD: { sql: 'day($)', width: 2 },
  D: { sql: 'dayofweek($) + 1', width: 1 },
  ID: { sql: 'isodow($)', width: 1 },
  IW: { sql: 'week($)', width: 2 },
  WW: { sql: '(dayofyear($) + 6) // 7', width: 2 },
  W: { sql: '(day($) + 6) // 7', width: 1 },
  Q: { sql: 'quarter($)', width: 1 },
  HH24: { sql: 'hour($)', width: 2 },
  HH12: { sql: '(hour($) + 11) % 12 + 1', width: 2 },
  HH: { sql: '(hour($) + 11) % 12 + 1', width: 2 },
  SS: { sql: 'second($)', width: 2 },
};
/** The keywords that print a name, with their codes for strftime. */
const NAMES: Readonly<Record<string, { code: string; width: number }>> = {
  MONTH: { code: '%B', width: 9 },
  MON: { code: '%b', width: 3 },
  DAY: { code: '%A', width: 9 },
  DY: { code: '%a', width: 3 },
  AM: { code: '%p', width: 2 },
  PM: { code: '%p', width: 2 },
};
const KEYWORDS = [...Object.keys(NUMBERS), ...Object.keys(NAMES)].sort(
  (left, right) => right.length - left.length,
);
/** Unsupported keywords that begin with a supported one. They are matched whole, to be refused. */
const LONGER = 'SSSS|YYY(?!Y)|IDDD|Y,YYY';
/** Quoted text, the longest keyword, or a character. */
const TIME_TOKEN = new RegExp(
  `"[^"\\\\]*"|(?:FM)?(?:${LONGER}|DDTH|${KEYWORDS.join('|')})|.`,
  'gis',
);
const SEPARATOR = /^[^A-Za-z"\\]$/;
/** `DDth`, which prints 21st. */
const ORDINAL_DAY = /^(.*(?:DD|dd))(th|TH)$/;
const INTERVAL_TOKEN = /^(?:HH24|hh24|MI|mi|SS|ss|[:. ])$/;
const FLOAT_DIGITS = 15;
/** In these, D is a point and G a comma. */
const POINT_LOCALES = /^(?:C|POSIX|en_US|en_GB)(?:\.|$)/;
/** The groups of `FM$9,990.00%` are `FM`, `$`, `9,990`, `00` and `%`. */
const NUMBER_PATTERN = /^(FM|fm)?([$€£#]*)([09]{1,3}(?:,[09]{3})+|[09]+)(?:\.([09]+))?([% ]*)$/;

/** @param spelling `th` or `TH` */
function ordinalSuffix(day: string, spelling: string): string {
  const suffix = `CASE WHEN ${day} IN (1, 21, 31) THEN 'st' WHEN ${day} IN (2, 22) THEN 'nd' WHEN ${day} IN (3, 23) THEN 'rd' ELSE 'th' END`;
  return spelling === 'th' ? suffix : `upper(${suffix})`;
}

function timeField(token: string, time: string): string {
  if (token.length > 1 && token.startsWith('"')) return literal(token.slice(1, -1));
  if (SEPARATOR.test(token)) return literal(token);
  const ordinal = ORDINAL_DAY.exec(token);
  if (ordinal === null) return keywordField(token, time);
  const [, dayToken, spelling] = ordinal;
  const suffix = ordinalSuffix(`day(${time})`, spelling);
  return `${timeField(dayToken, time)} || ${suffix}`;
}

/** A name gets the case of its keyword: `MON` prints JAN, and `Mon` prints Jan. */
function keywordField(token: string, time: string): string {
  const word = token.replace(/^(?:FM|fm)/, '');
  const isPadded = word === token;
  const keyword = word.toUpperCase();
  const hasOneCase = word === keyword || word === word.toLowerCase();
  if (Object.hasOwn(NUMBERS, keyword) && hasOneCase) {
    const { sql, width } = NUMBERS[keyword];
    const text = `(${sql.replace('$', () => time)})::VARCHAR`;
    const isFraction = keyword === 'MS' || keyword === 'US';
    return isPadded || isFraction ? `lpad(${text}, ${width}, '0')` : text;
  }

  const isMeridiem = keyword === 'AM' || keyword === 'PM';
  const isCapitalized = !isMeridiem && word === keyword[0] + keyword.slice(1).toLowerCase();
  const isName = Object.hasOwn(NAMES, keyword) && (hasOneCase || isCapitalized);
  if (!isName) refuse(`${token} in a pattern of to_char()`);
  const { code, width } = NAMES[keyword];
  let name = `strftime(${time}, '${code}')`;
  if (!isCapitalized) name = word === keyword ? `upper(${name})` : `lower(${name})`;
  return isPadded ? `rpad(${name}, ${width}, ' ')` : name;
}

function formatTime({ args: [time, pattern], translation }: Call): string {
  const tokens =
    constantText(pattern, 'the pattern of to_char()').match(TIME_TOKEN) ??
    refuse('an empty pattern of to_char()');
  const finite = bind([localTime(time, translation)], (local) =>
    inCommonEra(`CASE WHEN isfinite(${local}) THEN ${local} END`),
  );
  return bind([finite], (local) => {
    const fields = tokens.map((token) => timeField(token, local));
    return `CASE WHEN ${local} IS NOT NULL THEN ${fields.join(' || ')} END`;
  });
}

/**
 * Only the parts below a day. As in PostgreSQL, the hours may exceed 23, and days are not shown.
 */
function formatInterval({ args: [length, pattern] }: Call): string {
  const tokens = constantText(pattern, 'the pattern of to_char()').match(TIME_TOKEN) ?? [];
  if (tokens.length === 0 || !tokens.every((token) => INTERVAL_TOKEN.test(token)))
    refuse('a pattern of to_char() for an interval, other than of HH24, MI and SS');
  return bind([length.sql], (interval) => {
    const fields = tokens.map((token) => {
      const part = NUMBERS[token.toUpperCase()]?.sql.replace('$', () => interval);
      return part === undefined ? literal(token) : `printf('%02d', ${part})`;
    });
    const message = 'to_char() has met a negative interval';
    const text = `CASE WHEN ${interval} IS NOT NULL THEN ${fields.join(' || ')} END`;
    const [, , belowDay] = intervalParts(interval);
    return failIf(`${belowDay} < 0`, message, text);
  });
}

/**
 * PostgreSQL rounds a float's exact binary value, shows at most 15 digits, and keeps the sign of a
 * rounded zero.
 */
function formatFloat(call: Call): string {
  const [float, pattern] = call.args;
  const text = constantText(pattern, 'the pattern of to_char()');
  const [, digitsAfterPoint = ''] = /[.D]([09]*)/.exec(text) ?? [];
  const places = digitsAfterPoint.length;
  if (places >= FLOAT_DIGITS) refuse(`to_char() of a float with ${places} decimal places`);
  const isLong = `NOT abs($1) < 1e${FLOAT_DIGITS - places} - 1`;
  const checked = failIf(isLong, `to_char() of a float has more than ${FLOAT_DIGITS} digits`, '$1');
  return bind([fill(checked, [float.sql])], (number) => {
    const form = fixedForm(places);
    const decimal = numeric(`printf('%.${places}f', ${number})::${duckType(NUMERIC, form)}`, form);
    return formatNumber({ ...call, args: [decimal, pattern] }, `signbit(${number})`);
  });
}

/**
 * In `whole` and `fraction`, a 0 is a digit that is always shown, and a 9 one that may be left out.
 */
interface NumberPattern {
  readonly isPadded: boolean;
  readonly prefix: string;
  readonly whole: string;
  readonly point: string;
  readonly fraction: string;
  readonly suffix: string;
}

function parseNumberPattern(text: string, locale: string): NumberPattern {
  const plain = POINT_LOCALES.test(locale) ? text.replace('D', '.').replaceAll('G', ',') : text;
  const match = NUMBER_PATTERN.exec(plain) ?? refuse(`the pattern ${text} of to_char()`);
  const [, fillMode, prefix, whole, fraction = '', suffix] = match;
  if (fraction.length > SCALE_MAX) refuse(`more than ${SCALE_MAX} decimal places`);
  const point = fraction === '' ? '' : '.';
  return { isPadded: fillMode === undefined, prefix, whole, point, fraction, suffix };
}

/** @param isNegative SQL that decides the sign, in place of the rounded value */
function formatNumber({ args: [value, format], translation }: Call, isNegative?: string): string {
  const text = constantText(format, 'the pattern of to_char()');
  const pattern = parseNumberPattern(text, translation.definitions.settings.numberLocale);
  const places = pattern.fraction.length;
  const widthWithSign = 1 + pattern.whole.length + pattern.point.length + places;
  const number = value.form ? value : fromInteger(value.sql);

  return bind([unscaled(rounded(number, places), places)], (integer) => {
    const hasMinus = isNegative ?? `${integer} < 0`;
    const signed = `CASE WHEN ${hasMinus} THEN '-' ELSE '' END || ${unsignedText(integer, pattern)}`;
    const aligned = pattern.isPadded ? `lpad(${signed}, ${widthWithSign}, ' ')` : signed;
    return `(${literal(pattern.prefix)} || ${aligned} || ${literal(pattern.suffix)})`;
  });
}

/** @param integer the number without its point: 1250 for 12.5 in the pattern `99.99` */
function unsignedText(integer: string, pattern: NumberPattern): string {
  const { isPadded, point } = pattern;
  const places = pattern.fraction.length;
  const placesMin = pattern.fraction.replace(/9*$/, '').length;
  const unit = `1${'0'.repeat(places)}::HUGEINT`;
  // Adding the unit keeps the fraction's leading zeros: 100 + 5 ends in `05`.
  let fraction = `right((${unit} + abs(${integer}) % ${unit})::VARCHAR, ${places})`;
  if (!isPadded)
    fraction = `left(${fraction}, greatest(${placesMin}, strlen(rtrim(${fraction}, '0'))))`;

  const wholeDigits = pattern.whole.replaceAll(',', '');
  const wholeMin = wholeDigits.replace(/^9*/, '').length;
  const significant = `ltrim((abs(${integer}) // ${unit})::VARCHAR, '0')`;
  let whole = `repeat('0', ${wholeMin} - strlen(${significant})) || ${significant}`;
  // A zero keeps one digit if it would otherwise have none.
  const showsZero = places === 0 || (!isPadded && placesMin === 0);
  if (showsZero && wholeMin === 0) whole = `CASE WHEN ${integer} = 0 THEN '0' ELSE ${whole} END`;
  // Groups of three digits are counted from the right.
  if (pattern.whole.includes(','))
    whole = `reverse(rtrim(regexp_replace(reverse(${whole}), '(...)', '\\1,', 'g'), ','))`;

  const isTooLong = `strlen(${significant}) > ${wholeDigits.length}`;
  const overflow = literal(`${pattern.whole}${point}${pattern.fraction}`.replace(/[09]/g, '#'));
  return `CASE WHEN ${isTooLong} THEN ${overflow} ELSE ${whole} || '${point}' || ${fraction} END`;
}

export const TO_CHAR: Rules = {
  ...each(['to_char(timestamp,text)', 'to_char(timestamptz,text)'], formatTime),
  ...each(['to_char(numeric,text)', 'to_char(int4,text)', 'to_char(int8,text)'], formatNumber),
  'to_char(float8,text)': formatFloat,
  'to_char(interval,text)': formatInterval,
};
