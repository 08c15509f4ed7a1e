/**
 * `npm run soak:versions [-- FIRST SECOND]`: clusters and clients of mixed releases, with the real
 * executables of commits 7efb75f and d6f554d. Without arguments they are built from the Git history.
 */
import { join, resolve } from 'node:path';
import { run } from './lib/children.mjs';
import { buildRelease } from './lib/releases.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';

const COMMITS = ['7efb75f', 'd6f554d'];

await withComplaints(async () => {
  await setUp();
  const given = process.argv.slice(2).map((path) => resolve(path));
  const [first, second] = COMMITS.map((commit, i) => given[i] ?? buildRelease(commit));
  const series = join('test', 'cluster', 'mixed-releases.ts');
  const { code } = await run('node', [series, first, second], {
    cwd: root,
    env: environment({}),
    onText: (text) => process.stdout.write(text),
  });
  return code;
});
