/**
 * Chooses the values of a column that the copy kernel converts. For each of them, `column-input.ts` would write the same
 * text and `own-table.ts` would change nothing, unless PostgreSQL refuses it, as it does a number that is out of range.
 * `test/connectors/postgres/cell-rules.test.ts` compares the two routes.
 */
import { type DataType, formatType } from '../../../job/index.ts';
import { CELL, type CellRule } from '../../../kernels/index.ts';
import { type Field, innerTyping, jsonOf, type Typing, typed } from '../../types/row.ts';
import type { TableColumn } from '../client/catalog.ts';
import { sqlType } from './sink-types.ts';

interface Form {
  readonly form: CellRule['form'];
  /** The kinds of types that a field may have. With another, its values would not all be treated alike. */
  readonly kinds: RegExp;
  /** They stand for all values of the form. */
  readonly samples: readonly Field[];
  readonly limit?: number;
}

const string = (text: string): Field => ({ kind: 'string', text });
const nested = (text: string): Field => ({ kind: 'nested', text });
const ONE: Field = { kind: 'number', text: '1' };
const NUMBERS = /^(?:u?int\d+|integer|decimal|float|double)$/;
const INTEGER: Form = { form: CELL.integer, kinds: NUMBERS, samples: [ONE] };
const NUMBER: Form = { ...INTEGER, form: CELL.number };
const TEXT: Form = { form: CELL.text, kinds: /^string$/, samples: [string('a')] };
const NESTED: Form = {
  form: CELL.json,
  kinds: /^(?:json|list|map|struct)$/,
  samples: [nested('{}'), nested('[]')],
};
const TIME = '2000-01-01T00:00:00';
const TIMES = /^(?:string|timestamp.*)$/;

/** By `typeName`. */
const FORMS: ReadonlyMap<string, Form> = new Map(
  Object.entries({
    bool: { form: CELL.boolean, kinds: /^boolean$/, samples: [{ kind: 'boolean', text: 'true' }] },
    int2: INTEGER,
    int4: INTEGER,
    int8: INTEGER,
    numeric: { form: CELL.decimal, kinds: NUMBERS, samples: [ONE, string('1')] },
    float4: NUMBER,
    float8: NUMBER,
    date: { form: CELL.date, kinds: /^(?:string|date)$/, samples: [string('2000-01-01')] },
    timestamp: { form: CELL.timestamp, kinds: TIMES, samples: [string(TIME)], limit: 6 },
    timestamptz: { form: CELL.instant, kinds: TIMES, samples: [string(`${TIME}Z`)], limit: 6 },
    time: {
      form: CELL.time,
      kinds: /^(?:string|time|time_ns)$/,
      samples: [string('00:00:00')],
      limit: 6,
    },
    interval: {
      form: CELL.interval,
      kinds: /^(?:string|interval)$/,
      samples: [string('P1D')],
      limit: 6,
    },
    uuid: {
      form: CELL.uuid,
      kinds: /^(?:string|uuid)$/,
      samples: [string('00000000-0000-0000-0000-000000000000')],
    },
    json: NESTED,
    jsonb: NESTED,
  } satisfies Record<string, Form>),
);

/** By the encoding of a field's bytes. */
const BYTES: Readonly<Record<string, Form>> = {
  hex: { form: CELL.hex, kinds: /^binary$/, samples: [string('\\x00')] },
  base64: { form: CELL.base64, kinds: /^binary$/, samples: [string('AA==')] },
};
/** Any other type, such as `text`, an enum or `inet`, gets a string as it is. These get it only after a check or a change. */
const CHECKED = /^(?:date|time|interval|ts(?:multi)?range|money|name|char$|box$)/;

export interface Cells {
  readonly column: TableColumn;
  readonly typing: Typing | undefined;
  readonly isKey: boolean;
  /** The sink has created the table, and alters it for the values. */
  readonly isAdapted: boolean;
  /** The sink makes sure that a floating-point column does not round. */
  readonly checksFloats: boolean;
  /** Whether the table takes this value of the column as it is. */
  takes(field: Field): boolean;
}

