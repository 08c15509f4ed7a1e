/**
 * When a job has failed because nothing got through it.
 *
 * 1. That is so when every input of some stage became a dead letter, in all its tasks together, and the job
 *    is done, comes to rest or is ended by a fault. One input that got through, or was filtered out, is
 *    enough against it. Rows without text are no inputs.
 * 2. Counts of an at-least-once stage are those of its last attempts. They prove this only where there
 *    was one attempt of each task.
 * 3. Nor does anything follow while a task has not told its counts, as to a leader that has just begun.
 * 4. The reason says what went wrong with the first of them. Its letter is read before the job ends, once
 *    for each leader; without it the job fails all the same.
 * 5. There is nothing to resume then: the job is run anew, over all its tuples, and nothing is doubled. A
 *    job that only rested would go on behind the inputs that failed, and lack them for ever.
 * 6. A job that is done has failed, too, when it has no result and a stream of the Python package has dead letters.
 *    So does the file without an engine: a typo behind an aggregate costs each result, and no input.
 *    With several sinks, those count that the stream's output reaches.
 * 7. Starting over discards the results of all sinks. So a stage that records can bypass counts only when the job
 *    is done and its sources can be read again.
 * 8. A job that is done has also failed when its external sources or sinks rejected every record.
 */

import { type Counts, taskKey } from '../control/index.ts';
import {
  causeOf,
  consumersOf,
  type DeadLetterLine,
  inputOf,
  isLastStage,
  isOfEnd,
  type JobPlan,
  type PlannedStage,
  sinksOf,
  stageOf,
  stageSpecOf,
  type TaskRef,
  tasksOf,
  traceLines,
  upstreamOf,
} from '../job/index.ts';
import { withoutTimes } from '../old-formats/index.ts';
import { type Ending, jobFailure } from './causes.ts';
import { taskCounts } from './counts.ts';
import type { JobTurn } from './job-turn.ts';

/** Fails the job when nothing got through; false when something did, and another end is right. */
export function failWithoutResults(job: JobTurn): boolean {
  const barrier = barrierOf(job) ?? resultlessStream(job) ?? rejectingEnd(job);
  if (barrier === undefined) return false;
  const { firstLetter } = job.run;
  if (firstLetter === null) {
    job.turn.setRun({ ...job.run, firstLetter: 'asked' });
    job.turn.effects.push({ kind: 'read-letter', job: job.id, stage: barrier.name });
  } else if (firstLetter !== 'asked') {
    job.moveTo('failed', inVain(jobFailure(reasonFor(job, barrier, firstLetter.found))));
  }
  return true;
}

/** `failure`, which also says so if nothing had got through before (5). */
export function withOnlyFailed(job: JobTurn, failure: Ending): Ending {
  return barrierOf(job) === undefined ? failure : inVain(failure);
}

function inVain({ reason, cause }: Ending): Ending {
  return { reason: `nothing got through: ${reason}`, cause: { ...cause, hasOnlyFailed: true } };
}

/** An external source or sink, under the name that its dead letters have. */
interface RejectingEnd {
  readonly name: 'source' | 'sink';
  readonly rejected: number;
}

/** The end that rejected records, when a job that can be read again is done and no result has arrived (8). */
function rejectingEnd(job: JobTurn): RejectingEnd | undefined {
  const { plan } = job;
  if (!job.isAllDone || plan.spec.sources.some(({ follow }) => follow)) return undefined;
  const countsAt = (stage: number): Counts[] =>
    tasksOf(plan, stage).map((task) => countsOfTask(job, task));
  const writers = sinksOf(plan).flatMap(({ stage }) => countsAt(stage));
  const rejected = sumOf(writers, 'rejected');
  if (rejected > 0)
    return sumOf(writers, 'out') <= rejected && sumOf(writers, 'delivered') === 0
      ? { name: 'sink', rejected }
      : undefined;
  const unreadable = sumOf(countsAt(0), 'rejected');
  const isEmpty = unreadable > 0 && sumOf(countsAt(0), 'in') === 0;
  return isEmpty ? { name: 'source', rejected: unreadable } : undefined;
}

function barrierOf(job: JobTurn): PlannedStage | undefined {
  const { plan } = job;
  const canStartOver = job.isAllDone && !plan.spec.sources.some(({ follow }) => follow);
  return plan.stages.find(
    (stage) => deadInputs(job, stage) > 0 && (canStartOver || !isBypassed(plan, stage.index)),
  );
}

