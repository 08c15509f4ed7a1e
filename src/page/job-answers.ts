/**
 * Sums up the health of all jobs for the questions at the top of the web UI. The worst finding
 * gives the answer: "no" comes before "unknown", and that before "yes".
 */
import { humanCount, roughDuration } from '../core/index.ts';
import {
  describeAbsentTasks,
  describeGaps,
  describeProgress,
  describeWaiting,
  type JobHealth,
} from '../health/index.ts';
import { sumOfLate } from '../job/index.ts';
import { isResting } from '../leader/index.ts';
import { type Facts, isCurrent, type JobStatus, lateOf } from './facts.ts';
import { capitalized } from './sentences.ts';
import type { Answer } from './view.ts';

export type Reply = Omit<Answer, 'question'>;

type Progress = JobHealth['keepingUp']['reason'];

/** The findings of `keepingUp`, worst first. */
const SEVERITY: readonly Progress[] = [
  'outage',
  'stale-view',
  'behind',
  'paused-table',
  'not-reading',
  'stalled',
  'unmeasured',
  'bounded',
  'copying',
  'trailing',
  'caught-up',
  'finished',
];
const PROBLEMS: Partial<Record<Progress, string>> = {
  outage: 'is paused',
  'stale-view': 'has a stale view',
  behind: 'is behind',
  'paused-table': 'has a paused table',
};

export function isLive({ view }: JobStatus): boolean {
  return !isResting(view.state);
}

/** A job says nothing about the present once a later one has its name. */
function currentJobs({ jobs, unshown }: Facts): JobStatus[] {
  const views = [...jobs, ...unshown].map(({ view }) => view);
  return [...jobs.filter((job) => isLive(job) || isCurrent(job.view, views)), ...unshown];
}

/** For "Is it running?"; null if no job has failed. The cause is on the job's card. */
export function failureReply(facts: Facts): Reply | null {
  const failed = currentJobs(facts).filter(({ health }) => health.running.reason === 'failed');
  const [first, ...others] = failed.map(({ view }) => view);
  if (first === undefined) return null;
  const who = others.length === 0 ? first.name : `${others.length + 1} jobs`;
  const ago = roughDuration(facts.at - (first.endedAt ?? facts.at));
  const when = others.length === 0 ? `${ago} ago` : `Most recently ${first.name}, ${ago} ago`;
  return {
    says: `${facts.jobs.some(isLive) ? 'Partly' : 'No'}, ${who} failed`,
    isBad: true,
    more: `${when}. Fix the cause below, and run it again`,
    about: { job: first.job, tab: 'log' },
  };
}

/** For "Is it running?"; null if all tasks of all live jobs are. The leader repairs this by itself. */
export function interruptionReply({ jobs }: Facts): Reply | null {
  const live = jobs.filter(isLive);
  const halted = live.filter(({ health }) => health.running.answer !== 'yes');
  if (halted.length === 0) return null;
  const { view, health } = halted[0];
  const absent = describeAbsentTasks(view, health);
  const more = absent === null ? `${view.name} is ${view.state}` : `${view.name}: ${absent}`;
  const reply = { isBad: false, more, about: { job: view.job, tab: 'tasks' } } as const;
  if (health.running.answer === 'unknown') return { ...reply, says: 'Unknown' };
  if (health.running.reason === 'recovering' || halted.length < live.length)
    return { ...reply, says: 'Partly' };
  return { ...reply, says: health.running.reason === 'starting' ? 'Not yet' : 'No' };
}

export function keepingUpReply(facts: Facts): Reply {
  const severityOf = ({ health }: JobStatus): number => SEVERITY.indexOf(health.keepingUp.reason);
  const jobs = expectedToKeepUp(facts).toSorted(
    (a, b) =>
      severityOf(a) - severityOf(b) ||
      Number(b.view.state === 'failed') - Number(a.view.state === 'failed') ||
      (b.view.lagMs ?? 0) - (a.view.lagMs ?? 0),
  );
  if (jobs.length === 0) return { says: 'Yes', isBad: false, more: 'No backlog', about: 'jobs' };
  const { view, health } = jobs[0];
  const { answer, reason } = health.keepingUp;
  if (reason === 'not-reading') return haltedReply(jobs[0]);
  const evidence = describeProgress(view, health);
  const about = { job: view.job, tab: 'tasks' } as const;
  const named = `${view.name}: ${evidence}`;
  if (answer !== 'no') {
    const isAboutAll = jobs.length === 1 || reason === 'finished';
    const more = isAboutAll ? capitalized(evidence) : named;
    return { says: answer === 'yes' ? 'Yes' : 'Unknown', isBad: false, more, about };
  }
  const behind = jobs.filter((job) => job.health.keepingUp.reason === 'behind');
  if (reason === 'behind' && behind.length > 1)
    return { says: `No, ${behind.length} jobs are behind`, isBad: true, more: named, about };
  return { says: `No, ${view.name} ${PROBLEMS[reason]}`, isBad: true, more: evidence, about };
}

/**
 * The live jobs, and those that wait to be resumed. Beside live jobs, a bounded one that has halted
 * says nothing about keeping up. A job that has ended for good counts only if it was the last.
 */
