/** `against_spark.py` has the jobs, which share one Spark cluster. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { projectRoot, startProcess } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { scaled } from '../helpers/soak.ts';
import { EXECUTABLE } from './installation.ts';

const SPARK = join(projectRoot, 'test/servers/spark.sh');
const deadlineMs = scaled(1_800_000, 7_200_000);
const isInstalled = spawnSync(SPARK, ['check']).status === 0;
const missing = isInstalled ? null : 'PySpark is not installed; run test/servers/spark.sh install';

testUnless(missing, 'jobs give the same rows on the engine and on Spark', async (t) => {
  t.timeout(deadlineMs);
  const command = [SPARK, 'run', 'test/sdk/against_spark.py', EXECUTABLE, ...scaled([], ['--all'])];
  const { code, stderr } = await startProcess(t, command, { cwd: projectRoot, deadlineMs }).ended;
  t.is(code, 0, stderr);
});
