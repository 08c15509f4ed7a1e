/**
 * health: whether a job is running, keeps up, and has processed all its records.
 *
 *   const letters = await new LetterCounter(view.job).count(service);
 *   const health = healthOf(view, letters);
 *   if (health.keepingUp.answer !== 'yes') show(describeProgress(view, health));
 *
 * The web UI, `jobs`, `status` and the metrics all call `healthOf`, and decide nothing themselves.
 */
export { describeAbsentTasks, describeProgress } from './health-text.ts';
export { ANSWERS, CHECKS, healthOf, type JobHealth } from './job-health.ts';
export { LetterCounter, NO_LETTERS, type StoredLetters } from './letter-counter.ts';
export { type OpenLetters, openLetters } from './open-letters.ts';
export { tablesByUrgency } from './tables-by-urgency.ts';
