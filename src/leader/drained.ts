import { jobFailure } from './causes.ts';
import type { JobTurn } from './job-turn.ts';
import { absentColumnReason, wrongField, wrongFieldReason } from './missing-fields.ts';
import { failWithoutResults } from './only-failed.ts';
import { strictFailure } from './strict.ts';

/**
 * Ends a job whose tasks are all done: with `end`, or as failed if no input got through, or if it grouped
 * all inputs by a field that none of them has. The reason shows one of these inputs, which is read first.
 * It also fails for a column that no result has, and a `strict` job for late and failed records.
 */
export function endDrained(job: JobTurn, end: 'finished' | 'stopped'): void {
  if (failWithoutResults(job)) return;
  const wrong = wrongField(job);
  if (wrong === null) {
    const failure = absentColumnReason(job) ?? strictFailure(job);
    return failure === null ? job.moveTo(end) : job.moveTo('failed', jobFailure(failure));
  }
  const { sample } = job.run;
  if (wrong.stage === null) {
    job.moveTo('failed', jobFailure(wrongFieldReason(job.plan, wrong, null)));
  } else if (sample === null) {
    job.turn.setRun({ ...job.run, sample: 'asked' });
    job.turn.effects.push({ kind: 'read-sample', job: job.id, stage: wrong.stage });
  } else if (sample !== 'asked') {
    job.moveTo('failed', jobFailure(wrongFieldReason(job.plan, wrong, sample.found)));
  }
}
