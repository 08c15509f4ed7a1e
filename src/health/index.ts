/**
 * health: whether a job is running, keeps up, and has processed all its records.
 *
 *   const letters = await new LetterCounter(view.job).count(service);
 *   const health = healthOf(view, { letters, gaps: await readGaps(service, view.job) });
 *   if (health.keepingUp.answer !== 'yes') show(describeProgress(view, health));
 *
 * The web UI, `jobs`, `status` and the metrics all call `healthOf`, and decide nothing themselves.
 */
export {
  describeAbsentTasks,
  describeGaps,
  describeProgress,
  describeWaiting,
} from './health-text.ts';
export { ANSWERS, CHECKS, canHaveBottleneck, healthOf, type JobHealth } from './job-health.ts';
export { LetterCounter } from './letter-counter.ts';
export { type Losses, NO_LOSSES, readGaps } from './losses.ts';
export { type OpenLetters, openLetters } from './open-letters.ts';
export { tablesByUrgency } from './tables-by-urgency.ts';
