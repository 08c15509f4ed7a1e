/**
 * Retries the dead letters of a job, after its script was fixed.
 *
 * The letters go to the tasks at which they died, as one more producer of them; `job/retries.ts` says what that
 * means there. This part decides it, with the job at rest:
 *
 *   entry in `retries` -> marker of complete results removed -> `job-reopen` in the control log
 *
 * Invariants
 *   N1  A retry takes effect by the control log only. A leader that dies before that leaves an entry, which is the next
 *       one to take effect, before anything else is done with the job (`complete`).
 *   N2  A letter that is in an entry is not taken in by another one: the same request again adds nothing.
 *   N3  A running job pauses for it and continues; `watch` does not show the pause.
 *   N4  Where an operator has answered the end of its input, as with totals, another answer would stand beside
 *       the first one. There, and where its state comes from the source, nothing is written and the caller
 *       has to start a new run.
 *   N5  The destination is as the job has left it, or nothing is done.
 *   N6  No other request starts or moves the job's tasks while a retry is being decided (`betweenRetries`).
 */

import type { OpenLetters } from '../../api/index.ts';
import type { ControlLog, JobRecord } from '../../control/index.ts';
import { failpoint, fault, isFault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  addToRanges,
  cleanedFileName,
  type DeadLetterLine,
  deadLettersFileName,
  decodeJobSpec,
  exportedFileName,
  isRejected,
  isRetried,
  isUpsert,
  type JobPlan,
  makeRetry,
  type NumberedLetter,
  planJob,
  type RetryEntry,
  readDeadLetters,
  readRetries,
  rejectingSink,
  retriesFileName,
  sinksOf,
} from '../../job/index.ts';
import { isResting, type Leader } from '../../leader/index.ts';
import { modifiedOutput } from '../results/own-output.ts';
import { hasEnded, removeFile } from '../stored/job-disk.ts';
import { hasWholeStream, reasonToRerun, refusedRetry } from './rerun.ts';
import { resendRejected } from './resend-rejected.ts';

/** Of the letters that are open, so many ranges are named. */
const RANGES_SHOWN = 5;

export interface LetterRetryOptions {
  readonly leader: Leader;
  readonly control: ControlLog;
  readonly fs: FileSystem;
}

export interface RetryWish {
  readonly job: string;
  /** numbers of `dlq ls`; null: all; none: what was begun goes on */
  readonly letters: readonly number[] | null;
  /**
   * Whether the job can continue with the command's code. A paused job resumes with the edited files even if the retry
   * is refused, so a running job is asked before it pauses, and again afterwards.
   */
  readonly mayContinue?: () => Promise<boolean>;
  /** called before anything of the job is changed */
  readonly prepare?: () => Promise<void>;
}

/** What came of a wish. */
export type Retried =
  /** `letters`: how many are taken in; `atWork`: the job was at work, and goes on */
  | { readonly kind: 'taken'; readonly letters: number; readonly atWork: boolean }
  | { readonly kind: 'nothing'; readonly open: OpenLetters }
  /** `mayContinue` has said no, and nothing was changed. */
  | { readonly kind: 'edited' }
  /** Only a new run over all inputs gives the right results (N4). */
  | { readonly kind: 'needs-new-run'; readonly reason: string };

export class LetterRetry {
  readonly #options: LetterRetryOptions;
  /** By job, the end of its newest request (N6). */
  readonly #turns = new Map<string, Promise<unknown>>();

  constructor(options: LetterRetryOptions) {
    this.#options = options;
  }

