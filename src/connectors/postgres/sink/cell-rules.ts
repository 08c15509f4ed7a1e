/**
 * Decides which values of a column may take the fast route, on which the copy kernel turns JSON into the text of COPY.
 * A column's rule names one form of value, such as an integer or a date. With `CELL.null`, only nulls pass.
 * For example, the rule of `numeric(8,2)` accepts 1.25, and leaves 1.255 and 1e3 to the general route.
 *
 * For each value that a rule accepts, the general route must agree: `column-input.ts` would write the same text and
 * `column-changes.ts` would change nothing, unless PostgreSQL refuses the value, as it does a number that is out of range.
 * `test/connectors/postgres/cell-rules.test.ts` compares the two routes.
 */
import { type DataType, formatType } from '../../../job/index.ts';
import { CELL, type CellRule } from '../../../kernels/index.ts';
import { type Field, innerTyping, jsonOf, type Typing, typed } from '../../types/row.ts';
import type { TableColumn } from '../client/catalog.ts';
import { sqlType } from './sink-types.ts';

interface Form {
  readonly form: CellRule['form'];
  /** The declared types for which this form is safe. */
  readonly kinds: RegExp;
  /** If the table takes these values unchanged, it takes all values of the form. */
  readonly samples: readonly Field[];
  /** The most decimal places of a time, unless the column has its own precision. */
  readonly defaultPlaces?: number;
}

/** PostgreSQL stores times to the microsecond. */
const MICROSECOND_PLACES = 6;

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

/** The form for each type of column, by its name in the catalog. */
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
    timestamp: {
      form: CELL.timestamp,
      kinds: TIMES,
      samples: [string(TIME)],
      defaultPlaces: MICROSECOND_PLACES,
    },
    timestamptz: {
      form: CELL.instant,
      kinds: TIMES,
      samples: [string(`${TIME}Z`)],
      defaultPlaces: MICROSECOND_PLACES,
    },
    time: {
      form: CELL.time,
      kinds: /^(?:string|time|time_ns)$/,
      samples: [string('00:00:00')],
      defaultPlaces: MICROSECOND_PLACES,
    },
    interval: {
      form: CELL.interval,
      kinds: /^(?:string|interval)$/,
      samples: [string('P1D')],
      defaultPlaces: MICROSECOND_PLACES,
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

/** The form for a `bytea` column, by the encoding of a field's bytes. */
const BYTES: Readonly<Record<string, Form>> = {
  hex: { form: CELL.hex, kinds: /^binary$/, samples: [string('\\x00')] },
  base64: { form: CELL.base64, kinds: /^binary$/, samples: [string('AA==')] },
};
/**
 * A type without an entry in `FORMS`, such as `text`, an enum or `inet`, gets a string as it is.
 * These are the exceptions, whose strings the general route has to check or respell.
 */
const CHECKED = /^(?:date|time|interval|ts(?:multi)?range|money|name|char$|box$)/;

const NO_LIMIT = 2 ** 30;

// Patterns that match at the start of a cell in the text of COPY. A tab or a line feed ends the cell.
const NULL_CELL = String.raw`\\N`;
const EMPTY_CELL = '[\t\n]';
const YEAR_BEFORE_ONE = '-|0000';
const longerThan = (length: number): string => `[^\t\n]{${length + 1}}`;
const morePlacesThan = (places: number): string => String.raw`[^\t\n]*\.\d{${places + 1}}`;

/** A column, and what is known about the values that it gets. */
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
  const { maxLength, maxPlaces = found?.defaultPlaces } = declaredBounds(column);
  // A negative scale, as in numeric(5,-2), rounds even integers.
  const roundsIntegers = maxPlaces !== undefined && maxPlaces < 0;
  return {
    label: Buffer.from(`${JSON.stringify(column.name)}:`),
    form: found === undefined || roundsIntegers ? CELL.null : found.form,
    // The kernel has one field for both bounds, since no form needs more than one.
    limit: maxLength ?? maxPlaces ?? NO_LIMIT,
    places: type?.kind === 'decimal' ? (type.scale ?? 0) : 0,
    mayBeNull: !isKey,
    mayBeEmpty: column.holdsEmpty,
    isArray: column.isArray,
    strings: otherStrings(cells),
  };
}

/** What the last number in a column's type bounds: the length in `varchar(3)`, the places in `numeric(8,2)` or `time(3)`. */
function declaredBounds(column: TableColumn): { maxLength?: number; maxPlaces?: number } {
  const modifier = /(-?\d+)\)/.exec(column.sqlType)?.[1];
  if (modifier === undefined) return {};
  const hasPlaces = /^(?:numeric|time|interval)/.test(column.sqlType);
  return hasPlaces ? { maxPlaces: Number(modifier) } : { maxLength: Number(modifier) };
}

/**
 * For results that were logged in the text of COPY: patterns that find the "doubtful" cells, which must
 * take the route through JSON after all. The list is empty if all cells are safe, and null if none is.
 * @param declared the column's type in the log
 */
