/**
 * control: every decision of the cluster is an entry of one log.
 *
 *   const control = await SingleVoterLog.open({ disk, dir: '/data/control', sync, clock, log });
 *   control.subscribe(({ command, outcome, state }) => ...);
 *   const outcome = await control.propose({
 *     kind: 'assign', term: control.term, job, stage: 1, index: 0, node, at: clock.wall(),
 *   });
 *   if (outcome.ok) start(outcome.epoch);
 *
 * All rules are in `apply`, a pure function from a state and a command to the next state and an
 * outcome. A `ControlLog` orders commands and makes them durable, either with a single voter
 * (`SingleVoterLog`) or with several that agree through Raft (`VoterLog`, `raft/`).
 */
export {
  COPIES_MAX,
  type Command,
  type Counts,
  commandSchema,
  type Entry,
  entrySchema,
  type JobCause,
  type Outcome,
  REASON_CHARS_MAX,
  REPLICAS_MAX,
  type Refusal,
  storableCounts,
} from './command.ts';
export { type Applied, type ControlLog, inPresentTerm, type Role } from './control-log.ts';
export { COPIES_DEFAULT, encodePlans, type HydfsState, type PointPlan } from './hydfs-state.ts';
export { afterUpdate, isLive, type JobState, jobEdges, jobStates, mayMove } from './job-edges.ts';
export {
  isRecovered,
  predatesRecovery,
  recoveredId,
  recoveredTerm,
  replacesCluster,
} from './lineage.ts';
export { livingStores, PointDriver, type PointDriverOptions } from './point-driver.ts';
export { nextPoints, type PointsView } from './point-keeper.ts';
export {
  changedPoints,
  emptyPoints,
  type PointConfig,
  type PointTable,
  pointConfig,
  pointConfigs,
  withConfigs,
} from './point-table.ts';
export {
  RING_POINTS,
  type Ring,
  ringHash,
  ringOf,
  ringOrder,
  ringPointOf,
  successors,
} from './ring.ts';
export { SingleVoterLog, type SingleVoterOptions } from './single-voter-log.ts';
export { restore, snapshot } from './snapshot.ts';
export {
  apply,
  type ControlState,
  emptyState,
  JOBS_ENDED_MAX,
  type JobRecord,
  type NodeRecord,
  type SlotsRecord,
  type Step,
  type TaskRecord,
  taskKey,
} from './state.ts';
export { type ReplayedLog, StoredLog } from './stored-log.ts';
export { type KeeperView, nextChange, type VoterNode } from './voter-keeper.ts';
export { VoterLog } from './voter-log.ts';
export type { VoterOptions } from './voter-options.ts';
