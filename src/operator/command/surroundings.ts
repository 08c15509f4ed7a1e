/**
 * Guesses which data files a script reads, so that they can be uploaded with a cluster job. For
 * example, `open('prices.json')` names a file, and `glob('rates/*.csv')` names a folder.
 *
 * 1. The candidates are the strings in the script, its local modules and its arguments, including
 *    patterns such as `rates_{year}.csv`. Nothing is run. A candidate counts only if it exists.
 * 2. A file that the script opens for writing is left out, because it is a result.
 * 3. Absolute paths, and those that leave the folder with `..`, are left out too.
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
  /** Null for a program that is not a script. Only its arguments are searched. */
  readonly script: string | null;
  readonly args: readonly string[];
  /** The job's folder. Names are looked for there first, and then beside the script. */
  readonly home: string;
}

interface Names {
  /** Plain names, and the folders of patterns such as `rates/*.csv`. */
  readonly entries: ReadonlySet<string>;
  /** The literal parts of each other pattern: `rates_*.csv` gives `['rates_', '.csv']`. */
  readonly patterns: readonly (readonly string[])[];
  readonly written: ReadonlySet<string>;
}

/** In Python, a name is any text between quotes. */
const IN_QUOTES = /(?<=['"])[^'"\\\r\n\0]{1,255}(?=['"])/g;
/** In other scripts and in arguments, it may be any word. */
const IN_WORDS = /[^\s'"`;|&<>()=,\0]{1,255}/g;
const LEADING_DOT_SLASH = /^(?:\.\/+)+/;
/** A part of a name that is filled in at run time: `*`, `?`, `[0-9]`, `{year}`, `%s`, `%02d`. */
const WILDCARD = /[*?]+|\[[^\]]*\]|\{[^}]*\}|%[\d.]*[sd]/g;
const SCRIPT_BYTES_MAX = 1024 * 1024;
const NAMES_MAX = 5000;

/** The existing files and folders that a script or its arguments name. */
export async function namedEntries(around: Surrounded): Promise<readonly NamedEntry[]> {
  const names = await namesOf(around);
  const found = new Map<string, NamedEntry>();
  const plainNames = [...names.entries].slice(0, NAMES_MAX);
  for (const folder of foldersOf(around)) {
    const all = names.patterns.length === 0 ? [] : await readdir(folder).catch(() => []);
    const matching = all.filter((name) => names.patterns.some((fixed) => matches(fixed, name)));
    for (const name of [...plainNames, ...matching]) {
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
    const fixed = name.replace(LEADING_DOT_SLASH, '').split(WILDCARD);
    if (fixed.length === 1) {
      addInside(entries, name);
    } else if (fixed[0].includes('/')) {
      // Take the pattern's whole folder. The added dot makes `rates/` give `rates`, not its parent.
      addInside(entries, dirname(`${fixed[0]}.`));
    } else if (looksLikeFileName(fixed)) {
      patterns.push(fixed);
    }
  }
  const written = texts.flatMap((text) => writtenNames(text, isPython));
  return { entries, patterns, written: new Set(written) };
}

/** The text of a script; empty for a compiled program or a very large file. */
async function scriptText(path: string): Promise<string> {
  const { size } = await stat(path);
  if (size > SCRIPT_BYTES_MAX) return '';
  const text = await readFile(path, 'utf8');
  return path.endsWith('.py') || text.startsWith('#!') ? text : '';
}

/** Adds a normalized name, if it lies below the folder (3). */
function addInside(entries: Set<string>, written: string): void {
  const name = normalize(written).replace(/\/$/, '');
  if (name !== '.' && name !== '..' && !name.startsWith('../') && !isAbsolute(name))
    entries.add(name);
}

/** Distinguishes a pattern such as `rates_{year}.csv` from a format string such as `{}: {}`. */
function looksLikeFileName(fixed: readonly string[]): boolean {
  return !fixed.some((part) => part.includes('/')) && /[\p{L}\d]/u.test(fixed.join(''));
}

/** Whether `name` begins with the first literal part, ends with the last, and has all in order. */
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
