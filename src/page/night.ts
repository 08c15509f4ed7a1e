/**
 * What happened in the last twelve hours: the events of the jobs and of the nodes, and how much each job did.
 *
 * Many events of one kind within a minute are one line: a node that dies takes all of its tasks along.
 * Changes of a job's state are never merged, and the newest one agrees with the state that the job has now.
 */

import type { ClusterService, NodeEvent, Service } from '../api/index.ts';
import { humanCount } from '../core/index.ts';
import { type MinuteLine, minutesName } from '../job-manager/index.ts';
import { isResting, type JobEvent, type JobView } from '../leader/index.ts';
import { eventsOf, linesOf } from './json-lines.ts';
import type { Answering } from './places.ts';
import type { Night, NightEvent } from './view.ts';

const NIGHT_MS = 12 * 3_600_000;
const DAY_MS = 24 * 3_600_000;
const MINUTE_MS = 60_000;
/** Parts of the time that a curve has. */
const PARTS = 144;
const JOBS_MAX = 8;
const EVENTS_MAX = 40;
/** A followed source of which so much more than a minute's work waits is behind. */
const BEHIND_MINUTES = 1;

type Span = Pick<Night, 'from' | 'to'>;

/** Job history, which needs a leader. */
export type JobsNight = Pick<Night, 'jobs' | 'events'>;

/** @param jobsOf returns the job history; null if it is unavailable */
export async function nightOf(
  { service, cluster }: Answering,
  to: number,
  jobsOf: (ask: () => Promise<JobsNight>) => Promise<JobsNight | null>,
): Promise<Night> {
  const from = to - NIGHT_MS;
  const [described, nodes] = await Promise.all([
    jobsOf(() => jobsNight(service, { from, to })),
    cluster === null ? [] : nodesNight(cluster, { from, to }),
  ]);
  const { jobs, events } = described ?? { jobs: [], events: [] };
  // Of two events in one millisecond, the later one in the log comes first.
  const all = [...nodes, ...events].sort((a, b) => a.at - b.at);
  const newest = all.reverse().slice(0, EVENTS_MAX);
  return { from, to, jobs, events: newest, isPart: described === null };
}

async function jobsNight(service: Service, { from, to }: Span): Promise<JobsNight> {
  const all = await service.jobs();
  const recent = all.filter(({ endedAt }) => endedAt === null || endedAt > from);
  const shown = recent.toSorted((a, b) => a.submittedAt - b.submittedAt).slice(-JOBS_MAX);
  const jobs = [];
  const events: NightEvent[] = [];
  for (const view of shown) {
    const minutes = await minutesOf(service, view.job, { from, to });
    jobs.push({ job: view.job, name: view.name, rates: ratesOf(minutes, from) });
    const logged = await eventsOf(service, view.job);
    const all = [...describeEvents(logged, view.name), ...stateChanges(logged, view, to)];
    events.push(...turnsOf(view.name, minutes), ...all.filter(({ at }) => at >= from));
  }
  return { jobs, events };
}

/** A death is in the history once a node that leads has acted on it; until then the members know it. */
async function nodesNight(cluster: ClusterService, { from, to }: Span): Promise<NightEvent[]> {
  const [history, members] = await Promise.all([cluster.history(), cluster.members()]);
  const deaths = members.flatMap(({ address: node, status, goneMs }): NodeEvent[] => {
    const at = to - (goneMs ?? 0);
    const isRecorded = history.some((event) => {
      return event.node === node && event.kind === 'died' && event.at >= at - MINUTE_MS;
    });
    return status !== 'dead' || goneMs === undefined || isRecorded
      ? []
      : [{ at, kind: 'died', node }];
  });
  return [...history, ...deaths].filter(({ at }) => at >= from).map(nodeEvent);
}

async function minutesOf(
  service: Service,
  job: string,
  { from, to }: Span,
): Promise<readonly MinuteLine[]> {
  const days = new Set([
    minutesName(job, to - DAY_MS),
    minutesName(job, from),
    minutesName(job, to),
  ]);
  const lines = await Promise.all(
    [...days].sort().map((name) => linesOf<MinuteLine>(service, name)),
  );
  return lines.flat().filter(({ at }) => at >= from);
}

/** Records read per second in each interval. */
export function ratesOf(minutes: readonly MinuteLine[], from: number): (number | null)[] {
  const sums = Array.from({ length: PARTS }, () => ({ tuples: 0, ms: 0 }));
  minutes.forEach((line, i) => {
    const before = minutes[i - 1];
    // a job that was resumed, or a machine that was asleep
    if (before === undefined || line.at - before.at > 5 * MINUTE_MS || line.in < before.in) return;
    const part = sums[Math.min(PARTS - 1, Math.floor(((line.at - from) * PARTS) / NIGHT_MS))];
    part.tuples += line.in - before.in;
    part.ms += line.at - before.at;
  });
  return sums.map(({ tuples, ms }) => (ms === 0 ? null : (tuples * 1000) / ms));
}

