/**
 * `npm run soak:graph [-- RUNS [FIRST_SEED]]`: RUNS (30) runs of a join with timers and two sinks,
 * each under random kills and rescaling. `npm run soak:steps` runs random graphs.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const [runs = '30', first = '1'] = process.argv.slice(2);
  const settings = { RAINSTORM_SOAK_RUNS: runs, RAINSTORM_SOAK_SEED: first };
  const file = join('test', 'crash', 'join-kills.system.ts');
  const { code } = await run('ava', ['--timeout=900s', file], {
    cwd: root,
    env: environment(settings),
    onText: (text) => process.stdout.write(text),
  });
  if (code !== 0) return 1;
  console.log(`${runs} runs passed`);
  return 0;
});