  /** @throws LETTER_UNKNOWN, RETRY_LATER, RETRY_REFUSED, JOB_NAME_TAKEN */
  take(wish: RetryWish): Promise<Retried> {
    return this.betweenRetries(wish.job, () => this.#take(wish));
  }

  /** Runs `work` while no retry of `job` is being decided (N6). */
  betweenRetries<T>(job: string, work: () => Promise<T>): Promise<T> {
    const done = (this.#turns.get(job) ?? Promise.resolve()).then(work);
    const turn = Promise.allSettled([done]).then(() => {
      if (this.#turns.get(job) === turn) this.#turns.delete(job);
    });
    this.#turns.set(job, turn);
    return done;
  }

  /** Stops `job` after everything that it has read or retried has taken effect (N1, N6). */
  drain(job: string): Promise<void> {
    return this.betweenRetries(job, async () => {
      if (this.#record(job).state === 'suspended') await this.complete(job);
      await this.#options.leader.stop(job, 'drain');
    });
  }

  /** How many dead letters of `job` have not been retried. */
  async countOpen(job: string): Promise<number> {
    const { fs } = this.#options;
    const name = deadLettersFileName(job);
    if ((await lengthOf(fs, name)) === null) return 0;
    const entries = await this.entries(job);
    let [number, open] = [0, 0];
    for await (const _ of readDeadLetters(fs.read(name)))
      if (!isRetried(entries, ++number)) open += 1;
    return open;
  }

  async #take(wish: RetryWish): Promise<Retried> {
    const { leader } = this.#options;
    const { job } = wish;
    if (isResting(this.#record(job).state)) return this.#takeAtRest(wish);
    const { letters, open } = await this.#chosen(wish);
    if (letters.length === 0) return { kind: 'nothing', open };
    if ((await wish.mayContinue?.()) === false) return { kind: 'edited' };
    // a running job pauses for the retry, which `watch` does not show (N3)
    const retried = await leader.whileResting(job, () => this.#takeAtRest(wish, true));
    if (retried.kind === 'taken') return { ...retried, atWork: true };
    if (retried.kind !== 'needs-new-run') return retried;
    const { name } = this.#record(job);
    throw fault('RETRY_LATER', { name, job: job.slice(0, 8), reason: retried.reason });
  }

  /** Has the last entry take effect, if it has not (N1); the job goes on then. */
  async complete(job: string): Promise<boolean> {
    const entries = await this.entries(job);
    const { retries } = this.#record(job);
    if (entries.length === retries) return false;
    await this.#reopen(job, entries);
    return true;
  }

  /** @param isFed the command that asks brings the streams that the job reads, and continues them */
  async #takeAtRest(wish: RetryWish, isFed = false): Promise<Retried> {
    const { leader } = this.#options;
    const { job, prepare } = wish;
    const { letters, of, open } = await this.#chosen(wish);
    const record = this.#record(job);
    await this.#checkKept(record);
    const begun = (await this.entries(job)).length > record.retries;
    const isUnfinished = !hasEnded(record) && (record.retries > 0 || wish.letters?.length === 0);
    if (letters.length === 0 && !begun && !isUnfinished) return { kind: 'nothing', open };
    const plan = planOf(record);
    if (!isFed && !(await hasWholeStream(this.#options.fs, plan))) {
      throw fault('RETRY_NEEDS_STREAM', { name: record.name, job: job.slice(0, 8) });
    }
    const reason = letters.length === 0 ? null : await this.#reasonToRerun(record, letters);
    if (reason !== null && !begun) return { kind: 'needs-new-run', reason };
    await this.#checkDestination(record, plan);
    if ((await wish.mayContinue?.()) === false) return { kind: 'edited' };
    await prepare?.();
    if (await this.complete(job)) return letters.length === 0 ? taken(0) : this.#take(wish);
    if (letters.length === 0) {
      await leader.resume(job);
      return taken(0);
    }
    const entry = makeRetry({
      plan,
      letters,
      of,
      epochOf: ({ stage, index }) => record.tasks.get(`${stage}/${index}`)?.epoch ?? 0,
    });
    await this.#append(job, record.retries + 1, entry);
    await this.#reopen(job, await this.entries(job));
    return taken(letters.length);
  }

  #reasonToRerun(record: JobRecord, letters: readonly NumberedLetter[]): Promise<string | null> {
    const plan = planOf(record);
    const { stages } = makeRetry({ plan, letters, of: 0, epochOf: () => 0 });
    const rescaled = [...record.slots.values()].filter(({ version }) => version > 1);
    return reasonToRerun(this.#options.fs, plan, {
      letters: letters.filter(({ letter }) => !isRejected(letter)),
      stages,
      isOver: hasEnded(record),
      rescaled: new Set(rescaled.map(({ stage }) => stage)),
    });
  }

  /** Of a cancelled job nothing goes on, nor of one whose logs are gone. */
  async #checkKept(record: JobRecord): Promise<void> {
    const { job, name, state } = record;
    if (state === 'cancelled') {
      throw fault('JOB_STATE_REFUSED', { job: name, state, wish: 'resumed' });
    }
    if ((await lengthOf(this.#options.fs, cleanedFileName(job))) === null) return;
    throw refusedRetry(planOf(record), 'its logs have been removed');
  }

  /** Refuses the retry if the sink was modified after the job ended (N5). */
  async #checkDestination(record: JobRecord, plan: JobPlan): Promise<void> {
    const { fs } = this.#options;
    const reason = hasEnded(record) ? await modifiedOutput(fs, plan) : null;
    if (reason === null) return;
    throw refusedRetry(plan, reason);
  }

  /** The letters that are wanted and were not taken in (N2), all that were not, and how many there are. */
  async #chosen({
    job,
    letters: wanted,
  }: RetryWish): Promise<{ letters: NumberedLetter[]; open: OpenLetters; of: number }> {
    const { fs } = this.#options;
    const entries = await this.entries(job);
    const plan = planOf(this.#record(job));
    const numbers = wanted === null ? null : new Set(wanted);
    const letters: NumberedLetter[] = [];
    const open: [number, number][] = [];
    let openCount = 0;
    let rejected: number | null = null;
    let number = 0;
    try {
      for await (const letter of readDeadLetters(fs.read(deadLettersFileName(job)))) {
        number += 1;
        if (isRetried(entries, number)) continue;
        if (isRejected(letter) && !canResend(plan, letter)) {
          if (numbers?.has(number) !== false) rejected ??= number;
          continue;
        }
        openCount += 1;
        if (open.length <= RANGES_SHOWN) addToRanges(open, number);
        if (numbers?.has(number) === false) continue;
        // traces are long, and only their first line is needed here
        const trace = letter.trace.slice(0, letter.trace.indexOf('\n') + 1);
        letters.push({ number, letter: { ...letter, key: '', value: '', trace } });
      }
    } catch (error) {
      if (!isFault(error, 'FILE_MISSING')) throw error;
    }
    const unknown = wanted?.find((each) => each > number);
    if (unknown !== undefined) {
      const { name } = this.#record(job);
      throw fault('LETTER_UNKNOWN', { number: unknown, name, count: number });
    }
    if (rejected !== null && (wanted !== null || letters.length === 0)) {
      throw fault('LETTER_REJECTED', { number: rejected, name: this.#record(job).name });
    }
    return { letters, open: { count: openCount, first: open.slice(0, RANGES_SHOWN) }, of: number };
  }

  /** The retries of `job`, oldest first. */
  async entries(job: string): Promise<RetryEntry[]> {
    const { fs } = this.#options;
    const name = retriesFileName(job);
    return (await lengthOf(fs, name)) === null ? [] : readRetries(fs.read(name));
  }

  /** The term fences writes of earlier leaders. */
  async #append(job: string, number: number, entry: RetryEntry): Promise<void> {
    const { fs, control } = this.#options;
    const name = retriesFileName(job);
    const writer = await fs.openWriter(name, 'retry', control.term, { create: true });
    await writer.append({ seq: number, parts: [Buffer.from(`${JSON.stringify(entry)}\n`)] });
    failpoint('retry.entry-written');
  }

  async #reopen(job: string, entries: readonly RetryEntry[]): Promise<void> {
    const { control, fs } = this.#options;
    const { term } = control;
    const retry = entries.length;
    const { letters, stages: reprocessing, resent = {} } = entries[retry - 1];
    const stages = [...new Set([...reprocessing, ...Object.keys(resent).map(Number)])];
    const plan = planOf(this.#record(job));
    for (const output of sinksOf(plan)) await removeFile(fs, exportedFileName(output));
    await resendRejected(fs, plan, { entries, term });
    const count = letters.reduce((sum, [first, last]) => sum + last - first + 1, 0);
    const outcome = await control.propose({
      kind: 'job-reopen',
      term,
      job,
      retry,
      letters: count,
      stages,
      at: 0,
    });
    failpoint('retry.decided');
    if (outcome.ok) return;
    const { name, state } = this.#record(job);
    if (outcome.why === 'name-taken') {
      throw fault('JOB_NAME_TAKEN', { name, job: outcome.of ?? name });
    }
    if (outcome.why !== 'illegal-transition') {
      throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
    }
    throw fault('JOB_STATE_REFUSED', { job: name, state, wish: 'resumed' });
  }

  #record(job: string): JobRecord {
    const record = this.#options.control.state.jobs.get(job);
    if (record === undefined) throw fault('JOB_UNKNOWN', { job });
    return record;
  }
}

/** With `keep: last`, an old result could replace a newer one. */
function canResend(plan: JobPlan, letter: DeadLetterLine): boolean {
  const output = rejectingSink(plan, letter);
  return output !== undefined && !isUpsert(output.sink);
}

function taken(letters: number): Retried {
  return { kind: 'taken', letters, atWork: false };
}

function planOf({ job, spec }: JobRecord): JobPlan {
  return planJob(job, decodeJobSpec(spec));
}
