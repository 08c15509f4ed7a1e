/** Keeps bin/rainstorm current for the tests that deploy or replay it. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { run } from './children.mjs';
import { Complaint, environment, node24, root } from './setup.mjs';

const INPUTS = ['src', 'operators', 'native-proto', 'scripts', 'package-lock.json'];

/**
 * Runs `npm run package` unless the executable is newer than all of its inputs.
 * @throws Complaint when packaging fails
 */
export async function packageIfOutdated() {
  const executable = statSync(join(root, 'bin', 'rainstorm'), { throwIfNoEntry: false });
  const changedAt = Math.max(...INPUTS.map((input) => lastChange(join(root, input))));
  if (executable !== undefined && executable.mtimeMs >= changedAt) return;
  console.error('setup: packaging bin/rainstorm');
  const options = { cwd: root, env: environment() };
  const { code, output } = await run(node24, ['scripts/package.mjs'], options);
  if (code !== 0) throw new Complaint(`npm run package failed: ${output.trim()}`);
}

function lastChange(path) {
  const stats = statSync(path);
  if (!stats.isDirectory()) return stats.mtimeMs;
  const names = readdirSync(path).filter((name) => name !== '__pycache__');
  return Math.max(0, ...names.map((name) => lastChange(join(path, name))));
}
