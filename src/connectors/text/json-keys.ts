/** Reads which keys the rows of a JSON file have, for `renamed-keys.ts`. */
import type { SourceSpec } from '../../job/index.ts';
import { valuesOf } from '../../kernels/index.ts';
import { isParquetInput } from '../parquet/parquet-text.ts';
import type { SourceInput } from '../source-input.ts';
import { isCompressed, specOfFurtherFile, withDecompression } from './file-spec.ts';
import { recordRuns } from './record-runs.ts';
import { SourceText } from './source-text.ts';

/** Joins the names in a path, which are in lower case. A list adds nothing to it. */
export const PATH_SEPARATOR = '\0';

/** The JSON type of each key of a row, by its path. */
export type RowKeys = ReadonlyMap<string, string>;

export interface KeyOptions {
  /** The settings of the whole source. */
  readonly source: SourceSpec;
  /** Those of this file, if they are known. */
  readonly own?: SourceSpec | undefined;
  /** The paths of the objects whose members count. */
  readonly parents: ReadonlySet<string>;
  readonly readBytes: number;
}

/** The rows that a file has now. A record that is no object is left out; the query rejects it. */
export async function* keysOfRows(
  input: SourceInput,
  { source, own, parents, readBytes }: KeyOptions,
): AsyncGenerator<RowKeys> {
  if (await isParquetInput(input)) return;
  const { size } = await input.identity();
  const extent = { end: size, findEnd: () => Promise.resolve(size) };
  let settings = own ?? null;
  if (settings === null) {
    const isArchive = await isCompressed(input);
    const opened = isArchive ? withDecompression(source) : source;
    settings = await specOfFurtherFile(opened, { input, extent, isCompressed: isArchive });
  }
  if (settings === null) return;
  const text = new SourceText({ input, source: settings, extent });
  const options = { source: settings, keyBy: [], readBytes, isFinished: true };
  for await (const { blocks } of recordRuns(text, options)) {
    for (const value of valuesOf(blocks)) {
      const row = objectIn(value);
      if (row !== null) yield withKeys(new Map(), row, { prefix: '', parents });
    }
  }
}

function objectIn(json: string): object | null {
  try {
    const parsed: unknown = JSON.parse(json);
    return typeOf(parsed) === 'object' ? (parsed as object) : null;
  } catch {
    return null;
  }
}

function withKeys(
  keys: Map<string, string>,
  value: unknown,
  { prefix, parents }: { readonly prefix: string; readonly parents: ReadonlySet<string> },
): RowKeys {
  if (Array.isArray(value)) {
    for (const item of value) withKeys(keys, item, { prefix, parents });
  } else if (typeOf(value) === 'object') {
    for (const [name, member] of Object.entries(value as object)) {
      const path = prefix + name.toLowerCase();
      keys.set(path, typeOf(member));
      if (parents.has(path)) withKeys(keys, member, { prefix: path + PATH_SEPARATOR, parents });
    }
  }
  return keys;
}

function typeOf(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}
