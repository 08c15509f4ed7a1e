/**
 * Tells the queries that read `now()` up to which time a followed source has been read. Their clock
 * follows the earliest of these times, so a backlog holds it back (`runtime/query/job_clock.py` in
 * the Python package). A query with `lookup()` learns in the same way that its table has caught up
 * (`table_backlogs.py`).
 *
 * For example, at 12:00:05 a followed file has 900 bytes. That is an "end". Once the task has sent
 * those bytes, it sends a marker with `readUntil` 12:00:05. A "step" is one read of the source.
 *
 * Invariants
 *   C1  `readUntil: T` follows every record that the source had at T. An empty buffer does not
 *       prove that, so the task asks the source for its end once a second, and reports the time of
 *       an end that it has reached.
 *   C2  The source need not ever be idle. While the task is behind, several ends wait to be
 *       reached.
 *   C3  The times are logged with the records, and so are the same in every attempt.
 *   C4  Each attempt first sends `startedAt`, by which a query knows that the end of this input may
 *       be a mere stop.
 *   C5  A table in `lookup()` sends `failedAt` after each failure, even while a `take` is pending.
 *       Its query then waits for a later `readUntil`.
 *   C6  A stop releases the rows that wait for such a table, so the table is first read up to the
 *       time of the stop.
 */
import { findEnd, type Source, type SourceEnd, type SourceStep } from '../../connectors/index.ts';
import { type Fault, reasonOf, type Warning, warning } from '../../core/index.ts';
import {
  isAwaitedTable,
  type JobSpec,
  type JobWarning,
  queriesOf,
  sourceReaders,
  sourcesReadBy,
  type TaskRef,
} from '../../job/index.ts';
import type { RoutedBlock } from '../../kernels/index.ts';
import { type ClockNotice, markerBlock } from '../../tuples/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';
import type { TaskContext } from '../tasks/task-context.ts';

/** All sources report whole seconds, so a query's clock moves once for all of them. */
const TICK_MS = 1000;
/** Beyond this, every other waiting end is dropped (C2). */
const ENDS_MAX = 64;

interface AwaitedEnd {
  readonly end: SourceEnd;
  /** The number of steps that had begun when it was found. */
  readonly foundAfter: number;
}

/** The pairs of a followed source that the task reads, and a stage whose query needs its times. */
export function clockReaders(
  spec: JobSpec,
  { index }: Pick<TaskRef, 'index'>,
): { source: number; stage: number }[] {
  return sourcesReadBy(spec, index)
    .filter((source) => spec.sources[source].follow && spec.sources[source].reload === undefined)
    .flatMap((source) =>
      sourceReaders(spec.stages, source)
        .filter((stage) => hasClock(spec, stage) || isAwaitedTable(spec, source, stage))
        .map((stage) => ({ source, stage })),
    );
}

function hasClock(spec: JobSpec, stage: number): boolean {
  return queriesOf(spec, spec.stages[stage - 1]).some((query) => query.hasClock);
}

/** Passes the outages of a source on to the queries that wait for it, and warns once that they do. */
export class SourceOutages {
  /** The time of the last failure, if `lookup()` waits for the source (C5). */
  failedAt: number | null = null;
  readonly isAwaited: boolean;
  readonly #context: TaskContext;
  readonly #events: OutageEvents;
  /** The warnings to store at the first outage. */
  readonly #warnings: Warning[];

  constructor(context: TaskContext, events: OutageEvents) {
    const { spec } = context.plan;
    const { index } = context.attempt;
    const readers = clockReaders(spec, { index });
    this.#context = context;
    this.#events = events;
    this.isAwaited = readers.some(({ source, stage }) => isAwaitedTable(spec, source, stage));
    const { file } = spec.sources[index];
    this.#warnings = this.isAwaited ? [warning('LOOKUP_WAITS', { file })] : [];
    if (readers.some(({ stage }) => hasClock(spec, stage)))
      this.#warnings.push(warning('CLOCK_STANDS_STILL', { file }));
  }

  /** Wraps `TaskContext.waitsFor`: the source reports an outage, or with null its end. */
  waitsFor(reason: Fault | null): void {
    const { waitsFor, log, services } = this.#context;
    waitsFor?.(reason);
    // A missing log counts as read to its end, so no query waits for it.
    if (reason === null || reason.code === 'SOURCE_ABSENT') return;
    for (const message of this.#warnings.splice(0)) {
      this.#events
        .warn({ topic: message, message })
        .catch((error: unknown) => log.warn(message, { notStored: reasonOf(error) }));
    }
    if (!this.isAwaited) return;
    this.failedAt = Math.floor(services.clock.wall());
    this.#events.failed();
  }
}

interface OutageEvents {
  readonly warn: (warning: JobWarning) => Promise<void>;
  /** `failedAt` has changed. */
  readonly failed: () => void;
}

