/**
 * The leader's description of a job, its stages and its tasks, as commands and the web UI get it.
 * These values cross the network and appear in `--json` output, so their members keep their names.
 * `views.ts` computes them.
 */

import type { Counts, JobCause, JobState } from '../control/index.ts';
import type { Warning } from '../core/index.ts';
import type { StagePart } from '../job/index.ts';
import type { AbsentTasks } from './absent-tasks.ts';
import type { TimeShares } from './gauge.ts';
import type { LagView } from './lag.ts';
import type { MirroredTables } from './mirrored-tables.ts';
import type { ServerViews } from './server-views.ts';
import type { AttemptPhase, JobEvent } from './state.ts';
import type { WatermarkView } from './watermarks.ts';

export interface StageView {
  readonly stage: number;
  readonly name: string;
  readonly kind: string;
  /** The numbers of the stages that it reads; absent when that is just the previous one. */
  readonly from?: readonly number[];
  /** How many records its sources have read, if it reads only some of them. */
  readonly sourceRecords?: number;
  readonly tasks: number;
  /** Tasks that are recorded as done. */
  readonly done: number;
  readonly counts: Counts;
  /** The engine cannot tell which inputs had no result, so `counts.filtered` only compares inputs with results. */
  readonly isFilteredUnknown?: boolean;
  /** The stage that wrote this stage's sink until an edit added an output. */
  readonly formerWriter?: FormerWriterView;
  /** Records per second, summed over its tasks. */
  readonly rate: number;
  /** The same for their `meanRate`. */
  readonly meanRate?: number;
  /** The share of the last second in which an operator was busy, averaged over tasks with keys. */
  readonly busy?: number;
  /** The same share for its busiest task. */
  readonly busiest?: number;
  /** How many of the tasks share the keys, where that can change while the job runs. */
  readonly sharing?: number;
  /** Why it cannot use more than one task, as a clause. */
  readonly oneTaskReason?: string;
  /** Keys are on their way to other tasks. */
  readonly moving?: boolean;
  /** How its tasks with keys spend their time on average; absent until it has been measured. */
  readonly time?: TimeShares;
  /** Records consumed per second, averaged over the last few seconds. */
  readonly speed?: number;
  /** For the sources, the records that arrive or are due per second; absent if all are there. */
  readonly wanted?: number;
  /** The working share of its busiest task, averaged like `time`. */
  readonly mostWorking?: number;
  /** Its rates over the last minute; absent until they have been measured. */
  readonly trend?: StageTrend;
  /** The part of a Python file that it runs; `of` is the stage as the user wrote it. */
  readonly part?: Pick<StagePart, 'of' | 'mode' | 'steps'>;
  /** The lowest watermark of its unfinished tasks; absent if it has no steps in event time. */
  readonly watermark?: WatermarkView;
}

export interface StageTrend {
  /** Records consumed per second. */
  readonly speed: number;
  /** How many tasks this keeps busy. */
  readonly busyTasks: number;
  /** The longest time that one of its tasks has worked since it last consumed a record; a minute at most. */
  readonly stalledMs?: number;
  /** As in `StageView`. For followed input, it is absent until a few bursts could have been seen. */
  readonly wanted?: number;
  /** The records that have reached followed sources per second, in the last 15 seconds; absent like `wanted`. */
  readonly arriving?: number;
}

export interface UnfitNode {
  readonly address: string;
  /** `job/stage[index]` */
  readonly task: string;
  readonly cause: string;
}

/** A column that a sink names, and that no result has had. */
export interface AbsentColumn {
  /** Its file or URL. */
  readonly sink: string;
  readonly column: string;
}

export interface JobView extends LagView, ServerViews, MirroredTables {
  readonly job: string;
  readonly name: string;
  readonly state: JobState;
  /** Why it failed; null otherwise. */
  readonly reason: string | null;
  /** The reason as a code. */
  readonly cause?: JobCause;
  readonly fingerprint: string;
  /** These three are in milliseconds since 1970, and null until the event has happened. */
  readonly submittedAt: number;
  readonly startedAt: number | null;
  readonly endedAt: number | null;
  /** Empty for a job whose description cannot be read. */
  readonly stages: readonly StageView[];
  /** The last lines of the job log, since this leader began. */
  readonly events: readonly JobEvent[];
  /** Notes on the results of a job that has ended; absent if there are none. */
  readonly remarks?: readonly string[];
  /** In the answer to a cancellation: what could not be cleaned up. */
  readonly warnings?: readonly Warning[];
  /** In the answer to a stop: the tables that an unfinished switch may have left with another version's results. */
  readonly doubtfulTables?: readonly string[];
  /** How many of its dead letters were retried; absent for none. */
  readonly retried?: number;
  /** The external systems that its tasks wait for, one message each; absent when there is none. */
  readonly outages?: readonly string[];
  /** Present if it follows a source. */
  readonly isFollowed?: true;
  /** Of a live job; absent while all of its tasks are reporting. */
  readonly absentTasks?: AbsentTasks;
  /** The job fails if its input ends with any of these; absent when there is none. */
  readonly absentColumns?: readonly AbsentColumn[];
  /** The live nodes that cannot run some of its tasks; absent when there is none. */
  readonly unfitNodes?: readonly UnfitNode[];
  /** The lowest watermark of the stages that read its sources for event time. */
  readonly watermark?: WatermarkView;
  /**
   * How many records were dropped as late; absent for none. Those that `late()` or `on_late` got do
   * not count.
   */
  readonly late?: number;
  /** How many were deleted at their source before the job could process them; absent for none. */
  readonly lost?: number;
  /** How often an edit has added or removed sources or sinks; absent for never. */
  readonly graphRevision?: number;
  /** The job of which it is a new version. */
  readonly replaces?: string;
  /** It has not replaced that job yet, so their name still refers to the old one. */
  readonly isPending?: true;
}

export interface TaskView {
  readonly job: string;
  /** `job/stage[index]` */
  readonly name: string;
  readonly stage: number;
  readonly stageName: string;
  readonly index: number;
  /** Address of the node; null before the first assignment. */
  readonly vm: string | null;
  /** The address of a node that is loading its state, to take it over. */
  readonly movingTo?: string;
  readonly pids: readonly number[];
  readonly operator: string;
  /** `ended` means that its job ended before the task was done. */
  readonly state: Exclude<AttemptPhase, 'drained'> | 'quiet' | 'waiting' | 'done' | 'ended';
  readonly epoch: number;
  readonly counts: Counts;
  /** The engine cannot tell which inputs had no result, so `counts.filtered` only compares inputs with results. */
  readonly isFilteredUnknown?: boolean;
  readonly rate: number;
  /** Records per second over the last 15 seconds, and not only the last one. */
  readonly meanRate?: number;
  /** Share of the last second in which the operator had something to do. */
  readonly busy: number;
  /** How it spends its time; absent until it has been measured. */
  readonly time?: TimeShares;
  /** Whether it has keys now, where those can move to other tasks. */
  readonly hasKeys?: boolean;
  /** The external system that it waits for, and why. */
  readonly outage?: string;
  /** The steps that it runs, if it is a part of a Python file. */
  readonly steps?: readonly string[];
  readonly logFile: string;
}

export interface FormerWriterView {
  readonly stage: number;
  readonly hasOneOutput: boolean;
}
