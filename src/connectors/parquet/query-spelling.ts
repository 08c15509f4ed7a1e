/**
 * Writes the values of a logged row group as its query would have written them in JSON (`sql/read/results.py`). The
 * spelling shows in the output if their column later widens to text.
 */
import type { SchemaElement } from 'hyparquet';
import { present } from '../../core/index.ts';
import { formatFloat } from '../../tuples/index.ts';
import { formatDate, formatTimestamp } from './calendar.ts';
import {
  appendAscii,
  textFormat,
  type ValueWriter,
  valueType,
  valueWriter,
} from './json-values.ts';

const INFINITE_DAYS = 2 ** 31 - 1;
const INFINITE_MICROS = 2n ** 63n - 1n;

export function queryWriter(element: SchemaElement): ValueWriter {
  const writing =
    <T>(format: (value: T) => string): ValueWriter =>
    (out, value) =>
      appendAscii(out, format(value as T));
  switch (valueType(element).kind) {
    case 'double':
      return writing(doubleJson);
    case 'decimal':
      return writing(present(textFormat(element), 'a decimal has a text'));
    case 'date':
      return writing((days: number) => `"${dateText(days)}"`);
    case 'timestamp':
      return writing((micros: bigint) => `"${timestampText(micros, '')}"`);
    case 'timestamptz':
      return writing((micros: bigint) => `"${timestampText(micros, 'Z')}"`);
    default:
      return valueWriter(element);
  }
}

function doubleJson(value: number): string {
  if (!Number.isFinite(value)) return `"${value}"`;
  const size = Math.abs(value);
  if (size === 0 || (size >= 1e-4 && size < 1e16)) return formatFloat(value);
  return value.toExponential().replace(/e-(\d)$/, 'e-0$1');
}

function dateText(days: number): string {
  if (Math.abs(days) === INFINITE_DAYS) return days < 0 ? '-infinity' : 'infinity';
  const text = formatDate(days);
  const year = Number.parseInt(text, 10);
  if (year > 0) return text.replace(/^\+0*/, '');
  return `${String(1 - year).padStart(4, '0')}${text.slice(-6)} (BC)`;
}

function timestampText(micros: bigint, zone: string): string {
  if (micros === INFINITE_MICROS) return 'infinity';
  if (micros === -INFINITE_MICROS) return '-infinity';
  const text = formatTimestamp(1000n * micros).replace(/^\+0*/, '');
  return (text.includes('.') ? text.replace(/0+$/, '') : text) + zone;
}
