/** The stored jobs of data format 4 that `format-4.job.ts` leaves out. */
import test from 'ava';
import { continueJob, SHORT } from '../fixtures/format-4/checks.ts';
import { JOBS } from '../fixtures/format-4/contents.ts';

for (const name of Object.keys(JOBS).filter((each) => !SHORT.includes(each))) {
  test.serial(`the stored job ${name} of format 4 continues to its exact result`, (t) =>
    continueJob(t, name),
  );
}
