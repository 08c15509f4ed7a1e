/** The checks that need several logs at once: what one task has sent, another task or a sink must have. */
import { taskKey } from '../control/index.ts';
import {
  consumerTasks,
  isRemovedStage,
  type JobPlan,
  sendingSources,
  type TaskRef,
  taskWriterName,
} from '../job/index.ts';
import { checkChannel } from './channels.ts';
import type { CheckedJob } from './checked-job.ts';
import type { DeadLetterCheck } from './dead-letter-check.ts';
import type { Findings } from './findings.ts';
import type { OutputCheck } from './output-check.ts';
import type { TaskRules } from './task-rules.ts';

export class LogComparison {
  readonly #job: CheckedJob;
  readonly #plan: JobPlan;
  readonly #findings: Findings;

  constructor(job: CheckedJob) {
    this.#job = job;
    this.#plan = job.plan;
    this.#findings = job.findings;
  }

  /** @param unseen the writers whose logs are incomplete, as after trimming */
  compare(deadLetters: DeadLetterCheck, unseen: Set<string>): void {
    // These stages commit by appending to an output log that has been trimmed, so nothing shows what they consumed.
    const lost = new Set<number>();
    for (const [stage, logs] of this.#job.outputChecks) {
      const isTrimmed = logs.some((log) => log.isTrimmed);
      if (isTrimmed)
        this.#findings.note('sink', 'delivered results are not kept, so they were not compared');
      if (isTrimmed && this.#job.lastCommit(stage) === 'append') lost.add(stage);
      if (!this.#job.atWork) for (const log of logs) log.conclude(unseen);
    }
    for (const task of this.#plan.tasks) if (lost.has(task.stage)) unseen.add(taskWriterName(task));
    if (!this.#job.atWork) deadLetters.conclude(unseen);
    for (const task of this.#plan.tasks) {
      if (task.stage === 0 || lost.has(task.stage)) continue;
      const rules = this.#job.rulesOf(task, true);
      this.#checkChannels(task, rules);
      this.#checkRetriedLetters(task, rules);
      this.#checkFinalCounts(task, rules, deadLetters);
      const destination = this.#job.outputCheckOf(task);
      if (destination?.isTrimmed === false) this.#checkDelivered(task, rules, destination);
    }
  }

  #checkChannels(task: TaskRef, rules: TaskRules): void {
    this.#job.producers(task.stage).forEach((from, producer) => {
      checkChannel({
        findings: this.#findings,
        from: this.#producerSide(from, task),
        to: { name: this.#job.nameOf(task), rules, producer },
        complete: this.#job.complete && !this.#isCutOff(from, task),
        atWork: this.#job.atWork,
      });
    });
  }

  /** Whether an edit has left a channel unused, so that its records and its end need not have arrived. */
  #isCutOff(from: TaskRef, to: TaskRef): boolean {
    const { spec } = this.#plan;
    if (spec.editedGraph === undefined) return false;
    const isUnread = from.stage === 0 && !sendingSources(spec, to.stage).includes(from.index);
    return isUnread || isRemovedStage(spec, to.stage);
  }

  #checkRetriedLetters(task: TaskRef, rules: TaskRules): void {
    const placed = this.#job.lettersFor(task);
    if (placed === 0) return;
    checkChannel({
      findings: this.#findings,
      from: { name: 'retried dead letters', placed, acked: 0 },
      to: { name: this.#job.nameOf(task), rules, producer: this.#job.producers(task.stage).length },
      complete: this.#job.complete,
      atWork: this.#job.atWork,
    });
  }

  #producerSide(from: TaskRef, to: TaskRef): Parameters<typeof checkChannel>[0]['from'] {
    const port = consumerTasks(this.#plan, from.stage).findIndex(
      ({ stage, index }) => stage === to.stage && index === to.index,
    );
    if (from.stage > 0) {
      const { placed, acked } = this.#job.rulesOf(from, true);
      return { name: this.#job.nameOf(from), placed: placed[port], acked: acked[port] };
    }
    const side = this.#job.sources[from.index];
    const name = side?.name ?? this.#job.nameOf(from);
    return { name, placed: side?.placed?.[port] ?? null, acked: side?.acked[port] ?? 0 };
  }

  /** The counts that the control log kept are those of the last batch. */
  #checkFinalCounts(task: TaskRef, rules: TaskRules, deadLetters: DeadLetterCheck): void {
    const { counts } = rules;
    if (counts === null) return;
    const done = this.#job.record.tasks.get(taskKey(task.stage, task.index))?.done ?? null;
    for (const name of ['in', 'out', 'filtered', 'dead'] as const) {
      if (done === null) break;
      this.#findings.expect('counts', done[name] === counts[name], () => {
        return `${this.#job.nameOf(task)} finished with ${name} = ${done[name]}, its log says ${counts[name]}`;
      });
    }
    const written = deadLetters.count(taskWriterName(task));
    this.#findings.examined('letters', 'tasks');
    this.#findings.expect('letters', !this.#job.complete || written === counts.dead, () => {
      return `${this.#job.nameOf(task)} recorded ${counts.dead} dead letters, the file has ${written}`;
    });
  }

  /** The destination has what a task of the last stage counted. */
  #checkDelivered(task: TaskRef, rules: TaskRules, destination: OutputCheck): void {
    const writer = taskWriterName(task);
    const lines = destination.lines(writer);
    const { counts } = rules;
    this.#findings.expect(
      'sink',
      !this.#job.complete || counts === null || lines === counts.out,
      () => {
        return `${this.#job.nameOf(task)} counted ${counts?.out} outputs, but the sink has ${lines} lines from it`;
      },
    );
    if (this.#job.lastCommit(task.stage) !== 'log') return;
    const [acked] = rules.acked;
    this.#findings.expect('sink', this.#job.atWork || acked <= destination.lastSeq(writer), () => {
      return `${this.#job.nameOf(task)} had ${acked} appends acknowledged, but the sink has ${destination.lastSeq(writer)}`;
    });
  }
}
