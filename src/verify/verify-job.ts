/**
 * `rainstorm verify`: reads each log of a job once, and passes its entries to the checks.
 *
 * 1. The checks do not trust the engine. Each is a rule about log entries, and reports an entry that breaks it.
 * 2. One violation fails one check. If something is missing, the checks that depend on it are skipped.
 * 3. Memory grows only with the number of batches of the last stage (24 bytes each) and of dead letters.
 * 4. A running job is checked as it was at one moment (see `cut.ts`).
 */

import { destinationFileName, isExternal } from '../connectors/index.ts';
import { type JobRecord, taskKey } from '../control/index.ts';
import { isFault } from '../core/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import {
  allSinksOf,
  deadLettersFileName,
  formerWriter,
  isLastStage,
  isStateful,
  type JobPlan,
  type JobSink,
  logFormat,
  predecessorOf,
  type RetryEntry,
  readRetries,
  retriesFileName,
  sinkAt,
  sourceReaders,
  stageOf,
  type TaskRef,
  tasksOf,
  taskWriterName,
  walFileName,
  writersOf,
  writtenBy,
} from '../job/index.ts';
import { endedAtSavepoint } from '../leader/index.ts';
import { CheckedJob } from './checked-job.ts';
import { type CutFile, cutFile } from './cut.ts';
import { DeadLetterCheck } from './dead-letter-check.ts';
import type { Findings } from './findings.ts';
import { Groups } from './groups.ts';
import { checkLocalCopies } from './local-copy.ts';
import { LogComparison } from './log-comparison.ts';
import { OutputCheck } from './output-check.ts';
import { PartitionCheck } from './partition-check.ts';
import { sourceLines } from './source-lines.ts';
import { SourceLog } from './source-log.ts';
import { summaryOf } from './summary.ts';
import { beforeFirstLog, TaskLog } from './task-log.ts';
import type { Verdict } from './verdict.ts';

export interface VerifyOptions {
  readonly record: JobRecord;
  readonly fs: FileSystem;
  /** How many records the job has dropped as late, which only the leader counts. */
  readonly late?: number | undefined;
}

/** A running job may trim a log while it is read; then everything is read again. */
const ATTEMPTS_MAX = 5;

/**
 * Proves or refutes what a job promises, from its logs.
 * @throws JOB_SPEC_INVALID; faults of the disk. Damage is no fault: it refutes `intact`.
 */
