/**
 * `npm run soak -- outcomes [EXECUTABLE] [FILTER] [--record] [--messages] [--jobs N]`: carries out the
 * combinations of test/outcomes, and prints those whose outcome differs.
 *
 * Without EXECUTABLE it tests the source tree. FILTER is a regular expression for the lines of the table, with
 * single spaces. `--record` writes the outcomes into the table, `--messages` prints each outcome with the
 * commands' stderr, and `--jobs` sets how many combinations run at once (2).
 */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { run } from '../lib/children.mjs';
import { environment, root, setUp, withComplaints } from '../lib/setup.mjs';

const NODE_MAJOR = 24;

await withComplaints(async () => {
  await setUp();
  const words = process.argv.slice(2);
  const hasExecutable = statSync(words[0] ?? '', { throwIfNoEntry: false })?.isFile();
  const folder = mkdtempSync(join(tmpdir(), 'rainstorm-soak-'));
  try {
    const program = join(folder, 'rainstorm.cjs');
    if (!hasExecutable) {
      const { writeLoadedProgram } = await import('../packaging/test-program.mjs');
      await writeLoadedProgram(program, NODE_MAJOR);
    }
    const variables = hasExecutable
      ? { RAINSTORM_BIN: resolve(words.shift()) }
      : { RAINSTORM_TEST_PROGRAM: program };
    const { code } = await run('node', [join('test', 'outcomes', 'soak.ts'), ...words], {
      cwd: root,
      env: environment(variables),
      onText: (text) => process.stdout.write(text),
    });
    return code;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
