/** The jobs that were stored in data format 4 give their exact results. A few of them are in the smoke tier instead. */
import test from 'ava';
import { continueJob } from '../fixtures/format-4/checks.ts';
import { JOBS, QUERY_SAVEPOINTS } from '../fixtures/format-4/contents.ts';
import { SMOKE_JOBS } from '../fixtures/smoke-jobs.ts';
import { ignoreStoredRates } from '../fixtures/stored-rate.ts';
import { scaled } from '../helpers/soak.ts';

/** `format-4-plans.job.ts` restores the savepoints of queries and resumes two jobs, with the same checks. */
const testedElsewhere = [
  ...SMOKE_JOBS[4],
  ...scaled([...QUERY_SAVEPOINTS, 'followed', 'dead-letters'], []),
];

ignoreStoredRates();

for (const name of Object.keys(JOBS).filter((each) => !testedElsewhere.includes(each))) {
  test.serial(`the stored job ${name} of format 4 continues to its exact result`, (t) =>
    continueJob(t, name),
  );
}
