import { join } from 'node:path';
import test from 'ava';
import { reachService } from '../../src/node/index.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { writeFollowJob } from './helpers.ts';

test('a run ends with its job, whoever else is still connected to its process', async (t) => {
  const cwd = tmpDir(t);
  writeFollowJob(cwd, 3);
  const running = startRainstorm(t, ['run', 'job.yaml', '--quiet'], { cwd });
  await running.untilStderr(/starts/);
  const visitor = await reachService(join(cwd, '.rainstorm'), { make: false });
  const isRunning = async (): Promise<boolean> => (await visitor.jobs())[0]?.state === 'running';
  await until(isRunning, { what: 'the job to run' });
  await visitor.stop('copy', 'drain');
  const { code, stderr } = await running.ended; // the visitor does not leave
  t.is(code, 0, stderr);
  await visitor.close();
});