export function doubtfulCells(cells: Cells, rule: CellRule, declared: string): string[] | null {
  const { column, typing, isKey } = cells;
  const type = typing?.type;
  // The rule was made for `type`, and says nothing about cells that were logged as another type.
  if (type === undefined || formatType(type) !== declared) return null;
  // The server rejects a null key only if the column is NOT NULL.
  const ofNulls = isKey && !column.isNotNull ? [NULL_CELL] : [];
  const ofValues =
    type.kind === 'string' ? doubtfulStrings(column, rule) : doubtfulValues(cells, rule, type);
  return ofValues === null ? null : [...ofNulls, ...ofValues];
}

/** Like `doubtfulCells`, for values other than strings. */
function doubtfulValues(
  { column, isAdapted }: Cells,
  rule: CellRule,
  type: DataType,
): string[] | null {
  if (type.kind === 'null') return [];
  if (rule.form === CELL.null) return null;
  if (sqlType(type) === column.sqlType) return [];
  if (NUMBERS.test(type.kind)) {
    // Only the general route can widen a column for a number. Nothing is wider than `numeric`.
    const mayWiden = isAdapted && column.sqlType !== 'numeric';
    return mayWiden ? null : [];
  }
  // A column such as timestamp(3) would round a value with more places.
  const differsOnlyInPrecision = sqlType(type) === column.sqlType.replace(/\(\d\)/, '');
  if (!differsOnlyInPrecision || !type.kind.startsWith('time')) return null;
  const { maxPlaces = MICROSECOND_PLACES } = declaredBounds(column);
  return [morePlacesThan(maxPlaces)];
}

function doubtfulStrings(column: TableColumn, rule: CellRule): string[] | null {
  // An empty string becomes null in a column that cannot hold it.
  const doubts = rule.mayBeEmpty ? [] : [EMPTY_CELL];
  // The general route respells a year before 1 with BC, and may reject nanoseconds.
  if (rule.strings === 'times')
    doubts.push(`${YEAR_BEFORE_ONE}|${morePlacesThan(MICROSECOND_PLACES)}`);
  const isParsedByServer = rule.strings !== undefined;
  if (isParsedByServer) return doubts;
  if (rule.form !== CELL.text || column.isArray) return null;
  const { maxLength } = declaredBounds(column);
  return maxLength === undefined ? doubts : [...doubts, longerThan(maxLength)];
}

/**
 * Which strings may pass although they lack the column's form. In a table that the user has created,
 * the server parses a string for any type of column, as it would from a CSV file.
 */
function otherStrings({ column, typing, isAdapted }: Cells): CellRule['strings'] {
  const isString = [typing?.type, typing?.hint].every((type) =>
    /^(?:string|date|time|uuid)$/.test(type?.kind ?? 'string'),
  );
  // The general route quotes a string for JSON, and adds the unit for a column such as `interval minute`.
  const isRespelled = /^jsonb?$/.test(column.typeName) || column.sqlType.startsWith('interval ');
  const mayDropOffset = column.typeName === 'timestamp'; // the general route converts such a value
  if (isAdapted || !isString || isRespelled || mayDropOffset) return undefined;
  return /^(?:date|time|interval)/.test(column.typeName) ? 'times' : 'all';
}

/** The type of the column's values, or of their elements if it is an array. */
function valueType({ column, typing }: Cells): DataType | undefined {
  return (column.isArray && typing ? innerTyping(typing, '') : typing)?.type;
}

/** Undefined if no form suits the column, the type of its values and the table alike. */
function formOf(cells: Cells): Form | undefined {
  const { column, typing, checksFloats } = cells;
  // The catalog calls an array of int4 `_int4`.
  const name = column.isArray ? column.typeName.slice(1) : column.typeName;
  const type = valueType(cells);
  const found = formByName(name, type);
  if (found === undefined) return undefined;
  // Only the general route respells the bytes inside a nested value.
  if (typing?.encoded !== undefined) return undefined;
  if (type !== undefined && !found.kinds.test(type.kind)) return undefined;
  if (column.isArray && !suitsArray(found, typing)) return undefined;
  if (!takesSamples(cells, found)) return undefined;
  if (found === NUMBER && checksFloats) {
    // These stricter forms accept only numbers that the column does not round.
    return { ...found, form: name === 'float8' ? CELL.double : CELL.float };
  }
  return found;
}

/** The kernel makes an array only from a list of scalars. A value without a declared type may be one. */
function suitsArray(elementForm: Form, typing: Typing | undefined): boolean {
  const mayBeList = typing?.type === undefined || typing.type.kind === 'list';
  return mayBeList && elementForm !== NESTED;
}

/** Asks the general route about the form's samples, so that its rules need not be repeated here. */
function takesSamples({ column, typing, takes }: Cells, form: Form): boolean {
  const lists = form.samples.map((sample) => nested(`[${jsonOf(sample)}]`));
  const samples = column.isArray ? [nested('[]'), ...lists] : form.samples;
  return samples.every((sample) => takes(typed(sample, typing)));
}

function formByName(name: string, type: DataType | undefined): Form | undefined {
  if (name === 'bytea') return type?.kind === 'binary' ? BYTES[type.encoding] : undefined;
  return FORMS.get(name) ?? (CHECKED.test(name) ? undefined : TEXT);
}
