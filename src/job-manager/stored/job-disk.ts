/**
 * The files that jobs keep in HyDFS, and which of them can be removed.
 *
 * Invariants
 *   D1  A job that is live, or has failed and can resume, keeps all of its files. So does an ended one
 *       until its results are complete in their sink.
 *   D2  What a later run needs stays while the job is in the control log: its record, the markers, the
 *       earlier contents of its output, its table with `keep: last`, its dead letters, its log, and the
 *       list of inputs that were read if the next run is to read others, and the state that it continues.
 *   D3  A job is marked as cleaned before its logs are removed, so that this is never mistaken for corruption.
 *   D4  Results that exist nowhere else are kept: those of a cluster job that writes to stdout.
 *   D5  By default, logs expire only if their job ended after expiry began in this file system.
 *   D6  A retry needs the logs, so they expire despite open dead letters only if the user has set a retention.
 */

import type { JobSize } from '../../api/index.ts';
import { tableOf } from '../../connectors/index.ts';
import { type ControlLog, isLive, type JobRecord } from '../../control/index.ts';
import { type Clock, fault, isFault } from '../../core/index.ts';
import { type FileInfo, type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  acknowledgementFileName,
  cleanedFileName,
  countLetters,
  deadLettersFileName,
  decodeJobSpec,
  deliveryFileName,
  earlierFileName,
  earlierInputFileName,
  earlierLettersFileName,
  earlierRowsFileName,
  earlierStateFileName,
  earlierTableFileName,
  exportedFileName,
  inputLogFileName,
  inputsFileName,
  isPipe,
  isStateful,
  isUpsert,
  type JobPlan,
  jobOfFile,
  keepsState,
  knownKeysFileName,
  leftFileName,
  letterFileNames,
  movedStatesFileName,
  outputFileName,
  planJob,
  readsNewFiles,
  replacedFileName,
  replayFileName,
  seenFileName,
  sinksOf,
  statesFileName,
  WRITTEN,
  walFileName,
  warningsFileName,
  writersOf,
} from '../../job/index.ts';
import { removePackage } from '../../job-compiler/index.ts';
import { AFTER_RUN } from '../../operator/index.ts';
import { isMadeFromOutput } from '../../output-files/index.ts';
import { expiryStart } from '../../upgrade/job-manager/log-expiry.ts';
import { readAcknowledgement } from '../../worker/index.ts';
import { jobLogName } from './job-log.ts';

/** Files without a job are removed only at this age, because their job may still be being submitted. */
const LEFTOVER_MS = 3_600_000;
/** Files that are removed concurrently, so that they share directory syncs. */
const REMOVALS_MAX = 16;

export interface JobDiskOptions {
  readonly control: ControlLog;
  readonly fs: FileSystem;
  readonly clock: Clock;
}

export class JobDisk {
  readonly #options: JobDiskOptions;

  constructor(options: JobDiskOptions) {
    this.#options = options;
  }

  /** The files of each job in the order of their ids, including leftovers of jobs that are not in the control log. */
  async sizes(): Promise<readonly JobSize[]> {
    const { control, fs } = this.#options;
    const files = new Map<string, FileInfo[]>();
    for (const file of await fs.statAll('jobs/')) {
      const job = jobOfFile(file.name);
      if (job !== null) files.set(job, [...(files.get(job) ?? []), file]);
    }
    const sizes: JobSize[] = [];
    for (const [job, all] of files) {
      const record = control.state.jobs.get(job);
      const spare = this.#spare(record, all);
      const queues = [deadLettersFileName(job), earlierLettersFileName(job)];
      const hasLetters = all.some(({ name, length }) => queues.includes(name) && length > 0);
      const size = { job, name: record?.name ?? null, bytes: bytesOf(all), spare: bytesOf(spare) };
      const hasWarnings = all.some(({ name }) => name === warningsFileName(job));
      sizes.push({
        ...size,
        ...(hasLetters && { hasLetters }),
        ...(hasWarnings && { hasWarnings }),
      });
    }
    return sizes.sort((a, b) => (a.job < b.job ? -1 : 1));
  }

