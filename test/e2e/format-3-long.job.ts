/** The stored jobs of data format 3 that `format-3.job.ts` leaves out. */
import test from 'ava';
import { JOBS } from '../fixtures/format-3/contents.ts';
import { continueJob, SHORT } from '../fixtures/format-3/continue-job.ts';

for (const name of Object.keys(JOBS).filter((each) => !SHORT.includes(each))) {
  test.serial(`the stored job ${name} of format 3 continues to its exact result`, (t) =>
    continueJob(t, name),
  );
}
