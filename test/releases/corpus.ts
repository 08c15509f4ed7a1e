/** The stored programs. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatProgram, type Program, parseProgram } from './program.ts';

/** Oldest first. */
export const RELEASES = [
  '7efb75f',
  'd6f554d',
  '67db2d49',
  '6bd4f1f6',
  'fcae8d84',
  '30461201',
  'a4f4198c',
];
const FOLDER = join(import.meta.dirname, 'programs');
const EXTENSION = '.txt';

export function readPrograms(): Program[] {
  const paths = readdirSync(FOLDER, { recursive: true, encoding: 'utf8' });
  const files = paths.filter((path) => path.endsWith(EXTENSION)).sort();
  return files.map((path) => readProgram(path.slice(0, -EXTENSION.length)));
}

export function readProgram(name: string): Program {
  return parseProgram(name, readFileSync(join(FOLDER, name + EXTENSION), 'utf8'));
}

export function writeProgram(program: Program): void {
  writeFileSync(join(FOLDER, program.name + EXTENSION), formatProgram(program));
}

/** The file `GROUP.release.ts` replays each group. Programs that need the same server share one. */
export function groupOf({ name, needs, releases }: Program): string {
  if (needs.includes('kafka')) return 'kafka';
  if (needs.length > 0) return 'services';
  if (name.startsWith('scripts/sql-')) return 'sql-scripts';
  if (name.startsWith('scripts/')) return 'scripts';
  const predatesSql = RELEASES.indexOf(releases[0]) < RELEASES.indexOf('6bd4f1f6');
  return predatesSql ? 'early-manuals' : 'manuals';
}
