/** Python jobs that the release with data format 2 left unfinished resume to their exact results. `format-2-long` has the other jobs. */
import test from 'ava';
import { continueJob, SHORT } from '../fixtures/format-2/continue-job.ts';

for (const name of SHORT) {
  test.serial(`the interrupted job ${name} of format 2 resumes to its exact result`, (t) =>
    continueJob(t, name),
  );
}
