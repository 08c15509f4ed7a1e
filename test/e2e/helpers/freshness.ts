/** For tests of `--freshness`. With an hour, a rest outlasts every wait of a test, so nothing needs to be timed. */
import type { JobView } from '../../../src/leader/index.ts';
import { until } from '../../helpers/poll.ts';
import type { Place } from './place.ts';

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
