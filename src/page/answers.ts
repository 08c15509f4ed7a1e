/**
 * Answers the four questions at the top of the web UI.
 *
 * Each answer has a headline (`says`), a detail (`more`) and the part of the UI that it is `about`.
 * It is bad when the user must act. A problem that repairs itself is reported, but is not bad.
 */
import { humanBytes, humanCount, roughDuration } from '../core/index.ts';
import { sumOfLate } from '../job/index.ts';
import { describeStaleViews, isResting } from '../leader/index.ts';
import { backlogOf } from './backlog.ts';
import { type ClusterFacts, deadOf, type Facts, type JobFacts, lateOf } from './facts.ts';
import {
  failureReply,
  type Reply,
  suspensionReply,
  unfinishedReply,
  unreadInputReply,
} from './halted-jobs.ts';
import { trailingText } from './lag-text.ts';
import type { Answer } from './view.ts';
import { leaderlessFiles, leaderlessText, livingVoters, majorityOf, votersText } from './voters.ts';

/** An operator with more restarts than this in one attempt is reported as crashing. */
const RESTARTS_MANY = 100;
/** The states of a task that is not running yet. */
const STARTING_STATES = ['waiting', 'assigned', 'ordered', 'starting', 'recovering'];

export function answersOf(facts: Facts): Answer[] {
  return [
    { question: 'Is it running?', ...runningReply(facts) },
    { question: 'Is it keeping up?', ...ifJobsKnown(facts, keepingUpReply) },
    { question: 'Were all records processed?', ...ifJobsKnown(facts, processedReply) },
    { question: 'Is the data safe?', ...safetyReply(facts) },
  ];
}

/** What is wrong, for the title of the window. */
export function alarmOf(answers: readonly Answer[]): string {
  const problems = answers.filter(({ isBad }) => isBad).map(({ says }) => says);
  return [...new Set(problems)].join(', ');
}

/** Why the jobs are missing or old, and what to do; empty when they are neither. */
export function jobsProblemOf({ jobsMissing, cluster, at }: Facts): string {
  if (jobsMissing === null) return '';
  const { lastAt, reason } = jobsMissing;
  const what =
    lastAt === null
      ? 'Job status is unavailable'
      : `Showing job status from ${roughDuration(at - lastAt)} ago`;
  if (cluster === null || cluster.control.leader !== null) {
    return `${what}: ${reason || 'the leader is not responding'}.`;
  }
  const isMinority = livingVoters(cluster) < majorityOf(cluster);
  const advice = isMinority
    ? ` Restart failed nodes until ${majorityOf(cluster)} voters are up.`
    : '';
  return `${what}: the cluster has no leader.${advice}`;
}

/** Calls `answer`, but says "Unknown" if the status of the jobs is missing or out of date. */
function ifJobsKnown(facts: Facts, answer: (facts: Facts) => Reply): Reply {
  const { jobsMissing, at } = facts;
  if (jobsMissing === null) return answer(facts);
  const { lastAt } = jobsMissing;
  const more =
    lastAt === null
      ? 'Job status comes from the leader'
      : `${roughDuration(at - lastAt)} ago: ${answer(facts).says}`;
  return { says: 'Unknown', isBad: false, more, about: 'jobs' };
}

/** A cluster that cannot run jobs matters more than one job's failure. */
function runningReply(facts: Facts): Reply {
  const reply = nodesReply(facts);
  return reply.isBad ? reply : (failureReply(facts) ?? reply);
}

function nodesReply({ cluster, jobs, jobsMissing, at }: Facts): Reply {
  const live = jobs.filter(isLive);
  const more = runningText(live, at);
  if (cluster === null) {
    return { says: live.length === 0 ? 'Idle' : 'Yes', isBad: false, more, about: 'jobs' };
  }
  const about = 'nodes';
  const { members, control } = cluster;
  const present = members.filter(({ status }) => status !== 'left');
  const living = present.filter(({ status }) => status === 'alive');
  const failed = members.filter(({ disk }) => disk !== undefined);
  const disks = failed.map(({ address, disk }) => `The disk of ${address} is ${disk}`);
  if (control.leader === null) {
    const more = [leaderlessText(cluster), ...disks].join('. ');
    return { says: 'No, there is no leader', isBad: true, more, about };
  }
  if (failed.length > 0) {
    const mayStall = jobsMissing !== null || failed.some(({ status }) => status === 'alive');
    const says = mayStall
      ? 'Jobs may stall'
      : `Only on ${living.length} of ${present.length} nodes`;
    return { says, isBad: true, more: disks.join('. '), about };
  }
  if (jobsMissing !== null) {
    const more = `The leader ${control.leader} is not reporting job status`;
    return { says: 'Unknown', isBad: true, more, about };
  }
  const gone = present.filter(({ status }) => status === 'dead');
  const all = living.length === present.length;
  const nodes = present.length === 1 ? 'one node' : `all ${present.length} nodes`;
  return {
    says: all ? `Yes, on ${nodes}` : `Yes, on ${living.length} of ${present.length} nodes`,
    isBad: false,
    more: gone.length === 0 ? more : goneText(cluster, gone, { live, at }),
    about,
  };
}

