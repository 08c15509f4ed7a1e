/** Jobs that write a folder of parts, and ways to read it. */
import { readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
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
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  return files.map(({ parentPath, name }) => relative(folder, join(parentPath, name))).sort();
}

export function readArchive(folder: string, ...flags: string[]) {
  const script = join(import.meta.dirname, 'read_archive.py');
  return runTool<Record<'arrow' | 'duckdb', object[]>>(script, folder, ...flags);
}
