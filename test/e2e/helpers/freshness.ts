/** For tests of `--freshness`. With an hour, a rest outlasts every wait of a test, so nothing needs to be timed. */
import type { JobView } from '../../../src/leader/index.ts';
import { until } from '../../helpers/poll.ts';
import type { Place } from './place.ts';

/** The last rows of a backlog do not wait, for about a second. */
const ROWS_BEFORE_REST_MAX = 200;

export async function jobView(place: Place): Promise<JobView | undefined> {
  return (await place.list<JobView[]>('jobs')).at(-1);
}

export function untilLag(
  place: Place,
  what: string,
  holds: (lagMs: number) => boolean,
): Promise<JobView> {
  const look = async (): Promise<JobView | null> => {
    const view = await jobView(place);
    return view?.lagMs !== undefined && holds(view.lagMs) ? view : null;
  };
  return until(look, { what });
}

export function untilCurrent(place: Place): Promise<JobView> {
  return untilLag(place, 'a job without lag', (lagMs) => lagMs === 0);
}

/** Resolves once a change has waited for longer than the default freshness would allow. */
export function untilResting(place: Place): Promise<JobView> {
  return untilLag(place, 'a change that waits', (lagMs) => lagMs > 1200);
}

/** A job with a freshness of an hour, whose one result is the number of its input rows. */
export interface CountingJob {
  addRow(): Promise<unknown>;
  shown(): Promise<number | undefined>;
  view(): Promise<JobView | undefined>;
}

export async function untilCounted(job: CountingJob, count: number): Promise<void> {
  await until(async () => (await job.shown()) === count, { what: `the count ${count}` });
}

/** Adds rows to the `count` that are shown, until one of them waits. Returns the count with it. */
export async function addUntilOneWaits(job: CountingJob, count: number): Promise<number> {
  await untilCounted(job, count);
  for (let added = count + 1; added <= count + ROWS_BEFORE_REST_MAX; added++) {
    await job.addRow();
    const isDecided = async () =>
      (await job.shown()) === added || ((await job.view())?.lagMs ?? 0) > 1500;
    await until(isDecided, { what: 'a result or a rest' });
    if ((await job.shown()) !== added) return added;
  }
  throw new Error('the job does not rest');
}

/** The newest value of the column `total` in a file of changes. */
export function lastTotal(text: string): number {
  return Number([...text.matchAll(/"total":(\d+)\D/g)].at(-1)?.[1]);
}
