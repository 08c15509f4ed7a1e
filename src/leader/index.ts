/**
 * leader: runs jobs, one step at a time.
 *
 *   const leader = new Leader({ control, clock, log, random });
 *   leader.nodeConnected({ node, address, cores: 2 }, connection);
 *   const job = await leader.submit(spec);
 *   for await (const view of leader.watch(job)) show(view);
 *   const { state, reason } = await leader.whenEnded(job);
 *
 * All of the leader's logic is in `step`, a pure function from a state and an event to the next
 * state and its effects. Each job state has a file in `job-states/`. The leader controls nodes only
 * through messages (`task-start`, `task-routes`, `task-stop`, answered by `task-status`). A node
 * must keep to these rules:
 *
 * 1. It answers `task-start` with a `starting` report at once, before any recovery, because
 *    producers are started when their consumers have reported.
 * 2. `finished` means that every output is acknowledged, including the end of the stream. The
 *    attempt remains, and keeps acknowledging what its producers resend, until `task-stop now`.
 * 3. `task-stop now` needs no answer; later reports from that attempt are ignored.
 * 4. `task-stop pause` is answered by `drained` when nothing is uncommitted or unacknowledged, or
 *    by `finished`; `task-stop drain` (to sources) leads to `finished`.
 * 5. `failed` carries the fault that ends the job. `fenced` and `stopped` are not faults: the
 *    attempt is replaced.
 * 6. It ignores an order for an epoch that it does not run, and any order from a stale term.
 */

export {
  AT_SAVEPOINT,
  discarded,
  type EndedJob,
  type Ending,
  endedAtSavepoint,
  isPaused,
  jobCause,
  replacedBy,
  STARTED_OVER,
  wasReplaced,
} from './causes.ts';
export { sumCounts } from './counts.ts';
export type { Gauge, TimeShares } from './gauge.ts';
export { EVENTS_KEPT } from './job-turn.ts';
export { Leader } from './leader.ts';
export { backlogsOf, costOf, describeLimit, type Limit, limitOf, tuplesOfOne } from './limit.ts';
export {
  describeCopiedRows,
  describeCopy,
  type MirroredTables,
  type TableView,
} from './mirrored-tables.ts';
export { describeAbsentColumn } from './missing-fields.ts';
export type { StopMode, SubmitOptions } from './requests.ts';
export { checkUpdatable } from './requests.ts';
export { describeStaleViews } from './server-views.ts';
export { inputStages, queuedFor, resultCount, sentTo, writingStages } from './stage-graph.ts';
export { shownRate } from './stage-rates.ts';
export {
  type AttemptPhase,
  type AttemptRecord,
  type Effect,
  type Input,
  initialState,
  type JobEvent,
  type JobRun,
  type LeaderState,
  type NodeFacts,
  type Order,
} from './state.ts';
export { type LeaderStep, step } from './step.ts';
export { ABSENT_MS, type LeaderOptions, type NodeLink } from './step-driver.ts';
export { describeUnfitNodes } from './unfit-nodes.ts';
export type { JobView, StageView, TaskView } from './view-types.ts';
export { hadOnlyFailed, isResting, isStarting, viewJob } from './views.ts';
export { WATCH_MS } from './watchers.ts';
export { describeWatermark, type WatermarkView } from './watermarks.ts';
