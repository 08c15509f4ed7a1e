/** Chooses between a refresh by key, a whole refresh after each change, and one on a timer. */
import type { Catalog } from '../session.ts';
import { isSmallEnough } from './polled-tables.ts';
import { type PreparedView, prepareView } from './prepared-view.ts';
import { needsPolling, readLeaves, serverObstacle, tableObstacle } from './publication.ts';
import type { Publication, RefreshMethod, RefreshOptions, Tracking } from './types.ts';

/** @param trackings one for each of the view's tables */
export function methodOf(
  { analysis, isKeyCostly }: PreparedView,
  trackings: readonly Tracking[],
): RefreshMethod {
  const { hiddenInputs, tables, key, keyObstacle, missingIndexes, innerMaterializedViews } =
    analysis;
  const whole = { key: [], missingIndexes: [], innerMaterializedViews };
  const obstaclesOf = (some: readonly Tracking[]): string[] =>
    some.flatMap(({ obstacle }) => obstacle ?? []);
  const unnoticed = new Set(obstaclesOf(trackings.filter(({ isPolled }) => !isPolled)));
  if (hiddenInputs.length > 0) unnoticed.add(`it depends on ${hiddenInputs.join(', ')}`);
  if (unnoticed.size > 0 && analysis.stamps.length > 0)
    unnoticed.add(`each refresh rewrites all rows unless you remove ${analysis.stamps.join(', ')}`);
  if (unnoticed.size > 0) return { ...whole, kind: 'timer', reason: [...unnoticed].join('; ') };
  if (key.length === 0) return { ...whole, kind: 'whole', reason: keyObstacle };

  const reasons = obstaclesOf(trackings);
  const unkeyed = tables
    .filter(({ keyQuery }, i) => keyQuery === null || trackings[i].isPolled)
    .map(({ table }) => table);
  if (unkeyed.length === tables.length)
    return { ...whole, kind: 'whole', reason: reasons.join('; ') };
  if (unkeyed.length > 0) reasons.push(`a change of ${unkeyed.join(' or ')} refreshes all keys`);
  if (analysis.readsDate) reasons.push('a new day refreshes all keys');
  if (isKeyCostly) reasons.push('the planner expects one key to cost at least half as much as all');
  return {
    kind: 'key',
    key: key.map(({ name }) => name),
    reason: reasons.join('; ') || null,
    missingIndexes,
    innerMaterializedViews,
  };
}

/**
 * The method that a view would get, and the planner's cost of a whole refresh. It changes nothing.
 * @throws the server's error if the user cannot compute the view, and ViewProblem
 */
export async function planRefresh(
  catalog: Catalog,
  oid: number,
  publication: Publication,
  replicationObstacle: RefreshOptions['replicationObstacle'],
): Promise<RefreshMethod & { readonly estimatedCost: number }> {
  const view = await prepareView(catalog, oid);
  const tables = view.analysis.tables.map((table) => table.oid);
  const ofServer = (await serverObstacle(catalog, publication)) ?? (await replicationObstacle());
  const leaves = await readLeaves(catalog, tables, publication);
  const trackings: Tracking[] = [];
  for (const table of view.analysis.tables) {
    const own = leaves.filter(({ root }) => root === table.oid);
    const mayPoll = ofServer === null && needsPolling(own, publication);
    trackings.push({
      obstacle: ofServer ?? tableObstacle(own, publication),
      isPolled: mayPoll && (await isSmallEnough(catalog, table)),
    });
  }
  return { ...methodOf(view, trackings), estimatedCost: view.estimatedCost };
}
