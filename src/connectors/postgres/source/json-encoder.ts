/**
 * Turns values in PostgreSQL's text format into JSON, for snapshots and changes alike. For example,
 * `t` becomes `true`, and `{1,2}` becomes `[1,2]`.
 *
 * JSON loses some distinctions, such as between NULL and JSON's null, or the bounds of an array.
 * Two kinds of readers need them. For a query, such a value is *marked* with white space
 * (`marked`). For a mirror, which keeps a copy of the table, *notes* are added to the change
 * (`lostInJson`).
 */
import {
  arrayJson,
  asBoolean,
  asJson,
  asNumber,
  asString,
  asTimestamp,
  encoderOf,
  type ValueEncoder,
} from '../../../kernels/index.ts';
import type { CopyColumns } from '../../../tuples/index.ts';
import type { Connection } from '../client/connection.ts';
import type { CheckedSource } from './source-options.ts';

/** PostgreSQL ignores the padding of `char(n)` in comparisons, and a query would not. */
const asUnpadded: ValueEncoder = (text) => {
  let end = text.length;
  while (text[end - 1] === ' ') end -= 1;
  return asString(text.slice(0, end));
};

const NUMERIC = 1700;
const CHARACTER = 1042;
/** By type OID. Other types are strings. */
const BUILT_IN: ReadonlyMap<number, ValueEncoder> = new Map([
  [16, asBoolean],
  [20, asNumber], // bigint
  [21, asNumber], // smallint
  [23, asNumber], // integer
  [26, asNumber], // oid
  [700, asNumber], // real
  [701, asNumber], // double precision
  [114, asJson], // json
  [3802, asJson], // jsonb
  [1114, asTimestamp], // timestamp
  [1184, asTimestamp], // timestamptz
]);

/** Encoders are plain functions, so these sets remember which of them encode arrays. */
const JSON_ARRAYS = new WeakSet<ValueEncoder>();
const OTHER_ARRAYS = new WeakSet<ValueEncoder>();
/** Maps the encoder of an array to that of its elements, if they are scalars between commas. */
const ELEMENTS = new WeakMap<ValueEncoder, ValueEncoder>();
const isArray = (encode: ValueEncoder) => JSON_ARRAYS.has(encode) || OTHER_ARRAYS.has(encode);

/** Finds the encoder of each type, looking through domains and arrays. */
export class ValueEncoders {
  readonly #known = new Map(BUILT_IN);
  /** The columns that queries read. */
  readonly queried: readonly string[];

  constructor({ options, queriedColumns }: Pick<CheckedSource, 'options' | 'queriedColumns'>) {
    this.#known.set(NUMERIC, options.decimals === 'number' ? asNumber : asString);
    this.queried = Object.keys(queriedColumns ?? {});
    if (queriedColumns) this.#known.set(CHARACTER, asUnpadded);
  }

  async of(type: number, connection: Connection): Promise<ValueEncoder> {
    const encoder = this.#known.get(type) ?? (await this.#lookUp(type, connection));
    this.#known.set(type, encoder);
    return encoder;
  }

  async #lookUp(type: number, connection: Connection): Promise<ValueEncoder> {
    const [found] = await connection.queryCatalog<{
      base: string;
      element: string;
      delimiter: string;
    }>(
      `SELECT typbasetype AS base, typelem AS element, typdelim AS delimiter FROM pg_type
       WHERE oid = $1 AND (typtype = 'd' OR typinput = 'array_in'::regproc)`,
      [type],
    );
    if (found === undefined) return asString;
    const isDomain = found.base !== '0';
    if (isDomain) return this.of(Number(found.base), connection);
    const element = await this.of(Number(found.element), connection);
    const encode: ValueEncoder = (text) => arrayJson(text, found.delimiter, element);
    if (element === asJson) JSON_ARRAYS.add(encode);
    else OTHER_ARRAYS.add(encode);
    if (found.delimiter === ',' && !isArray(element)) ELEMENTS.set(encode, element);
    return encode;
  }
}

export interface EncodedColumn {
  readonly name: string;
  /** `"name":` */
  readonly label: string;
  readonly encode: ValueEncoder;
  readonly isQueried?: boolean;
}

export async function encodedColumns<Column extends { name: string; type: number }>(
  columns: readonly Column[],
  encoders: ValueEncoders,
  connection: Connection,
): Promise<(Column & EncodedColumn)[]> {
  const encoded = [];
  for (const column of columns) {
    const encode = await encoders.of(column.type, connection);
    const isQueried = encoders.queried.includes(column.name);
    encoded.push({ ...column, label: `${JSON.stringify(column.name)}:`, encode, isQueried });
  }
  return encoded;
}

export function dropsPadding({ encode }: EncodedColumn): boolean {
  return encode === asUnpadded;
}

/**
 * Whether the column's encoder follows from its field type, such as `list<int32>`, without the
 * catalog. Padding is no obstacle, because the snapshot has already removed it.
 */
export function isEncodedByType(column: EncodedColumn, type: string): boolean {
  const item = /^list<(.*)>$/.exec(type)?.[1];
  if (item === undefined)
    return dropsPadding(column) || column.encode === encoderOf(type, 'string');
  return item !== 'json' && ELEMENTS.get(column.encode) === encoderOf(item, 'string');
}

