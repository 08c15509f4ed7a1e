/**
 * Which nodes may run a job while a cluster has several releases.
 *
 * 1. A task is assigned only to a node that supports every feature of its job. The leader's own node
 *    always does, because it could decode the job.
 * 2. A leader of an earlier release assigns tasks without looking. If it gave one to a node that
 *    ignores fields of the job, the output may be wrong already, so the job fails.
 */
import type { ControlLog } from '../control/index.ts';
import { fault } from '../core/index.ts';
import {
  type ClusterFeature,
  CONTROL_LOG_FEATURE,
  checkControlLog,
  type JobSpec,
  shortfallOf,
  supportsAll,
  TASK_LOG_FEATURE,
  usedFeatures,
} from '../job/index.ts';
import { type Ending, jobFailure } from './causes.ts';
import type { JobTurn } from './job-turn.ts';
import type { LeaderState, NodeFacts } from './state.ts';

const featuresBySpec = new WeakMap<JobSpec, readonly string[]>();

function featuresOf(spec: JobSpec): readonly string[] {
  const features = featuresBySpec.get(spec) ?? usedFeatures(spec);
  featuresBySpec.set(spec, features);
  return features;
}

/** Whether `node` may be given a task of the job (1). */
export function canRun(node: NodeFacts, spec: JobSpec): boolean {
  return node.version === undefined || supportsAll(node, featuresOf(spec));
}

/** Why the output of the job cannot be trusted (2); null when all of its tasks were understood. */
export function misplacedTasks(job: JobTurn): Ending | null {
  const { spec } = job.plan;
  const incapable = [...job.turn.state.links.values()].filter((node) => !canRun(node, spec));
  if (incapable.length === 0) return null;
  const used = new Set([...job.record.tasks.values()].map(({ node }) => node));
  // A task that runs already has read its log.
  const needed = featuresOf(spec).filter((feature) => feature !== TASK_LOG_FEATURE);
  const shortfall = shortfallOf(
    incapable.filter(({ node }) => used.has(node)),
    needed,
  );
  return shortfall === null ? null : jobFailure(fault('JOB_RAN_ON_OLD_NODES', shortfall).message);
}

/** Whether every node can decode the command that rescales a stage. */
export function canRescale({ turn }: JobTurn): boolean {
  return [...turn.state.links.values()].every((node) => supportsAll(node, [CONTROL_LOG_FEATURE]));
}

/** Whether every node is known to decode a job's cause. A voter that is down may return with an earlier release. */
export function mayStoreCauses(
  { links, control }: LeaderState,
  { members }: Pick<ControlLog, 'members'>,
): boolean {
  if (members === undefined) return true; // only this process reads a local log
  const capable = [...links.values()].filter((node) => supportsAll(node, ['job-causes']));
  const addresses = new Set(capable.map(({ address }) => address));
  return [...control.nodes.values(), ...members].every(({ address }) => addresses.has(address));
}

/**
 * A node that is admitted but not connected may be of any release. It soon connects or is removed,
 * and clients retry CONTROL_UNAVAILABLE.
 */
export function requireFeature(
  { links, control }: Pick<LeaderState, 'links' | 'control'>,
  feature: ClusterFeature,
  action: string,
): void {
  checkControlLog([...links.values()], action, feature);
  for (const { node, address } of control.nodes.values()) {
    if (links.has(node)) continue;
    throw fault('CONTROL_UNAVAILABLE', { reason: `the version of ${address} is not known yet` });
  }
}
