/**
 * Decides whether a query can read a table whose code page is unknown. `operators/rainstorm/_text_kind.py` has the same
 * rule.
 */
import { columnsOf } from './columns.ts';
import { delimiterOf } from './delimiter.ts';
import { sampleRows } from './sample-rows.ts';

const BEYOND_ASCII = /[^\p{ASCII}]/u;

/**
 * Whether all characters beyond ASCII are in columns that the query does not read.
 * @param queried as for `textKindOf`; `*` stands for any column
 */
export function hasOnlyUnreadAccents(
  text: string,
  isAll: boolean,
  queried: readonly string[],
): boolean {
  if (queried.some((name) => name === '*' || BEYOND_ASCII.test(name))) return false;
  const rows = sampleRows(text, delimiterOf(text, isAll), isAll);
  const { names } = columnsOf(rows, 'auto', true);
  const read = names.flatMap((name, i) => (queried.includes(name.toLowerCase()) ? [i] : []));
  return rows.every(({ fields }) => read.every((i) => !BEYOND_ASCII.test(fields[i] ?? '')));
}
