/**
 * Installs pinned Python packages under node_modules/.cache, once per requirements file and Python ABI.
 * The folder is renamed into place, so an interrupted installation is never used.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Complaint, root } from './setup.mjs';

const CACHE = join(root, 'node_modules/.cache');
const PRINT_ABI = 'import sysconfig; print(sysconfig.get_config_var("SOABI"))';

/**
 * The folder with the packages of the file `requirements`, for PYTHONPATH.
 * @param {string} requirements
 * @param {string} what names the packages in messages
 * @throws Complaint when they cannot be installed
 */
export function installPythonPackages(requirements, what) {
  const abi = execFileSync('python3', ['-c', PRINT_ABI]);
  const hash = createHash('sha256').update(readFileSync(requirements)).update(abi);
  const tools = join(CACHE, `python-tools-${hash.digest('hex').slice(0, 12)}`);
  if (existsSync(tools)) return tools;
  console.error(`setup: installing ${what}`);
  mkdirSync(CACHE, { recursive: true });
  const staging = mkdtempSync(`${tools}.partial-`);
  try {
    const target = join(staging, 'tools');
    const install = ['-m', 'pip', 'install', '--quiet', '--target', target, '-r', requirements];
    python(pythonWithPip(staging, what), install, what, 'fix the error above and try again');
    if (!existsSync(tools)) renameSync(target, tools);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
  return tools;
}

/** `python3` if it has pip, otherwise a virtual environment created in `folder`. */
function pythonWithPip(folder, what) {
  if (spawnSync('python3', ['-c', 'import pip']).status === 0) return 'python3';
  const remedy = 'install pip or venv for python3 (on Debian, the package python3-venv)';
  python('python3', ['-m', 'venv', join(folder, 'venv')], what, remedy);
  return join(folder, 'venv/bin/python3');
}

function python(interpreter, args, what, remedy) {
  const { status, stdout, stderr } = spawnSync(interpreter, args, { encoding: 'utf8' });
  if (status === 0) return;
  process.stderr.write(`${stdout}${stderr}`);
  throw new Complaint(`cannot install ${what}: ${args[1]} failed; ${remedy}`);
}