/** True when records can reach a sink without passing stage `stage` (7). */
function isBypassed(plan: JobPlan, stage: number): boolean {
  const reached = new Set(stage === 0 ? [] : [0]);
  for (const from of reached) {
    for (const to of consumersOf(plan, from)) if (to !== stage) reached.add(to);
  }
  return [...reached].some((each) => isLastStage(plan, each));
}

/** How many inputs of `stage` there were if all of them became dead letters, otherwise 0. */
function deadInputs(job: JobTurn, stage: PlannedStage): number {
  const reported = countsOf(job, stage);
  if (reported === null) return 0;
  const taken = sumOf(reported, 'in') - sumOf(reported, 'marks');
  const dead = sumOf(reported, 'dead');
  // a stream has results of what got through, and more dead letters than inputs when results fail
  const hasResults = isStream(job, stage) && sumOf(reported, 'out') > sumOf(reported, 'sentMarks');
  return taken === dead && !hasResults ? dead : 0;
}

/** The first stream with dead letters, when the job is done and has no result (6). */
function resultlessStream(job: JobTurn): PlannedStage | undefined {
  const { plan } = job;
  if (!job.isAllDone) return undefined;
  const isFollowed = plan.spec.sources.some(({ follow }) => follow);
  return plan.stages.find((stream) => {
    if (!isStream(job, stream) || deadOf(job, stream) === 0) return false;
    if (isFollowed && isBypassed(plan, stream.index)) return false;
    return sinksOf(plan).every(({ stage }) => {
      if (![stage, ...upstreamOf(plan.spec.stages, stage)].includes(stream.index)) return true;
      const reported = countsOf(job, stageOf(plan, stage));
      return reported !== null && sumOf(reported, 'out') === 0;
    });
  });
}

function isStream({ plan }: JobTurn, { index }: PlannedStage): boolean {
  return index > 0 && stageSpecOf(plan, index).protocol === 'batch';
}

function deadOf(job: JobTurn, stage: PlannedStage): number {
  return sumOf(countsOf(job, stage) ?? [], 'dead');
}

/** What the tasks of `stage` have counted; null when that proves nothing. */
function countsOf(job: JobTurn, { index }: PlannedStage): Counts[] | null {
  const tasks = tasksOf(job.plan, index);
  if (!job.plan.spec.exactlyOnce && tasks.some((task) => job.taskRecord(task)?.epoch !== 1)) {
    return null; // at-least-once counts cover only the last attempt (2)
  }
  const reported = tasks.map((task) => countsOfTask(job, task));
  // The counts prove nothing until every task has reported them (3).
  return reported.some((counts) => counts.in === undefined) ? null : reported;
}

function countsOfTask(job: JobTurn, task: TaskRef): Counts {
  const past = job.run.past.get(taskKey(task.stage, task.index));
  const present = job.attempt(task)?.gauge.counts ?? {};
  return job.taskRecord(task)?.done ?? taskCounts(past?.counts, present);
}

function sumOf(reported: readonly Counts[], name: string): number {
  return reported.reduce((sum, counts) => sum + (counts[name] ?? 0), 0);
}

function whatFailed(
  job: JobTurn,
  stage: PlannedStage | RejectingEnd,
  letter: DeadLetterLine | null,
): string {
  if ('rejected' in stage)
    return `the ${stage.name} rejected every record, ${stage.rejected} in all`;
  const { name } = stage;
  const count = deadInputs(job, stage);
  if (count === 0 || (letter !== null && isOfEnd(letter))) {
    const dead = deadOf(job, stage);
    const what = isBypassed(job.plan, stage.index) ? 'a branch of the job' : 'the job';
    return `${what} produced no results, and ${dead} ${dead === 1 ? 'record' : 'records'} failed in ${name}`;
  }
  return `${count === 1 ? 'the only input' : `all ${count} inputs`} of ${name} failed`;
}

function reasonFor(
  job: JobTurn,
  barrier: PlannedStage | RejectingEnd,
  letter: DeadLetterLine | null,
): string {
  const says = whatFailed(job, barrier, letter);
  if (letter === null) return says;
  return [
    `${says} (${causeOf(letter)})`,
    `The first was ${inputOf(withoutTimes(letter, job.plan.spec.stages), job.plan.spec)}`,
    ...traceLines(letter),
    'Fix the cause and run the same command again; the job will start over',
  ].join('\n');
}