export interface SourceClockOptions {
  readonly context: TaskContext;
  readonly source: Source;
  readonly ports: readonly ChannelPort[];
  readonly outages: Pick<SourceOutages, 'failedAt' | 'isAwaited'>;
  /** An end has been found, so the task should take a step. */
  readonly found: () => void;
}

export class SourceClock {
  readonly #options: SourceClockOptions;
  readonly #readers: readonly { readonly source: number; readonly consumer: number }[];
  /** Oldest first. */
  #ends: AwaitedEnd[] = [];
  #steps = 0;
  #isAsking = false;
  #hasFailed = false;
  /** When the source was last asked for its end, rounded down to a tick. */
  #askedAt: number | null = null;
  #reportedUntil: number | null = null;
  #stoppedAt: number | null = null;
  #reportedFailure: number | null = null;

  constructor(options: SourceClockOptions) {
    const { context, ports } = options;
    this.#options = options;
    this.#readers = clockReaders(context.plan.spec, context.attempt).flatMap(({ source, stage }) =>
      ports.flatMap(({ toStage }, consumer) => (toStage === stage ? { source, consumer } : [])),
    );
  }

  /** When to ask a waiting source again. */
  get tickInMs(): number {
    return TICK_MS - (this.#wall % TICK_MS);
  }

  /**
   * The first notice of each attempt. It tells a query that the end of this input may be only a
   * stop (C4).
   */
  get start(): ClockNotice {
    return { startedAt: this.#wall };
  }

  /** Whether the source may end now. The first call gives the time of the stop (C6). */
  allowsStop(): boolean {
    const { isAwaited, failedAt } = this.#options.outages;
    this.#stoppedAt ??= wholeTicks(this.#wall);
    if (!isAwaited) return true;
    const mustReadUntil = Math.max(this.#stoppedAt, failedAt ?? 0);
    return (this.#reportedUntil ?? 0) >= mustReadUntil;
  }

  /** The failure that has yet to be reported, if there is one (C5). */
  takeFailure(): ClockNotice | null {
    const { failedAt } = this.#options.outages;
    if (failedAt === null || failedAt === this.#reportedFailure) return null;
    this.#reportedFailure = failedAt;
    return { failedAt };
  }

  /** Call it before each read. Once in each tick, it asks for the source's end in the background. */
  asking(): void {
    this.#steps += 1;
    const { source, found } = this.#options;
    const wall = this.#wall;
    if (this.#isAsking || wholeTicks(wall) === this.#askedAt) return;
    this.#isAsking = true;
    this.#askedAt = wholeTicks(wall);
    void findEnd(source, wall)
      .then(
        (end) => this.#addEnd(end),
        (error: unknown) => this.#logFailure(error),
      )
      .then(() => {
        this.#isAsking = false;
        found();
      });
  }

  /** What to report once the records of `step` have been sent; null if there is no news (C1). */
  after(step: SourceStep): ClockNotice | null {
    if (step.kind === 'end') return { readUntil: this.#wall, isFinal: true };
    const { isReachable, splits } = this.#options.source;
    const isIdle = step.kind === 'waiting' && isReachable !== false && splits?.isBlocked !== true;
    // An empty read proves that an end was reached only if it began after that end was found.
    const last = this.#ends.findLastIndex(({ end, foundAfter }) =>
      end.isReached(isIdle && this.#steps > foundAfter),
    );
    if (last < 0) return null;
    const { at, isExact } = this.#ends[last].end;
    const readUntil = isExact ? at : wholeTicks(at);
    this.#ends.splice(0, last + 1);
    if (readUntil === this.#reportedUntil) return null;
    this.#reportedUntil = readUntil;
    return { readUntil };
  }

  /** One marker with the notice for each query that needs it. `line` numbers the next record. */
  markers(clock: ClockNotice, line: number): RoutedBlock[] {
    return this.#readers.map(({ source, consumer }) => {
      const named = source === this.#options.context.attempt.index ? {} : { source };
      return { consumer, count: 1, bytes: markerBlock({ clock, ...named }, { source, line }) };
    });
  }

  get #wall(): number {
    return Math.floor(this.#options.context.services.clock.wall());
  }

  #addEnd(end: SourceEnd | null): void {
    this.#hasFailed = false;
    if (end === null) return;
    if (this.#ends.length === ENDS_MAX) this.#ends = this.#ends.filter((_, i) => i % 2 === 0);
    this.#ends.push({ end, foundAfter: this.#steps });
  }

  /** The clock stands still until a later try succeeds. If the source is broken, `take` reports that. */
  #logFailure(error: unknown): void {
    const { context, source } = this.#options;
    if (!this.#hasFailed) {
      context.log.warn('cannot find the end of the source, so the query that needs it waits', {
        source: source.name,
        reason: reasonOf(error),
      });
    }
    this.#hasFailed = true;
  }
}

function wholeTicks(wall: number): number {
  return Math.floor(wall / TICK_MS) * TICK_MS;
}
