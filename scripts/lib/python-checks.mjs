/**
 * Ruff and mypy: installs the pinned versions and decides which files they check.
 *
 * A Python file is checked unless scripts/python/unchecked.txt lists it. Ruff checks all of them, mypy those
 * outside test/.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { installPythonPackages } from './python-packages.mjs';
import { root } from './setup.mjs';

const REQUIREMENTS = join(root, 'scripts/python/requirements.txt');
const UNCHECKED = join(root, 'scripts/python/unchecked.txt');
/** Hidden folders, and the generated ones that .gitignore lists. */
const GENERATED = /^(\..*|node_modules|bin|dist|sample|__pycache__)$/;

/** The Python files under `top` that each tool checks, as relative paths. */
export function filesToCheck(top) {
  const unchecked = new Set(readFileSync(UNCHECKED, 'utf8').split('\n'));
  const ruff = pythonFiles(top, '').filter((path) => !unchecked.has(path));
  return { ruff, mypy: ruff.filter((path) => !path.startsWith('test/')) };
}

function pythonFiles(top, folder) {
  return readdirSync(join(top, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return GENERATED.test(entry.name) ? [] : pythonFiles(top, path);
    return /\.pyi?$/.test(entry.name) ? [path] : [];
  });
}

/**
 * The commands that check `files` (the result of `filesToCheck`), as `{ name, command, args, env }`.
 * A tool that has no file to check is left out.
 * @throws Complaint when the tools cannot be installed
 */
export function pythonChecks(files, { fix = false } = {}) {
  const tools = installPythonPackages(REQUIREMENTS, 'Ruff, mypy and DuckDB');
  const ruff = ['check', `--config=${join(root, 'ruff.toml')}`, ...(fix ? ['--fix'] : [])];
  const mypy = ['-m', 'mypy', `--config-file=${join(root, 'mypy.ini')}`];
  return [
    { name: 'Ruff', command: join(tools, 'bin/ruff'), options: ruff, paths: files.ruff },
    { name: 'mypy', command: 'python3', options: mypy, paths: files.mypy },
  ]
    .filter(({ paths }) => paths.length > 0)
    .map(({ name, command, options, paths }) => ({
      name: `${name} on ${paths.length} Python ${paths.length === 1 ? 'file' : 'files'}`,
      command,
      args: [...options, ...paths],
      env: { PYTHONPATH: tools },
    }));
}
