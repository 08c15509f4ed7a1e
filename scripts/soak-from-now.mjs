/**
 * `npm run soak:from-now -- [EDITS [SEED]]`: a query over a Kafka topic with a short retention is edited with
 * `update --from-now`, and is killed during each edit. Its rows, windows, sessions and totals are compared with an oracle.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, node24, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const main = join('test', 'connectors', 'kafka', 'from-now-soak.ts');
  const { code } = await run(node24, [main, ...process.argv.slice(2)], {
    cwd: root,
    env: environment(),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
