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
const TIMESTAMP_BYTES_MAX = 29;
const [DASH, POINT, ZERO, COLON, LETTER_T] = Buffer.from('-.0:T');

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
    out.length = writeDate(out.bytes, out.length, days);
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
        const at = writeDate(out.bytes, out.length, days | 0);
        const second = (seconds - days * DAY_SECONDS) | 0;
        out.length = writeTime(out.bytes, at, second, (rest * nanosPerUnit) | 0);
      }
      if (zone !== '') appendAscii(out, zone);
    };
  };
}

/** Hinnant, "chrono-Compatible Low-Level Date Algorithms", `civil_from_days`. Years start in March there. */
function writeDate(bytes: Buffer, at: number, days: number): number {
  const era = ((days + 719_468) / 146_097) | 0;
  const ofEra = days + 719_468 - era * 146_097;
  const leapDays = ((ofEra / 1460) | 0) - ((ofEra / 36_524) | 0) + ((ofEra / 146_096) | 0);
  const years = ((ofEra - leapDays) / 365) | 0;
  const ofYear = ofEra - (365 * years + (years >> 2) - ((years / 100) | 0));
  const months = ((5 * ofYear + 2) / 153) | 0;
  const year = era * 400 + years + (months < 10 ? 0 : 1);
  writePair(bytes, at, (year / 100) | 0);
  writePair(bytes, at + 2, year % 100);
  bytes[at + 4] = DASH;
  writePair(bytes, at + 5, months < 10 ? months + 3 : months - 9);
  bytes[at + 7] = DASH;
  writePair(bytes, at + 8, ofYear - (((153 * months + 2) / 5) | 0) + 1);
  return at + 10;
}

function writeTime(bytes: Buffer, at: number, second: number, nanos: number): number {
  bytes[at] = LETTER_T;
  writePair(bytes, at + 1, (second / 3600) | 0);
  bytes[at + 3] = COLON;
  writePair(bytes, at + 4, ((second / 60) | 0) % 60);
  bytes[at + 6] = COLON;
  writePair(bytes, at + 7, second % 60);
  if (nanos === 0) return at + 9;
  const micros = (nanos / 1000) | 0;
  const rest = nanos - 1000 * micros;
  bytes[at + 9] = POINT;
  writePair(bytes, at + 10, (micros / 10_000) | 0);
  writePair(bytes, at + 12, ((micros / 100) | 0) % 100);
  writePair(bytes, at + 14, micros % 100);
  if (rest === 0) return at + 16;
  bytes[at + 16] = ZERO + ((rest / 100) | 0);
  writePair(bytes, at + 17, rest % 100);
  return at + 19;
}

function writePair(bytes: Buffer, at: number, value: number): void {
  const tens = (value / 10) | 0;
  bytes[at] = ZERO + tens;
  bytes[at + 1] = ZERO + value - 10 * tens;
}
