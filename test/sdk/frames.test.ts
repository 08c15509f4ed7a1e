/** Runs the tests that need pandas, Polars and PyArrow. */
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { testUnless } from '../helpers/skip.ts';

const tools = join(import.meta.dirname, '../servers/lake-tools.sh');
const missing = spawnSync(tools, ['check']).status === 0 ? null : `run ${tools} install`;

testUnless(missing, 'batch steps take and return the frames of each library', async (t) => {
  const script = join(import.meta.dirname, 'frames_test.py');
  const env = { ...process.env, PYTHONPATH: join(import.meta.dirname, '../../operators') };
  const { stderr } = await promisify(execFile)(tools, ['run', '-B', script], { env });
  t.regex(stderr, /^Ran [1-9]\d* tests? in .*\n\nOK$/m);
});
