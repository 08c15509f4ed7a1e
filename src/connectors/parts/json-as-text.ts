/**
 * Keeps an archive readable when a text column or member becomes JSON. If any part has that type, DuckDB parses the
 * strings of the other parts as JSON too, and fails at the first word.
 *
 * 1. If an earlier part has such a string, all later parts store the JSON in a Parquet column of text.
 * 2. A string has quotes there only if it would otherwise be valid JSON, as `7` is. So other readers find the same words
 *    in all parts, and no value is ambiguous.
 * 3. The footer lists these columns, and RainStorm reads them as JSON.
 * 4. The types do not decide (1), because a query also gives the type text to a column of nulls. So the earlier parts
 *    are searched, once for each such change.
 */
import { mapConcurrent } from '../../core/index.ts';
import type { DataType } from '../../job/index.ts';
import { isValidJson } from '../parquet/json-values.ts';
import { type OutputColumn, storedType } from '../parquet/output-schema.ts';
import { ParquetRows, parquetFile } from '../parquet/read-parquet.ts';
import { leavesOf } from '../parquet/wider-types.ts';
import type { PartStore, StoredFile } from './part-store.ts';
import { isUnreadable, READS_AT_ONCE } from './stored-parts.ts';

interface Leaf {
  readonly name: string;
  readonly path: string;
}

/** Sets `jsonAsText` in the columns of the next parts. */
export async function withJsonAsText(
  store: PartStore,
  earlier: readonly OutputColumn[],
  now: readonly OutputColumn[],
  signal: AbortSignal,
): Promise<OutputColumn[]> {
  const before = new Map(earlier.map((column) => [column.name, column]));
  const retyped = now.flatMap(({ name, type }) => {
    const oldType = before.get(name)?.type ?? type;
    if (oldType === type) return [];
    const texts = pathsOf(oldType, 'string');
    return pathsOf(type, 'json').flatMap((path) => (texts.includes(path) ? { name, path } : []));
  });
  const found = await leavesWithPlainText(store, retyped, signal);
  return now.map((column) => {
    const added = found.filter(({ name }) => name === column.name).map(({ path }) => path);
    const paths = [...(before.get(column.name)?.jsonAsText ?? []), ...added];
    // A member is gone if its whole column has become JSON.
    const jsonAsText = paths.filter((path) => pathsOf(column.type, 'json').includes(path));
    return jsonAsText.length === 0 ? column : { ...column, jsonAsText };
  });
}

function pathsOf(type: string, kind: DataType['kind']): string[] {
  const leaves = leavesOf(storedType(type).type);
  return leaves.flatMap(([path, leaf]) => (leaf.kind === kind ? path : []));
}

/** Those at which some part has a string that is not valid JSON. */
async function leavesWithPlainText(
  store: PartStore,
  leaves: readonly Leaf[],
  signal: AbortSignal,
): Promise<Leaf[]> {
  if (leaves.length === 0) return [];
  const undecided = new Set(leaves);
  const search = (file: StoredFile) => searchPart(file, [...undecided]);
  for await (const found of mapConcurrent(store.list(), READS_AT_ONCE, search)) {
    signal.throwIfAborted();
    for (const leaf of found) undecided.delete(leaf);
    if (undecided.size === 0) break;
  }
  return leaves.filter((leaf) => !undecided.has(leaf));
}

async function searchPart(file: StoredFile, leaves: readonly Leaf[]): Promise<readonly Leaf[]> {
  if (!file.path.endsWith('.parquet') || file.size === 0) return [];
  try {
    const input = await file.open();
    try {
      const columns = leaves.map(({ name }) => name);
      const rows = await ParquetRows.open(parquetFile(input, file.size), { columns });
      const found: Leaf[] = [];
      for (const leaf of leaves) {
        if (await rows.hasString(leaf, (text) => !isValidJson(text))) found.push(leaf);
      }
      return found;
    } finally {
      await input.close();
    }
  } catch (error) {
    // Appending needs no permission to read, and text is readable whatever that part holds.
    if (isUnreadable(error)) return leaves;
    throw error;
  }
}
