import { type JobPlan, type JobSink, sinksOf } from '../../src/job/index.ts';

/** The sink of a job that has one. */
export function sinkOf(job: Pick<JobPlan, 'id' | 'spec'>): JobSink {
  return sinksOf(job)[0];
}
