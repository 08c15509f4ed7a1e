/**
 * What the leader knows, what it hears and what it does, as values.
 *
 * Decisions live in `control` (the log's state, durable). Everything beside it is hearsay that a
 * restart may lose: which nodes are connected, how far each attempt is, what is on its way.
 */

import type { Applied, Command, ControlState, Counts } from '../control/index.ts';
import type { Attempt, DeadLetterLine, JobPlan, NodeVersion } from '../job/index.ts';
import type { TaskReport, TaskRoutes, TaskSlots, TaskStart, TaskStop } from '../wire/index.ts';
import type { Ending } from './causes.ts';
import { type Gauge, newGauge } from './gauge.ts';
import type { StageWatch } from './stage-history.ts';

/** What a node says of an attempt; `assigned` and `ordered` come before its first word. */
export type AttemptPhase =
  | 'assigned'
  | 'ordered'
  | 'starting'
  | 'recovering'
  | 'running'
  | 'drained'
  | 'finished';

/** An attempt that is believed to live. */
export interface AttemptRecord {
  readonly stage: number;
  readonly index: number;
  readonly epoch: number;
  readonly node: string;
  readonly phase: AttemptPhase;
  /** The stop order that its node has been sent. */
  readonly asked: 'pause' | 'drain' | null;
  /** What its node knows of its consumers, see `routesStamp`. */
  readonly routes: string;
  /** By stage, the version of the newest slot table that its node was told of. */
  readonly slots: ReadonlyMap<number, number>;
  /** By stage, the version of the slot table for which nothing waits at the attempt any more. */
  readonly completedSlots: ReadonlyMap<number, number>;
  readonly gauge: Gauge;
  readonly pids: readonly number[];
  /** Processes that are gone and have nobody in their place yet. */
  readonly gone: readonly number[];
  readonly operator: string;
  readonly logFile: string;
}

/** A line of the job log. */
export interface JobEvent {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly kind:
    | 'job-submitted'
    | 'job-started'
    | 'job-suspended'
    | 'job-updated'
    | 'job-ended'
    | 'task-started'
    | 'task-restarted'
    | 'task-lost'
    | 'task-failed'
    | 'operator-restarted'
    | 'stage-scaled';
  readonly text: string;
  /** The address of the node, when a task is meant. */
  readonly vm?: string;
  readonly task?: string;
  readonly epoch?: number;
  readonly pids?: readonly number[];
  readonly operator?: string;
  readonly logFile?: string;
}

/** What the attempts of a task that are over have left. */
export interface PastAttempts {
  readonly counts: Counts;
  readonly logFile: string;
  /** Nodes where the last ones could not do what others may: they had no way to a file, or no space. */
  readonly unfit: readonly string[];
}

/** A job as this leader runs it. */
export interface JobRun {
  readonly job: string;
  readonly plan: JobPlan;
  /** Found at the start, and to be brought to rest first. */
  readonly held: boolean;
  /** By `taskKey`; tasks that are done have none. */
  readonly attempts: ReadonlyMap<string, AttemptRecord>;
  /** What is left of the attempts before the present one, by `taskKey`. */
  readonly past: ReadonlyMap<string, PastAttempts>;
  /** The first fault of a task: the job is to fail. */
  readonly fault: Ending | null;
  /** The first dead letter of the stage that nothing got through, once it was asked for. */
  readonly firstLetter: null | 'asked' | { readonly found: DeadLetterLine | null };
  /** An input of the stage whose `keyBy` names a field that no input has, once it was asked for. */
  readonly sample: null | 'asked' | { readonly found: string | null };
  /** By stage, what is said when its keys have moved. */
  readonly moves: ReadonlyMap<number, KeyMove>;
  /** By stage, what was seen of its load, where the job says `autoscale`. */
  readonly watches: ReadonlyMap<number, StageWatch>;
  readonly events: readonly JobEvent[];
}

/** Keys of a stage that are on their way to other tasks. */
export interface KeyMove {
  readonly to: number;
  readonly since: number;
}

/** A node that can be talked to. */
export interface NodeFacts {
  /** `host:port#boot id` */
  readonly node: string;
  readonly address: string;
  readonly cores: number;
  /** Absent for the leader's own process. */
  readonly version?: NodeVersion;
}

export interface LeaderState {
  readonly term: number;
  readonly control: ControlState;
  readonly links: ReadonlyMap<string, NodeFacts>;
  /** By job name, the one node that runs such a job, and no other job. */
  readonly homes: ReadonlyMap<string, string>;
  readonly runs: ReadonlyMap<string, JobRun>;
  /** Commands proposed and not applied yet, by what they decide. */
  readonly pending: ReadonlyMap<string, Command>;
}

/** An attempt that has just been decided. */
export function freshAttempt(of: Omit<Attempt, 'job'> & { readonly node: string }): AttemptRecord {
  const { stage, index, epoch, node } = of;
  return {
    stage,
    index,
    epoch,
    node,
    phase: 'assigned',
    asked: null,
    routes: '',
    slots: new Map(),
    completedSlots: new Map(),
    gauge: newGauge(),
    pids: [],
    gone: [],
    operator: '',
    logFile: '',
  };
}

/** What happens to a leader. `at` is the wall clock, for the job log and for commands. */
export type Input = { readonly at: number } & (
  | { readonly kind: 'began'; readonly hold: boolean }
  /** It is time to look at the load of stages. */
  | { readonly kind: 'look' }
  | { readonly kind: 'applied'; readonly applied: Applied }
  /** `running`: the attempts that the node still runs; none for a fresh node. */
  | {
      readonly kind: 'node-connected';
      readonly facts: NodeFacts;
      readonly running: readonly Attempt[];
    }
  | { readonly kind: 'node-disconnected'; readonly node: string }
  | { readonly kind: 'node-dead'; readonly node: string }
  | { readonly kind: 'home'; readonly name: string; readonly node: string | null }
  | { readonly kind: 'report'; readonly node: string; readonly report: TaskReport }
  /** Answers `read-letter`; null when there is none or it cannot be read. */
  | {
      readonly kind: 'letter-read';
      readonly job: string;
      readonly letter: DeadLetterLine | null;
    }
  /** Answers `read-sample` in the same way. */
  | { readonly kind: 'sample-read'; readonly job: string; readonly sample: string | null }
);

export type Order = TaskStart | TaskRoutes | TaskSlots | TaskStop;

/** What a leader does, in this order. */
export type Effect =
  | { readonly kind: 'propose'; readonly command: Command }
  | { readonly kind: 'order'; readonly node: string; readonly message: Order }
  | { readonly kind: 'note'; readonly job: string; readonly event: JobEvent }
  | { readonly kind: 'changed'; readonly job: string }
  /** The first dead letter of a stage is wanted; `letter-read` answers. */
  | { readonly kind: 'read-letter'; readonly job: string; readonly stage: string }
  /** The value of any input of a stage is wanted; `sample-read` answers. */
  | { readonly kind: 'read-sample'; readonly job: string; readonly stage: number };

/** The state of a leader that has just been made one; step it with `began` first. */
export function initialState(
  term: number,
  control: ControlState,
  homes: LeaderState['homes'] = new Map(),
): LeaderState {
  return { term, control, homes, links: new Map(), runs: new Map(), pending: new Map() };
}
