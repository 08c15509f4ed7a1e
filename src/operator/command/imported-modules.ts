/**
 * The modules beside a Python script that it imports, and those that they import: they belong to it as much as its own
 * lines do.
 *
 * 1. They are found by the text of `import` lines, without running anything. What is imported in another way has to be
 *    listed under `files:`.
 * 2. Python looks beside the script first, so a name that has a file there is that file.
 * 3. A line that only looks like an import, in a text for example, costs nothing: a file is taken if it is there.
 */
import { existsSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { dirname, join, sep } from 'node:path';

const PYTHON = /\.pyw?$/;
const NAME = /^[\p{L}_][\p{L}\p{N}_]*$/u;
/** `import a.b, c as d`, or `from ..a import b, c`, whose names may go on in other lines within parentheses. */
const IMPORTS =
  /^[ \t]*(?:import[ \t]+([^#\n;]+)|from[ \t]+(\.*)([\w.]*)[ \t]+import[ \t]*(?:\(([^)]*)\)|([^#\n;]+)))/gmu;
const MODULES_MAX = 500;

/** The paths of these modules, in the order in which they are found. */
export async function importedModules(script: string): Promise<readonly string[]> {
  if (!PYTHON.test(script)) return [];
  const found = new Set<string>();
  const waiting = [script];
  const folder = dirname(script);
  const inside = folder.endsWith(sep) ? folder : folder + sep;
  for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
    const text = await readFile(file, 'utf8').catch(() => ''); // whoever runs it says why
    for (const base of namesIn(text, file, dirname(script))) {
      for (const path of await filesOf(base)) {
        if (!path.startsWith(inside) || path === script) continue;
        if (found.has(path) || found.size === MODULES_MAX) continue;
        found.add(path);
        waiting.push(path);
      }
    }
  }
  return [...found];
}

interface ModulePath {
  /** the folder in which its first name is looked for */
  readonly root: string;
  readonly names: readonly string[];
}

function namesIn(text: string, file: string, root: string): ModulePath[] {
  return [...text.matchAll(IMPORTS)].flatMap(([, plain, dots, from, inner, line]) => {
    if (plain !== undefined) return listed(plain).map((name) => ({ root, names: partsOf(name) }));
    const base = dots === '' ? root : join(dirname(file), ...Array(dots.length - 1).fill('..'));
    const parts = partsOf(from);
    return listed(inner ?? line).map((name) => ({ root: base, names: [...parts, name] }));
  });
}

/** `a, b as c` has the names a and b. */
function listed(names: string): string[] {
  const all = names.replaceAll(/#.*/g, '').split(',');
  return all.map((name) => name.trim().split(/\s+/)[0]).filter((name) => name !== '');
}

function partsOf(dotted: string): string[] {
  return dotted.split('.').filter((part) => part !== '');
}

/** The files that Python reads for `a.b.c`: packages on the way, and the module itself. */
async function filesOf({ root, names }: ModulePath): Promise<string[]> {
  const files: string[] = [];
  let folder = root;
  for (const name of names) {
    if (!NAME.test(name)) break; // `import *`
    folder = join(folder, name);
    for (const path of [join(folder, '__init__.py'), `${folder}.py`]) {
      if (await isFile(path)) files.push(path);
    }
  }
  return files;
}

async function isFile(path: string): Promise<boolean> {
  if (!existsSync(path)) return false; // most modules are not beside the script
  const found = await stat(path).catch(() => null);
  return found?.isFile() === true;
}
