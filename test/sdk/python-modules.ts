/** Runs the Python package's own test modules, each as one test, with the Python on the PATH. */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Turns } from '../crash/turns.ts';
import { testUnless } from '../helpers/skip.ts';

/** The modules that run many whole jobs. They belong to the series (`scripts/lib/test-series.mjs`). */
export const LONG_MODULES = [
  'test_aggregations.py',
  'test_graph_coverage.py',
  'test_graph_property.py',
  'test_join_keys.py',
  'test_query_columns.py',
  'test_query_csv.py',
  'test_query_splits.py',
  'test_reloading.py',
  'test_retry.py',
  'test_spill.py',
  'test_sql_compaction.py',
  'test_sql_nested.py',
  'test_sql_parts.py',
  'test_sql_property.py',
  'test_sql_speedups.py',
  'test_sql_view.py',
  'test_tasks.py',
  'test_undo.py',
];

const folder = import.meta.dirname;
const operators = join(folder, '../../operators');
const RUN_MS = 240_000;

export function testPythonModules(modules: readonly string[]): void {
  const isOld =
    spawnSync('python3', ['-c', 'import sys; sys.exit(sys.version_info < (3, 9))']).status !== 0;
  const missing = isOld ? 'the package needs Python 3.9' : null;
  /** All at once would starve the test files that run beside this one. */
  const turns = new Turns(3);

  // Otherwise each of a hundred processes compiles the package.
  if (!isOld) execFileSync('python3', ['-m', 'compileall', '-q', join(operators, 'rainstorm')]);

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
}
