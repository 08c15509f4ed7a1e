/** Dates and times as ISO 8601 text in the form of Python's `isoformat()`, exact to the nanosecond. */

export const NANOS_PER_DAY = 86_400_000_000_000n;
const MS_PER_DAY = 86_400_000;
/** The Gregorian calendar repeats every 400 years, which extends the range of `Date`. */
const DAYS_PER_ERA = 146_097;
const DATE = /^(?:\d{4}|[+-]\d{6})-\d\d-\d\d$/;
const ANY_YEAR = /^([+-]?\d{4,7})(-.*?)( BC| \(BC\))?$/;
const TIME = /^([01]\d|2[0-3]):([0-5]\d):([0-5]\d)(?:\.(\d{1,9}))?$/;
const TIMESTAMP = /^(.{10}|.{13})[T ]([\d:.]{8,18})(Z|[+-](?:[01]\d|2[0-3])(?::[0-5]\d){1,2})?$/;

/** Neighbouring rows usually have the same day. */
let formatted = { days: 0, text: '1970-01-01' };
let parsed = formatted;

/** @param days since 1970-01-01 */
export function formatDate(days: number): string {
  if (days === formatted.days) return formatted.text;
  const eras = Math.floor(days / DAYS_PER_ERA);
  const date = new Date((days - eras * DAYS_PER_ERA) * MS_PER_DAY);
  const year = date.getUTCFullYear() + eras * 400;
  const sign = year < 0 ? '-' : year > 9999 ? '+' : '';
  const digits = pad(Math.abs(year), sign === '' ? 4 : 6);
  formatted = { days, text: `${sign}${digits}${date.toISOString().slice(4, 10)}` };
  return formatted.text;
}

/** @param nanos since midnight */
export function formatTime(nanos: number): string {
  const seconds = Math.floor(nanos / 1e9);
  const rest = nanos - seconds * 1e9;
  const minutes = Math.floor(seconds / 60);
  const clock = `${pad(Math.floor(minutes / 60), 2)}:${pad(minutes % 60, 2)}:${pad(seconds % 60, 2)}`;
  if (rest === 0) return clock;
  return `${clock}.${rest % 1000 === 0 ? pad(rest / 1000, 6) : pad(rest, 9)}`;
}

/** @param nanos since 1970-01-01T00:00:00 */
export function formatTimestamp(nanos: bigint): string {
  const days = Number(nanos / NANOS_PER_DAY);
  const rest = Number(nanos % NANOS_PER_DAY);
  return rest < 0
    ? `${formatDate(days - 1)}T${formatTime(rest + Number(NANOS_PER_DAY))}`
    : `${formatDate(days)}T${formatTime(rest)}`;
}

/** Days since 1970-01-01; null if `text` is not a date. */
export function parseDate(text: string): number | null {
  if (text === parsed.text) return parsed.days;
  if (!DATE.test(text)) return null;
  const days = Date.parse(text) / MS_PER_DAY;
  if (Number.isNaN(days) || formatDate(days) !== text) return null;
  parsed = { days, text };
  return days;
}

/**
 * Moves a date or timestamp by whole eras to a year of four digits. Its own may be longer, or BC as PostgreSQL and
 * DuckDB write that. `days` is how much later the original is.
 */
export function inUsualEra(text: string): { readonly text: string; readonly days: number } {
  const [match, digits, rest, bc] = ANY_YEAR.exec(text) ?? [];
  if (match === undefined) return { text, days: 0 };
  const year = bc === undefined ? Number(digits) : 1 - Number(digits);
  const eras = Math.floor(year / 400);
  return { text: pad(year - eras * 400, 4) + rest, days: eras * DAYS_PER_ERA };
}

/** Nanoseconds since midnight; null if `text` is not a time of day. */
export function parseTime(text: string): number | null {
  if (!TIME.test(text)) return null;
  const seconds = twoDigits(text, 0) * 3600 + twoDigits(text, 3) * 60 + twoDigits(text, 6);
  return seconds * 1e9 + (text.length > 8 ? Number(text.slice(9)) * 10 ** (18 - text.length) : 0);
}

export interface Timestamp {
  /** Since 1970; in UTC if there is an offset. */
  readonly nanos: bigint;
  /** Seconds east of UTC; null for a local time. */
  readonly offset: number | null;
}

/** Type inference asks for the same text once for each type that it considers. */
let latest: { readonly text: string; readonly time: Timestamp | null } = { text: '', time: null };

export function parseTimestamp(text: string): Timestamp | null {
  if (text !== latest.text) latest = { text, time: readTimestamp(text) };
  return latest.time;
}

function readTimestamp(text: string): Timestamp | null {
  const match = TIMESTAMP.exec(text);
  if (match === null) return null;
  const [days, time] = [parseDate(match[1]), parseTime(match[2])];
  if (days === null || time === null) return null;
  const offset = match[3] === undefined ? null : secondsOf(match[3]);
  return { nanos: BigInt(days) * NANOS_PER_DAY + BigInt(time - (offset ?? 0) * 1e9), offset };
}

function secondsOf(zone: string): number {
  if (zone === 'Z') return 0;
  const seconds =
    twoDigits(zone, 1) * 3600 +
    twoDigits(zone, 4) * 60 +
    (zone.length > 6 ? twoDigits(zone, 7) : 0);
  return zone[0] === '-' ? -seconds : seconds;
}

function twoDigits(text: string, at: number): number {
  return (text.charCodeAt(at) - 48) * 10 + text.charCodeAt(at + 1) - 48;
}

function pad(value: number, digits: number): string {
  return String(value).padStart(digits, '0');
}
