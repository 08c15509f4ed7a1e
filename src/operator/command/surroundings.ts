/**
 * The files that a script opens by their names, as far as its text tells: `open('prices.json')`, `glob('rates/*.csv')` and
 * `os.listdir('models')` look in its working directory. Whoever submits a job to a cluster sends them along.
 *
 * 1. What the script, the modules beside it and its arguments have in quotes: files, folders, and patterns such as
 *    `rates/*.csv` or `rates_{year}.csv`. Nothing is run to find out. What only looks like a name costs nothing: it is
 *    taken if it is there.
 * 2. A file that the text opens for writing is left alone: it is a result.
 * 3. What is named from the root, or with `..`, is left alone too.
 */
import { existsSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join, normalize } from 'node:path';
import { importedModules } from './imported-modules.ts';
import { writtenNames } from './written-names.ts';

/** A file or folder, and the relative name under which an operator finds it. */
export interface NamedEntry {
  readonly name: string;
  readonly path: string;
}

export interface Surrounded {
  /** a program that is no script, has no names but those in its arguments */
  readonly script: string | null;
  readonly args: readonly string[];
  /** where the job is at home: names are looked for there, then beside the script */
  readonly home: string;
}

/** What a text speaks of. */
interface Names {
  /** names, and folders of patterns */
  readonly entries: ReadonlySet<string>;
  /** the fixed parts of patterns such as `rates_*.csv` */
  readonly patterns: readonly (readonly string[])[];
  readonly written: ReadonlySet<string>;
}

/** How names are written: in quotes; in a shell, awk or other script, and in arguments, also without. */
const IN_QUOTES = /(?<=['"])[^'"\\\r\n\0]{1,255}(?=['"])/g;
const IN_WORDS = /[^\s'"`;|&<>()=,\0]{1,255}/g;
/** Parts of a name that are known when the script runs: `*`, `?`, `[0-9]`, `{year}`, `%s`, `%02d`. */
const OPEN_PART = /[*?]+|\[[^\]]*\]|\{[^}]*\}|%[\d.]*[sd]/g;
const SCRIPT_BYTES_MAX = 1024 * 1024;
const NAMES_MAX = 5000;

/** These files and folders. */
export async function namedEntries(around: Surrounded): Promise<readonly NamedEntry[]> {
  const names = await namesOf(around);
  const found = new Map<string, NamedEntry>();
  for (const folder of foldersOf(around)) {
    const all = names.patterns.length === 0 ? [] : await readdir(folder).catch(() => []);
    const matching = all.filter((name) => names.patterns.some((fixed) => matches(fixed, name)));
    for (const name of [...[...names.entries].slice(0, NAMES_MAX), ...matching]) {
      const path = join(folder, name);
      const isTaken = !names.written.has(name) && !found.has(name) && existsSync(path);
      if (isTaken) found.set(name, { name, path });
    }
  }
  return [...found.values()];
}

function foldersOf({ script, home }: Surrounded): readonly string[] {
  return [...new Set(script === null ? [home] : [home, dirname(script)])];
}

async function namesOf({ script, args }: Surrounded): Promise<Names> {
  const scripts = script === null ? [] : [script, ...(await importedModules(script))];
  const texts = await Promise.all(scripts.map(scriptText));
  const isPython = scripts.some((path) => path.endsWith('.py'));
  const form = isPython ? IN_QUOTES : IN_WORDS;
  const inArgs = args.flatMap((arg) => [arg, ...(arg.match(IN_WORDS) ?? [])]);
  const names = new Set([...inArgs, ...texts.flatMap((text) => text.match(form) ?? [])]);
  const entries = new Set<string>();
  const patterns: string[][] = [];
  for (const name of names) {
    const fixed = name.replace(/^(?:\.\/+)+/, '').split(OPEN_PART);
    if (fixed.length === 1) addInside(entries, name);
    else if (fixed[0].includes('/')) addInside(entries, dirname(`${fixed[0]}.`));
    else if (looksLikeFileName(fixed)) patterns.push(fixed);
  }
  const written = texts.flatMap((text) => writtenNames(text, isPython));
  return { entries, patterns, written: new Set(written) };
}

/** The text of a script; none of a compiled program. */
async function scriptText(path: string): Promise<string> {
  const { size } = await stat(path);
  if (size > SCRIPT_BYTES_MAX) return '';
  const text = await readFile(path, 'utf8');
  return path.endsWith('.py') || text.startsWith('#!') ? text : '';
}

/** Adds the name as it stands below a folder (3). */
function addInside(entries: Set<string>, written: string): void {
  const name = normalize(written).replace(/\/$/, '');
  if (name !== '.' && name !== '..' && !name.startsWith('../') && !isAbsolute(name))
    entries.add(name);
}

/** `{}: {}` is the form of a text, `rates_{year}.csv` that of a name. */
function looksLikeFileName(fixed: readonly string[]): boolean {
  return !fixed.some((part) => part.includes('/')) && /[\p{L}\d]/u.test(fixed.join(''));
}

function matches([first, ...others]: readonly string[], name: string): boolean {
  if (!name.startsWith(first)) return false;
  let at = first.length;
  for (const [i, part] of others.entries()) {
    const found = i < others.length - 1 ? name.indexOf(part, at) : name.length - part.length;
    if (found < at || !name.startsWith(part, found)) return false;
    at = found + part.length;
  }
  return true;
}
