/**
 * Restores what a mirror's row would lose on its way through JSON.
 *
 * For example, SQL's NULL and a JSON column's `null` look the same, so the source adds a note:
 * `{"$exact":{"jsonNulls":["doc"],"arrays":{}},"id":1,"doc":null}`.
 */
import { type Field, jsonOf, type Row } from '../types/row.ts';

const EXACT = '$exact';

interface ExactNote {
  /** The fields whose null is JSON's. */
  readonly jsonNulls: string[];
  /** The exact text of arrays, by field. */
  readonly arrays: Record<string, string>;
  /** The fields that have a new SQL type. */
  readonly sqlTypes?: [name: string, sqlType: string][];
}

/** Applies the record's note, which is always its first member, and removes it from the row. */
export function withExactValues(row: Row, record: Buffer): Row {
  const start = `{"${EXACT}":`;
  if (record.toString('latin1', 0, start.length) !== start) return row;
  const exact: ExactNote = JSON.parse(record.toString())[EXACT];
  const marked = new Map(row);
  marked.delete(EXACT);
  for (const name of exact.jsonNulls) {
    if (row.get(name)?.kind === 'null') marked.set(name, { kind: 'nested', text: 'null' });
  }
  for (const [name, arrayText] of Object.entries(exact.arrays)) {
    const field = row.get(name);
    if (field !== undefined) marked.set(name, { ...field, arrayText });
  }
  for (const [name, sqlType] of exact.sqlTypes ?? []) {
    const field = marked.get(name);
    if (field !== undefined) marked.set(name, { ...field, sqlType });
  }
  return marked;
}

/** A JSON column keeps its JSON text, so that the string "null" differs from null where it is stored as text. */
export function withJsonText(row: Row): Row {
  let changed: Map<string, Field> | undefined;
  for (const [name, field] of row) {
    if (field.type?.kind !== 'json' || field.kind === 'null' || field.kind === 'nested') continue;
    changed ??= new Map(row);
    changed.set(name, { ...field, kind: 'nested', text: jsonOf(field) });
  }
  return changed ?? row;
}
