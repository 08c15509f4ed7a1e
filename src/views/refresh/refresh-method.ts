/** Chooses between a refresh by key, a whole refresh after each change, and one on a timer. */
import type { Catalog } from '../session.ts';
import { type PreparedView, prepareView } from './prepared-view.ts';
import { leafObstacle, readLeaves, serverObstacle } from './publication.ts';
import type { Publication, RefreshMethod } from './types.ts';

/** @param obstacles for each table, why its changes may go unnoticed, or null */
export function methodOf(
  { analysis, isKeyCostly }: PreparedView,
  obstacles: readonly (string | null)[],
): RefreshMethod {
  const { hiddenInputs, tables, key, keyObstacle, missingIndexes, innerMaterializedViews } =
    analysis;
  const whole = { key: [], missingIndexes: [], innerMaterializedViews };
  const unnoticed = new Set(obstacles.filter((obstacle) => obstacle !== null));
  if (hiddenInputs.length > 0) unnoticed.add(`it depends on ${hiddenInputs.join(', ')}`);
  if (unnoticed.size > 0) return { ...whole, kind: 'timer', reason: [...unnoticed].join('; ') };
  if (key.length === 0) return { ...whole, kind: 'whole', reason: keyObstacle };

  const reasons: string[] = [];
  const unkeyed = tables.filter(({ keyQuery }) => keyQuery === null).map(({ table }) => table);
  if (unkeyed.length > 0) reasons.push(`a change of ${unkeyed.join(' or ')} refreshes all keys`);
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
): Promise<RefreshMethod & { readonly estimatedCost: number }> {
  const view = await prepareView(catalog, oid);
  const tables = view.analysis.tables.map((table) => table.oid);
  const ofServer = await serverObstacle(catalog, publication);
  const leaves = await readLeaves(catalog, tables, publication);
  const obstacles = leaves.map((leaf) => ofServer ?? leafObstacle(leaf, publication));
  return { ...methodOf(view, obstacles), estimatedCost: view.estimatedCost };
}
