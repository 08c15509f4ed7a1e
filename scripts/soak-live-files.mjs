/**
 * `npm run soak:live-files -- [ROUNDS [SEED]]`: followed jobs write HyDFS files of every kind on three nodes, while
 * the leader is killed or paused.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, node24, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const main = join('test', 'cluster', 'live-files.ts');
  const { code } = await run(node24, [main, ...process.argv.slice(2)], {
    cwd: root,
    env: environment(),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
