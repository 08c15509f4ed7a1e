/**
 * `npm run soak:operations -- [MINUTES [SEED]]`: a job on three nodes joins two Kafka topics and writes to PostgreSQL for
 * 30 minutes, through code updates, savepoint restores and random kills. Its results must equal those of an oracle, and
 * its memory and disk use must stay flat.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, node24, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const main = join('test', 'cluster', 'operations', 'soak.ts');
  const { code } = await run(node24, [main, ...process.argv.slice(2)], {
    cwd: root,
    env: environment(),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