function expectedToKeepUp(facts: Facts): JobStatus[] {
  const jobs = currentJobs(facts);
  const hasLiveJob = jobs.some(isLive);
  const lastEnd = Math.max(...jobs.map(({ view }) => view.endedAt ?? 0));
  return jobs.filter((job) => {
    const { isPending, isFollowed, endedAt } = job.view;
    if (isLive(job)) return true;
    if (isPending) return false; // the old version reads its input
    if (job.health.running.reason === 'ended') return !hasLiveJob && endedAt === lastEnd;
    return !hasLiveJob || isFollowed === true;
  });
}

/** Only a failure is bad, because the user has asked for the rest. */
function haltedReply({ view: { job, name, state } }: JobStatus): Reply {
  if (state === 'failed') {
    const more = `The backlog of ${name} is not measured until it resumes`;
    return { says: 'No, input is not being read', isBad: true, more, about: { job, tab: 'tasks' } };
  }
  const [says, more] =
    state === 'suspended'
      ? [`No, ${name} is suspended`, 'Its input waits until you run it again']
      : [`No, ${name} was ${state}`, 'Input that it had not read by then is not processed'];
  return { says, isBad: false, more, about: 'jobs' };
}

export function processedReply(facts: Facts): Reply {
  const jobs = currentJobs(facts);
  const withReason = (reason: JobHealth['processed']['reason']): JobStatus | undefined =>
    jobs.find(({ health }) => health.processed.reason === reason);
  const no = ({ view }: JobStatus, says: string, more: string): Reply => {
    return { says: `No, ${says}`, isBad: true, more, about: { job: view.job, tab: 'tasks' } };
  };
  const dropped = jobs.reduce((sum, { view }) => sum + (view.late ?? 0), 0);

  const failed = withReason('failed');
  if (failed) return no(failed, `${failed.view.name} failed`, 'Its results are incomplete');
  if (withReason('dead-letters')) return deadLettersReply(jobs, dropped);
  const lost = withReason('lost');
  if (lost) {
    const more = `${lost.view.name}: they were deleted before the job could read them`;
    return no(lost, `${humanCount(lost.view.lost ?? 0)} lost at the source`, more);
  }
  const skipping = withReason('gaps');
  if (skipping) {
    const more = `${skipping.view.name}: a part of its input was gone before it could be read`;
    return no(skipping, describeGaps(skipping.health), more);
  }
  const late = withReason('late');
  if (late) {
    const steps = lateOf(late).filter(({ isHandled }) => !isHandled);
    const worst = steps.toSorted((a, b) => b.count - a.count).at(0);
    const more = `${late.view.name}: step ${worst?.step}. Raise late=, or handle late records`;
    return no(late, `${humanCount(dropped)} dropped as late`, more);
  }
  const paused = withReason('paused-table');
  if (paused) {
    return no(paused, `${paused.view.name} has a paused table`, 'Its changes are not being copied');
  }
  const abandoned = withReason('abandoned');
  if (abandoned) {
    const { name, state } = abandoned.view;
    // This is not bad, because the user has asked for it.
    return {
      ...no(abandoned, `${name} was ${state}`, 'It left records unprocessed'),
      isBad: false,
    };
  }
  return noneMissingReply(jobs);
}

/** For jobs of which no record is known to be missing. */
function noneMissingReply(jobs: readonly JobStatus[]): Reply {
  const calm = { isBad: false, about: 'jobs' } as const;
  const uncounted = jobs.find(({ health }) => health.processed.answer !== 'yes');
  if (uncounted) {
    const more = `No failed record is known, but the counts of ${uncounted.view.name} are incomplete`;
    return { ...calm, says: 'Unknown', more };
  }
  const handled = sumOfLate(jobs.flatMap(lateOf), 'handled');
  const late = handled > 0 ? `; ${humanCount(handled)} late, passed to late() or on_late` : '';
  const waitingIn = ({ health }: JobStatus): number => health.backlog?.records ?? 0;
  const unfinished = jobs.filter(({ health }) => health.processed.reason === 'so-far');
  const busiest = unfinished.toSorted((a, b) => waitingIn(b) - waitingIn(a)).at(0);
  if (busiest === undefined) return { ...calm, says: 'Yes', more: `No dead letters${late}` };
  const { view, health } = busiest;
  const more = `${view.name}: ${describeWaiting(view, health)}${late}`;
  return { ...calm, says: 'None has failed so far', more };
}

function deadLettersReply(jobs: readonly JobStatus[], dropped: number): Reply {
  const sum = jobs.reduce((total, { health }) => total + health.deadLetters, 0);
  const [{ view }] = jobs.toSorted((a, b) => b.health.deadLetters - a.health.deadLetters);
  const stage = view.stages.find(({ counts }) => (counts.dead ?? 0) > 0);
  const andLate = dropped > 0 ? ` and ${humanCount(dropped)} dropped as late` : '';
  return {
    says: `No, ${humanCount(sum)} failed${andLate}`,
    isBad: true,
    more: `${view.name}: ${stage === undefined ? 'see its dead letters' : `stage ${stage.name}`}`,
    about: { job: view.job, tab: 'letters' },
  };
}
