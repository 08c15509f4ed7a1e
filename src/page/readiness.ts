/** When a node or a run counts as ready. A platform replaces the next node only after that. */
import { pendingRecovery } from '../provision/index.ts';
import type { Place } from './places.ts';

/** Resolves with what is still awaited, such as `a leader`, or with null. */
export type Readiness = () => Promise<string | null>;

/**
 * A node is ready once the cluster has recovered from its restart, as in a rolling upgrade. After that it only needs a
 * leader: the failure of another node must not take this one out of service.
 *
 * @param place null while the node is starting
 * @param votersMax the value of `--voters`
 */
export function nodeReadiness(
  place: () => Pick<Place, 'ask'> | null,
  votersMax: number,
): Readiness {
  let hasRecovered = false;
  return async () => {
    const asked = place()?.ask(async ({ cluster }) => {
      if (cluster === null) return 'a cluster';
      const voters = await cluster.control();
      if (hasRecovered) return voters.leader === null ? 'a leader' : null;
      const [members, points] = await Promise.all([cluster.members(), cluster.points()]);
      // A job that cannot start its tasks must not block the replacement of its nodes.
      const status = { members, voters, points, jobs: [], tasks: [] };
      const awaited = pendingRecovery(status, status, votersMax);
      hasRecovered = awaited === null;
      return awaited;
    });
    return asked ?? 'the node to open its data and join';
  };
}

/** A run is ready while a job of its data directory or cluster is running. */
export function runReadiness(place: Pick<Place, 'ask'>): Readiness {
  return () =>
    place.ask(async ({ service }) => {
      const jobs = await service.jobs();
      return jobs.some(({ state }) => state === 'running') ? null : 'a running job';
    });
}
