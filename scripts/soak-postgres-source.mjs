/**
 * `npm run soak:postgres-source -- [RUNS [FIRST_SEED]]`: jobs follow a table that keeps changing, while
 * the engine is killed, the reading node is paused until it is a zombie, and the server crashes.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, node24, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const main = join('test', 'connectors', 'postgres', 'source-soak.ts');
  const { code } = await run(node24, [main, ...process.argv.slice(2)], {
    cwd: root,
    env: environment(),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
