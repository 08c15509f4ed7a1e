/**
 * Answers the four questions at the top of the web UI.
 *
 * Each answer has a headline (`says`), a detail (`more`) and the part of the UI that it is `about`.
 * It is bad when the user must act. A problem that repairs itself is reported, but is not bad.
 */
import { humanBytes, roughDuration } from '../core/index.ts';
import type { ClusterFacts, Facts, JobFacts } from './facts.ts';
import {
  failureReply,
  interruptionReply,
  isLive,
  keepingUpReply,
  processedReply,
  type Reply,
} from './job-answers.ts';
import type { Answer } from './view.ts';
import {
  hasQuorum,
  leaderlessFiles,
  leaderlessText,
  livingVoters,
  majorityOf,
  votersText,
} from './voters.ts';

/** Missing job status is bad only after this long, so that an election causes no alarm. */
const JOBS_ALARM_MS = 10_000;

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
  const advice = hasQuorum(cluster)
    ? ''
    : ` Restart failed nodes until ${majorityOf(cluster)} voters are up.`;
  return `${what}: the cluster has no leader.${advice}`;
}

/** Calls `answer`, but says "Unknown" if the status of the jobs is missing or out of date. */
function ifJobsKnown(facts: Facts, answer: (facts: Facts) => Reply): Reply {
  const { jobsMissing, cluster, at } = facts;
  const unknown = { says: 'Unknown', isBad: false, about: 'jobs' } as const;
  if (jobsMissing === null) {
    const isCurrent = cluster === null || hasQuorum(cluster);
    return isCurrent ? answer(facts) : { ...unknown, more: leaderlessText(cluster) };
  }
  const { lastAt } = jobsMissing;
  const more =
    lastAt === null
      ? 'Job status comes from the leader'
      : `${roughDuration(at - lastAt)} ago: ${answer(facts).says}`;
  return { ...unknown, more };
}

/** A cluster that cannot run jobs matters more than one job's failure. */
function runningReply(facts: Facts): Reply {
  const reply = nodesReply(facts);
  if (reply.isBad || facts.jobsMissing !== null) return reply;
  return failureReply(facts) ?? interruptionReply(facts) ?? reply;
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
  if (!hasQuorum(cluster)) return noQuorumReply(cluster);
  if (failed.length > 0) {
    const mayStall = jobsMissing !== null || failed.some(({ status }) => status === 'alive');
    const says = mayStall
      ? 'Jobs may stall'
      : `Only on ${living.length} of ${present.length} nodes`;
    return { says, isBad: true, more: disks.join('. '), about };
  }
  if (jobsMissing !== null) {
    const more = `The leader ${control.leader} is not reporting job status`;
    const isBad = jobsMissing.lastAt === null || at - jobsMissing.lastAt > JOBS_ALARM_MS;
    return { says: 'Unknown', isBad, more, about };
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

/** The voters that are missing may have elected a leader of their own, and have the latest decisions. */
function noQuorumReply(cluster: ClusterFacts): Reply {
  return { says: 'Unknown', isBad: true, more: leaderlessText(cluster), about: 'nodes' };
}

function runningText(live: readonly JobFacts[], at: number): string {
  if (live.length === 0) return 'No jobs are running';
  if (live.length > 1) return `${live.length} jobs are running`;
  const [{ view }] = live;
  const { name, startedAt, submittedAt } = view;
  if (view.state !== 'running') return `${name} is ${view.state}`;
  return `${name} has been running for ${roughDuration(at - (startedAt ?? submittedAt))}`;
}

/** Names the node that died last. It is shown only while all tasks are running. */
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
  const death = `${newest.address} died${when}`;
  return live.length === 0 ? death : `${death}; its tasks have recovered`;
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
  if (!hasQuorum(cluster)) return noQuorumReply(cluster);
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