/** Derives the encoders from the field types. `isEncodedByType` must hold for each column. */
export function columnsByType(columns: CopyColumns, queried: object): EncodedColumn[] {
  return columns.map(([name, type]) => {
    const encode = encoderOf(type, 'string');
    if (type.startsWith('list<')) OTHER_ARRAYS.add(encode);
    const isQueried = Object.hasOwn(queried, name);
    return { name, label: `${JSON.stringify(name)}:`, encode, isQueried };
  });
}

/** A JSON object. Values that are neither strings nor null are left out. */
export function rowJson(columns: readonly EncodedColumn[], values: readonly unknown[]): string {
  let members = '';
  for (let i = 0; i < columns.length; i++) {
    const { label, encode, isQueried } = columns[i];
    const value = values[i];
    if (value !== null && typeof value !== 'string') continue;
    let json = 'null';
    if (value !== null) json = isQueried ? marked(encode, value) : encode(value);
    members += `${members === '' ? '' : ','}${label}${json}`;
  }
  return `{${members}}`;
}

/** An array with bounds, such as `[0:1]={1,2}`, or with several dimensions, such as `{{1},{2}}`. */
const UNUSUAL_ARRAY = /^\[|^\{\{/;
const SEVERAL_DIMENSIONS = /^[^{]*\{\{/;
/** An array of JSON values that is unusual, or that may contain JSON's null. */
const AMBIGUOUS_JSON_ARRAY = /^\[|^\{\{|null/;
/** JSON's null, or JSON with a number that a double may spell in another way. */
const FRAGILE_JSON = /^\s*null\s*$|(?:^|[:,[])\s*(?:-0|-?\d+[.eE])/;

/**
 * Encodes a value, and puts it between tabs if a query would otherwise mistake it for another one.
 * Other readers skip the tabs as white space. `sql/read/marked_values.py` reads the marks.
 */
export function marked(encode: ValueEncoder, text: string): string {
  if (encode === asNumber && text === '-0') return '-0.0'; // as an integer, it would lose its sign
  const isJson = encode === asJson;
  if (!isJson && !isArray(encode)) return encode(text);
  if (JSON_ARRAYS.has(encode)) {
    const list = arrayJson(text, ',', markedElement);
    // A further dimension looks like an element that is a JSON array, so spaces tell the two apart.
    if (UNUSUAL_ARRAY.test(text)) {
      const spaces = SEVERAL_DIMENSIONS.test(text) ? ' ' : '  ';
      return `\t${spaces}${list}\t`;
    }
    return list.includes('\t') ? `\t${list}\t` : list;
  }
  const json = encode(text).replaceAll('\t', ' ');
  const isFragile = isJson ? FRAGILE_JSON.test(text) : UNUSUAL_ARRAY.test(text);
  return isFragile ? `\t${json}\t` : json;
}

function markedElement(text: string): string {
  return text.trim() === 'null' ? 'null\t' : asJson(text).replaceAll('\t', ' ');
}

/** A record of a source with `envelope: true`; `before` and `after` are JSON. */
export function changeJson(
  op: string,
  before: string,
  after: string,
  lists: ColumnLists = {},
): string {
  const { unchanged = [], jsonNulls = [], arrays = [], sqlTypes = [], old } = lists;
  const more =
    listMember('unchanged', unchanged) +
    listMember('jsonNulls', jsonNulls) +
    listMember('arrays', arrays) +
    listMember('sqlTypes', sqlTypes) +
    listMember('oldJsonNulls', old?.jsonNulls ?? []) +
    listMember('oldArrays', old?.arrays ?? []);
  return `{"op":"${op}","before":${before},"after":${after}${more}}`;
}

interface ColumnLists {
  /**
   * Column names with their SQL types. The truncation before a new copy lists all columns, and a
   * row lists some whose type has changed.
   */
  readonly sqlTypes?: readonly (readonly [string, string])[] | undefined;
  /** The large values that the server left out. */
  readonly unchanged?: readonly string[];
  /** The columns that hold JSON's null, which a record shows as it shows NULL. */
  readonly jsonNulls?: readonly string[];
  /** The arrays that a JSON list cannot express. */
  readonly arrays?: readonly (readonly [column: string, json: string, postgresText: string])[];
  /** The same two lists for the old row. */
  readonly old?: Pick<ColumnLists, 'jsonNulls' | 'arrays'> | undefined;
}

function listMember(name: string, items: readonly unknown[]): string {
  return items.length === 0 ? '' : `,"${name}":${JSON.stringify(items)}`;
}

/** The notes that a mirror needs besides the JSON of a row. */
export function lostInJson(
  columns: readonly EncodedColumn[],
  values: readonly unknown[],
): Pick<ColumnLists, 'jsonNulls' | 'arrays'> {
  const jsonNulls: string[] = [];
  const arrays: [string, string, string][] = [];
  for (let i = 0; i < columns.length; i++) {
    const { name, encode } = columns[i];
    const text = values[i];
    if (typeof text !== 'string' || !needsNote(encode, text)) continue;
    if (encode === asJson) jsonNulls.push(name);
    else arrays.push([name, encode(text), text]);
  }
  return { jsonNulls, arrays };
}

/**
 * Whether JSON loses something of the value. JSON's null looks like NULL, and a list has no bounds.
 * In a list of JSON values, a null or a nested list is ambiguous too.
 */
export function needsNote(encode: ValueEncoder, text: string): boolean {
  if (encode === asJson) return text.trim() === 'null';
  if (JSON_ARRAYS.has(encode)) return AMBIGUOUS_JSON_ARRAY.test(text);
  return text[0] === '[' && OTHER_ARRAYS.has(encode);
}
