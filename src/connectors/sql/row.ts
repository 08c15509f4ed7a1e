/** Splits a JSON object into its fields without converting numbers, so that no digit is lost. */
import { isAscii, isUtf8 } from 'node:buffer';
import { skipSpace, skipString, skipValue } from '../../kernels/index.ts';

export interface Field {
  /** `nested` is an object or an array. */
  readonly kind: 'null' | 'boolean' | 'number' | 'string' | 'nested';
  /** The content of a string; the JSON text of any other value. */
  readonly text: string;
}

/** Fields by name, in the order of the record. */
export type Row = ReadonlyMap<string, Field>;

/** The table cannot store a row. Other rows may be fine. */
export class RowRejected extends Error {}

export const NULL: Field = { kind: 'null', text: 'null' };
export const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

const QUOTE = 0x22;
const OPEN_OBJECT = 0x7b;
const LONE_SURROGATE = /\p{Surrogate}/u;
const KINDS: Readonly<Record<string, Field['kind']>> = {
  n: 'null',
  t: 'boolean',
  f: 'boolean',
  '{': 'nested',
  '[': 'nested',
};

/** @throws RowRejected unless `json` is an object whose strings are valid Unicode */
export function parseRow(json: Uint8Array): Row {
  const bytes = Buffer.isBuffer(json)
    ? json
    : Buffer.from(json.buffer, json.byteOffset, json.length);
  const end = bytes.length;
  const start = skipSpace(bytes, 0, end);
  const closed = bytes[start] === OPEN_OBJECT ? skipValue(bytes, start, end, 0) : -1;
  if (closed < 0 || skipSpace(bytes, closed, end) !== end) {
    throw new RowRejected('a table row must be a JSON object; return a dictionary');
  }
  // Decoding a record once and slicing it is several times faster than decoding each field.
  const ascii = isAscii(bytes) ? bytes.toString('latin1') : null;
  if (ascii === null && !isUtf8(bytes)) throw new RowRejected('the record is not valid UTF-8');
  const row = new Map<string, Field>();
  for (let at = skipSpace(bytes, start + 1, end); bytes[at] === QUOTE; ) {
    const nameEnd = skipString(bytes, at, end);
    const valueAt = skipSpace(bytes, skipSpace(bytes, nameEnd, end) + 1, end);
    const valueEnd = skipValue(bytes, valueAt, end, 1);
    const name = unescaped(textAt(bytes, ascii, at + 1, nameEnd - 1));
    row.set(name, fieldAt(bytes, ascii, valueAt, valueEnd));
    at = skipSpace(bytes, skipSpace(bytes, valueEnd, end) + 1, end);
  }
  return row;
}

/** The fields of `row` that `names` lists. A name such as `geo.city` may refer to a nested field. */
export function selectFields(row: Row, names: readonly string[]): Row {
  const selected = new Map<string, Field>();
  for (const name of names) {
    const field = findField(row, name);
    if (field !== undefined) selected.set(name, field);
  }
  return selected;
}

function findField(row: Row, path: string): Field | undefined {
  const dot = path.indexOf('.');
  if (dot < 0 || row.has(path)) return row.get(path);
  const outer = row.get(path.slice(0, dot));
  if (outer?.kind !== 'nested' || outer.text[0] !== '{') return undefined;
  return findField(parseRow(Buffer.from(outer.text)), path.slice(dot + 1));
}

/** The elements of a field that holds a JSON array. */
export function elementsOf(array: Field): Field[] {
  const bytes = Buffer.from(array.text);
  const end = bytes.length;
  const elements: Field[] = [];
  for (let at = skipSpace(bytes, 1, end); at < end - 1; ) {
    const valueEnd = skipValue(bytes, at, end, 1);
    elements.push(fieldAt(bytes, null, at, valueEnd));
    at = skipSpace(bytes, skipSpace(bytes, valueEnd, end) + 1, end);
  }
  return elements;
}

/** @param ascii all of `bytes` as a string, if they are ASCII */
function textAt(bytes: Buffer, ascii: string | null, at: number, end: number): string {
  return ascii === null ? bytes.toString('utf8', at, end) : ascii.slice(at, end);
}

function fieldAt(bytes: Buffer, ascii: string | null, at: number, end: number): Field {
  if (bytes[at] === QUOTE)
    return { kind: 'string', text: unescaped(textAt(bytes, ascii, at + 1, end - 1)) };
  const text = textAt(bytes, ascii, at, end);
  return { kind: KINDS[text[0]] ?? 'number', text };
}

function unescaped(raw: string): string {
  if (!raw.includes('\\')) return raw;
  const text: string = JSON.parse(`"${raw}"`);
  if (!LONE_SURROGATE.test(text)) return text;
  throw new RowRejected('a string contains a lone surrogate, which UTF-8 cannot encode');
}