function isLive({ view }: JobFacts): boolean {
  return !isResting(view.state);
}

function runningText(live: readonly JobFacts[], at: number): string {
  if (live.length === 0) return 'No jobs are running';
  if (live.length > 1) return `${live.length} jobs are running`;
  const [{ view }] = live;
  const { name, startedAt, submittedAt } = view;
  if (view.state !== 'running') return `${name} is ${view.state}`;
  return `${name} has been running for ${roughDuration(at - (startedAt ?? submittedAt))}`;
}

/** Names the node that died last, and says whether the tasks have recovered. */
function goneText(
  { goneSince }: ClusterFacts,
  gone: ClusterFacts['members'],
  { live, at }: { readonly live: readonly JobFacts[]; readonly at: number },
): string {
  const newest = gone.toSorted(
    (a, b) => (goneSince.get(b.id) ?? 0) - (goneSince.get(a.id) ?? 0),
  )[0];
  const since = goneSince.get(newest.id);
  const when = since === undefined ? '' : ` ${roughDuration(at - since)} ago`;
  const tasks = live.flatMap((job) => job.tasks);
  const death = `${newest.address} died${when}`;
  if (tasks.length === 0) return death;
  const isMoving = tasks.some(({ state }) => STARTING_STATES.includes(state));
  return `${death}; its tasks ${isMoving ? 'are being moved' : 'have recovered'}`;
}

function keepingUpReply(facts: Facts): Reply {
  const live = facts.jobs.filter(isLive);
  const problem = delayReply(live) ?? unreadInputReply(facts) ?? suspensionReply(facts);
  return problem ?? { says: 'Yes', isBad: false, more: progressText(live), about: 'jobs' };
}

/** Null if the live jobs keep up. */
function delayReply(live: readonly JobFacts[]): Reply | null {
  for (const { name, job, outages } of live.map(({ view }) => view)) {
    if (outages === undefined) continue;
    const about = { job, tab: 'tasks' } as const;
    return { says: `No, ${name} is paused`, isBad: true, more: outages[0], about };
  }
  for (const { view } of live) {
    const [stale] = describeStaleViews(view);
    if (stale !== undefined)
      return { says: `No, ${view.name} has a stale view`, isBad: true, more: stale, about: 'jobs' };
  }
  const behind = live
    .map((facts) => ({ name: facts.view.name, job: facts.view.job, ...backlogOf(facts) }))
    .filter(({ isBehind }) => isBehind)
    .sort((a, b) => b.behindMs - a.behindMs);
  if (behind.length === 0) return null;
  const [{ name, job, behindMs, isGrowing }, ...others] = behind;
  const more = `${roughDuration(behindMs)} behind, ${isGrowing ? 'lag increasing' : 'catching up'}`;
  const says =
    others.length === 0 ? `No, ${name} is behind` : `No, ${behind.length} jobs are behind`;
  return {
    says,
    isBad: true,
    more: others.length === 0 ? more : `${name}: ${more}`,
    about: { job, tab: 'tasks' },
  };
}

/** For jobs that keep up. */
function progressText(live: readonly JobFacts[]): string {
  if (live.length === 0) return 'No backlog';
  const left = live.flatMap((facts) => backlogOf(facts).leftMs ?? []);
  if (left.length > 0) return `About ${roughDuration(Math.max(...left))} remaining`;
  for (const facts of live.toSorted((a, b) => (b.view.lagMs ?? 0) - (a.view.lagMs ?? 0))) {
    const trailing = trailingText(facts, backlogOf(facts));
    if (trailing !== null) return live.length === 1 ? trailing : `${facts.view.name}: ${trailing}`;
  }
  const timed = live.find(({ view }) => view.watermark !== undefined)?.view;
  if (timed?.watermark === undefined) return 'All input so far is processed';
  // Windows, joins and timers keep their results until the watermark has passed them.
  const results = live.length === 1 ? 'results' : `results of ${timed.name}`;
  return `All input so far is read; ${results} may wait for the watermark, held back by ${timed.watermark.heldBy}`;
}

