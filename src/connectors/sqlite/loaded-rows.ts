/**
 * Sends a run of puts to the database thread as one text, which the copy kernel writes. The thread binds each value as
 * `sqlite-value.ts` would. `test/connectors/sqlite/sqlite-load.test.ts` compares the two routes.
 */
import { isUtf8 } from 'node:buffer';
import { CELL, type CellRule, copyRows, type KernelPool } from '../../kernels/index.ts';
import type { Puts } from '../sql/sql-table.ts';
import type { Field, Typing } from '../types/row.ts';
import type { Binding, TextRows } from './sqlite-thread.ts';
import { holdsText, type ValueColumn } from './sqlite-value.ts';

/** Any integer of so many characters has 64 bits. */
const INTEGER_BYTES_MAX = 18;
const UNLIMITED = 2 ** 30;

type Form = CellRule['form'];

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
const BY_KIND: Readonly<Record<Field['kind'], Form>> = {
  null: CELL.null,
  boolean: CELL.boolean,
  number: CELL.double,
  string: CELL.text,
  nested: CELL.json,
};

export interface LoadedColumn extends ValueColumn {
  readonly isKey: boolean;
  /** Its text must be seen by `TextColumns`. */
  readonly awaitsText: boolean;
}

/**
 * The puts before the first that has an unusual value.
 * @param columns those of the puts in their order, and then those that are set to null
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
  const count = isUtf8(text) ? (unusual[0]?.index ?? to - from) : 0;
  return { text, count, bindings: columns.map((one, i) => bindingOf(one, rules[i]?.form)) };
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

function formOf(column: LoadedColumn, typing: Typing | undefined, first?: Field): Form {
  if (typing?.type?.kind === 'binary') {
    const { encoding } = typing.type;
    const holdsBytes = holdsText(column) && column.affinity !== 'text';
    return holdsBytes && encoding !== 'utf8' ? CELL[encoding] : CELL.null;
  }
  const kind = typing?.type?.kind;
  const form =
    kind === undefined
      ? BY_KIND[first?.kind ?? 'null']
      : (BY_TYPE.find(([kinds]) => kinds.test(kind))?.[1] ?? CELL.null);
  if (typing?.encoded !== undefined || (form === CELL.instant && column.isKey)) return CELL.null;
  if (form === CELL.decimal) return column.affinity === 'text' ? form : CELL.double;
  const mayChange = column.affinity === 'numeric' || (column.awaitsText && kind === 'string');
  return form === CELL.text && mayChange ? CELL.null : form;
}

function bindingOf({ affinity }: ValueColumn, form: Form | undefined): Binding {
  if (form === CELL.boolean) return 'boolean';
  if (form === CELL.hex || form === CELL.base64) return 'bytes';
  return affinity !== 'text' && (form === CELL.integer || form === CELL.double) ? 'number' : 'text';
}