export function cellRule(cells: Cells): CellRule {
  const { column, isKey } = cells;
  const type = valueType(cells);
  const found = formOf(cells);
  // A length, a precision of seconds, or a scale, which may be negative.
  const modifier = /(-?\d+)\)/.exec(column.sqlType)?.[1];
  const limit = modifier === undefined ? (found?.limit ?? 2 ** 30) : Number(modifier);
  return {
    label: Buffer.from(`${JSON.stringify(column.name)}:`),
    form: found === undefined || limit < 0 ? CELL.null : found.form,
    limit,
    places: type?.kind === 'decimal' ? (type.scale ?? 0) : 0,
    mayBeNull: !isKey,
    mayBeEmpty: column.holdsEmpty,
    isArray: column.isArray,
    strings: otherStrings(cells),
  };
}

/**
 * For results that are in the text of COPY already: patterns for the start of the cells that must be read as JSON
 * after all. There are none if the server may get every cell as it is. Null if it may get no cell.
 */
export function doubtfulCells(cells: Cells, rule: CellRule, declared: string): string[] | null {
  const { column, typing, isKey, isAdapted } = cells;
  const type = typing?.type;
  if (type === undefined || formatType(type) !== declared) return null;
  const doubts = isKey && !column.isNotNull ? [String.raw`\\N`] : [];
  if (type.kind === 'string') {
    if (!rule.mayBeEmpty) doubts.push('[\t\n]');
    if (rule.strings === 'times') doubts.push(String.raw`-|0000|[^\t\n]*\.\d{7}`);
    if (rule.strings !== undefined) return doubts;
    if (column.sqlType.includes('(')) doubts.push(`[^\t\n]{${rule.limit + 1}}`);
    return rule.form === CELL.text && !column.isArray ? doubts : null;
  }
  if (rule.form === CELL.null) return null;
  const mayWiden = isAdapted && column.sqlType !== 'numeric';
  if (sqlType(type) === column.sqlType || (NUMBERS.test(type.kind) && !mayWiden)) return doubts;
  const hasPrecision = sqlType(type) === column.sqlType.replace(/\(\d\)/, '');
  if (!hasPrecision || !type.kind.startsWith('time')) return null;
  return [...doubts, String.raw`[^\t\n]*\.\d{${rule.limit + 1}}`];
}

/** The user's own table gets a string as it is, whatever the column's type, as it would from a CSV file. */
function otherStrings({ column, typing, isAdapted }: Cells): CellRule['strings'] {
  const isString = [typing?.type, typing?.hint].every((one) =>
    /^(?:string|date|time|uuid)$/.test(one?.kind ?? 'string'),
  );
  const isRespelled = /^jsonb?$/.test(column.typeName) || column.sqlType.startsWith('interval ');
  const mayDropOffset = column.typeName === 'timestamp'; // `dropped-offsets.ts` must see such a value
  if (isAdapted || !isString || isRespelled || mayDropOffset) return undefined;
  return /^(?:date|time|interval)/.test(column.typeName) ? 'times' : 'all';
}

/** In an array, that of an element. */
function valueType({ column, typing }: Cells): DataType | undefined {
  return (column.isArray && typing ? innerTyping(typing, '') : typing)?.type;
}

function formOf(cells: Cells): Form | undefined {
  const { column, typing, checksFloats, takes } = cells;
  const [name, type] = [column.typeName.slice(Number(column.isArray)), valueType(cells)];
  const found = formByName(name, type);
  if (found === undefined || typing?.encoded !== undefined) return undefined;
  if (type !== undefined && !found.kinds.test(type.kind)) return undefined;
  if (column.isArray && (found === NESTED || (typing?.type?.kind ?? 'list') !== 'list'))
    return undefined;
  const lists = ['', ...found.samples.map(jsonOf)].map((element) => nested(`[${element}]`));
  const samples = column.isArray ? lists : found.samples;
  if (!samples.every((sample) => takes(typed(sample, typing)))) return undefined;
  if (found !== NUMBER || !checksFloats) return found;
  return { ...found, form: name === 'float8' ? CELL.double : CELL.float };
}

function formByName(name: string, type: DataType | undefined): Form | undefined {
  if (name === 'bytea') return type?.kind === 'binary' ? BYTES[type.encoding] : undefined;
  return FORMS.get(name) ?? (CHECKED.test(name) ? undefined : TEXT);
}