export async function verifyJob(options: VerifyOptions): Promise<Verdict> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await new Verification(options).run();
    } catch (error) {
      if (!isFault(error, 'FILE_TRIMMED') || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

class Verification {
  readonly #job: CheckedJob;
  readonly #fs: FileSystem;
  readonly #plan: JobPlan;
  readonly #findings: Findings;
  readonly #late: number;
  /** By stage, of aggregates with several tasks. */
  readonly #groups = new Map<number, Groups>();

  constructor({ record, fs, late = 0 }: VerifyOptions) {
    this.#late = late;
    this.#job = new CheckedJob(record);
    this.#fs = fs;
    this.#plan = this.#job.plan;
    this.#findings = this.#job.findings;
  }

  async run(): Promise<Verdict> {
    const plan = this.#plan;
    const findings = this.#findings;
    const deadLetters = new DeadLetterCheck(findings, deadLettersFileName(plan.id), this.#newestOf);
    const lettersFile = await cutFile(this.#fs, deadLettersFileName(plan.id));
    const sinks = allSinksOf(plan);
    const writers = sinks.flatMap(writersOf);
    const files = await Promise.all(
      writers.map((sink) => cutFile(this.#fs, destinationFileName(sink))),
    );
    const logs = await this.#cutLogs();
    this.#job.retries = await this.#readRetries();
    if (lettersFile !== null) await deadLetters.read(this.#fs, lettersFile);
    for (const [i, sink] of writers.entries()) {
      const file = files[i];
      const isTrimmed = sink.sink.connector !== undefined && (file?.trimmedTo ?? 0) > 0;
      const destination = this.#outputCheck(sink, deadLetters, isTrimmed);
      const { outputChecks } = this.#job;
      outputChecks.set(sink.stage, [...(outputChecks.get(sink.stage) ?? []), destination]);
      if (file === null) this.#missingOutput(sink);
      else await destination.read(this.#fs, file);
    }
    const unseen = await this.#readLogs(logs, deadLetters);
    if (findings.isRefuted('intact')) this.#skipAfterDamage();
    else {
      if (this.#job.exactlyOnce) new LogComparison(this.#job).compare(deadLetters, unseen);
      await checkLocalCopies(findings, this.#fs, sinks);
    }
    if (!this.#job.exactlyOnce) this.#skipAtLeastOnce();
    return this.#verdict(deadLetters.total);
  }

  #newestOf = (writer: string): number | null =>
    this.#job.newestAmong(writer, this.#plan.tasks) ?? null;

  #outputCheck(sink: JobSink, deadLetters: DeadLetterCheck, isTrimmed: boolean): OutputCheck {
    const former = predecessorOf(this.#plan.spec, sink.stage);
    const formerTasks = former ? tasksOf(this.#plan, former.stage) : [];
    const tasks = [...formerTasks, ...tasksOf(this.#plan, sink.stage)].filter(
      ({ index }) => writtenBy(sinkAt(this.#plan, sink.stage), index).writer === sink.writer,
    );
    return new OutputCheck({
      findings: this.#findings,
      name: destinationFileName(sink),
      format: logFormat(sink),
      commit: this.#job.lastCommit(sink.stage),
      loggingWriters: former?.hadLog ? formerTasks.map(taskWriterName) : [],
      isTrimmed,
      newest: (writer) => this.#job.newestAmong(writer, tasks),
      committed: (writer, batch) => {
        const task = tasks.find((each) => taskWriterName(each) === writer);
        if (task === undefined) return;
        this.#job
          .rulesOf(task, true)
          .take(
            formerTasks.includes(task) ? beforeFirstLog(batch, this.#plan.spec, task.stage) : batch,
          );
        const first = batch.counts.dead - batch.dead.length + 1;
        batch.dead.forEach((letter, i) => {
          deadLetters.claim(writer, first + i, letter, this.#job.complete);
        });
      },
    });
  }

  async #readRetries(): Promise<readonly RetryEntry[]> {
    const file = await cutFile(this.#fs, retriesFileName(this.#plan.id));
    if (file === null) return [];
    const entries = await readRetries(this.#fs.read(file.name, { from: 0, to: file.length }));
    return entries.slice(0, this.#job.record.retries); // later entries have not taken effect
  }

  /** The logs of all tasks, last stage first. */
  async #cutLogs(): Promise<{ task: TaskRef; file: CutFile }[]> {
    const logs: { task: TaskRef; file: CutFile }[] = [];
    for (const task of [...this.#plan.tasks].reverse()) {
      if (!this.#hasLog(task)) continue;
      const file = await cutFile(this.#fs, walFileName(task));
      if (file !== null) logs.push({ task, file });
      else this.#missingLog(task);
    }
    return logs;
  }

  #hasLog({ stage }: TaskRef): boolean {
    if (stage === 0) return true;
    if (!this.#job.exactlyOnce) return false;
    return !isLastStage(this.#plan, stage) || this.#job.lastCommit(stage) === 'log';
  }

  #missingLog(task: TaskRef): void {
    if (task.stage === 0 && this.#plan.spec.sources[task.index].isRemoved) return; // it may never have run
    const name = walFileName(task);
    this.#findings.expect('intact', !this.#job.complete, () => `the log ${name} is missing`);
    if (!this.#job.complete) this.#findings.note('intact', `${name} has not been created yet`);
  }

  #missingOutput(sink: JobSink): void {
    const name = destinationFileName(sink);
    this.#findings.expect('intact', !this.#job.complete, () => `the sink ${name} is missing`);
  }

  /** Reads all logs, and returns the writers whose logs are incomplete. */
  async #readLogs(
    logs: readonly { task: TaskRef; file: CutFile }[],
    deadLetters: DeadLetterCheck,
  ): Promise<Set<string>> {
    const unseen = new Set<string>();
    for (const { task, file } of logs) {
      if (task.stage === 0) await this.#readSource(task, file);
      else if (await this.#readTask(task, file, deadLetters)) unseen.add(taskWriterName(task));
    }
    return unseen;
  }

  /** Returns whether entries are missing from the log. */
  async #readTask(task: TaskRef, file: CutFile, deadLetters: DeadLetterCheck): Promise<boolean> {
    const writer = taskWriterName(task);
    const { spec } = this.#plan;
    const sinkStage = formerWriter(spec, task.stage)?.successor ?? task.stage;
    const destination = this.#job.outputCheckOf({ ...task, stage: sinkStage });
    const partitioning = isLastStage(this.#plan, task.stage)
      ? null
      : new PartitionCheck(this.#findings, this.#plan, task);
    const log = new TaskLog({
      findings: this.#findings,
      file,
      rules: this.#job.rulesOf(task, file.trimmedTo === 0),
      output: destination ? logFormat(sinkAt(this.#plan, sinkStage)) : null,
      edited: { spec, stage: task.stage },
      newest: this.#job.newest(task),
      recorded: (record, firstLetter, toFile) => {
        this.#groupsOf(task.stage)?.take(task.index, record);
        if (!toFile) partitioning?.take(record);
        record.dead.forEach((letter, i) => {
          deadLetters.claim(writer, firstLetter + i, letter, this.#job.complete);
        });
        if (!toFile) return;
        for (const { firstSeq, block } of record.outputs) {
          destination?.claim(writer, firstSeq, block, this.#job.complete);
        }
      },
    });
    await log.read(this.#fs);
    return log.incomplete;
  }

  #groupsOf(stage: number): Groups | null {
    if (!isStateful(this.#plan, stage) || stageOf(this.#plan, stage).tasks === 1) return null;
    const known = this.#groups.get(stage) ?? new Groups(this.#findings, this.#plan.spec, stage);
    this.#groups.set(stage, known);
    return known;
  }

  async #readSource(task: TaskRef, file: CutFile): Promise<void> {
    const source = this.#plan.spec.sources[task.index];
    const log = new SourceLog({
      findings: this.#findings,
      file,
      newest: this.#job.newest(task),
      isOneFile: !source.follow && source.pattern !== true && !isExternal(source) && !source.reload,
      // A removed source was declared by one stage.
      consumerStages: (index = task.index) =>
        Math.max(1, sourceReaders(this.#plan.spec.stages, index).length),
    });
    await log.read(this.#fs);
    const name = `source ${source.file}`;
    const state = log.last;
    if (state === null) return;
    if (source.isRemoved) {
      this.#findings.note(
        'counts',
        `${name} has been removed, so its lines were not counted again`,
      );
      const placed = log.isWriteAhead ? state.position.placed : null;
      this.#job.sources[task.index] = { name, placed, acked: log.acked };
      return;
    }
    const recount = await sourceLines({
      plan: this.#plan,
      fs: this.#fs,
      state,
      sourceIndex: task.index,
    });
    const { acked } = log;
    const sent = log.isWriteAhead && !this.#job.complete ? state.position.placed : null;
    if (typeof recount === 'string') {
      this.#findings.note('counts', `${name}: ${recount}, so its lines were not counted again`);
      this.#job.sources[task.index] = { name, placed: sent ?? state.stopAt?.placed ?? null, acked };
      return;
    }
    this.#findings.examined('counts', 'source lines', recount.lines);
    this.#countedLines(task, name, recount.lines);
    this.#job.sources[task.index] = { name, placed: sent ?? recount.placed, acked };
  }

  #countedLines(task: TaskRef, name: string, lines: number): void {
    const done = this.#job.record.tasks.get(taskKey(task.stage, task.index))?.done?.in;
    this.#findings.expect('counts', done === undefined || done === lines, () => {
      return `${name} has ${lines} lines, ${done} were read`;
    });
  }

  #skipAfterDamage(): void {
    const reason = 'not fully checked, because a log is corrupt';
    for (const id of [
      'inputs',
      'outputs',
      'sink',
      'groups',
      'counts',
      'letters',
      'copy',
    ] as const) {
      this.#findings.skip(id, reason);
    }
  }

  #skipAtLeastOnce(): void {
    const reason = 'the job is at-least-once: its stages keep no log to compare with';
    for (const id of ['outputs', 'letters'] as const) this.#findings.skip(id, reason);
    this.#findings.skip('inputs', 'the job is at-least-once: an input may be processed again');
    for (const { index } of this.#plan.stages) this.#groupsOf(index)?.takePlan();
    this.#findings.note('sink', 'at-least-once: only the sequence numbers of appends were checked');
    this.#findings.note('counts', 'at-least-once: only the lines of the sources were counted');
  }

  #verdict(letters: number): Verdict {
    const { job, name, state, retried } = this.#job.record;
    const checks = this.#findings.checks();
    const facts = {
      job,
      name,
      state,
      exactlyOnce: this.#job.exactlyOnce,
      complete: this.#job.complete,
      ...(endedAtSavepoint(this.#job.record) && { endedAtSavepoint: true as const }),
      failed: Math.max(0, letters - retried),
      late: this.#late,
    };
    const [intact] = checks;
    const proved =
      intact.outcome === 'proved' && checks.every(({ outcome }) => outcome !== 'refuted');
    return { ...facts, proved, checks, summary: summaryOf({ ...facts, checks }) };
  }
}
