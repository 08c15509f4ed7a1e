/**
 * Chooses how SQLite stores a field. SQLite has only 64-bit integers and doubles, so a number that
 * neither can hold is stored as text, and rejected where the column would round it.
 */
import { type Field, JSON_NUMBER, RowRejected } from '../sql/row.ts';

export type SqliteValue = null | bigint | number | string;
/** `numeric` includes INTEGER affinity, which converts values in the same way. */
export type Affinity = 'none' | 'text' | 'numeric' | 'real';

const INTEGER = /^-?\d{1,19}$/;
const NUMBER_PARTS = /^-?(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i;

/** The rules of "Determination Of Column Affinity" in SQLite's manual. */
export function affinityOf(declaredType: string): Affinity {
  if (/INT/i.test(declaredType)) return 'numeric';
  if (/CHAR|CLOB|TEXT/i.test(declaredType)) return 'text';
  if (/BLOB|^ANY$|^$/i.test(declaredType)) return 'none';
  return /REAL|FLOA|DOUB/i.test(declaredType) ? 'real' : 'numeric';
}

/** @throws RowRejected if the column would lose digits of the value */
export function sqliteValue(
  { kind, text }: Field,
  column: { readonly name: string; readonly affinity: Affinity },
): SqliteValue {
  if (kind === 'null') return null;
  if (kind === 'boolean') return text === 'true' ? 1n : 0n;
  if (kind === 'nested' || column.affinity === 'text') return text;
  if (kind === 'string' && (column.affinity !== 'numeric' || !JSON_NUMBER.test(text))) return text;
  const number = exactNumber(text);
  if (number !== null || column.affinity !== 'numeric') return number ?? text;
  throw new RowRejected(
    `the column '${column.name}' would round ${text}; declare it as TEXT, or round the value`,
  );
}

/** The integer or double that prints as the same number, if there is one. */
function exactNumber(text: string): bigint | number | null {
  if (INTEGER.test(text)) {
    const integer = BigInt(text);
    return BigInt.asIntN(64, integer) === integer ? integer : null;
  }
  if (!/[.e]/i.test(text)) return null;
  const double = Number(text);
  const printed = String(double);
  const isExact =
    printed === text || (Number.isFinite(double) && canonical(printed) === canonical(text));
  return isExact ? double : null;
}

/** Significant digits and exponent, without the sign. */
function canonical(text: string): string {
  const [, whole, fraction = '', exponent = '0'] = NUMBER_PARTS.exec(text) ?? [];
  const digits = `${whole}${fraction}`;
  const first = digits.search(/[1-9]/);
  if (first < 0) return '0';
  let end = digits.length;
  while (digits[end - 1] === '0') end -= 1;
  return `${digits.slice(first, end)}e${Number(exponent) + whole.length - first}`;
}
