/** The stored programs. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatProgram, type Program, parseProgram } from './program.ts';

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
export function groupOf({ name, needs }: Program): string {
  if (needs.includes('kafka')) return 'kafka';
  if (needs.length > 0) return 'services';
  if (name.startsWith('scripts/sql-')) return 'sql-scripts';
  return name.startsWith('scripts/') ? 'scripts' : 'manuals';
}
