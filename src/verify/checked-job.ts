/**
 * The state that all checks of one `verify` share: what the job's plan and control record say should have happened, and
 * what the logs that were read so far have shown.
 */
import { isLive, type JobRecord, taskKey } from '../control/index.ts';
import {
  consumersOf,
  consumerTasks,
  decodeJobSpec,
  isLastStage,
  isStateful,
  type JobPlan,
  planJob,
  producersOf,
  type RetryEntry,
  stageOf,
  stageSpecOf,
  type TaskRef,
  TaskRetries,
  tasksOf,
  taskWriterName,
} from '../job/index.ts';
import { Findings } from './findings.ts';
import type { LastCommit, OutputCheck } from './output-check.ts';
import { TaskRules } from './task-rules.ts';

/** What one source has sent. Each list has a sequence number for each task that reads the source. */
interface SourceSide {
  readonly name: string;
  /** The last numbers sent: exact if the job is complete, otherwise an upper bound. Null if unknown. */
  readonly placed: readonly number[] | null;
  /** The last numbers that the consumers have made durable, according to the source's log. */
  readonly acked: readonly number[];
}

export class CheckedJob {
  readonly record: JobRecord;
  readonly plan: JobPlan;
  readonly findings = new Findings();
  readonly complete: boolean;
  readonly atWork: boolean;
  readonly exactlyOnce: boolean;
  readonly sources: SourceSide[] = [];
  /** By the stage that writes the sink, one for each of its output logs. */
  readonly outputChecks = new Map<number, OutputCheck[]>();
  retries: readonly RetryEntry[] = [];
  /** By `taskKey`, tasks of operator stages of an exactly-once job. */
  readonly #rules = new Map<string, TaskRules>();

  constructor(record: JobRecord) {
    this.record = record;
    this.plan = planJob(record.job, decodeJobSpec(record.spec));
    this.complete = record.state === 'finished' || record.state === 'stopped';
    this.atWork = isLive(record.state) && record.state !== 'suspended';
    this.exactlyOnce = this.plan.spec.exactlyOnce;
  }

  /** The check of the log to which task number `index` appends for the sink of `stage`; undefined if that has no sink. */
  outputCheckOf({ stage, index }: Pick<TaskRef, 'stage' | 'index'>): OutputCheck | undefined {
    const checks = this.outputChecks.get(stage);
    return checks?.[checks.length === 1 ? 0 : index];
  }

  /** The newest epoch given out to `writer`; undefined when it is none of `tasks`. */
  newestAmong(writer: string, tasks: readonly TaskRef[]): number | null | undefined {
    const task = tasks.find((each) => taskWriterName(each) === writer);
    return task === undefined ? undefined : this.newest(task);
  }

  /** The newest epoch of a task. Null while the job runs, because the leader may have started another attempt since. */
  newest({ stage, index }: TaskRef): number | null {
    if (this.atWork) return null;
    return this.record.tasks.get(taskKey(stage, index))?.epoch ?? 0;
  }

  lastCommit(stage: number): LastCommit {
    if (!this.exactlyOnce) return 'relay';
    return isStateful(this.plan, stage) ? 'log' : 'append';
  }

  rulesOf(task: TaskRef, fromStart: boolean): TaskRules {
    const key = taskKey(task.stage, task.index);
    const known = this.#rules.get(key);
    if (known !== undefined) return known;
    const toFile = isLastStage(this.plan, task.stage);
    const hasLetters = this.lettersFor(task) > 0;
    const rules = new TaskRules({
      findings: this.findings,
      producers: this.producers(task.stage).length + (hasLetters ? 1 : 0),
      hasLetters,
      ports: toFile ? 1 : consumerTasks(this.plan, task.stage).length,
      copies: this.#copies(task.stage),
      isStream: stageSpecOf(this.plan, task.stage).protocol === 'batch',
      toFile,
      fromStart,
    });
    this.#rules.set(key, rules);
    return rules;
  }

  /** By port, how many stages get each output: all consumers, or those of the same output of a part. */
  #copies(stage: number): number[] {
    const plan = this.plan;
    return consumerTasks(plan, stage).map((to) => {
      const { name } = stageOf(plan, to.stage);
      const { part } = stageSpecOf(plan, stage);
      if (part === undefined) return consumersOf(plan, stage).length;
      // An output that an edit has removed had one consumer.
      return part.outputs.find(({ stages }) => stages.includes(name))?.stages.length ?? 1;
    });
  }

  /** How many dead letters were retried at this task. They count as its last producer. */
  lettersFor({ stage, index }: TaskRef): number {
    const epoch = Number.POSITIVE_INFINITY;
    return new TaskRetries(this.retries, { stage, index, epoch }).letters;
  }

  /** The producers of a task of `stage`, in the order in which it counts them. */
  producers(stage: number): TaskRef[] {
    return producersOf(this.plan, stage).flatMap((from) => tasksOf(this.plan, from));
  }

  nameOf({ stage, index }: TaskRef): string {
    return `${stageOf(this.plan, stage).name}[${index}]`;
  }
}
