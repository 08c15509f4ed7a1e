/**
 * `npm run soak:graph [-- RUNS [FIRST_SEED]]`: random graphs against the model, 100 per run through a
 * fake engine, 100 through savepoints, and one per run through the real one. Then RUNS (30) runs of a join with timers and two
 * sinks, each under random kills and rescaling.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';

const COMMANDS = [
  ['python3', ['-B', join('test', 'sdk', 'test_graph_property.py')]],
  ['python3', ['-B', join('test', 'sdk', 'test_savepoints.py')]],
  ['ava', ['--timeout=900s', join('test', 'e2e', 'random-graphs.test.ts')]],
  ['ava', ['--timeout=900s', join('test', 'crash', 'join-kills.test.ts')]],
];

await withComplaints(async () => {
  await setUp();
  const [runs = '30', first = '1'] = process.argv.slice(2);
  const settings = { RAINSTORM_SOAK_RUNS: runs, RAINSTORM_SOAK_SEED: first };
  for (const [command, args] of COMMANDS) {
    const { code } = await run(command, args, {
      cwd: root,
      env: environment({ ...settings, PYTHONPATH: join(root, 'operators') }),
      onText: (text) => process.stdout.write(text),
    });
    if (code !== 0) return 1;
  }
  console.log(`${runs} runs passed`);
  return 0;
});
