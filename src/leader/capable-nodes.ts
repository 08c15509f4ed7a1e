/**
 * Checks which nodes support what during a rolling upgrade, when a cluster runs several releases.
 * Each connected node (`links`) reports its features; `job/features.ts` lists them.
 *
 * 1. A task is assigned only to a node that supports every feature of its job. The leader's own
 *    node always does, because it could decode the job.
 * 2. A leader of an earlier release does not check that. If it gave a task to a node that ignores
 *    fields of the job, the output may be wrong already, so the job fails.
 */
import type { ControlLog, JobCause } from '../control/index.ts';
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

/** The failure for a job with tasks on nodes that lack its features (2); null if it has none. */
export function misplacedTasks(job: JobTurn): Ending | null {
  const { spec } = job.plan;
  const incapable = [...job.turn.state.links.values()].filter((node) => !canRun(node, spec));
  if (incapable.length === 0) return null;
  const used = new Set([...job.record.tasks.values()].map(({ node }) => node));
  // A running task has already read its log, so the log's format is no obstacle.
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

/**
 * Whether the control log may store the `cause` of a job's end, which earlier releases cannot
 * decode. Every node and voter must be connected, because one that is down may have such a release.
 */
export function mayStoreCauses(
  { links, control }: LeaderState,
  { members }: Pick<ControlLog, 'members'>,
  cause: JobCause | undefined,
): boolean {
  if (members === undefined) return true; // only this process reads a local log
  const feature = cause?.kind === 'paused' ? 'job-pauses' : 'job-causes';
  const capable = [...links.values()].filter((node) => supportsAll(node, [feature]));
  const addresses = new Set(capable.map(({ address }) => address));
  return [...control.nodes.values(), ...members].every(({ address }) => addresses.has(address));
}

/**
 * Throws unless every node is known to support `feature`.
 *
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