  /**
   * Removes what an ended job does not need any more, or all that is left of a forgotten one; gives the bytes.
   * @throws JOB_NOT_ENDED, JOB_NOT_EXPORTED (D1)
   */
  async clean(job: string): Promise<number> {
    const { control, fs } = this.#options;
    const record = (await control.read()).jobs.get(job);
    const files = await fs.statAll(`jobs/${job}/`);
    const problem = record === undefined ? null : obstacleToCleaning(record, files);
    if (problem !== null) throw problem;
    const spare = this.#spare(record, files);
    if (record !== undefined) await this.#prepare(record);
    await removeFiles(
      fs,
      spare.map(({ name }) => name),
    );
    return bytesOf(spare);
  }

  /** Whether the logs of `job` were removed. */
  async isCleaned(job: string): Promise<boolean> {
    return (await lengthOf(this.#options.fs, cleanedFileName(job))) !== null;
  }

  /** Removes what only a running job reads: its scripts, and the inputs and states of its aggregates. */
  async release(job: string): Promise<void> {
    const { control, fs } = this.#options;
    const record = control.state.jobs.get(job);
    const plan = record === undefined ? null : readablePlan(record);
    if (record === undefined || plan === null || !hasEnded(record)) return;
    const isOver = (): boolean => {
      const now = control.state.jobs.get(job);
      return now !== undefined && hasEnded(now); // a retry of dead letters may reopen it meanwhile
    };
    const states = plan.tasks
      .filter(({ stage }) => stage > 0 && isStateful(plan, stage))
      .flatMap((task) => [replayFileName(task), statesFileName(task), movedStatesFileName(task)]);
    if (!keepsState(plan.spec)) await removeFiles(fs, states, isOver);
    // If a script has code after `run()`, a node may still have to run that, so it stays as long as the logs.
    const hasCodeAfterRun = [...record.tasks.values()].some(
      ({ done }) => (done?.[AFTER_RUN] ?? 0) > 0,
    );
    if (plan.spec.names === 'hydfs' && !hasCodeAfterRun && isOver()) await removePackage(fs, job);
  }

  /** Cleans the jobs whose retention has expired, and that ended at least `ageMsMin` ago. */
  async expire(ageMsMin: number): Promise<void> {
    const { control, fs, clock } = this.#options;
    const records = [...control.state.jobs.values()].filter(hasEnded);
    if (records.length === 0) return;
    const start = await expiryStart(fs);
    for (const record of records) {
      const age = clock.wall() - (record.endedAt ?? Number.POSITIVE_INFINITY);
      const plan = age < ageMsMin ? null : readablePlan(record);
      if (plan === null) continue;
      const hasDefaultRetention = plan.spec.retentionMs === WRITTEN.job.retentionMs;
      if (hasDefaultRetention && (record.endedAt ?? 0) < start) continue; // (D5)
      if (age < plan.spec.retentionMs || (await this.isCleaned(record.job))) continue;
      if (hasDefaultRetention && (await countLetters(fs, record.job)).own > 0) continue; // (D6)
      // The next run acknowledges the positions in its logs.
      const isOwed = (await readAcknowledgement(fs, record.job))?.kind === 'due';
      if (
        isOwed &&
        record.state === 'finished' &&
        !sinksOf(plan).some(({ sink }) => isPipe(sink.file))
      )
        continue;
      await this.clean(record.job).catch((error: unknown) => {
        if (!isFault(error, 'JOB_NOT_EXPORTED')) throw error; // the next run completes its results
      });
    }
  }

  /** Selects the files of a job that can be removed. `record` is undefined if the job is not in the control log. */
  #spare(record: JobRecord | undefined, files: readonly FileInfo[]): readonly FileInfo[] {
    if (record === undefined) {
      const isOld = ({ createdAt, damaged }: FileInfo): boolean =>
        damaged === undefined && this.#options.clock.wall() - createdAt >= LEFTOVER_MS;
      return files.every(isOld) ? files : [];
    }
    if (obstacleToCleaning(record, files) !== null) return [];
    const needed = neededFiles(planOf(record));
    return files.filter(({ name }) => !needed.has(name));
  }

  /** Marks the job as cleaned (D3), and compacts each keyed output log into a table for the next run (D2). */
  async #prepare(record: JobRecord): Promise<void> {
    const { fs } = this.#options;
    const plan = planOf(record);
    await createFile(fs, cleanedFileName(plan.id));
    if (record.state === 'cancelled') return;
    for (const output of sinksOf(plan)) {
      const hasOutput = (await lengthOf(fs, outputFileName(output))) !== null;
      if (!isUpsert(output.sink) || !hasOutput || output.sink.connector) continue;
      const table = await tableOf(fs, output);
      const name = earlierTableFileName(output);
      await createFile(fs, name);
      // This appends, so a crash here leaves an equivalent log of changes.
      for (const piece of table.pieces({ keyed: true })) await fs.append(name, piece);
    }
  }
}

