/**
 * Decides when the last line of a followed file counts although it has no line end, as in many
 * exports.
 *
 * E1  The file must be finished: no process has it open for writing, and either it has not changed
 *     for `QUIET_MS` or the job is stopping. A buffered writer may pause in the middle of a line
 *     for hours, so time alone proves nothing. Where the writers cannot be listed, no file is finished.
 * E2  If the line grows all the same, all of it becomes a dead letter (`broken-lines.ts`).
 * E3  The live file of a single text log is never finished before the job stops. A script may open
 *     it once for each half of a line. Where E1 would count its line, the job warns instead.
 * E4  A line that does not count when the job stops becomes a dead letter.
 * E5  A row of totals waits like a line without an end. If it stays the last, it becomes a dead letter.
 */
import {
  type Clock,
  Fault,
  type OpenFiles,
  system,
  type Warning,
  warning,
} from '../../core/index.ts';
import type { JobWarning, SourceSpec } from '../../job/index.ts';
import type { LogCut, LogGeneration } from './log-generation.ts';

const QUIET_MS = 10_000;
/** One list of open files serves all logs of a source for this long. */
const LIST_MS = 1000;

/** A job file reads these as lines too. */
const DATA_FILE = /\.(?:csv|tsv|json|jsonl|ndjson)$/i;

/** Whether the records of a source are plain lines, and not rows of CSV or JSON. */
export function isTextLog({ file, format, readAs, isLog }: SourceSpec): boolean {
  return isLog === true || (format === 'lines' && readAs === undefined && !DATA_FILE.test(file));
}

/** Finds writers for all logs of a source. */
export class Writers {
  readonly #clock: Clock;
  #listed: { readonly files: OpenFiles | null; readonly at: number } | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether any process has `file` open for writing; null if the system cannot tell. */
  async have(file: LogGeneration): Promise<boolean | null> {
    const at = this.#clock.wall();
    // The list must be recent, and clearly newer than the file's last change.
    const oldest = Math.max(at - LIST_MS, file.place.identity.modifiedMs + LIST_MS);
    if (this.#listed === null || this.#listed.at < oldest) {
      this.#listed = { files: await system().openFiles(), at };
    }
    return this.#listed.files?.hasWriter(file.descriptor) ?? null;
  }
}

export interface LastLineOptions {
  readonly path: string;
  readonly clock: Clock;
  /** Whether `file` is the live file of a single text log (E3). */
  readonly awaitsLineEnd: (file: LogGeneration) => Promise<boolean>;
  readonly writers?: Writers | undefined;
  readonly warn?: (warning: JobWarning) => Promise<void>;
}

/** A file that ends in an incomplete line. */
interface Pending {
  readonly inode: number;
  readonly size: number;
  /** When to look for writers, by `Clock.now`. */
  dueAt: number;
  /** When to consider the warning of E3, once the file is quiet. */
  warnAt: number;
  /** `incomplete`: it has been tried, and makes no record yet. `settled`: nothing more is to be done with it. */
  state: 'untried' | 'incomplete' | 'settled';
}

export class LastLine {
  readonly #options: LastLineOptions;
  readonly #writers: Writers;
  #pending: Pending | null = null;
  #isStopping = false;
  #wasPostponed = false;
  /** The last read left an incomplete line, which would be considered if the job stopped now. */
  isWaiting = false;

  constructor(options: LastLineOptions) {
    this.#options = options;
    this.#writers = options.writers ?? new Writers(options.clock);
  }

  stop(): void {
    this.#isStopping = true;
  }

  /** Call it after each read of the log. */
  settle(): void {
    this.isWaiting = this.#wasPostponed;
    this.#wasPostponed = false;
  }

  /**
   * The last line of `file`, which has no further complete one; null unless the file is finished
   * (E1).
   */
  async take(file: LogGeneration, first: number, most: number): Promise<LogCut | null> {
    if (!file.hasUnfinished) return null;
    const pending = this.#pendingOf(file);
    if (pending.state !== 'untried') return this.#postpone(file, pending);
    const now = this.#options.clock.now();
    const isQuiet = now >= pending.dueAt;
    const awaitsLineEnd = isQuiet && (await this.#options.awaitsLineEnd(file));
    if (awaitsLineEnd && !this.#isStopping) await this.#warnOfWait(file, pending, now);
    const isDue = this.#isStopping || (isQuiet && !awaitsLineEnd);
    if (isDue) {
      const hasWriter = await this.#writers.have(file);
      if (hasWriter === false) return this.#cut(file, pending, first, most);
      pending.dueAt = now + QUIET_MS;
      if (hasWriter === null && !this.#isStopping)
        await this.#warn(warning('WRITERS_UNKNOWN', { path: this.#options.path }));
    }
    if (isDue) return this.#postpone(file, pending);
    this.#wasPostponed = true;
    return null;
  }

  /** Leaves the line for a later read, or rejects it if there will be none (E4). */
  async #postpone(file: LogGeneration, pending: Pending): Promise<LogCut | null> {
    if (pending.state === 'settled') return null;
    if (!this.#isStopping) {
      this.#wasPostponed = true;
      return null;
    }
    pending.state = 'settled';
    return file.takeUnendedLine();
  }

  #pendingOf(file: LogGeneration): Pending {
    const { inode, size, modifiedMs } = file.place.identity;
    if (this.#pending?.inode === inode && this.#pending.size === size) return this.#pending;
    const { clock } = this.#options;
    const quietMs = Math.max(0, clock.wall() - modifiedMs); // another machine's clock may be ahead
    const dueAt = clock.now() + QUIET_MS - quietMs;
    this.#pending = { inode, size, dueAt, warnAt: dueAt, state: 'untried' };
    return this.#pending;
  }

  async #cut(
    file: LogGeneration,
    pending: Pending,
    first: number,
    most: number,
  ): Promise<LogCut | null> {
    try {
      const cut = await file.takeLastLine(pending.size, first, most);
      if (cut !== null) return cut;
      pending.state = file.hasJsonValues ? 'incomplete' : 'settled'; // otherwise it is a header
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      pending.state = 'incomplete'; // such as an open quote, which a later write may close
      const { path } = this.#options;
      await this.#warn(warning('LAST_LINE_INCOMPLETE', { path, reason: error.message }));
    }
    return this.#postpone(file, pending);
  }

  async #warnOfWait(file: LogGeneration, pending: Pending, now: number): Promise<void> {
    if (now < pending.warnAt) return;
    pending.warnAt = now + QUIET_MS;
    const hasWriter = await this.#writers.have(file);
    if (hasWriter === true) return;
    pending.warnAt = Number.POSITIVE_INFINITY;
    const code = hasWriter === null ? 'WRITERS_UNKNOWN' : 'LAST_LINE_WAITS';
    await this.#warn(warning(code, { path: this.#options.path }), 'waiting line');
  }

  async #warn(message: Warning, subject = 'last line'): Promise<void> {
    const { path, warn } = this.#options;
    await warn?.({ topic: `${subject} of ${path}`, message });
  }
}
