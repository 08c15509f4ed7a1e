/** What the nodes of a cluster ask each other about their tasks: log files, keys, and to kill an operator. */
import * as z from 'zod';
import type { ContinuationEnd } from '../operator/index.ts';
import type { OutputSample, QueryFigures } from '../worker/index.ts';
import { answer, itemsTo, type Requests } from './request.ts';

/** A job id in a request. It becomes part of a path, so it may contain no dot or slash. */
const jobId = z.string().regex(/^[0-9A-Za-z][0-9A-Za-z-]{0,63}$/);
const index = z.int().nonnegative();
export const logId = z.strictObject({ job: jobId, stage: index, index, older: z.boolean() });
/** A log from byte `from` on, or all of it. */
export const logPart = logId.extend({ from: index.optional() });

/** One part of the log of a task; the older part was filled before the other began. */
export type LogId = z.infer<typeof logId>;
export type LogPart = z.infer<typeof logPart>;

/** A log file and where it is. */
export interface LogFile extends LogId {
  /** address of the node that keeps it */
  readonly vm: string;
  readonly path: string;
  readonly bytes: number;
}

/** The log files of a job, and the nodes that were asked and did not answer. */
export interface FoundLogs {
  readonly files: readonly LogFile[];
  readonly silent: readonly { readonly vm: string; readonly problem: string }[];
}

/** A key that a task gets often. */
export interface HotKeyView {
  /** `job/stage[index]` */
  readonly task: string;
  readonly key: string;
  /** its part of the inputs of the task, from 0 to 1 */
  readonly share: number;
}

/** An output record of a stage, or of one of its steps. */
export interface StageSample extends OutputSample {
  readonly stage: number;
}

/** A process for the code after `run()`; `end` is null until that has ended. */
export interface KeptProcessView {
  readonly stage: number;
  readonly end: ContinuationEnd | null;
}

export interface TaskHost {
  /** Kills the operator with the process id `pid`; says whose it was. @throws PID_UNKNOWN */
  kill(pid: number): Promise<{ readonly task: string }>;
  /** The most frequent keys of each task of a job on this node. */
  hotKeys(job: string): Promise<readonly HotKeyView[]>;
  /** The latest outputs of a job's tasks on this node. */
  samples(job: string): Promise<readonly StageSample[]>;
  /** The time and state of each query in each of a job's tasks on this node. */
  queryFigures(job: string): Promise<readonly QueryFigures[]>;
  /** The processes that this node has for the code after `run()` of a job. */
  keptProcesses(job: string): Promise<readonly KeptProcessView[]>;
  /** The log files of a job on this node, the oldest part first. */
  logs(job: string): Promise<readonly LogFile[]>;
  /** The bytes of a log file. @throws LOG_FILE_MISSING */
  readLog(log: LogPart): AsyncIterable<Uint8Array>;
}

export const taskHostRequests = {
  kill: answer('node.kill-operator', ['pid', index]),
  hotKeys: answer('node.hot-keys', ['job', jobId]),
  samples: answer('node.samples', ['job', jobId]),
  queryFigures: answer('node.query-figures', ['job', jobId]),
  keptProcesses: answer('node.kept-processes', ['job', jobId]),
  logs: answer('node.logs', ['job', jobId]),
  readLog: itemsTo('node.read-log', logPart),
} satisfies Requests<TaskHost>;
