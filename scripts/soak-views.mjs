/**
 * Compares followed views with PostgreSQL. `VIEW_LOCALE` is `c`, `libc`, `icu` or `english`, which needs the system's
 * locale en_US.UTF-8. `POSTGRES_BIN` chooses the server.
 *
 *   npm run soak:views -- --signatures [PATTERN [SEED]]   each accepted operator, function and cast
 *   npm run soak:views -- FOLDER [PATTERN]                each SELECT and view in its .sql scripts, under changes
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, node24, root, setUp, withComplaints } from './lib/setup.mjs';

await withComplaints(async () => {
  await setUp();
  const main = join('test', 'connectors', 'postgres', 'views', 'soak.ts');
  const { code } = await run(node24, [main, ...process.argv.slice(2)], {
    cwd: root,
    env: environment(),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
