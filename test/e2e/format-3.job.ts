/** Jobs that the release with data format 3 left unfinished, and its savepoints, give their exact results. `format-3-long` has the other jobs. */
import test from 'ava';
import { continueJob, SHORT } from '../fixtures/format-3/continue-job.ts';

for (const name of SHORT) {
  test.serial(`the stored job ${name} of format 3 continues to its exact result`, (t) =>
    continueJob(t, name),
  );
}
