/** Decides what a recovery does, and computes the control state of the recovered cluster. Pure. */
import {
  type ControlState,
  type JobRecord,
  type JobState,
  pointConfigs,
  recoveredId,
  recoveredTerm,
  type TaskRecord,
  withConfigs,
} from '../../control/index.ts';
import { type FilesPlan, planFiles } from './plan-files.ts';
import { type JobLoss, LOSS_REASONS, lossOf } from './plan-jobs.ts';
import type { Survivor } from './survivor.ts';

/**
 * Added to task epochs and point versions. Logs and external sinks may have seen higher ones than
 * the survivor's control log has, and must accept the new attempts and reject the old.
 */
const FENCING_STEP = 100_000;

export interface RecoveredJob {
  readonly job: string;
  readonly name: string;
  /** Before the recovery. */
  readonly state: JobState;
  readonly loss: JobLoss | null;
}

export interface RecoveryPlan extends FilesPlan {
  /** False if the node can run by itself already, as it can after a recovery. */
  readonly isNeeded: boolean;
  readonly jobs: readonly RecoveredJob[];
}

/** @param stoppedLast the operator's word that the cluster never ran without this node */
export function planRecovery(survivor: Survivor, stoppedLast: boolean): RecoveryPlan {
  const files = planFiles(survivor);
  const isReplaced = survivor.replacedBy !== null;
  const decidesAlone = survivor.role === 'voter' && survivor.voters.length === 1 && !isReplaced;
  const isNeeded = !decidesAlone || files.points.missing > 0;
  const coverage = {
    isComplete: files.points.missing === 0 && files.files.every(({ status }) => status === 'held'),
    isCurrent: stoppedLast && !isReplaced,
  };
  const jobs = [...survivor.state.jobs.values()].map((record) => {
    const { job, name, state } = record;
    return { job, name, state, loss: isNeeded ? lossOf(record, coverage) : null };
  });
  return { ...files, isNeeded, jobs };
}

/** A cluster without nodes, in which the survivor's store is the only replica of every point. */
export function recoveredState(
  { state, cluster, term, store, copies }: Survivor,
  plan: RecoveryPlan,
  { id, at }: { readonly id: string; readonly at: number },
): ControlState {
  const occupied = new Set(copies.map(({ point }) => point));
  const versions = new Map([...occupied].map((point) => [point, 0]));
  for (const { point, version } of pointConfigs(state.hydfs.points)) versions.set(point, version);
  const configs = [...versions].map(([point, version]) => {
    return { point, version: version + FENCING_STEP, replicas: [store], joining: [] };
  });
  const losses = new Map(plan.jobs.map(({ job, loss }) => [job, loss]));
  const jobs = new Map<string, JobRecord>();
  for (const [job, record] of state.jobs) {
    jobs.set(job, recoveredJob(record, losses.get(job) ?? null, at));
  }
  return {
    ...state,
    term: recoveredTerm(term),
    cluster: recoveredId(cluster, id),
    nodes: new Map(),
    jobs,
    hydfs: {
      ...state.hydfs,
      points: withConfigs(state.hydfs.points, configs),
      fresh: new Set([...state.hydfs.fresh].filter((point) => !occupied.has(point))),
    },
  };
}

function recoveredJob(job: JobRecord, loss: JobLoss | null, at: number): JobRecord {
  const tasks = new Map<string, TaskRecord>();
  for (const [key, task] of job.tasks) {
    // The next run would replace a failed job whose tasks are all done, without asking.
    const done = loss === null ? task.done : null;
    tasks.set(key, { ...task, epoch: task.epoch + FENCING_STEP, done });
  }
  if (loss === null) return { ...job, tasks };
  return {
    ...job,
    tasks,
    state: 'failed',
    reason: `${job.name} cannot continue: ${LOSS_REASONS[loss]}`,
    cause: { kind: 'job-failed', hasLostLogs: true },
    endedAt: at,
  };
}
