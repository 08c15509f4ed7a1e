/** How `--param` is stored with a job. */
import test from 'ava';
import { paramsOf } from '../../src/cli/job-settings.ts';
import { queryJob } from '../../src/cli/query-job.ts';
import { type JobSpec, withSettings } from '../../src/job/index.ts';
import { differenceOfJobs } from '../../src/job-manager/update/written-job.ts';

function jobOf(...param: string[]): JobSpec {
  return queryJob({
    query: { file: 'q.sql' },
    data: [],
    flags: { param, refresh: 'engine' },
    cwd: '/',
  });
}

test('the values of parameters identify a job, and their order does not', (t) => {
  t.deepEqual(jobOf('a=1', 'b=2'), jobOf('B=2', 'a=1'));
  t.regex(differenceOfJobs(jobOf('a=1'), jobOf('a=2')) ?? '', /^--param a was "1" and is now "2"/);
});

test('an update gives the job of a command with the new parameters', (t) => {
  t.deepEqual(withSettings(jobOf('b=2'), paramsOf({ param: ['a=1'] })), jobOf('a=1', 'b=2'));
  t.deepEqual(withSettings(jobOf(), paramsOf({ param: ['a=1'] })), jobOf('a=1'));
  t.deepEqual(withSettings(jobOf('a=1'), paramsOf({ dropParam: ['a'] })), jobOf());
});

test('a malformed or repeated parameter is refused, and so is a password', (t) => {
  t.throws(() => jobOf('a'), { message: /NAME=VALUE/ });
  t.throws(() => jobOf('a=1', 'A=2'), { message: /given twice/ });
  t.throws(() => jobOf('a=postgres://app:secret@db/shop/t'), { code: 'URL_PASSWORD' });
});
