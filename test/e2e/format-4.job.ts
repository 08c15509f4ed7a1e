/** Jobs that the release with data format 4 left unfinished give their exact results. `format-4-long` has the other jobs. */
import test from 'ava';
import { continueJob, SHORT } from '../fixtures/format-4/checks.ts';

for (const name of SHORT) {
  test.serial(`the stored job ${name} of format 4 continues to its exact result`, (t) =>
    continueJob(t, name),
  );
}

test.serial(
  'a savepoint of format 4 is restored in fewer tasks after the rewriter has changed',
  (t) => continueJob(t, 'partitioned-timed-savepoint', { stage: { tasks: 1 }, hasOtherSql: true }),
);
