/** Splits results into fields without parsing their values, because `JSON.parse` rounds numbers. */
import { isAscii } from 'node:buffer';
import { bytesOfText, skipSpace, skipString, skipValue, textOfBytes } from '../../kernels/index.ts';
import { textOf } from './column-types.ts';

/** The JSON text of each field, by name. */
export type Fields = ReadonlyMap<string, string>;

const QUOTE = 34;

/**
 * @param record a valid JSON object; the sink kernel has checked it
 * @param selection if not empty, only these fields; `geo.city` is a path unless a field has that name
 */
export function fieldsOf(record: Buffer, selection: readonly string[] = []): Fields {
  const fields = new Map<string, string>();
  const ascii = isAscii(record) ? record.toString('latin1') : null;
  const text = (from: number, to: number): string =>
    ascii?.slice(from, to) ?? textOfBytes(record.subarray(from, to));
  const end = record.length;
  for (let at = skipSpace(record, 1, end); record[at] === QUOTE; ) {
    const nameEnd = skipString(record, at, end);
    const valueAt = skipSpace(record, skipSpace(record, nameEnd, end) + 1, end);
    const valueEnd = skipValue(record, valueAt, end, 1);
    fields.set(textOf(text(at, nameEnd)), text(valueAt, valueEnd));
    at = skipSpace(record, skipSpace(record, valueEnd, end) + 1, end);
  }
  if (selection.length === 0) return fields;
  const selected = new Map<string, string>();
  for (const name of selection) {
    const json = fields.get(name) ?? atPath(fields, name.split('.'));
    if (json !== undefined) selected.set(name, json);
  }
  return selected;
}

function atPath(fields: Fields, [name, ...rest]: readonly string[]): string | undefined {
  const json = fields.get(name);
  if (rest.length === 0) return json;
  return json?.[0] === '{' ? atPath(fieldsOf(Buffer.from(bytesOfText(json))), rest) : undefined;
}
