/**
 * `npm run soak -- outcomes [EXECUTABLE] [FILTER] [--record] [--facts] [--messages] [--jobs N]`: carries out the
 * combinations of test/outcomes, and prints those whose outcome differs.
 *
 * Without EXECUTABLE it tests the source tree. FILTER is a regular expression for the lines of the table, with
 * single spaces. `--record` writes the outcomes into the table, `--messages` prints each outcome with the
 * commands' stderr, and `--jobs` sets how many combinations run at once (2). `--facts` records the facts
 * that the unit test passes to `decide`.
 */
import { statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { run } from '../lib/children.mjs';
import { environment, root, setUp, withComplaints } from '../lib/setup.mjs';
import { buildProgram } from '../lib/test-build.mjs';

await withComplaints(async () => {
  await setUp();
  const words = process.argv.slice(2);
  const hasExecutable = statSync(words[0] ?? '', { throwIfNoEntry: false })?.isFile();
  const variables = hasExecutable
    ? { RAINSTORM_BIN: resolve(words.shift()) }
    : { RAINSTORM_TEST_PROGRAM: await buildProgram() };
  const { code } = await run('node', [join('test', 'outcomes', 'soak.ts'), ...words], {
    cwd: root,
    env: environment(variables),
    onText: (text) => process.stdout.write(text),
  });
  return code ?? 1;
});
