/** The stored jobs of data format 2 that `format-2.job.ts` leaves out. */
import test from 'ava';
import { JOBS } from '../fixtures/format-2/contents.ts';
import { continueJob, SHORT } from '../fixtures/format-2/continue-job.ts';

for (const name of Object.keys(JOBS).filter((each) => !SHORT.includes(each))) {
  test.serial(`the interrupted job ${name} of format 2 resumes to its exact result`, (t) =>
    continueJob(t, name),
  );
}