/** The error that says why the job must keep all of its `files` (D1), or null if it can be cleaned. */
export function obstacleToCleaning(record: JobRecord, files: readonly FileInfo[]): Error | null {
  const { name, state } = record;
  const job = record.job.slice(0, 8);
  if (!hasEnded(record)) return fault('JOB_NOT_ENDED', { name, job, state });
  const plan = readablePlan(record);
  if (plan === null) return fault('JOB_NOT_EXPORTED', { name, job }); // only a newer release can read it
  const isComplete =
    state === 'cancelled' ||
    sinksOf(plan)
      .filter(isMadeFromOutput)
      .every((output) => files.some((file) => file.name === exportedFileName(output)));
  return isComplete ? null : fault('JOB_NOT_EXPORTED', { name, job });
}

/** The files that stay: those that a later run needs (D2), and results stored nowhere else (D4). */
function neededFiles(plan: JobPlan): ReadonlySet<string> {
  const { id, spec } = plan;
  const names = [
    cleanedFileName(id),
    acknowledgementFileName(id),
    ...letterFileNames(id),
    earlierStateFileName(id),
    earlierInputFileName(id),
    seenFileName(id),
    knownKeysFileName(id),
    leftFileName(id),
    jobLogName(id),
    warningsFileName(id),
  ];
  if (readsNewFiles(spec)) names.push(...filesOfSources(plan));
  for (const task of keepsState(spec) ? plan.tasks : [])
    names.push(walFileName(task), statesFileName(task));
  if (spec.continuesVariables) names.push(...plan.tasks.map(inputLogFileName));
  for (const output of sinksOf(plan)) {
    const kept = [earlierFileName, earlierTableFileName, exportedFileName, replacedFileName];
    names.push(...kept.map((nameOf) => nameOf(output)), earlierRowsFileName(output));
    if (output.sink.connector !== undefined) names.push(...writersOf(output).map(deliveryFileName));
    else if (!isMadeFromOutput(output) && spec.names !== 'local')
      names.push(outputFileName(output));
  }
  return new Set(names);
}

/** The files that record which inputs were read, and how far. */
function filesOfSources({ id, spec, tasks }: JobPlan): readonly string[] {
  const logs = tasks.filter(({ stage }) => stage === 0).map(walFileName);
  return [...logs, ...spec.sources.map((_, i) => inputsFileName(id, i))];
}

/** Whether the job is over. A failed job is not, because it can resume. */
export function hasEnded({ state }: Pick<JobRecord, 'state'>): boolean {
  return !isLive(state) && state !== 'failed';
}

/** The plan of a job, or null if only a newer release can decode its spec. */
export function readablePlan(record: JobRecord): JobPlan | null {
  try {
    return planOf(record);
  } catch (error) {
    if (isFault(error, 'JOB_SPEC_INVALID')) return null;
    throw error;
  }
}

function planOf({ job, spec }: JobRecord): JobPlan {
  return planJob(job, decodeJobSpec(spec));
}

function bytesOf(files: readonly FileInfo[]): number {
  return files.reduce((sum, { length, trimmedTo }) => sum + length - trimmedTo, 0);
}

async function createFile(fs: FileSystem, name: string): Promise<void> {
  await fs.create(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
}

/** Removes files in no particular order, for as long as `isWanted` holds. */
export async function removeFiles(
  fs: FileSystem,
  names: readonly string[],
  isWanted = (): boolean => true,
): Promise<void> {
  for (let start = 0; start < names.length && isWanted(); start += REMOVALS_MAX) {
    const group = names.slice(start, start + REMOVALS_MAX);
    await Promise.all(group.map((name) => removeFile(fs, name)));
  }
}

/** Removes a file that may be removed concurrently. */
export async function removeFile(fs: FileSystem, name: string): Promise<void> {
  await fs.remove(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  });
}
