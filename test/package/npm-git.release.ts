/** npm clones and builds the last commit, so this test does not see uncommitted changes. */
import { join } from 'node:path';
import test from 'ava';
import { projectRoot } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { run } from './commands.ts';
import { installGlobally, userEnvironment } from './npm.ts';

test('npm installs the command from a Git URL', async (t) => {
  const cwd = tmpDir(t);
  await installGlobally(cwd, `git+file://${projectRoot}`);
  const command = [join(cwd, 'bin', 'rainstorm'), 'version'];
  const { stdout } = await run(t, command, { cwd, env: userEnvironment() });
  t.regex(stdout, /^\d+\.\d+\.\d+\n$/);
});
