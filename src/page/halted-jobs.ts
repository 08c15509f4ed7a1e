/** What the answers of the web UI say about jobs that have failed or are suspended. The cause is on the job's card. */
import { roughDuration } from '../core/index.ts';
import { hadOnlyFailed, isResting, type JobView } from '../leader/index.ts';
import { type Facts, unresolvedFailures } from './facts.ts';
import type { Answer } from './view.ts';

export type Reply = Omit<Answer, 'question'>;

/** For "Is it running?"; null if no job has failed. */
export function failureReply(facts: Facts): Reply | null {
  const [first, ...others] = failuresOf(facts);
  if (first === undefined) return null;
  const who = others.length === 0 ? first.name : `${others.length + 1} jobs`;
  const ago = roughDuration(facts.at - (first.endedAt ?? facts.at));
  const when = others.length === 0 ? `${ago} ago` : `Most recently ${first.name}, ${ago} ago`;
  return {
    says: `${hasLiveJob(facts) ? 'Partly' : 'No'}, ${who} failed`,
    isBad: true,
    more: `${when}. Fix the cause below, and run it again`,
    about: { job: first.job, tab: 'log' },
  };
}

/** For "Is it keeping up?"; null unless a failed job has left input. A failed new version has not: the old one reads it. */
export function unreadInputReply(facts: Facts): Reply | null {
  const failures = failuresOf(facts).filter((view) => !view.isPending && !hadOnlyFailed(view));
  const failed = expectedToKeepUp(facts).find((view) => failures.includes(view));
  if (failed === undefined) return null;
  const { name, job } = failed;
  const more = `The backlog of ${name} is not measured until it resumes`;
  return { says: 'No, input is not being read', isBad: true, more, about: { job, tab: 'tasks' } };
}

/** Likewise for a suspended job. The user has asked for that, so it is not bad. */
export function suspensionReply(facts: Facts): Reply | null {
  const suspended = expectedToKeepUp(facts).find((view) => view.state === 'suspended');
  if (suspended === undefined) return null;
  const more = 'Its input waits until you run it again';
  return { says: `No, ${suspended.name} is suspended`, isBad: false, more, about: 'jobs' };
}

/** For "Were all records processed?"; null if no job has failed. */
export function unfinishedReply(facts: Facts): Reply | null {
  const [failed] = failuresOf(facts);
  if (failed === undefined) return null;
  const { name, job } = failed;
  const more = 'Its results are incomplete';
  return { says: `No, ${name} failed`, isBad: true, more, about: { job, tab: 'tasks' } };
}

/** Beside live jobs, a bounded one that has halted says nothing about keeping up. */
function expectedToKeepUp(facts: Facts): JobView[] {
  const followed = facts.jobs.filter(({ spec }) => spec?.sources.some(({ follow }) => follow));
  return (hasLiveJob(facts) ? followed : facts.jobs).map(({ view }) => view);
}

function hasLiveJob({ jobs }: Facts): boolean {
  return jobs.some(({ view }) => !isResting(view.state));
}

function failuresOf({ jobs }: Facts): JobView[] {
  return unresolvedFailures(jobs.map(({ view }) => view));
}
