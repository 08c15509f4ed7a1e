/**
 * Records the counts of live jobs in HyDFS as JSON lines, so that the web UI can show a period in which it was closed.
 *
 *   jobs/<id>/recent/<hour>   every 10 seconds, for the charts; the current and the previous hour are kept
 *   jobs/<id>/minutes/<day>   every minute; a week is kept
 *
 * Hours and days are in UTC. A line that cannot be written is logged, and does not affect the job.
 */
import { type Clock, isFault, type Logger, reasonOf, type Timer } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { backlogsOf, isResting, type JobView, resultCount, sumCounts } from '../../leader/index.ts';

export const HISTORY_STEP_MS = 10_000;
const STEPS_PER_MINUTE = 60_000 / HISTORY_STEP_MS;
const HOUR_MS = 3_600_000;
const WEEK_MS = 7 * 24 * HOUR_MS;

/** The counts are totals since the job began. */
export interface MinuteLine {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** Records read, and results. */
  readonly in: number;
  readonly out: number;
  readonly dead: number;
  /** Bytes of the sources, read and unread. */
  readonly bytes: number;
  readonly unread: number;
}

/** A gauge is absent if the job does not have it, or has not reported it yet. */
export interface RecentLine extends Pick<MinuteLine, 'at' | 'in' | 'out'> {
  /** Source records that have not passed every stage; an estimate. */
  readonly backlog: number;
  readonly unreadRecords?: number | undefined;
  /** How far the results of a followed job trail its sources. */
  readonly lagMs?: number | undefined;
  readonly watermarkLagMs?: number | undefined;
  readonly stateKeys?: number | undefined;
  readonly stateBytes?: number | undefined;
}

/** The file with the `MinuteLine`s of the day of `at`. */
export function minutesName(job: string, at: number): string {
  return `jobs/${job}/minutes/${new Date(at).toISOString().slice(0, 10)}`;
}

/** The file with the `RecentLine`s of the hour of `at`. */
export function recentName(job: string, at: number): string {
  return `jobs/${job}/recent/${new Date(at).toISOString().slice(0, 13)}`;
}

interface Series {
  readonly nameOf: (job: string, at: number) => string;
  readonly lineOf: (view: JobView, at: number) => object;
  readonly keptMs: number;
  /** The log level of a failed write. Only one series warns, since one warning a minute is enough. */
  readonly level: 'debug' | 'warn';
}

const minutes: Series = { nameOf: minutesName, lineOf: minuteLine, keptMs: WEEK_MS, level: 'warn' };
const recent: Series = { nameOf: recentName, lineOf: recentLine, keptMs: HOUR_MS, level: 'debug' };

export interface JobHistoryOptions {
  readonly jobs: () => readonly JobView[];
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly log: Logger;
}

export class JobHistory {
  readonly #options: JobHistoryOptions;
  #timer: Timer;
  #steps = 0;
  #writing: Promise<void> | null = null;

  constructor(options: JobHistoryOptions) {
    this.#options = options;
    this.#timer = this.#next();
  }

  /** Resolves when the last write has ended. */
  async close(): Promise<void> {
    this.#timer.cancel();
    await this.#writing;
  }

  /** Schedules the next write. It is skipped if the last one has not ended, so that writes do not pile up. */
  #next(): Timer {
    return this.#options.clock.timer(HISTORY_STEP_MS, () => {
      this.#timer = this.#next();
      this.#steps += 1;
      const due = this.#steps % STEPS_PER_MINUTE === 0 ? [recent, minutes] : [recent];
      this.#writing ??= this.#writeAll(due).finally(() => {
        this.#writing = null;
      });
    });
  }

  async #writeAll(due: readonly Series[]): Promise<void> {
    const { jobs, clock, log } = this.#options;
    const at = clock.wall();
    const live = jobs().filter(({ state }) => !isResting(state));
    const writes = live.flatMap((view) =>
      due.map((series) =>
        this.#append(series, view, at).catch((error: unknown) => {
          const fields = { job: view.job, reason: reasonOf(error) };
          log[series.level]('cannot write the history of a job', fields);
        }),
      ),
    );
    await Promise.all(writes);
  }

  async #append({ nameOf, lineOf, keptMs }: Series, view: JobView, at: number): Promise<void> {
    const { fs } = this.#options;
    const name = nameOf(view.job, at);
    const bytes = Buffer.from(`${JSON.stringify(lineOf(view, at))}\n`);
    try {
      await fs.append(name, bytes);
    } catch (error) {
      if (!isFault(error, 'FILE_MISSING')) throw error;
      // A new hour or day has begun, which is also the time to remove old files.
      await fs.create(name);
      await fs.append(name, bytes);
      await this.#removeBefore(nameOf(view.job, at - keptMs));
    }
  }

  async #removeBefore(oldest: string): Promise<void> {
    const { fs } = this.#options;
    const names = await fs.list(oldest.slice(0, oldest.lastIndexOf('/') + 1));
    for (const name of names) if (name < oldest) await fs.remove(name);
  }
}

function minuteLine({ stages }: JobView, at: number): MinuteLine {
  const { in: taken = 0, bytes = 0, unread = 0 } = stages.at(0)?.counts ?? {};
  const dead = stages.reduce((sum, { counts }) => sum + (counts.dead ?? 0), 0);
  return { at, in: taken, out: resultCount(stages) ?? 0, dead, bytes, unread };
}

export function recentLine(view: JobView, at: number): RecentLine {
  const { in: taken, out } = minuteLine(view, at);
  const { unreadRecords, stateKeys, stateBytes } = sumCounts(
    view.stages.map(({ counts }) => counts),
  );
  const backlog = Math.round(Math.max(0, ...backlogsOf(view.stages)));
  const watermarkLagMs = view.watermark?.lagMs ?? undefined;
  const { lagMs } = view;
  return {
    at,
    in: taken,
    out,
    backlog,
    unreadRecords,
    lagMs,
    watermarkLagMs,
    stateKeys,
    stateBytes,
  };
}