/** The minutes in which a job began to fall behind, and in which its first input failed. */
export function turnsOf(name: string, minutes: readonly MinuteLine[]): NightEvent[] {
  const events: NightEvent[] = [];
  let wasBehind = false;
  minutes.forEach((line, i) => {
    const before = minutes[i - 1];
    if (before === undefined) return;
    const { at } = line;
    if (before.dead === 0 && line.dead > 0) {
      events.push({
        at,
        text: `${name}: first failed records (${humanCount(line.dead)})`,
        isBad: true,
      });
    }
    const arrived = line.bytes + line.unread - before.bytes - before.unread;
    const isBehind = arrived > line.bytes - before.bytes && line.unread > arrived * BEHIND_MINUTES;
    if (isBehind && !wasBehind)
      events.push({ at, text: `${name} started falling behind`, isBad: true });
    wasBehind = isBehind || (wasBehind && line.unread > 0);
  });
  return events;
}

type Descriptions = Readonly<
  Record<string, (events: readonly JobEvent[], name: string) => Omit<NightEvent, 'at'>>
>;

/** What is said of events of a kind that came within a minute. A task's failure is left out, since its job fails too. */
const described: Descriptions = {
  'job-updated': (_, name) => ({ text: `${name} was updated`, isBad: false }),
  'stage-scaled': ([{ text }]) => ({ text: factsLeftOut(text), isBad: false }),
  'task-lost': (events, name) => ({
    text: `${countOf(events, 'task')} of ${name} ${events.length === 1 ? 'was' : 'were'} lost on ${events[0].vm} and rescheduled`,
    isBad: false,
  }),
  'task-moved': (events, name) => ({
    text: `${countOf(events, 'task')} of ${name} moved to ${events[0].move?.to} ${events[0].move?.why}`,
    isBad: false,
  }),
  'operator-restarted': (events, name) => ({
    text: `${countOf(events, 'operator')} of ${name} ${events.length === 1 ? 'was' : 'were'} restarted`,
    isBad: false,
  }),
};

function countOf({ length }: readonly JobEvent[], what: string): string {
  return length === 1 ? `One ${what}` : `${length} ${what}s`;
}

/** Without attempt, process and path, which are in the log. */
function factsLeftOut(text: string): string {
  return text.split('\n', 1)[0].replace(/ \(attempt [^)]*\)/, '');
}

export function describeEvents(events: readonly JobEvent[], name: string): NightEvent[] {
  const groups: JobEvent[][] = [];
  const latest = new Map<string, JobEvent[]>();
  for (const event of events) {
    if (!Object.hasOwn(described, event.kind)) continue;
    const key = JSON.stringify([event.kind, event.kind === 'task-lost' ? event.vm : event.move]);
    const group = latest.get(key);
    if (group !== undefined && event.at - group[0].at < MINUTE_MS) group.push(event);
    else {
      const begun = [event];
      groups.push(begun);
      latest.set(key, begun);
    }
  }
  return groups.map((group) => ({
    at: group[0].at,
    ...described[group[0].kind](group, name),
  }));
}

/** When the job was submitted, stopped running or ran again. The log trails the state, so `view` has the last word. */
export function stateChanges(
  events: readonly JobEvent[],
  view: Pick<JobView, 'name' | 'state' | 'reason' | 'endedAt'>,
  now: number,
): NightEvent[] {
  const changes: NightEvent[] = [];
  let [last, isLive] = ['', true];
  const add = (at: number, how: string, becomesLive: boolean): void => {
    [last, isLive] = [how.split('\n', 1)[0], becomesLive];
    changes.push({ at, text: `${view.name} ${last}`, isBad: how.startsWith('failed') });
  };
  for (const { at, kind, text } of events) {
    const how = text.replace(/^job \S+ \(\w+\) /, '');
    if (kind === 'job-ended') add(at, how, false);
    else if (kind === 'job-suspended') add(at, 'was suspended', false);
    else if (kind === 'job-interrupted') add(at, 'was suspended after its process died', false);
    else if (kind === 'job-submitted' || kind === 'job-started') {
      if (!isLive) add(at, how.startsWith('is retrying') ? how : 'was resumed', true);
      else if (kind === 'job-submitted') add(at, how, true);
    }
  }
  const { state, reason, endedAt } = view;
  const at = Math.max(endedAt ?? now, changes.at(-1)?.at ?? 0);
  const how = state === 'finished' || state === 'failed' ? state : `was ${state}`;
  if (!isResting(state)) {
    if (!isLive) add(at, 'was resumed', true);
  } else if (!last.startsWith(how)) add(at, reason === null ? how : `${how}: ${reason}`, false);
  const newest = changes.at(-1);
  if (state !== 'failed' || newest === undefined) return changes;
  // The job's card has the cause of its present failure.
  return changes.with(-1, { ...newest, text: `${view.name} failed` });
}

const happened: Readonly<Record<NodeEvent['kind'], string>> = {
  came: 'joined the cluster',
  returned: 'restarted',
  left: 'left the cluster',
  died: 'died',
  leads: 'became the leader',
};

function nodeEvent({ at, kind, node }: NodeEvent): NightEvent {
  return { at, text: `${node} ${happened[kind]}`, isBad: kind === 'died' };
}
