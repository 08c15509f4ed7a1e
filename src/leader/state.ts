/**
 * The types of the leader's state machine: `step(LeaderState, Input)` gives a new state and
 * effects.
 *
 * Only `control`, the state of the control log, is durable. A new leader rebuilds the rest from
 * what the nodes report: which are connected, and how far each attempt is. An attempt is one run of
 * a task, numbered by its epoch. A slot table assigns the keys of a stage to its tasks.
 */

import type { Applied, Command, ControlState, Counts } from '../control/index.ts';
import type { Attempt, DeadLetterLine, JobPlan, NodeVersion } from '../job/index.ts';
import type {
  TaskPrepare,
  TaskRoutes,
  TaskSlots,
  TaskStart,
  TaskStatus,
  TaskStop,
} from '../wire/index.ts';
import type { Ending } from './causes.ts';
import { type Gauge, newGauge } from './gauge.ts';
import type { LoadHistory } from './load-history.ts';
import { type Rules, soundRules } from './rules.ts';
import type { StageWatch } from './stage-history.ts';

/** The state that a node reports for an attempt. `assigned` and `ordered` precede its first report. */
export type AttemptPhase =
  'assigned' | 'ordered' | 'starting' | 'recovering' | 'running' | 'drained' | 'finished';

/** An attempt that is alive, as far as the leader knows. */
export interface AttemptRecord {
  readonly stage: number;
  readonly index: number;
  readonly epoch: number;
  readonly node: string;
  readonly phase: AttemptPhase;
  /** An earlier leader has started it. */
  readonly isAdopted?: boolean;
  /** The stop order that its node has been sent. */
  readonly asked: 'pause' | 'drain' | null;
  /** Identifies the consumers' addresses that its node was last sent; see `routesStamp`. */
  readonly routes: string;
  /** By stage, the version of the newest slot table that its node was told of. */
  readonly slots: ReadonlyMap<number, number>;
  /** By stage, the version of the newest slot table to which the attempt has fully switched. */
  readonly completedSlots: ReadonlyMap<number, number>;
  readonly gauge: Gauge;
  readonly pids: readonly number[];
  /** The pids of processes that have exited and have not been replaced yet. */
  readonly gone: readonly number[];
  readonly operator: string;
  readonly logFile: string;
}

/** The next attempt of a task, whose node is loading the state while the present one runs (`standbys.ts`). */
export interface StandbyRecord extends Omit<Attempt, 'job'> {
  readonly node: string;
  readonly cause: 'balance' | 'drain';
  readonly isPrepared: boolean;
}

/** A line of the job log. */
export interface JobEvent {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly kind:
    | 'job-submitted'
    | 'job-started'
    | 'job-suspended'
    | 'job-interrupted'
    | 'job-updated'
    | 'job-ended'
    | 'task-started'
    | 'task-restarted'
    | 'task-preparing'
    | 'task-moved'
    | 'task-lost'
    | 'task-failed'
    | 'operator-restarted'
    | 'stage-scaled';
  readonly text: string;
  /** The address of the node, when a task is meant. */
  readonly vm?: string;
  /** For a move, the address of the new node, and the reason as a clause. */
  readonly move?: { readonly to: string; readonly why: string };
  readonly task?: string;
  readonly epoch?: number;
  readonly pids?: readonly number[];
  readonly operator?: string;
  readonly logFile?: string;
}

/** What is kept of the earlier attempts of a task. */
export interface PastAttempts {
  readonly counts: Counts;
  readonly logFile: string;
  /** Nodes to avoid, because an attempt failed there for a local reason, such as a full disk. */
  readonly unfit: readonly string[];
}

/** A node could not run an attempt of a task, or could not reach the external system that it needs. */
export interface Rejection extends Omit<Attempt, 'job'> {
  /** `elsewhere`: the task's SQLite database is on another host. */
  readonly kind: 'failed' | 'unreachable' | 'elsewhere';
  readonly node: string;
  readonly cause: string;
  readonly at: number;
}

/** How often a task has moved during an outage, and when it last did (`unreachable.ts`). */
export interface RouteSearch {
  readonly moves: number;
  readonly at: number;
}

/** The progress of `rebalance.ts`. */
export interface Balance {
  /** Identifies the set of nodes that may have tasks. */
  readonly nodes: string;
  /** The tasks that would be better off elsewhere, by job and `taskKey`. */
  readonly gains: ReadonlyMap<string, Gain>;
  /** A node without tasks has made moves worthwhile, and some still are. */
  readonly isFilling: boolean;
  /** The last move, until its task runs again. */
  readonly move: { readonly job: string; readonly since: number } | null;
}

