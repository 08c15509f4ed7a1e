/**
 * leader: runs jobs, one step at a time.
 *
 *   const leader = new Leader({ control, clock, log, random });
 *   leader.nodeConnected({ node, address, cores: 2 }, connection);
 *   const job = await leader.submit(spec);
 *   for await (const view of leader.watch(job)) show(view);
 *   const { state, reason } = await leader.whenEnded(job);
 *
 * `step` is the whole of the leader: a pure function from what it knows and what happens to what it
 * knows next and what is to be done. Each state of a job is a file in `job-states/`. Nodes are
 * talked to by messages only (`task-start`, `task-routes`, `task-stop`, answered by `task-report`);
 * what a node owes in return:
 *
 * 1. `task-start` is answered by a report at once (`starting`), before anything is recovered:
 *    producers are started when their consumers have reported.
 * 2. `finished` means that every output is acknowledged, the end of the stream included. The attempt
 *    stays, and goes on acknowledging what its producers send again, until `task-stop now`.
 * 3. `task-stop now` needs no answer; what is heard of that attempt later is not listened to.
 * 4. `task-stop pause` is answered by `drained` when nothing is uncommitted or unacknowledged, or by
 *    `finished`; `task-stop drain` (to sources) leads to `finished`.
 * 5. `failed` carries the fault that ends the job; `fenced` and `stopped` are no faults, the attempt is
 *    replaced.
 * 6. An order for an epoch that the node does not run changes nothing; so does one of an old term.
 */

export { recordsFiltered, recordsIn, recordsOut, sumCounts } from './counts.ts';
export type { Gauge, TimeShares } from './gauge.ts';
export { EVENTS_KEPT } from './job-turn.ts';
export {
  ABSENT_MS,
  Leader,
  type LeaderOptions,
  type NodeLink,
} from './leader.ts';
export { backlogsOf, costOf, describeLimit, type Limit, limitOf, tuplesOfOne } from './limit.ts';
export type { StopMode, SubmitOptions } from './requests.ts';
export { checkUpdatable } from './requests.ts';
export { TaskPlacement } from './scheduler.ts';
export { inputStages, queuedFor, resultCount, sentTo, writingStages } from './stage-graph.ts';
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
export {
  AT_SAVEPOINT,
  endedAtSavepoint,
  hadOnlyFailed,
  isResting,
  type JobView,
  type StageView,
  type TaskView,
  viewJob,
} from './views.ts';
export { WATCH_MS } from './watchers.ts';
export { describeWatermark, type WatermarkView } from './watermarks.ts';
