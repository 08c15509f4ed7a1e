/**
 * Writes the common values that are strings in JSON, without their quotes and without an object per value. The text is
 * the same as that of `json-values.ts`, which also writes the rare values here.
 */
import type { SchemaElement } from 'hyparquet';
import type { ByteSink } from '../../kernels/index.ts';
import type { ByteArrays } from './byte-arrays.ts';
import { formatDate, formatTimestamp } from './calendar.ts';
import { type PageValues, wordsOf } from './data-page.ts';
import { appendAscii, logicalTypeOf, textFormat } from './json-values.ts';

/** For the values of one page or dictionary, a function that appends one of them. */
export type TextWriter = (values: PageValues) => (out: ByteSink, index: number) => void;

const PER_SECOND = { MILLIS: 1e3, MICROS: 1e6, NANOS: 1e9 } as const;
const WORD = 2 ** 32;
const DAY_SECONDS = 86_400;
/** 0001-01-01 and 9999-12-31. */
const [FIRST_DAY, LAST_DAY] = [-719_162, 2_932_896];
/** The longest timestamp, and what whole words write after it. */
const TIMESTAMP_BYTES_MAX = 36;
const [DASH, POINT, ZERO, COLON, LETTER_T] = Buffer.from('-.0:T');
/** The two digits of each number below 100, as they are in memory. */
const PAIRS = Int32Array.from(
  { length: 100 },
  (_, n) => (ZERO + Math.floor(n / 10)) | ((ZERO + (n % 10)) << 8),
);

/** Null if the values of the column are not strings in JSON. */
export function textWriter(element: SchemaElement): TextWriter | null {
  const type = logicalTypeOf(element);
  if (type?.type === 'STRING' || type?.type === 'ENUM') return strings;
  if (type?.type === 'DATE' && element.type === 'INT32') return dates;
  if (type?.type === 'TIMESTAMP' && element.type === 'INT64') {
    return timestamps(PER_SECOND[type.unit], type.isAdjustedToUTC ? '+00:00' : '');
  }
  const format = textFormat(element);
  return format && ((values) => (out, index) => appendAscii(out, format(values.at(index))));
}

const strings: TextWriter = (values) => {
  const arrays = values as ByteArrays;
  const { starts, gap } = arrays;
  return (out, index) => out.append(arrays, starts[index], starts[index + 1] - gap - starts[index]);
};

const dates: TextWriter = (values) => {
  const words = wordsOf(values);
  return (out, index) => {
    const days = words[index];
    if (days < FIRST_DAY || days > LAST_DAY) return appendAscii(out, formatDate(days));
    out.reserve(TIMESTAMP_BYTES_MAX);
    out.length = writeDate(out.view, out.length, days);
  };
};

function timestamps(perSecond: number, zone: string): TextWriter {
  const nanosPerUnit = 1e9 / perSecond;
  return (values) => {
    const words = wordsOf(values);
    return (out, index) => {
      const low = words[2 * index];
      // The quotient of the rounded value may be off by one. The remainder, computed modulo 2^32, is exact.
      let seconds = Math.floor((words[2 * index + 1] * WORD + (low >>> 0)) / perSecond);
      let rest = (low - Math.imul(seconds, perSecond)) | 0;
      const carry = rest < 0 ? -1 : rest >= perSecond ? 1 : 0;
      seconds += carry;
      rest -= carry * perSecond;
      const days = Math.floor(seconds / DAY_SECONDS);
      if (days < FIRST_DAY || days > LAST_DAY) {
        appendAscii(out, formatTimestamp((values.at(index) as bigint) * BigInt(nanosPerUnit)));
      } else {
        out.reserve(TIMESTAMP_BYTES_MAX);
        const at = writeDate(out.view, out.length, days | 0);
        const second = (seconds - days * DAY_SECONDS) | 0;
        out.length = writeTime(out.view, at, second, (rest * nanosPerUnit) | 0);
      }
      if (zone !== '') appendAscii(out, zone);
    };
  };
}

/** The last date that was written, as the bytes of its text. Neighbouring rows usually have the same one. */
const lastDate = { days: 0, year: 0, month: 0, day: 0 };
setDate(0);

function writeDate(view: DataView, at: number, days: number): number {
  if (days !== lastDate.days) setDate(days);
  view.setInt32(at, lastDate.year, true);
  view.setInt32(at + 4, lastDate.month, true);
  view.setInt16(at + 8, lastDate.day, true);
  return at + 10;
}

/** Hinnant, "chrono-Compatible Low-Level Date Algorithms", `civil_from_days`. Years start in March there. */
function setDate(days: number): void {
  const era = ((days + 719_468) / 146_097) | 0;
  const ofEra = days + 719_468 - era * 146_097;
  const leapDays = ((ofEra / 1460) | 0) - ((ofEra / 36_524) | 0) + ((ofEra / 146_096) | 0);
  const years = ((ofEra - leapDays) / 365) | 0;
  const ofYear = ofEra - (365 * years + (years >> 2) - ((years / 100) | 0));
  const months = ((5 * ofYear + 2) / 153) | 0;
  const year = era * 400 + years + (months < 10 ? 0 : 1);
  lastDate.days = days;
  lastDate.year = PAIRS[(year / 100) | 0] | (PAIRS[year % 100] << 16);
  lastDate.month = DASH | (PAIRS[months < 10 ? months + 3 : months - 9] << 8) | (DASH << 24);
  lastDate.day = PAIRS[ofYear - (((153 * months + 2) / 5) | 0) + 1];
}

function writeTime(view: DataView, at: number, second: number, nanos: number): number {
  const minute = (second / 60) | 0;
  view.setInt32(at, LETTER_T | (PAIRS[(minute / 60) | 0] << 8) | (COLON << 24), true);
  view.setInt32(at + 4, PAIRS[minute % 60] | (COLON << 16), true);
  view.setInt32(at + 7, PAIRS[second % 60] | (POINT << 16), true);
  if (nanos === 0) return at + 9;
  const micros = (nanos / 1000) | 0;
  const rest = nanos - 1000 * micros;
  view.setInt32(
    at + 10,
    PAIRS[(micros / 10_000) | 0] | (PAIRS[((micros / 100) | 0) % 100] << 16),
    true,
  );
  view.setInt16(at + 14, PAIRS[micros % 100], true);
  if (rest === 0) return at + 16;
  view.setInt32(at + 16, (ZERO + ((rest / 100) | 0)) | (PAIRS[rest % 100] << 8), true);
  return at + 19;
}
