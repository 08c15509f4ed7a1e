/** What a source task reports about its work: how much it has read, and how much is left. */
import { addMissing, countsFrom, noCounts, type TableCounts, type TaskCounts } from '../counts.ts';
import { unackedCounts } from '../tasks/sent-counts.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { TimeSpent } from '../tasks/time-spent.ts';
import type { SourceSide } from './source-side.ts';

/** How often the size of the source is looked at. */
const LOOK_MS = 1000;

interface ReadSoFar {
  readonly records: number;
  readonly bytes: number;
  readonly missing: readonly number[];
  readonly tables?: TableCounts;
}

export class SourceMeter {
  readonly time: TimeSpent;
  readonly #context: TaskContext;
  #warnings = 0;
  /** For `counts`, also when the attempt is over. */
  #read: ReadSoFar = { records: 0, bytes: 0, missing: [] };
  #unread = 0;
  #lag: Pick<TaskCounts, 'unreadRecords'> = {};
  #lookedAt = Number.NEGATIVE_INFINITY;

  constructor(context: TaskContext) {
    this.#context = context;
    this.time = new TimeSpent(context.services.clock);
  }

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
      unread: this.#unread,
      ...(this.#unread > 0 && live?.source.intake && { unreadLog: this.#unread }),
      ...(live?.source.rejected === undefined ? {} : { rejected: live.source.rejected }),
      ...(live?.source.copying === undefined ? {} : { copying: live.source.copying }),
      ...(warnings > 0 && { warnings }),
      ...this.#lag,
      ...this.time.counts,
    };
  }

  /** A missing source is reported by the read itself. */
  look(live: SourceSide, now: number): void {
    if (now - this.#lookedAt < LOOK_MS) return;
    this.#lookedAt = now;
    live.source.unreadRecords?.().then(
      (unreadRecords) => {
        if (unreadRecords !== undefined) this.#lag = { unreadRecords };
      },
      () => undefined,
    );
    live.source.unreadBytes().then(
      (bytes) => {
        this.#unread = bytes;
        live.lag?.sawUnread(bytes);
      },
      () => undefined,
    );
  }

  warned(): void {
    this.#warnings++;
  }

  sawEnd(): void {
    this.#unread = 0;
  }

  countRead({ source, log }: SourceSide): void {
    const { line, missing = [], tables: shares = {} } = log.current;
    const tables = Object.fromEntries(
      Object.entries(shares).map(([n, count]) => [`table${n}`, count]),
    );
    const { recordsBefore = 0 } = this.#context.plan.spec.sources[this.#context.attempt.index];
    this.#read = { records: line - recordsBefore, bytes: source.bytesRead, missing, tables };
  }
}
