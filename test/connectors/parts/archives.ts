/** Jobs that write a folder of parts, and ways to read it. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Place, same } from '../../e2e/helpers/place.ts';
import { runTool } from '../parquet/tools.ts';

export function jsonLines(rows: readonly unknown[]): string {
  return rows.map((row) => `${JSON.stringify(row)}\n`).join('');
}

/** The words that copy `in.jsonl` to `archive/`. */
export function archiving(place: Place, sink: object): string[] {
  const settings = { file: 'archive/', format: 'value', ...sink };
  return place.job({ name: 'keep', sources: ['in.jsonl'], stages: [same], sink: settings });
}

/** The paths of all files below `folder`, hidden ones too. */
export function filesIn(folder: string): string[] {
  const paths: string[] = [];
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isFile()) paths.push(entry.name);
    if (!entry.isDirectory()) continue;
    try {
      for (const path of filesIn(join(folder, entry.name))) paths.push(join(entry.name, path));
    } catch (error) {
      // A sink that is starting creates its hidden folder of drafts here, and then moves it away.
      const isGone = (error as NodeJS.ErrnoException).code === 'ENOENT';
      if (!isGone || !entry.name.startsWith('.')) throw error;
    }
  }
  return paths.sort();
}

export function readArchive(folder: string, ...flags: string[]) {
  const script = join(import.meta.dirname, 'read_archive.py');
  return runTool<Record<'arrow' | 'duckdb', object[]>>(script, folder, ...flags);
}
