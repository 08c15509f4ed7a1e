/** The Python files that a `.sql` file names in `LOAD 'names.py'`. They are found by its text, as imports are. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isInside } from './project.ts';

/** The package refuses any other spelling of the statement (`sql/script/loads.py`). */
const LOAD = /\bLOAD\s*'([^'\n]+\.py)'/gi;

/** Empty for any other script. The package reports a file that is missing, or outside the script's folder. */
export function loadedFiles(script: string): string[] {
  if (!script.endsWith('.sql')) return [];
  const folder = dirname(script);
  const text = readFileSync(script, 'utf8');
  const paths = [...text.matchAll(LOAD)].map(([, name]) => resolve(folder, name));
  return [...new Set(paths)].filter((path) => isInside(folder, path) && existsSync(path));
}
