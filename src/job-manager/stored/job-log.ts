/**
 * The log that leaders write about a job, with one JSON object per line. It is the HyDFS file `jobs/<id>/log`, so
 * it outlives them and can be read on any node.
 *
 * Invariants
 *   O1  The file is created when the job is submitted, or with a later leader's first line if the accepting
 *       leader crashed before that. It is never created for a job that has been removed.
 *   O2  The lines of a job are appended in order, and waiting lines together. A job never waits for them,
 *       and the queue is bounded.
 *   O3  A line that cannot be written is reported in the node's log, and does not fail the job.
 */
import { isFault, type Logger, reasonOf } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { JobEvent } from '../../leader/index.ts';

/** The most lines of one job that are queued. Further ones are dropped. */
const WAITING_MAX = 1024;

/** The HyDFS name of the log of `job`. */
export function jobLogName(job: string): string {
  return `jobs/${job}/log`;
}

interface Waiting {
  make: boolean;
  lines: string[];
  dropped: number;
}

export interface JobLogOptions {
  readonly fs: FileSystem;
  readonly log: Logger;
  /** Whether the job is still in the control log. */
  readonly isKnown: (job: string) => boolean;
}

export class JobLog {
  readonly #fs: FileSystem;
  readonly #log: Logger;
  readonly #isKnown: (job: string) => boolean;
  readonly #waiting = new Map<string, Waiting>();
  readonly #writing = new Map<string, Promise<void>>();

  constructor({ fs, log, isKnown }: JobLogOptions) {
    this.#fs = fs;
    this.#log = log;
    this.#isKnown = isKnown;
  }

  /** Adds a line to the log of `job`. */
  note(job: string, event: JobEvent): void {
    const waiting = this.#waiting.get(job) ?? { make: false, lines: [], dropped: 0 };
    this.#waiting.set(job, waiting);
    if (event.kind === 'job-submitted') waiting.make = true;
    if (waiting.lines.length < WAITING_MAX) waiting.lines.push(JSON.stringify(event));
    else waiting.dropped += 1;
    if (this.#writing.has(job)) return;
    const writing = this.#write(job).finally(() => this.#writing.delete(job));
    this.#writing.set(job, writing);
  }

  /** Resolves when nothing waits. */
  async whenIdle(): Promise<void> {
    await Promise.all(this.#writing.values());
  }

  async #write(job: string): Promise<void> {
    for (;;) {
      const waiting = this.#waiting.get(job);
      if (waiting === undefined) return;
      this.#waiting.delete(job);
      const { lines, dropped } = waiting;
      try {
        if (waiting.make) await this.#make(job);
        await this.#append(job, Buffer.from(`${lines.join('\n')}\n`));
        if (dropped > 0) this.#log.warn('lines of a job log were dropped', { job, dropped });
      } catch (error) {
        if (isFault(error, 'FILE_MISSING')) continue; // the job has been forgotten (O1)
        this.#log.warn('cannot write to a job log', { job, reason: reasonOf(error) });
      }
    }
  }

  /** Appends to the job's log, creating it if it is missing and the job is still known (O1). */
  async #append(job: string, lines: Uint8Array): Promise<void> {
    const name = jobLogName(job);
    try {
      await this.#fs.append(name, lines);
    } catch (error) {
      if (!isFault(error, 'FILE_MISSING') || !this.#isKnown(job)) throw error;
      await this.#make(job);
      await this.#fs.append(name, lines);
    }
  }

  async #make(job: string): Promise<void> {
    await this.#fs.create(jobLogName(job)).catch((error: unknown) => {
      if (!isFault(error, 'FILE_EXISTS')) throw error;
    });
  }
}
