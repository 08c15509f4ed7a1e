/** Runs every SQL case in one long-lived Python process. */
import test from 'ava';
import { PythonWorkers } from '../python-workers.ts';
import { allCases } from './case-file.ts';
import { mismatchOf } from './mismatch.ts';

const workers = new PythonWorkers();

for (const { name, runs, expected } of allCases()) {
  test.serial(name, async (t) => {
    for (const run of runs) {
      const mismatch = mismatchOf(await workers.runQuery(run), expected);
      const tables = run.tables.map(
        ({ name, source, sample }) => `${name}: ${source}, ${sample.length} rows in the sample`,
      );
      t.true(mismatch === null, [run.query, ...tables, mismatch].join('\n'));
    }
  });
}
