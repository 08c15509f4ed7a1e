/**
 * `npm run soak:versions [-- FIRST SECOND]`: clusters and clients of mixed releases, with the real
 * executables of commits 7efb75f and d6f554d. Without arguments they are built from the Git history.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';

const COMMITS = ['7efb75f', 'd6f554d'];

/** The executable of `commit`, which is built once and then kept. */
function build(commit) {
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

await withComplaints(async () => {
  await setUp();
  const given = process.argv.slice(2).map((path) => resolve(path));
  const [first, second] = COMMITS.map((commit, i) => given[i] ?? build(commit));
  const series = join('test', 'cluster', 'mixed-releases.ts');
  const { code } = await run('node', [series, first, second], {
    cwd: root,
    env: environment({}),
    onText: (text) => process.stdout.write(text),
  });
  return code;
});
