/** What a withdrawn node still has that other nodes could take, according to the control log. */
import { type ControlState, type NodeRecord, pointConfigs } from '../../control/index.ts';
import { isResting } from '../../leader/index.ts';

/** The unfinished tasks of active jobs that are assigned to `node`. */
export function tasksOn({ jobs }: ControlState, node: string): number {
  const active = [...jobs.values()].filter(({ state }) => !isResting(state));
  const tasks = active.flatMap((job) => [...job.tasks.values()]);
  return tasks.filter((task) => task.node === node && task.done === null).length;
}

/**
 * The ring points that still depend on `node`. With too few `available` nodes for all copies, it
 * remains a replica, and a point is done once each of those nodes has it and one is its primary.
 */
export function pointsOn(
  { nodes, hydfs }: ControlState,
  node: string,
  available: readonly NodeRecord[],
): number {
  const own = nodes.get(node)?.store ?? '';
  const hasEnoughNodes = available.length >= hydfs.copies;
  const dependent = [...pointConfigs(hydfs.points)].filter(({ replicas }) => {
    if (!replicas.includes(own)) return false;
    if (hasEnoughNodes || replicas[0] === own) return true;
    return available.some(({ store }) => store !== null && !replicas.includes(store));
  });
  return dependent.length;
}
