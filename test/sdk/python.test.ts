/** The package `rainstorm` is tested in Python, module by module, by the Python that is there. */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { Turns } from '../crash/turns.ts';
import { testUnless } from '../helpers/skip.ts';

const folder = import.meta.dirname;
const operators = join(folder, '../../operators');
const modules = readdirSync(folder).filter((name) => /^test_\w+\.py$/.test(name));
const RUN_MS = 240_000;

const isOld =
  spawnSync('python3', ['-c', 'import sys; sys.exit(sys.version_info < (3, 9))']).status !== 0;
const missing = isOld ? 'the package needs Python 3.9' : null;
/** All at once would starve the test files that run beside this one. */
const turns = new Turns(3);

// Otherwise each of a hundred processes compiles the package.
if (!isOld) execFileSync('python3', ['-m', 'compileall', '-q', join(operators, 'rainstorm')]);

test('there are tests in Python', (t) => {
  t.true(modules.length > 0);
});

for (const name of modules) {
  testUnless(missing, `python3 -m unittest ${name}`, async (t) => {
    await turns.take(t);
    const { stderr } = await promisify(execFile)(
      'python3',
      ['-B', '-W', 'error', join(folder, name)],
      {
        env: { ...process.env, PYTHONPATH: operators, PYTHONIOENCODING: 'utf-8' },
        timeout: RUN_MS,
      },
    );
    t.regex(stderr, /^Ran [1-9]\d* tests? in .*\n\nOK$/m);
    t.log(/^Ran .*$/m.exec(stderr)?.[0]);
  });
}
