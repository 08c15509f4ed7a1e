/** A job that the release with data format 1 left unfinished resumes. `format-1-long` has the others. */
import test from 'ava';
import { continueJob } from '../fixtures/format-1/continue-job.ts';

test('the interrupted job count of format 1 continues to its exact result', (t) =>
  continueJob(t, 'count'));
