/**
 * The operators that come with the program, as files that Python can open.
 *
 * In the source tree they are the files of `operators/`. The packaged executable carries them as
 * texts, which are written once into a private directory given by the caller.
 *
 * The package `rainstorm`, which files of users import, has a folder of its own on their module path: beside the
 * operators, `import filter` would find one of those.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { embedded, type Fault, fault } from '../../core/index.ts';

/** Name of the shim among the bundled files. */
export const SHIM = 'rainstorm_shim.py';
const PREFIX = 'operators/';
/** The program's own Python files: what they are for is not for operators to run. */
const OWN = /^rainstorm(?:_\w+)?\.py$/;

/** The Python files, and the requirements of the bundled connectors. */
const EXTRACTED = /\.py$|\/requirements\.txt$/;

/** What makes a wheel of the package. */
const WHEEL = 'operators/wheel/';

/** The package that files of users import, and its folder, which holds no operators. */
const PACKAGE = 'rainstorm';
export const PACKAGES = 'packages';

/** Where bundled files are. */
export interface BundledOperators {
  /** Names that a job may use, without `.py`, sorted. */
  names(): readonly string[];
  /** The absolute path of the file `name` (with `.py`), or null when it is not bundled. */
  path(name: string): string | null;
  /** A folder for PYTHONPATH that has the package `rainstorm` and no operators. */
  packages(): string;
}

/**
 * The bundled operators of this program.
 * @param directory a private directory, made when something is written there
 */
export function bundledOperators(directory: string): BundledOperators {
  if (embedded !== null) return writtenOperators(embedded, directory);
  const folder = fileURLToPath(new URL('../../../operators', import.meta.url));
  return operatorsIn(folder, join(directory, PACKAGES));
}

/** The operators in the folder `folder`, as they are; the package is linked into the folder `packages`. */
export function operatorsIn(folder: string, packages: string): BundledOperators {
  const files = new Set(readdirSync(folder).filter((name) => name.endsWith('.py')));
  return {
    names: () => publicNames(files),
    path: (name) => (files.has(name) ? join(folder, name) : null),
    packages: () => {
      linkPackage(join(folder, PACKAGE), packages);
      return packages;
    },
  };
}

/** Several processes may do this at the same time: the link is replaced by rename. */
function linkPackage(target: string, packages: string): void {
  const link = join(packages, PACKAGE);
  if (targetOf(link) === target) return;
  mkdirSync(packages, { recursive: true, mode: 0o700 });
  const fresh = `${link}.${process.pid}`;
  symlinkSync(target, fresh);
  renameSync(fresh, link);
}

/** The fault of a process with the variables `env`, if the package that it was linked to is gone. */
export function deletedPackageFault(env: Readonly<Record<string, string>>): Fault | null {
  for (const folder of env.PYTHONPATH?.split(delimiter) ?? []) {
    const link = join(folder, PACKAGE);
    const path = targetOf(link);
    if (path !== null && !existsSync(link)) return fault('PYTHON_PACKAGE_DELETED', { path });
  }
  return null;
}

function targetOf(link: string): string | null {
  try {
    return readlinkSync(link);
  } catch {
    return null; // not linked yet
  }
}

/**
 * Writes the texts named `operators/*.py` into `directory` (mode 0700) and serves them from there.
 * Files are replaced by rename, so processes of several tasks may do this at the same time.
 * @throws DISK_FULL
 */
export function writtenOperators(
  texts: Readonly<Record<string, string>>,
  directory: string,
): BundledOperators {
  const files = operatorFiles(texts).map((name): OperatorFile => [name, operatorText(texts, name)]);
  writingTo(directory, () => {
    if (existsSync(directory) || !writeAll(files, directory)) {
      for (const [name, text] of files) replace(join(directory, name), text);
    }
  });
  return operatorsIn(directory, join(directory, PACKAGES));
}

/**
 * Writes the shim and the operators, but not the package, into `directory`. The scripts under the shim can import from
 * there, so it also gets a link to the package in the folder that `packages` prepares.
 * @throws DISK_FULL
 */
export function writtenScripts(
  texts: Readonly<Record<string, string>>,
  directory: string,
  packages: () => string,
): Pick<BundledOperators, 'path'> {
  const names = operatorFiles(texts).filter((name) => !name.includes('/'));
  const paths = new Map(names.map((name) => [name, writtenFile(texts, directory, name)]));
  writingTo(directory, () => linkPackage(join(packages(), PACKAGE), directory));
  return { path: (name) => paths.get(name) ?? null };
}

/** Writes only the file `name` into `directory`, and returns its path. @throws DISK_FULL */
export function writtenFile(
  texts: Readonly<Record<string, string>>,
  directory: string,
  name: string,
): string {
  const path = join(directory, name);
  writingTo(directory, () => replace(path, operatorText(texts, name)));
  return path;
}

function writingTo(directory: string, write: () => void): void {
  try {
    write();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    throw fault('DISK_FULL', { path: directory }, error);
  }
}

/** The paths that `writtenOperators` writes. It reads none of the texts. */
export function operatorFiles(texts: Readonly<Record<string, string>>): string[] {
  return Object.keys(texts)
    .filter((name) => name.startsWith(PREFIX) && EXTRACTED.test(name) && !name.startsWith(WHEEL))
    .map((name) => name.slice(PREFIX.length));
}

export function operatorText(texts: Readonly<Record<string, string>>, name: string): string {
  return texts[PREFIX + name];
}

/** A path in the folder of the operators, and the text of that file. */
type OperatorFile = readonly [name: string, text: string];

/** Makes the folder as a whole, which a first run waits for; false when another process was faster. */
function writeAll(files: readonly OperatorFile[], directory: string): boolean {
  const fresh = `${directory}.${process.pid}`;
  try {
    for (const folder of new Set(files.map(([name]) => dirname(name)))) {
      mkdirSync(join(fresh, folder), { recursive: true, mode: 0o700 });
    }
    for (const [name, text] of files) writeFileSync(join(fresh, name), text, { mode: 0o600 });
    renameSync(fresh, directory);
    return true;
  } catch (error) {
    rmSync(fresh, { recursive: true, force: true });
    if (existsSync(directory)) return false;
    throw error;
  }
}

function replace(path: string, text: string): void {
  if (textOf(path) === text) return;
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const fresh = `${path}.${process.pid}`;
  writeFileSync(fresh, text, { mode: 0o600 });
  renameSync(fresh, path);
}

function textOf(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return null; // not written yet, or not readable: written again
  }
}

function publicNames(files: ReadonlySet<string>): string[] {
  return [...files]
    .filter((name) => !OWN.test(name))
    .map((name) => name.slice(0, -'.py'.length))
    .sort();
}