/** Reports the worst of: a failed job, dead letters, a crashing operator, and dropped late records. */
function processedReply(facts: Facts): Reply {
  const { jobs } = facts;
  const unfinished = unfinishedReply(facts);
  if (unfinished !== null) return unfinished;
  const late = jobs.flatMap((job) => lateOf(job).map((each) => ({ ...each, view: job.view })));
  const dropped = sumOfLate(late, 'dropped');
  const dead = jobs.filter((job) => deadOf(job) > 0);
  if (dead.length > 0) {
    const sum = dead.reduce((total, job) => total + deadOf(job), 0);
    const [{ view }] = dead.toSorted((a, b) => deadOf(b) - deadOf(a));
    const stage = view.stages.find(({ counts }) => (counts.dead ?? 0) > 0)?.name;
    const about = { job: view.job, tab: 'letters' } as const;
    const andLate = dropped > 0 ? ` and ${humanCount(dropped)} dropped as late` : '';
    return {
      says: `No, ${humanCount(sum)} failed${andLate}`,
      isBad: true,
      more: `${view.name}: stage ${stage}`,
      about,
    };
  }
  const crashing = jobs
    .filter(isLive)
    .flatMap(({ tasks }) => tasks)
    .find(({ counts }) => (counts.restarts ?? 0) > RESTARTS_MANY);
  if (crashing !== undefined) {
    const more = `Its operator has restarted ${humanCount(crashing.counts.restarts)} times`;
    return {
      says: `No, ${crashing.name} keeps crashing`,
      isBad: true,
      more,
      about: { job: crashing.job, tab: 'log' },
    };
  }
  const [worst] = late.filter(({ isHandled }) => !isHandled).sort((a, b) => b.count - a.count);
  if (worst !== undefined) {
    return {
      says: `No, ${humanCount(dropped)} dropped as late`,
      isBad: true,
      more: `${worst.view.name}: step ${worst.step}. Raise late=, or handle late records`,
      about: { job: worst.view.job, tab: 'tasks' },
    };
  }
  const handled = sumOfLate(late, 'handled');
  const more = handled > 0 ? `; ${humanCount(handled)} late, passed to late() or on_late` : '';
  return { says: 'Yes', isBad: false, more: `No dead letters${more}`, about: 'jobs' };
}

/** Files are replicated in partitions called points, which `health` counts by their state. */
function safetyReply({ cluster, diskFree }: Facts): Reply {
  if (cluster === null) {
    const free = diskFree === null ? '' : `; ${humanBytes(diskFree)} free`;
    return {
      says: 'Yes, on one disk',
      isBad: false,
      more: `No replication${free}`,
      about: 'jobs',
    };
  }
  const about = 'nodes';
  const { points, members, control } = cluster;
  if (control.leader === null) return leaderlessFiles(cluster);
  const { health, points: all } = points;
  if (health.lost > 0) {
    const more = 'All of their replicas are down; restart the failed nodes';
    return {
      says: `No, ${percentText(health.lost, all)} of files are unavailable`,
      isBad: true,
      more,
      about,
    };
  }
  if (members.length === 1) {
    return { says: 'Yes, on one disk', isBad: false, more: 'No replication', about };
  }
  const { copies, voters } = spareNodes(cluster);
  const spare = Math.min(copies, voters);
  const votes = `${votersText(cluster)}; a quorum is ${majorityOf(cluster)}`;
  const more = voters < copies ? votes : copiesText(points);
  if (spare <= 0) return { says: 'Yes, but no node may fail', isBad: true, more, about };
  const says = spare === 1 ? 'Yes, even if a node fails' : `Yes, even if ${spare} nodes fail`;
  return { says, isBad: false, more, about };
}

function copiesText({ health, copies, least = copies, points }: ClusterFacts['points']): string {
  if (health.short > 0) {
    return `Re-replicating: ${percentText(health.complete + health.moving, points)} complete`;
  }
  if (copies === 1) return 'Configured for one replica per file';
  return least < copies
    ? `${least} ${least === 1 ? 'replica' : 'replicas'} per file, one on each live node`
    : `All ${copies} replicas are available`;
}

/** How many nodes may die at once: files need a copy of each point, decisions a majority of the voters. */
function spareNodes(cluster: ClusterFacts): { readonly copies: number; readonly voters: number } {
  const { points } = cluster;
  const { least = points.health.short > 0 ? 1 : points.copies } = points;
  return { copies: least - 1, voters: livingVoters(cluster) - majorityOf(cluster) };
}

/** Rounds down, but never to 0% for a part that is not empty. */
function percentText(part: number, whole: number): string {
  const percent = Math.floor((part * 100) / Math.max(1, whole));
  return `${part > 0 ? Math.max(1, percent) : 0}%`;
}
