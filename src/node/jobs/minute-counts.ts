/**
 * What each job at work has counted, a line a minute, in HyDFS as `jobs/<id>/minutes/<day>`: so that the page can show
 * a night in which nobody looked. Days are those of UTC.
 *
 * 1. A file holds a day, and the ones that are older than a week go when the next day begins.
 * 2. A line that cannot be written is told in the log of the node, and is no fault of the job.
 */
import { type Clock, isFault, type Logger, reasonOf, type Timer } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isResting, type JobView, resultCount } from '../../leader/index.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const DAYS_KEPT = 7;

/** A line of such a file; the counts are those since the job began. */
export interface MinuteLine {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** Tuples read, and results. */
  readonly in: number;
  readonly out: number;
  readonly dead: number;
  /** Bytes of the sources, read and not. */
  readonly bytes: number;
  readonly unread: number;
}

/** The HyDFS name of the counts of `job` on the day of `at`. */
export function minutesName(job: string, at: number): string {
  return `jobs/${job}/minutes/${new Date(at).toISOString().slice(0, 10)}`;
}

export interface MinuteCountsOptions {
  readonly jobs: () => readonly JobView[];
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly log: Logger;
}

export class MinuteCounts {
  readonly #options: MinuteCountsOptions;
  #timer: Timer;
  #writing: Promise<void> = Promise.resolve();

  constructor(options: MinuteCountsOptions) {
    this.#options = options;
    this.#timer = this.#next();
  }

  /** Resolves when nothing is being written any more. */
  close(): Promise<void> {
    this.#timer.cancel();
    return this.#writing;
  }

  #next(): Timer {
    return this.#options.clock.timer(MINUTE_MS, () => {
      this.#timer = this.#next();
      this.#writing = this.#writing.then(() => this.#writeAll());
    });
  }

  async #writeAll(): Promise<void> {
    const { jobs, clock, log } = this.#options;
    const at = clock.wall();
    for (const view of jobs()) {
      if (isResting(view.state)) continue;
      await this.#append(view.job, at, lineOf(view, at)).catch((error: unknown) => {
        log.warn('cannot write the per-minute statistics of a job', {
          job: view.job,
          reason: reasonOf(error),
        });
      });
    }
  }

  async #append(job: string, at: number, line: MinuteLine): Promise<void> {
    const { fs } = this.#options;
    const name = minutesName(job, at);
    const bytes = Buffer.from(`${JSON.stringify(line)}\n`);
    try {
      await fs.append(name, bytes);
    } catch (error) {
      if (!isFault(error, 'FILE_MISSING')) throw error;
      await fs.create(name);
      await fs.append(name, bytes);
      await this.#removeOld(job, at);
    }
  }

  /** 1. */
  async #removeOld(job: string, at: number): Promise<void> {
    const { fs } = this.#options;
    const oldest = minutesName(job, at - DAYS_KEPT * DAY_MS);
    const days = await fs.list(oldest.slice(0, oldest.lastIndexOf('/') + 1));
    for (const day of days) if (day < oldest) await fs.remove(day);
  }
}

function lineOf({ stages }: JobView, at: number): MinuteLine {
  const { in: taken = 0, bytes = 0, unread = 0 } = stages.at(0)?.counts ?? {};
  const dead = stages.reduce((sum, { counts }) => sum + (counts.dead ?? 0), 0);
  return { at, in: taken, out: resultCount(stages) ?? 0, dead, bytes, unread };
}
