/** The stored programs. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatProgram, type Program, parseProgram } from './program.ts';

/** Oldest first. */
export const RELEASES = ['7efb75f', 'd6f554d', '67db2d49', '6bd4f1f6', 'fcae8d84'];
const FOLDER = join(import.meta.dirname, 'programs');
const EXTENSION = '.txt';
const PROGRAMS_AT_ONCE = 2;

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

/** The programs whose name contains one of the patterns, or all if there is no pattern. */
export function matching(programs: readonly Program[], patterns: readonly string[]): Program[] {
  const isWanted = ({ name }: Program) => patterns.some((pattern) => name.includes(pattern));
  const selected = patterns.length === 0 ? [...programs] : programs.filter(isWanted);
  if (selected.length === 0) throw new Error(`no program matches ${patterns.join(' ')}`);
  return selected;
}

/** Runs `work` for two programs at a time, and returns how many of them it failed for. */
export async function countFailures(
  programs: readonly Program[],
  work: (program: Program) => Promise<string[]>,
): Promise<number> {
  const waiting = programs.values();
  let failures = 0;
  async function worker(): Promise<void> {
    for (const program of waiting) {
      const started = performance.now();
      const problems = await work(program).catch((error) => [error.stack]);
      const seconds = ((performance.now() - started) / 1000).toFixed(1);
      const verdict = problems.length === 0 ? 'ok    ' : 'FAILED';
      console.log([`${verdict} ${program.name} (${seconds} s)`, ...problems].join('\n'));
      if (problems.length > 0) failures += 1;
    }
  }
  await Promise.all(Array.from({ length: PROGRAMS_AT_ONCE }, worker));
  console.log(`${programs.length - failures} passed, ${failures} failed`);
  return failures;
}
