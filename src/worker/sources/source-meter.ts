/** What a source task reports about its work: how much it has read, and how much is left. */
import { addMissing, countsFrom, noCounts, type TableCounts, type TaskCounts } from '../counts.ts';
import { unackedCounts } from '../tasks/sent-counts.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { TimeSpent } from '../tasks/time-spent.ts';
import type { SourceSide } from './source-side.ts';

/** The least time between two questions to the source about its backlog. */
const LOOK_MS = 1000;

interface ReadSoFar {
  readonly records: number;
  readonly bytes: number;
  /** For each field that the job names, how many records lacked it. */
  readonly missing: readonly number[];
  /** The records of the other tables that this task reads over the same connection. */
  readonly tables?: TableCounts;
}

export class SourceMeter {
  readonly time: TimeSpent;
  readonly #context: TaskContext;
  #warnings = 0;
  #lost = 0;
  /** A copy of the progress, because `counts` is still called after the source has been closed. */
  #read: ReadSoFar = { records: 0, bytes: 0, missing: [] };
  #unreadBytes = 0;
  #unreadRecords: Pick<TaskCounts, 'unreadRecords'> = {};
  #lookedAt = Number.NEGATIVE_INFINITY;

  constructor(context: TaskContext) {
    this.#context = context;
    this.time = new TimeSpent(context.services.clock);
  }

  /** @param live null before the source is open, and after the attempt is over */
  counts(live: SourceSide | null): TaskCounts {
    const ports = live?.ports ?? [];
    const warnings = Math.max(this.#warnings, live?.source.warnings ?? 0);
    return {
      ...countsFrom(noCounts),
      in: this.#read.records,
      out: this.#read.records,
      ...addMissing({}, this.#read.missing),
      ...this.#read.tables,
      ...unackedCounts(ports),
      resent: ports.reduce((sum, port) => sum + port.resent, 0),
      bytes: this.#read.bytes,
      unread: this.#unreadBytes,
      ...(this.#unreadBytes > 0 && live?.source.intake && { unreadLog: this.#unreadBytes }),
      ...(live?.source.rejected === undefined ? {} : { rejected: live.source.rejected }),
      ...(live?.source.copying === undefined ? {} : { copying: live.source.copying }),
      ...(this.#lost > 0 && { lost: this.#lost }),
      ...(warnings > 0 && { warnings }),
      ...this.#unreadRecords,
      ...this.time.counts,
    };
  }

  /** Refreshes the backlog in the background. Errors are ignored, because a read reports them. */
  look(live: SourceSide, now: number): void {
    if (now - this.#lookedAt < LOOK_MS) return;
    this.#lookedAt = now;
    live.source.unreadRecords?.().then(
      (unreadRecords) => {
        if (unreadRecords !== undefined) this.#unreadRecords = { unreadRecords };
      },
      () => undefined,
    );
    live.source.unreadBytes().then(
      (bytes) => {
        this.#unreadBytes = bytes;
        live.lag?.sawUnread(bytes);
      },
      () => undefined,
    );
  }

  warned(): void {
    this.#warnings++;
  }

  sawEnd(): void {
    this.#unreadBytes = 0;
  }

  /** Copies the current progress from the task's log. */
  countRead({ source, log }: SourceSide): void {
    const { line, missing = [], tables: recordsByTable = {} } = log.current;
    const tables = Object.fromEntries(
      Object.entries(recordsByTable).map(([number, count]) => [`table${number}`, count]),
    );
    this.#lost = source.lost ?? this.#lost;
    const { recordsBefore = 0 } = this.#context.plan.spec.sources[this.#context.attempt.index];
    this.#read = { records: line - recordsBefore, bytes: source.bytesRead, missing, tables };
  }
}
