/** The executables of earlier releases, built from the Git history. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './setup.mjs';

/** The commit of version 1.1.0. */
export const LAST_RELEASE = 'f3ac2679e';

/** The executable of `commit`, which is built once and then kept. */
export function buildRelease(commit) {
  const folder = join(root, 'node_modules', '.cache', 'releases', commit);
  const executable = join(folder, 'bin', 'rainstorm');
  if (existsSync(executable)) return executable;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const options = { cwd: folder, stdio: 'inherit' };
  execFileSync('git', ['clone', '--quiet', '--no-checkout', root, '.'], options);
  execFileSync('git', ['checkout', '--quiet', commit], options);
  execFileSync('npm', ['run', 'package'], options);
  return executable;
}
