/** The Python project that holds a script: the nearest folder with a `pyproject.toml`, within its git repository. */
import { existsSync } from 'node:fs';
import { delimiter, dirname, join, relative, sep } from 'node:path';

export const PROJECT_FILE = 'pyproject.toml';

export function projectRoot(script: string): string | null {
  for (let folder = dirname(script); ; folder = dirname(folder)) {
    if (existsSync(join(folder, PROJECT_FILE))) return folder;
    if (existsSync(join(folder, '.git')) || folder === dirname(folder)) return null;
  }
}

/** The folders from which the packages of a project are imported. */
export function importFolders(root: string | null): string[] {
  return root === null ? [] : [join(root, 'src'), root].filter((folder) => existsSync(folder));
}

export function isInside(folder: string, path: string): boolean {
  return relative(folder, path).split(sep)[0] !== '..';
}

export interface Startup {
  readonly script: string;
  readonly root: string | null;
  /** Variables that the script must not find missing. */
  readonly unpassed: readonly string[];
  /** The folder that holds the package `rainstorm`. */
  readonly packages: string;
}

/** `env` with the settings for `rainstorm/startup/sitecustomize.py`, if that has anything to do. */
export function withStartup(
  env: Readonly<Record<string, string>>,
  { script, root, unpassed, packages }: Startup,
): Readonly<Record<string, string>> {
  if (root === null && unpassed.length === 0) return env;
  const folders = importFolders(root);
  const top = folders.find((folder) => isInside(folder, script));
  return {
    ...env,
    PYTHONPATH: [join(packages, 'rainstorm', 'startup'), env.PYTHONPATH].join(delimiter),
    RAINSTORM_IMPORT_PATH: folders.join(delimiter),
    RAINSTORM_PACKAGE: top === undefined ? '' : relative(top, dirname(script)).replaceAll(sep, '.'),
    RAINSTORM_UNPASSED: unpassed.join(' '),
  };
}
