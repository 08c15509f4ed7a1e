/** Queries continue on other builds of DuckDB (`sql_model/libraries.py`). */
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Place } from '../e2e/helpers/place.ts';
import { feed } from '../fixtures/format-4-30461201/contents.ts';
import { JOBS } from '../fixtures/format-4-a4f4198c/contents.ts';
import { continueJob } from '../fixtures/format-4-a4f4198c/continue-job.ts';
import { testUnless } from '../helpers/skip.ts';
import { scaled } from '../helpers/soak.ts';
import { MALLOC_TUNING } from './malloc-tuning.ts';
import { PYTHONPATH } from './python-modules.ts';

const ORIGINAL_HASH_OF_ONE = '4717996019076358352';
const SERIAL = { isSerial: true };
const tools = join(import.meta.dirname, '../servers/lake-tools.sh');

function missingTool(): string | null {
  if (process.arch !== 'x64') return 'another hash() is planted only in x64 code';
  return spawnSync(tools, ['check']).status === 0 ? null : `run ${tools} install`;
}

function python(file: string, ...args: string[]) {
  const env = { ...process.env, ...MALLOC_TUNING, PYTHONPATH, RAINSTORM_DUCKDB: '' };
  const script = join(import.meta.dirname, file);
  return promisify(execFile)(tools, ['run', '-B', script, ...args], { env });
}

/** An empty rotated file shows that the source is a log, whose old rows may be gone. */
function deleteInput(place: Place): void {
  place.write('in.csv.1', '');
  place.write('in.csv', '');
  feed(place.dir, 0, 0);
}

const WITHOUT_INPUT = { prepare: deleteInput, options: ['--on-gap=skip'] };

const missing = missingTool();

testUnless(missing, 'queries continue on a patch release, and with another hash()', async (t) => {
  const { stderr } = await python('sql/other_libraries_test.py');
  t.regex(stderr, /^Ran [1-9]\d* tests in .*\n\nOK$/m);
});

testUnless(
  missing,
  'stored jobs continue with another hash(), although their input is deleted',
  async (t) => {
    const { stdout: library } = await python('sql_model/libraries.py', 'planted-bundled');
    process.env.RAINSTORM_DUCKDB = library.trim();
    const { stdout } = await new Place(t).run(['sql', 'SELECT hash(1) AS h']);
    t.regex(stdout, /\d{10}/);
    t.false(stdout.includes(ORIGINAL_HASH_OF_ONE));
    for (const name of scaled(['partitioned-from-now'], Object.keys(JOBS))) {
      const checksItsFile = JOBS[name].end === 'savepoint';
      await continueJob(t, name, checksItsFile ? {} : WITHOUT_INPUT);
    }
  },
  SERIAL,
);
