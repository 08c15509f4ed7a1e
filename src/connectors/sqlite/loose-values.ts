/**
 * Reads numbers as the types of a query's columns. SQLite has neither decimals nor times, and stores them as reals and
 * integers (https://www.sqlite.org/datatype3.html). A number that is not clearly of the type stays as it is, and
 * widens its column.
 */
import { type DataType, parseType } from '../../job/index.ts';

/** From the JSON of a stored value to that of its type. */
export type Conversion = (json: string) => string;

/** That of a decimal that declares none, as in `sql/duckdb/types.py`. */
const DEFAULT_SCALE = 9;
/** SQLite promises 15 digits. */
const RELATIVE_ERROR = 1e-15;
/** A subtraction keeps the error of its larger operands, so this share of the last decimal counts as an error too. */
const ERROR_IN_LAST_PLACE = 1e-6;
const DAY_MS = 86_400_000;
/** The years 1 to 9999. */
const JULIAN_DAYS = { first: 1_721_425.5, epoch: 2_440_587.5, end: 5_373_484.5 };
const UNIX_SECONDS = { first: -62_135_596_800, end: 253_402_300_800 };
/** Unix seconds reach this in the year 2286, and milliseconds in April 1970. */
const USUAL_SECONDS_MAX = 1e10;
const YEAR_SECONDS = 365 * 86_400;
const DATE_AS_DIGITS = /^(?:19|20)\d\d(?:0[1-9]|1[0-2])(?:0[1-9]|[12]\d|3[01])$/;
const NUMBER = /^-?\d/;

/** Whether SQLite may store the values of a type as numbers that need a conversion. */
export function isLoose(text: string): boolean {
  const kind = parseType(text)?.kind ?? '';
  return kind === 'decimal' || kind === 'date' || kind.startsWith('timestamp');
}

/**
 * Null if every value of the type is stored in its usual form.
 * @param column returns the JSON of all numbers of the column
 */
export function conversionTo(text: string, column: () => Iterable<string>): Conversion | null {
  if (!isLoose(text)) return null;
  const type: DataType | null = parseType(text);
  if (type?.kind === 'decimal') return (json) => asDecimal(json, type.scale ?? DEFAULT_SCALE);
  return Iterator.from(column()).some(isOnlyMilliseconds) ? fromMilliseconds : asTime;
}

/**
 * Removes only the error of binary arithmetic: 1.1 * 3 is stored as 3.3000000000000003. A column may widen from one
 * scale to another, so that is also done at the default scale.
 */
function asDecimal(json: string, scale: number): string {
  if (!NUMBER.test(json) || !/[.e]/.test(json)) return json;
  const real = Number(json);
  const roundedTo = (digits: number, least: number): string | null => {
    const rounded = Number(real.toFixed(Math.min(digits, 100)));
    const error = Math.max(Math.abs(real) * RELATIVE_ERROR, least);
    return rounded !== real && Math.abs(rounded - real) <= error ? String(rounded) : null;
  };
  return (
    roundedTo(scale, 10 ** -scale * ERROR_IN_LAST_PLACE) ?? roundedTo(DEFAULT_SCALE, 0) ?? json
  );
}

/**
 * A Julian day or a Unix time in seconds, by its size, as with SQLite's modifier `auto`. Zero is the Unix epoch. Other
 * numbers before the Julian year 1 may be years or a spreadsheet's days, and 20260301 may be a date. Seconds after
 * the year 2286 may be milliseconds before 1978.
 */
function asTime(json: string): string {
  if (!NUMBER.test(json) || DATE_AS_DIGITS.test(json)) return json;
  const number = Number(json);
  if (number > 0 && number < JULIAN_DAYS.first) return json;
  if (!isPlausible(number)) return json;
  const isJulian = number > 0 && number < JULIAN_DAYS.end;
  const ms = isJulian
    ? Math.round((number - JULIAN_DAYS.epoch) * DAY_MS)
    : Math.floor(number) * 1000;
  const micros = isJulian ? 0 : Math.round((number - Math.floor(number)) * 1e6);
  return isoJson(ms, micros);
}

/** A smaller number may be seconds, even beside milliseconds. */
function fromMilliseconds(json: string): string {
  const ms = Number(json);
  const isClear = (ms === 0 || Math.abs(ms) >= USUAL_SECONDS_MAX) && isPlausible(ms / 1000);
  if (!NUMBER.test(json) || !isClear) return json;
  return isoJson(Math.floor(ms), Math.round((ms - Math.floor(ms)) * 1000));
}

function isOnlyMilliseconds(json: string): boolean {
  const number = NUMBER.test(json) ? Number(json) : 0;
  return (number < UNIX_SECONDS.first || number >= UNIX_SECONDS.end) && isPlausible(number / 1000);
}

/** The start of the year 1 and the year 9999 stand for "always" and "never". */
function isPlausible(seconds: number): boolean {
  const isLastYear = seconds >= UNIX_SECONDS.end - YEAR_SECONDS && seconds < UNIX_SECONDS.end;
  return Math.abs(seconds) < USUAL_SECONDS_MAX || isLastYear || seconds === UNIX_SECONDS.first;
}

function isoJson(ms: number, micros: number): string {
  const iso = new Date(ms + Math.floor(micros / 1000)).toISOString();
  return `"${iso.slice(0, -1)}${String(micros % 1000).padStart(3, '0')}"`;
}
