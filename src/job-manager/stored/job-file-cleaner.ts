/**
 * Frees the disk space of jobs. It runs on the leader.
 *
 * 1. A job's files are removed when it leaves the control log, whether the next run of its name replaced it
 *    or there were too many ended jobs.
 * 2. Files of jobs that are not in the control log were left by a leader that crashed while removing them,
 *    or by a submission that crashed. They are removed once they are old.
 * 3. Files that only a running job reads are removed when it ends, and its logs when their retention expires.
 */
import type { ControlLog } from '../../control/index.ts';
import { type Clock, type Logger, reasonOf, type Timer } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { onEnded, onForgotten } from './forgotten-jobs.ts';
import { JobDisk, removeFiles } from './job-disk.ts';

const SWEEP_MS = 3_600_000;
/** How long the logs of an ended job stay at least, because a client may still be reading its results. */
const READER_GRACE_MS = 600_000;

export interface JobFileCleanerOptions {
  readonly control: ControlLog;
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly log: Logger;
}

export class JobFileCleaner {
  readonly #options: JobFileCleanerOptions;
  readonly #disk: JobDisk;
  readonly #unsubscribe: readonly (() => void)[];
  readonly #working = new Set<Promise<void>>();
  #timer: Timer | null = null;

  constructor(options: JobFileCleanerOptions) {
    this.#options = options;
    this.#disk = new JobDisk(options);
    this.#unsubscribe = [
      onForgotten(options.control, (job) => this.#attempt(() => this.#forget(job))),
      onEnded(options.control, (job) => this.#attempt(() => this.#disk.release(job))),
    ];
  }

  /** Removes leftovers and expired logs, now and then every hour. */
  begin(): void {
    this.#attempt(async () => {
      await this.#leftovers();
      await this.#disk.expire(READER_GRACE_MS);
    });
    this.#timer = this.#options.clock.timer(SWEEP_MS, () => this.begin());
  }

  close(): void {
    this.#timer?.cancel();
    for (const end of this.#unsubscribe) end();
  }

  /** Resolves when the removals that are in progress have ended. */
  async whenIdle(): Promise<void> {
    await Promise.all(this.#working);
  }

  /** Closes, and removes expired logs one last time. With `hasReaders`, other processes may still read results. */
  async finish(hasReaders = false): Promise<void> {
    this.close();
    await this.whenIdle();
    this.#attempt(() => this.#disk.expire(hasReaders ? READER_GRACE_MS : 0));
    await this.whenIdle();
  }

  /** Runs `work` in the background. A failure is only logged. */
  #attempt(work: () => Promise<void>): void {
    const working = work()
      .catch((error: unknown) => {
        this.#options.log.warn('cannot delete the files of a finished job', {
          reason: reasonOf(error),
        });
      })
      .finally(() => this.#working.delete(working));
    this.#working.add(working);
  }

  async #forget(job: string): Promise<void> {
    const { fs } = this.#options;
    await removeFiles(fs, await fs.list(`jobs/${job}/`));
  }

  /** Removes the old files of jobs that are not in the control log, which a crash has left (2). */
  async #leftovers(): Promise<void> {
    for (const { job, name } of await this.#disk.sizes()) {
      if (name === null) await this.#disk.clean(job);
    }
  }
}
