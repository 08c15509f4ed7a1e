/**
 * The fast route for many rows into SQLite. The copy kernel turns their JSON into one text, which is
 * cheap to send to the database thread: `{"id":1,"name":null}` becomes `1<tab>\N`.
 *
 * Each column gets a "form", which says what values the kernel accepts, and a "binding", which says how
 * the thread passes them to SQLite. The load ends at the first value of another form. That row and the
 * rest go through `sqlite-value.ts`, and `test/connectors/sqlite/sqlite-load.test.ts` compares the two routes.
 */
import { isUtf8 } from 'node:buffer';
import { CELL, type CellRule, copyRows, type KernelPool } from '../../kernels/index.ts';
import type { Binding, TextRows } from '../external/sqlite-thread.ts';
import type { Puts } from '../sql/sql-table.ts';
import type { Field, Typing } from '../types/row.ts';
import { holdsText, type ValueColumn } from './sqlite-value.ts';

/** Any integer of so many characters fits into 64 bits. */
const INTEGER_BYTES_MAX = 18;
const UNLIMITED = 2 ** 30;

type Form = CellRule['form'];

/** The form for a declared type. The first match counts. */
const BY_TYPE: readonly (readonly [RegExp, Form])[] = [
  [/^boolean$/, CELL.boolean],
  [/^u?int(?:\d+|eger)$/, CELL.integer],
  [/^(?:float|double)$/, CELL.double],
  [/^decimal$/, CELL.decimal],
  [/^string$/, CELL.text],
  [/^date$/, CELL.date],
  [/^timestamptz/, CELL.instant],
  [/^timestamp/, CELL.timestamp],
  [/^time/, CELL.time],
  [/^interval$/, CELL.interval],
  [/^uuid$/, CELL.uuid],
  [/^(?:json|list|map|struct)$/, CELL.json],
];
/** Without a declared type, the value in the first row chooses the form. */
const BY_KIND: Readonly<Record<Field['kind'], Form>> = {
  null: CELL.null,
  boolean: CELL.boolean,
  number: CELL.double,
  string: CELL.text,
  nested: CELL.json,
};

export interface LoadedColumn extends ValueColumn {
  readonly isKey: boolean;
  /** The column may hold numbers, which `TextColumns` must convert before it gets its first string. */
  readonly awaitsText: boolean;
}

/**
 * Converts the rows up to the first that has a value of another form.
 * @param columns the columns of the rows in their order, and then those that are set to null
 */
export async function loadedRows(
  { block, from, to, typings, rowAt }: Puts,
  columns: readonly LoadedColumn[],
  kernels: KernelPool | undefined,
): Promise<TextRows> {
  const first = rowAt(from);
  const rules = columns
    .slice(0, typings.size)
    .map((column) => ruleOf(column, typings.get(column.name), first?.get(column.name)));
  const offset = block.starts[from];
  const args = {
    text: block.text.bytes.subarray(offset, block.ends[to - 1] + 1),
    starts: block.starts.slice(from, to),
    ends: block.ends.slice(from, to),
    offset,
    rules,
    nulls: columns.length - rules.length,
  };
  const { text, unusual } = await (kernels?.run('copy', args) ?? copyRows(args));
  const converted = unusual[0]?.index ?? to - from;
  const bindings = columns.map((column, i) => bindingOf(column, rules[i]?.form));
  return { text, count: isUtf8(text) ? converted : 0, bindings };
}

function ruleOf(column: LoadedColumn, typing: Typing | undefined, first?: Field): CellRule {
  const form = formOf(column, typing, first);
  return {
    label: Buffer.from(`${JSON.stringify(column.name)}:`),
    form,
    limit: form === CELL.integer ? INTEGER_BYTES_MAX : UNLIMITED,
    places: 0,
    mayBeNull: !column.isKey,
    mayBeEmpty: holdsText(column),
    keepsWholeDoubles: true,
  };
}

/** With `CELL.null`, every value of the column but null takes the slow route. */
function formOf(column: LoadedColumn, typing: Typing | undefined, first?: Field): Form {
  if (typing?.type?.kind === 'binary') {
    const { encoding } = typing.type;
    const holdsBytes = holdsText(column) && column.affinity !== 'text';
    return holdsBytes && encoding !== 'utf8' ? CELL[encoding] : CELL.null;
  }
  const kind = typing?.type?.kind;
  const form = kind === undefined ? BY_KIND[first?.kind ?? 'null'] : formOfType(kind);
  if (typing?.encoded !== undefined) return CELL.null;
  // The table may have the same instant in another spelling (`instant-keys.ts`).
  if (form === CELL.instant && column.isKey) return CELL.null;
  // Outside a text column, a decimal is safe only if a double holds it.
  if (form === CELL.decimal) return column.affinity === 'text' ? form : CELL.double;
  if (form !== CELL.text) return form;
  const mayBecomeNumber = column.affinity === 'numeric';
  const mayWidenColumn = column.awaitsText && kind === 'string';
  return mayBecomeNumber || mayWidenColumn ? CELL.null : form;
}

function formOfType(kind: string): Form {
  for (const [kinds, form] of BY_TYPE) {
    if (kinds.test(kind)) return form;
  }
  return CELL.null;
}

function bindingOf({ affinity }: ValueColumn, form: Form | undefined): Binding {
  if (form === CELL.boolean) return 'boolean';
  if (form === CELL.hex || form === CELL.base64) return 'bytes';
  const isNumber = form === CELL.integer || form === CELL.double;
  return isNumber && affinity !== 'text' ? 'number' : 'text';
}
