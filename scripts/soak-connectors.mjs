/**
 * `npm run soak:connectors -- NAME [RUNS [FIRST_SEED]]`: jobs write to a real server while the engine is
 * killed, a writer is paused until it is a zombie, and the server restarts. An independent client then
 * reads back every record. Two planted bugs first prove that a lost or duplicated one is noticed.
 * NAME is a folder of test/connectors that has a soak.ts.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, node24, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const main = join('test', 'connectors', 'soak', 'main.ts');
  const { code } = await run(node24, [main, ...process.argv.slice(2)], {
    cwd: root,
    env: environment(),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
