/**
 * `npm run soak:nexmark [-- EVENTS [SEED]]`: all 16 queries of operators/examples/nexmark against
 * DuckDB, under plain Python, and with 1 and 4 tasks both locally and on three nodes.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const [events = '50000', seed = '1'] = process.argv.slice(2);
  const file = join('test', 'cluster', 'nexmark.system.ts');
  const { code } = await run('ava', ['--timeout=900s', file], {
    cwd: root,
    env: environment({ RAINSTORM_SOAK_EVENTS: events, RAINSTORM_SOAK_SEED: seed }),
    onText: (text) => process.stdout.write(text),
  });
  return code === 0 ? 0 : 1;
});
