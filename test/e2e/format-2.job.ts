/** The jobs that were stored in data format 2 give their exact results. A few of them are in the smoke tier instead. */
import test from 'ava';
import { command } from '../cli/helpers.ts';
import { ARCHIVES, JOBS } from '../fixtures/format-2/contents.ts';
import { continueJob } from '../fixtures/format-2/continue-job.ts';
import { SMOKE_JOBS } from '../fixtures/smoke-jobs.ts';
import { ignoreStoredRates } from '../fixtures/stored-rate.ts';

ignoreStoredRates();

for (const name of Object.keys(JOBS).filter((each) => !SMOKE_JOBS[2].includes(each))) {
  test.serial(`the interrupted job ${name} of format 2 resumes to its exact result`, (t) =>
    continueJob(t, name),
  );
}

test.serial('state whose keys are not stored is updated only with --keep-state', async (t) => {
  const { dir } = await ARCHIVES.local.extractJob(t, 'totals-changelog');
  const refused = await command(dir, ['update', 'totals-changelog']);
  t.regex(refused.stderr, /has not stored the keys and windows/);
  t.is(refused.code, 2);
  t.is((await command(dir, ['update', 'totals-changelog', '--keep-state'])).code, 0);
});
