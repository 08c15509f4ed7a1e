/** The common patterns of `to_char`. */
import { fixedForm, fromInteger, numeric, rounded, SCALE_MAX, unscaled } from '../decimals.ts';
import { refuse } from '../refusal.ts';
import { bind, duckType, failIf, fill, literal, NUMERIC } from '../values.ts';
import { type Call, constantText, each, type Rules } from './rule.ts';
import { inCommonEra, intervalParts, localTime } from './times.ts';

/** Each with its value for the time `$`, and its width. */
const NUMBERS: Readonly<Record<string, readonly [string, number]>> = {
  YYYY: ['year($)', 4],
  YY: ['year($) % 100', 2],
  IYYY: ['isoyear($)', 4],
  MM: ['month($)', 2],
  MI: ['minute($)', 2],
  MS: ['millisecond($) % 1000', 3],
  US: ['microsecond($) % 1000000', 6],
  DDD: ['dayofyear($)', 3],
  DD: ['day($)', 2],
  D: ['dayofweek($) + 1', 1],
  ID: ['isodow($)', 1],
  IW: ['week($)', 2],
  WW: ['(dayofyear($) + 6) // 7', 2],
  W: ['(day($) + 6) // 7', 1],
  Q: ['quarter($)', 1],
  HH24: ['hour($)', 2],
  HH12: ['(hour($) + 11) % 12 + 1', 2],
  HH: ['(hour($) + 11) % 12 + 1', 2],
  SS: ['second($)', 2],
};
/** Each with its code for strftime, and its width. */
const NAMES: Readonly<Record<string, readonly [string, number]>> = {
  MONTH: ['%B', 9],
  MON: ['%b', 3],
  DAY: ['%A', 9],
  DY: ['%a', 3],
  AM: ['%p', 2],
  PM: ['%p', 2],
};
const KEYWORDS = [...Object.keys(NUMBERS), ...Object.keys(NAMES)].sort(
  (left, right) => right.length - left.length,
);
/** Keywords of PostgreSQL that begin with one of ours. */
const LONGER = 'SSSS|YYY(?!Y)|IDDD|Y,YYY';
const TIME_TOKEN = new RegExp(
  `"[^"\\\\]*"|(?:FM)?(?:${LONGER}|DDTH|${KEYWORDS.join('|')})|.`,
  'gis',
);
const INTERVAL_TOKEN = /^(?:HH24|hh24|MI|mi|SS|ss|[:. ])$/;
const FLOAT_DIGITS = 15;
/** In these, D is a point and G a comma. */
const POINT_LOCALES = /^(?:C|POSIX|en_US|en_GB)(?:\.|$)/;
const NUMBER_PATTERN = /^(FM|fm)?([$€£#]*)([09]{1,3}(?:,[09]{3})+|[09]+)(?:\.([09]+))?([% ]*)$/;

/** @param spelling `th` or `TH` */
function ordinalSuffix(day: string, spelling: string): string {
  const suffix = `CASE WHEN ${day} IN (1, 21, 31) THEN 'st' WHEN ${day} IN (2, 22) THEN 'nd' WHEN ${day} IN (3, 23) THEN 'rd' ELSE 'th' END`;
  return spelling === 'th' ? suffix : `upper(${suffix})`;
}

function timeField(token: string, time: string): string {
  if (token.length > 1 && token.startsWith('"')) return literal(token.slice(1, -1));
  if (/^[^A-Za-z"\\]$/.test(token)) return literal(token);
  const ordinal = /^(.*(?:DD|dd))(th|TH)$/.exec(token);
  if (ordinal)
    return `${timeField(ordinal[1], time)} || ${ordinalSuffix(`day(${time})`, ordinal[2])}`;
  const word = token.replace(/^(?:FM|fm)/, '');
  const [keyword, isFilled] = [word.toUpperCase(), word === token];
  const isCapitalized =
    word === keyword[0] + keyword.slice(1).toLowerCase() && !/^[AP]M$/.test(keyword);
  const hasOneCase = word === keyword || word === word.toLowerCase();
  if (Object.hasOwn(NUMBERS, keyword) && hasOneCase) {
    const [value, width] = NUMBERS[keyword];
    const text = `(${value.replace('$', () => time)})::VARCHAR`;
    return isFilled || /^[MU]S$/.test(keyword) ? `lpad(${text}, ${width}, '0')` : text;
  }
  if (!Object.hasOwn(NAMES, keyword) || !(hasOneCase || isCapitalized))
    refuse(`${token} in a pattern of to_char()`);
  const [code, width] = NAMES[keyword];
  const name = `strftime(${time}, '${code}')`;
  const cased = isCapitalized ? name : `${word === keyword ? 'upper' : 'lower'}(${name})`;
  return isFilled ? `rpad(${cased}, ${width}, ' ')` : cased;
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

/** Only the parts below a day. As in PostgreSQL, the hours may exceed 23, and days are not shown. */
function formatInterval({ args: [length, pattern] }: Call): string {
  const tokens = constantText(pattern, 'the pattern of to_char()').match(TIME_TOKEN) ?? [];
  if (tokens.length === 0 || !tokens.every((token) => INTERVAL_TOKEN.test(token)))
    refuse('a pattern of to_char() for an interval, other than of HH24, MI and SS');
  return bind([length.sql], (interval) => {
    const fields = tokens.map((token) => {
      const part = NUMBERS[token.toUpperCase()]?.[0].replace('$', () => interval);
      return part === undefined ? literal(token) : `printf('%02d', ${part})`;
    });
    const message = 'to_char() has met a negative interval';
    const text = `CASE WHEN ${interval} IS NOT NULL THEN ${fields.join(' || ')} END`;
    return failIf(`${intervalParts(interval)[2]} < 0`, message, text);
  });
}

/** PostgreSQL rounds a float's exact binary value, shows at most 15 digits, and keeps the sign of a rounded zero. */
function formatFloat(call: Call): string {
  const [float, pattern] = call.args;
  const places =
    /[.D]([09]*)/.exec(constantText(pattern, 'the pattern of to_char()'))?.[1].length ?? 0;
  if (places >= FLOAT_DIGITS) refuse(`to_char() of a float with ${places} decimal places`);
  const isLong = `NOT abs($1) < 1e${FLOAT_DIGITS - places} - 1`;
  const checked = failIf(isLong, `to_char() of a float has more than ${FLOAT_DIGITS} digits`, '$1');
  return bind([fill(checked, [float.sql])], (number) => {
    const form = fixedForm(places);
    const decimal = numeric(`printf('%.${places}f', ${number})::${duckType(NUMERIC, form)}`, form);
    return formatNumber({ ...call, args: [decimal, pattern] }, `signbit(${number})`);
  });
}

function formatNumber({ args: [value, pattern], translation }: Call, isNegative?: string): string {
  const text = constantText(pattern, 'the pattern of to_char()');
  const hasPoint = POINT_LOCALES.test(translation.definitions.settings.numberLocale);
  const plain = hasPoint ? text.replace('D', '.').replaceAll('G', ',') : text;
  const [, fillMode, prefix, wholePattern, fractionPattern = '', suffix] =
    NUMBER_PATTERN.exec(plain) ?? refuse(`the pattern ${text} of to_char()`);
  const places = fractionPattern.length;
  if (places > SCALE_MAX) refuse(`more than ${SCALE_MAX} decimal places`);
  const wholeDigits = wholePattern.replaceAll(',', '');
  const [wholeMin, placesMin] = [
    wholeDigits.replace(/^9*/, '').length,
    fractionPattern.replace(/9*$/, '').length,
  ];
  const point = places > 0 ? '.' : '';
  const number = value.form ? value : fromInteger(value.sql);

  return bind([unscaled(rounded(number, places), places)], (integer) => {
    const unit = `1${'0'.repeat(places)}::HUGEINT`;
    const atLeast = (digits: string, count: number): string =>
      `repeat('0', ${count} - strlen(${digits})) || ${digits}`;
    const significant = `ltrim((abs(${integer}) // ${unit})::VARCHAR, '0')`;
    const allPlaces = `right((${unit} + abs(${integer}) % ${unit})::VARCHAR, ${places})`;
    const fraction = fillMode
      ? `left(${allPlaces}, greatest(${placesMin}, strlen(rtrim(${allPlaces}, '0'))))`
      : allPlaces;
    // A zero keeps one digit if it would otherwise have none.
    const showsZero = places === 0 || (fillMode !== undefined && placesMin === 0);
    let whole = atLeast(significant, wholeMin);
    if (showsZero && wholeMin === 0) whole = `CASE WHEN ${integer} = 0 THEN '0' ELSE ${whole} END`;
    if (wholePattern.includes(','))
      whole = `reverse(rtrim(regexp_replace(reverse(${whole}), '(...)', '\\1,', 'g'), ','))`;
    const overflow = literal(`${wholePattern}${point}${fractionPattern}`.replace(/[09]/g, '#'));
    const digits = `CASE WHEN strlen(${significant}) > ${wholeDigits.length} THEN ${overflow} ELSE ${whole} || '${point}' || ${fraction} END`;
    const signed = `CASE WHEN ${isNegative ?? `${integer} < 0`} THEN '-' ELSE '' END || ${digits}`;
    const aligned = fillMode
      ? signed
      : `lpad(${signed}, ${1 + wholePattern.length + point.length + places}, ' ')`;
    return `(${literal(prefix)} || ${aligned} || ${literal(suffix)})`;
  });
}

export const TO_CHAR: Rules = {
  ...each(['to_char(timestamp,text)', 'to_char(timestamptz,text)'], formatTime),
  ...each(['to_char(numeric,text)', 'to_char(int4,text)', 'to_char(int8,text)'], formatNumber),
  'to_char(float8,text)': formatFloat,
  'to_char(interval,text)': formatInterval,
};
