/**
 * `npm run soak:mirror -- [KILLS [SEED]]`: a PostgreSQL table is mirrored to PostgreSQL, SQLite, a compacted topic and
 * a file, while it changes and the engine is killed. With `--plants`, each planted bug must be noticed instead.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, node24, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const main = join('test', 'connectors', 'postgres', 'mirror-soak.ts');
  const { code } = await run(node24, [main, ...process.argv.slice(2)], {
    cwd: root,
    env: environment(),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
