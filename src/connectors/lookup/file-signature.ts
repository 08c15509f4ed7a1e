/** Shows without reading a lookup table that its local files are unchanged, so that it can be checked often. */
import { stat } from 'node:fs/promises';
import { fileLocation } from '../locations.ts';
import { type CurrentFile, currentFiles, listFiles } from '../sets/list-files.ts';
import type { SourceOptions } from '../source.ts';

/** The coarsest times that a file system keeps. A younger file could change again without getting another time. */
const TIME_STEP_MS = 2000;

type Table = Pick<SourceOptions, 'plan' | 'index' | 'fs' | 'clock'>;

/** The files of the table as they are now. */
export async function filesOfTable({
  plan,
  index,
  fs,
}: Omit<Table, 'clock'>): Promise<readonly CurrentFile[]> {
  const source = plan.spec.sources[index];
  const listed = await listFiles(plan.spec, source, fs);
  return listed === null ? [{ name: source.file }] : currentFiles(plan.spec, source, listed, fs);
}

/** Two equal signatures mean equal content. Null if only reading the table can show that. */
export async function fileSignature(table: Table): Promise<string | null> {
  const { plan, index, clock } = table;
  if (plan.spec.sources[index].connector !== undefined) return null;
  const parts: unknown[] = [];
  for (const { name, deleted } of await filesOfTable(table)) {
    const location = fileLocation(plan.spec, name);
    if (location.kind !== 'local') return null;
    // Reading the table reports why a file is not there.
    const found = await stat(location.path).catch(() => null);
    if (found === null || clock.wall() - found.ctimeMs < TIME_STEP_MS) return null;
    parts.push([name, found.ino, found.size, found.mtimeMs, found.ctimeMs, deleted]);
  }
  return JSON.stringify(parts);
}
