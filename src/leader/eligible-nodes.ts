/**
 * Which nodes may get a task.
 *
 * 1. A node must be connected and admitted, and must support the job.
 * 2. A node that is withdrawn, because it is draining or stopping, is a last resort. So is a node
 *    that has rejected the task. Neither ever gets a task that is running elsewhere.
 */
import { taskKey } from '../control/index.ts';
import { canRun } from './capable-nodes.ts';
import type { JobTurn, TaskPlace } from './job-turn.ts';
import type { LeaderState, Rejection } from './state.ts';

/** The cores of each healthy node that supports the job and may run it (1). */
export function coresOf(job: JobTurn): Map<string, number> {
  const { plan } = job;
  const { links, control, homes } = job.turn.state;
  const home = homes.get(plan.spec.name);
  const reserved = new Set(homes.values());
  const mayRun = (node: string): boolean =>
    home === undefined ? !reserved.has(node) : node === home;
  const healthy = [...links.values()].filter(({ node }) => control.nodes.has(node));
  const capable = healthy.filter((facts) => mayRun(facts.node) && canRun(facts, plan.spec));
  return new Map(capable.map(({ node, cores }) => [node, cores]));
}

/** The nodes of a cluster that are not connected, and will soon connect or be removed. */
export function expectedNodes({ control, links }: LeaderState): string[] {
  const withStore = [...control.nodes.values()].filter(({ store }) => store !== null);
  const ids = withStore.map(({ node }) => node);
  const isCluster = ids.some((node) => links.has(node));
  return isCluster ? ids.filter((node) => !links.has(node)) : [];
}

/** The rejections that apply to `task`. The tasks of a stage have the same needs, unless they are sources. */
export function rejectionsOf(job: JobTurn, task: TaskPlace): Rejection[] {
  return job.run.rejections.filter((rejection) => needsOf(rejection) === needsOf(task));
}

function needsOf({ stage, index }: TaskPlace): string {
  return taskKey(stage, stage === 0 ? index : 0);
}

/** The nodes that are a last resort for `task` (2). */
export function avoidedFor(job: JobTurn, task: TaskPlace): string[] {
  const rejecting = rejectionsOf(job, task).map(({ node }) => node);
  return [...job.turn.state.withdrawn, ...rejecting];
}

/** The nodes that have found the task's SQLite database to be on another host. */
export function nodesWithoutDatabase(job: JobTurn, task: TaskPlace): string[] {
  const rejections = rejectionsOf(job, task).filter(({ kind }) => kind === 'elsewhere');
  return rejections.map(({ node }) => node);
}

/** The nodes to which a running task may move (2). */
export function targetsFor(job: JobTurn, task: TaskPlace): string[] {
  const avoided = avoidedFor(job, task);
  return [...coresOf(job).keys()].filter((node) => !avoided.includes(node));
}

/** Records that a node cannot run a task. This replaces its earlier rejection, and drops those of removed nodes. */
export function addRejection(job: JobTurn, added: Rejection): void {
  const { nodes } = job.turn.state.control;
  const replaced = rejectionsOf(job, added).filter(({ node }) => node === added.node);
  const kept = job.run.rejections.filter((old) => nodes.has(old.node) && !replaced.includes(old));
  job.turn.setRun({ ...job.run, rejections: [...kept, added] });
}

export function removeRejections(job: JobTurn, removed: readonly Rejection[]): void {
  if (removed.length === 0) return;
  const rejections = job.run.rejections.filter((rejection) => !removed.includes(rejection));
  job.turn.setRun({ ...job.run, rejections });
}
