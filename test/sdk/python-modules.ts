/** Runs the Python package's own test modules, each as one test, with the Python on the PATH. */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { Turns } from '../crash/turns.ts';
import { testUnless } from '../helpers/skip.ts';

/** The modules that have no short half. Others that are slow mark their long half with `halves.py`. */
export const LONG_MODULES = ['graph/test_graph_coverage.py', 'query/test_query_edits_property.py'];

const folder = import.meta.dirname;
const operators = join(folder, '../../operators');
/** The package, and the fakes and models that the tests share. */
export const PYTHONPATH = [operators, folder].join(delimiter);
/** Only ends a module that hangs; on a busy machine, the longest takes minutes. */
const RUN_MS = 1_500_000;

/** A module with two halves is two tests. The second has `longTag`, and in a soak runs the whole module. */
function runsOf(name: string, longTag: string) {
  const short = { name, half: 'short', title: name };
  const whole = { name, half: 'both', title: `${name} ${longTag}` };
  if (LONG_MODULES.includes(name)) return [whole];
  const text = readFileSync(join(folder, name), 'utf8');
  if (!/^from halves import /m.test(text)) return [short];
  if (process.env.RAINSTORM_TEST_FEW_SEEDS !== '1') return [short, whole];
  return /^\s*@long\b/m.test(text) ? [short, { ...whole, half: 'long' }] : [short];
}

export function testPythonModules(modules: readonly string[], longTag: string): void {
  const isOld =
    spawnSync('python3', ['-c', 'import sys; sys.exit(sys.version_info < (3, 9))']).status !== 0;
  const missing = isOld ? 'the package needs Python 3.9' : null;
  /** All at once would starve the test files that run beside this one. */
  const turns = new Turns(2);

  // Otherwise each of a hundred processes compiles the package.
  if (!isOld) execFileSync('python3', ['-m', 'compileall', '-q', join(operators, 'rainstorm')]);

  for (const { name, half, title } of modules.flatMap((name) => runsOf(name, longTag))) {
    testUnless(missing, `python3 -m unittest ${title}`, async (t) => {
      await turns.take(t);
      const { stderr } = await promisify(execFile)(
        'python3',
        ['-B', '-W', 'error', join(folder, name)],
        {
          env: { ...process.env, PYTHONPATH, PYTHONIOENCODING: 'utf-8', RAINSTORM_TEST_HALF: half },
          timeout: RUN_MS,
        },
      );
      t.regex(stderr, /^Ran [1-9]\d* tests? in .*\n\nOK$/m);
      t.log(/^Ran .*$/m.exec(stderr)?.[0]);
    });
  }
}
