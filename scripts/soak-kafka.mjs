/**
 * `npm run soak:kafka -- [RUNS [FIRST_SEED]]`: jobs copy one topic to another on three brokers, while the engine
 * and a partition's leader are killed. It covers the source, which `soak:connectors` does not.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, node24, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const main = join('test', 'connectors', 'kafka', 'pipeline-soak.ts');
  const { code } = await run(node24, [main, ...process.argv.slice(2)], {
    cwd: root,
    env: environment(),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
