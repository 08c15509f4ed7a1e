/** Stores the keys of a source's JSON rows, so that `renamed-keys.ts` can compare a new file with one that has been deleted. */
import { isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { knownKeysFileName } from '../../job/index.ts';
import type { KnownKeys } from '../text/renamed-keys.ts';
import { jsonLines, readJsonLines } from './json-lines.ts';

/** The latest entry of a source counts. */
interface Entry {
  readonly source: string;
  readonly rows: readonly (readonly [path: string, type: string])[][];
}

export function knownKeys(fs: FileSystem, job: string, source: string): Required<KnownKeys> {
  const latest = async (): Promise<Entry | undefined> => (await entriesOf(fs, job)).get(source);
  return {
    read: async () => (await latest())?.rows.map((row) => new Map(row)) ?? null,
    store: async (rows) => {
      const entry = { source, rows: rows.map((row) => [...row]) };
      if (JSON.stringify(entry) !== JSON.stringify(await latest())) await add(fs, job, [entry]);
    },
  };
}

/** Passes them on to the next run of an incremental load. */
export async function inheritKnownKeys(fs: FileSystem, job: string, from: string): Promise<void> {
  const entries = await entriesOf(fs, from);
  if (entries.size > 0) await add(fs, job, [...entries.values()]);
}

async function entriesOf(fs: FileSystem, job: string): Promise<ReadonlyMap<string, Entry>> {
  try {
    const entries = await readJsonLines<Entry>(fs, knownKeysFileName(job));
    return new Map(entries.map((entry) => [entry.source, entry]));
  } catch (error) {
    if (isFault(error, 'FILE_MISSING')) return new Map();
    throw error;
  }
}

async function add(fs: FileSystem, job: string, entries: readonly Entry[]): Promise<void> {
  const name = knownKeysFileName(job);
  await fs.create(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
  await fs.append(name, jsonLines(entries));
}
