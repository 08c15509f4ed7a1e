/** Runs the tests that need pandas, Polars, PyArrow, orjson or DuckDB's Python package. */
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { testUnless } from '../helpers/skip.ts';
import { PYTHONPATH } from './python-modules.ts';

const tools = join(import.meta.dirname, '../servers/lake-tools.sh');
const missing = spawnSync(tools, ['check']).status === 0 ? null : `run ${tools} install`;

for (const [file, title] of [
  ['formats/frames_test.py', 'batch steps take and return the frames of each library'],
  ['formats/frame_values_test.py', 'a cell has the same value in every library, format and batch'],
  ['formats/library_values_test.py', 'NumPy and pandas scalars follow the rule for values'],
  ['formats/orjson_test.py', 'orjson changes no value and no line of output'],
  ['graph/aggregations_test.py', 'every aggregation in every kind of window equals DuckDB'],
  ['query/frame_tables_test.py', 'the frame of each library is a table of a query'],
  ['sql/nexmark_test.py', "the Nexmark examples in SQL give the oracle's rows"],
]) {
  testUnless(missing, title, async (t) => {
    const script = join(import.meta.dirname, file);
    const env = { ...process.env, PYTHONPATH };
    const { stderr } = await promisify(execFile)(tools, ['run', '-B', script], { env });
    t.regex(stderr, /^Ran [1-9]\d* tests? in .*\n\nOK$/m);
  });
}
