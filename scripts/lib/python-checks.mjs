/**
 * Ruff and mypy: installs the pinned versions and decides which files they check.
 *
 * 1. A Python file is checked unless scripts/python/unchecked.txt lists it. Ruff checks all of them,
 *    mypy those outside test/.
 * 2. The tools are installed under node_modules/.cache, once per requirements file and Python
 *    ABI. The folder is renamed into place, so an interrupted installation is never used.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { join } from 'node:path';
import { Complaint, root } from './setup.mjs';

const REQUIREMENTS = join(root, 'scripts/python/requirements.txt');
const UNCHECKED = join(root, 'scripts/python/unchecked.txt');
const CACHE = join(root, 'node_modules/.cache');
const PRINT_ABI = 'import sysconfig; print(sysconfig.get_config_var("SOABI"))';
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
  const tools = installTools();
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

/** The folder with the packages of scripts/python/requirements.txt, for PYTHONPATH. */
export function installTools() {
  const abi = execFileSync('python3', ['-c', PRINT_ABI]);
  const hash = createHash('sha256').update(readFileSync(REQUIREMENTS)).update(abi);
  const tools = join(CACHE, `python-tools-${hash.digest('hex').slice(0, 12)}`);
  if (existsSync(tools)) return tools;
  console.error('setup: installing Ruff, mypy and DuckDB');
  mkdirSync(CACHE, { recursive: true });
  const staging = mkdtempSync(`${tools}.partial-`);
  try {
    const target = join(staging, 'tools');
    const install = ['-m', 'pip', 'install', '--quiet', '--target', target, '-r', REQUIREMENTS];
    python(pythonWithPip(staging), install, 'fix the error above and try again');
    if (!existsSync(tools)) renameSync(target, tools);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
  return tools;
}

/** `python3` if it has pip, otherwise a virtual environment created in `folder`. */
function pythonWithPip(folder) {
  if (spawnSync('python3', ['-c', 'import pip']).status === 0) return 'python3';
  const remedy = 'install pip or venv for python3 (on Debian, the package python3-venv)';
  python('python3', ['-m', 'venv', join(folder, 'venv')], remedy);
  return join(folder, 'venv/bin/python3');
}

function python(interpreter, args, remedy) {
  const { status, stdout, stderr } = spawnSync(interpreter, args, { encoding: 'utf8' });
  if (status === 0) return;
  process.stderr.write(`${stdout}${stderr}`);
  throw new Complaint(`cannot install Ruff, mypy and DuckDB: ${args[1]} failed; ${remedy}`);
}
