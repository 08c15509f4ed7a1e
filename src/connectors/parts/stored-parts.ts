/** Identifies which run has stored a part, and reads the columns of Parquet parts. */
import { Readable } from 'node:stream';
import { type Fault, isFault, mapConcurrent } from '../../core/index.ts';
import type { OutputColumn } from '../parquet/output-schema.ts';
import { ParquetRows, parquetFile } from '../parquet/read-parquet.ts';
import { PART_PREFIX, type StoredFile } from './part-store.ts';

/** Each run continues the columns of those before it, so a few are enough even if some ran at the same time. */
const RUNS_READ = 16;
export const READS_AT_ONCE = 4;
/** Other writers, such as Spark, also call their files parts. */
const ROWS_PART = /^part-[\da-f]{32}_k/;

interface Sink {
  readonly id: string;
}

/** Keeps the last Parquet part of each run, since the parts of a run only ever add columns. */
export class LatestParts {
  readonly #byRun = new Map<string, StoredFile>();

  add(file: StoredFile): void {
    const name = nameOf(file);
    const run = /^(.*)-\d+\.parquet$/s.exec(name)?.[1];
    if (run === undefined || file.size === 0) return;
    const known = this.#byRun.get(run);
    // Of the schema parts, the first is the newest.
    const isNewer = known && (isSchemaPart(file) ? name < nameOf(known) : name > nameOf(known));
    if (known === undefined || isNewer) this.#byRun.set(run, file);
  }

  /** Parts that were stored within the same second may come in any order. */
  newestFirst(): StoredFile[] {
    const files = [...this.#byRun.values()];
    return files.sort((a, b) => b.modifiedMs - a.modifiedMs).slice(0, RUNS_READ);
  }
}

export function hasRowsOfOtherRun(sink: Sink, file: StoredFile): boolean {
  return ROWS_PART.test(nameOf(file)) && !isOwn(sink, file);
}

/** The ids of a sink's further writers are its own with a suffix (`sinkId`). */
export function isOwn({ id }: Sink, file: StoredFile): boolean {
  const [name, prefix] = [nameOf(file), PART_PREFIX + id];
  return name.startsWith(prefix) && /^(?:w\d+)?-/.test(name.slice(prefix.length));
}

export function isSchemaPart(file: StoredFile): boolean {
  return nameOf(file).startsWith(`${PART_PREFIX}-schema-`);
}

function nameOf({ path }: StoredFile): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

/**
 * The columns of each file, in order. Appending needs no permission to read, so a part that cannot be read is only reported.
 */
export async function readColumns(
  files: readonly StoredFile[],
  report: (file: string, reason: string) => void | Promise<void>,
): Promise<OutputColumn[]> {
  const read = (file: StoredFile) =>
    columnsOf(file).catch(async (error: unknown) => {
      if (!isUnreadable(error)) throw error;
      await report(file.shown, error.message);
      return [];
    });
  const columns: OutputColumn[] = [];
  for await (const found of mapConcurrent(Readable.from(files), READS_AT_ONCE, read))
    columns.push(...found);
  return columns;
}

async function columnsOf(file: StoredFile): Promise<OutputColumn[]> {
  const input = await file.open();
  const reading = ParquetRows.open(parquetFile(input, file.size));
  const { types, widening, largeIntegers, jsonAsText } = await reading.finally(() => input.close());
  return Object.entries(types).map(([name, type]) => ({
    name,
    type,
    isInferred: true,
    ...(type === 'int64' && widening.includes(name) && { canWiden: true as const }),
    ...(largeIntegers.has(name) && { largeIntegers: largeIntegers.get(name) }),
    ...(jsonAsText.has(name) && { jsonAsText: jsonAsText.get(name) }),
  }));
}

/** Another program may also move or delete a part after it was listed. */
export function isUnreadable(error: unknown): error is Fault {
  const codes = [
    'CONNECTOR_FAILED',
    'PARQUET_UNREADABLE',
    'SOURCE_UNREADABLE',
    'SOURCE_MISSING',
    'SOURCE_CHANGED',
  ] as const;
  return isFault(error) && codes.some((code) => error.code === code);
}