/** A task would have been better off on the node `to` ever since that time. */
export interface Gain {
  readonly to: string;
  readonly since: number;
}

/** A job as this leader runs it. */
export interface JobRun {
  readonly job: string;
  readonly plan: JobPlan;
  /** The job was live when this leader began, and is to be suspended. */
  readonly held: boolean;
  /** By `taskKey`; tasks that are done have none. */
  readonly attempts: ReadonlyMap<string, AttemptRecord>;
  /** By `taskKey`. */
  readonly standbys: ReadonlyMap<string, StandbyRecord>;
  /** What is left of the attempts before the present one, by `taskKey`. */
  readonly past: ReadonlyMap<string, PastAttempts>;
  /** Each lasts until its node or the job restarts, or the task runs there after all. */
  readonly rejections: readonly Rejection[];
  /** By `taskKey`. */
  readonly searches: ReadonlyMap<string, RouteSearch>;
  /** By `taskKey`; empty unless this leader rebalances. */
  readonly loads: ReadonlyMap<string, LoadHistory>;
  /** The first fault of a task, which will fail the job. */
  readonly fault: Ending | null;
  /** For the error of a job in which every record failed: the first dead letter. */
  readonly firstLetter: null | 'asked' | { readonly found: DeadLetterLine | null };
  /** For the error about a `keyBy` field that no record has: an example record. */
  readonly sample: null | 'asked' | { readonly found: string | null };
  /** The rescale that is under way in each stage. */
  readonly moves: ReadonlyMap<number, KeyMove>;
  /** The recent load of each stage, if the job has `autoscale`. */
  readonly watches: ReadonlyMap<number, StageWatch>;
  readonly events: readonly JobEvent[];
}

/** A rescale to `to` tasks, which began at the time `since`. */
export interface KeyMove {
  readonly to: number;
  readonly since: number;
}

/** A connected node. */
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
  /** The connected nodes, by id. */
  readonly links: ReadonlyMap<string, NodeFacts>;
  /** Pins the job of a name to one node, which then runs no other job. */
  readonly homes: ReadonlyMap<string, string>;
  /** The nodes that are draining or stopping. */
  readonly withdrawn: ReadonlySet<string>;
  /** Those of them that are draining, and so have time for standbys. */
  readonly draining: ReadonlySet<string>;
  /** The nodes that the failure detector suspects. */
  readonly suspects: ReadonlySet<string>;
  readonly balance: Balance;
  readonly rules: Rules;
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
  /** It is time to look for tasks that should move. */
  | { readonly kind: 'balance' }
  | {
      readonly kind: 'withdrawn';
      readonly nodes: ReadonlySet<string>;
      readonly draining?: ReadonlySet<string>;
    }
  | { readonly kind: 'suspects'; readonly nodes: ReadonlySet<string> }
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
  | { readonly kind: 'report'; readonly node: string; readonly report: TaskStatus }
  /** Answers `read-letter`; null when there is none or it cannot be read. */
  | {
      readonly kind: 'letter-read';
      readonly job: string;
      readonly letter: DeadLetterLine | null;
    }
  /** Answers `read-sample` in the same way. */
  | { readonly kind: 'sample-read'; readonly job: string; readonly sample: string | null }
);

export type Order = TaskPrepare | TaskStart | TaskRoutes | TaskSlots | TaskStop;

/** What the driver has to do after a step, in the order in which the step lists it. */
export type Effect =
  | { readonly kind: 'propose'; readonly command: Command }
  | { readonly kind: 'order'; readonly node: string; readonly message: Order }
  | { readonly kind: 'note'; readonly job: string; readonly event: JobEvent }
  | { readonly kind: 'changed'; readonly job: string }
  /** The first dead letter of a stage is wanted; `letter-read` answers. */
  | { readonly kind: 'read-letter'; readonly job: string; readonly stage: string }
  /** The value of any input of a stage is wanted; `sample-read` answers. */
  | { readonly kind: 'read-sample'; readonly job: string; readonly stage: number };

/** The state of a new leader. Its first input must be `began`. */
export function initialState(
  term: number,
  control: ControlState,
  homes: LeaderState['homes'] = new Map(),
): LeaderState {
  return {
    term,
    control,
    homes,
    links: new Map(),
    withdrawn: new Set(),
    draining: new Set(),
    suspects: new Set(),
    balance: { nodes: '', gains: new Map(), isFilling: false, move: null },
    rules: soundRules,
    runs: new Map(),
    pending: new Map(),
  };
}
