/**
 * Wraps the source of a connector, such as Kafka's, for the task that reads it. It reopens the
 * source after an outage, stores the records that it rejects as dead letters, and *releases* it at
 * the end of the stream, which removes what the job keeps on the server.
 *
 * Each `take` is a *step*, and moves the position. A position is *durable* once the task has logged
 * it and called `committed`.
 *
 * Invariants
 *   X1  The connector is opened only at a durable position.
 *   X2  A position holds the records that its step rejected. The next step waits until they are
 *       dead letters, so only the newest durable position can hold letters that are missing.
 *   X3  The end is durable before the connector is released, and no attempt opens it after that,
 *       except to finish a source with `mustFinish`.
 */
import { type Fault, orAborted, present, processEnvironment } from '../../core/index.ts';
import { type JobWarning, sourcesReadBy } from '../../job/index.ts';
import type { GroupMember } from '../connector.ts';
import { OpenAgain } from '../external/errors.ts';
import { type Connection, connect, Outage } from '../external/outage.ts';
import { RejectedRecords } from '../external/rejected-records.ts';
import { routeLines } from '../external/route-lines.ts';
import { isCatchingUp, presentEnd, RereadSource } from '../reread-source.ts';
import type {
  RejectedRecord,
  Source,
  SourceEnd,
  SourceOptions,
  SourcePosition,
  SourceStep,
} from '../source.ts';
import { findEnd } from '../source-end.ts';
import type { Splits } from '../splits.ts';
import { release } from './check-connectors.ts';
import { type BoundSource, boundSource, type ConnectorHost } from './endpoints.ts';

interface ExternalPosition {
  /** The connector's own position; null before its first step. */
  readonly at: SourcePosition | null;
  /** Bytes read, under the name that the source log has for every source. */
  readonly offset: number;
  /** How many records have been rejected in all, and those of the last step (X2). */
  readonly rejected: number;
  readonly letters: readonly RejectedRecord[];
  readonly hasEnded: boolean;
  /** If the connector's position has both, they are moved here, where the task finds them (`SourcePosition`). */
  readonly places?: readonly unknown[];
  readonly isPartial?: boolean;
}

/** A source that was reachable for so long before an error was idle, not stalled. */
const IDLE_MS = 60_000;

const START: ExternalPosition = { at: null, offset: 0, rejected: 0, letters: [], hasEnded: false };

/** A position for another job to continue from, which has none of this job's dead letters. */
export function withoutRejections(position: SourcePosition): SourcePosition {
  return { ...position, rejected: 0, letters: [] };
}

/** The connector's part of a position. */
export function connectorPosition(position: SourcePosition | null): SourcePosition | null {
  const { at = null, places, isPartial } = (position ?? {}) as Partial<ExternalPosition>;
  return places === undefined ? at : { ...at, places, isPartial };
}

export class ExternalSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  position: ExternalPosition;
  warnings = 0;
  readonly #bound: BoundSource;
  readonly #task: SourceOptions;
  readonly #host: ConnectorHost;
  readonly #stop = new AbortController();
  readonly #signal: AbortSignal;
  readonly #outage: Outage;
  readonly #letters: RejectedRecords;
  /** The newest connection, even while it is broken. */
  #connection: Connection<Source> | null = null;
  /** Pending while the connector is opened again; stays rejected if that fails for good. */
  #reopening: Promise<void> | null = null;
  #hasFailed = false;
  /** True while the connector shows a reason for waiting, as when it repeats a request. */
  #isDelayed = false;
  /** Since when the connection has been reachable; null if it is not. */
  #reachableSince: number | null = null;
  /** Resolves when `position` is durable. */
  #durable = Promise.withResolvers<void>();
  /** The newest delivered position, which each new connection gets too. */
  #delivered: ExternalPosition | null = null;
  /** The connector's position at the start of the job, if this attempt has opened it there. */
  #start: SourcePosition | null = null;
  /** The places of all positions since the last whole one. A connector is opened again with all of them. */
  #places: (readonly unknown[])[];

  private constructor(bound: BoundSource, task: SourceOptions) {
    const { plan, fs, clock, log, epoch = 0, env = processEnvironment() } = task;
    this.name = bound.endpoint.url;
    this.position = (task.from as ExternalPosition | null) ?? START;
    this.#places = [this.position.places ?? []];
    this.#bound = bound;
    const warn = async (warning: JobWarning): Promise<void> => {
      await task.warn?.(warning);
      this.warnings += 1; // the count makes a running command print it
    };
    const waitsFor = (reason: Fault | null): void => {
      this.#isDelayed = reason !== null;
      task.waitsFor?.(reason);
    };
    this.#task = { ...task, warn, waitsFor };
    const { startScript, startPlugin } = task;
    this.#host = { env, clock, log, waitsFor, startScript, startPlugin };
    this.#signal = AbortSignal.any([this.#stop.signal, task.signal ?? this.#stop.signal]);
    this.#outage = new Outage({ ...this.#host, url: this.name, signal: this.#signal });
    const { id } = bound;
    this.#letters = new RejectedRecords({ fs, clock, job: plan.id, id, epoch, stage: 'source' });
    this.#durable.resolve();
  }

  /** Waits for as long as the system is unavailable. */
  static async open(bound: BoundSource, task: SourceOptions): Promise<ExternalSource> {
    const source = new ExternalSource(bound, task);
    await source.#writeLetters();
    if (!source.#isOver) await source.#connect();
    return source;
  }

  get splits(): Splits | undefined {
    return this.#connection?.opened.splits;
  }

  get isReachable(): boolean {
    const isBroken = this.#reopening !== null || this.#isDelayed;
    return !isBroken && this.#connection?.opened.isReachable !== false;
  }

  get hasGivenAll(): boolean {
    return this.#connected?.hasGivenAll === true;
  }

  get checkedAt(): number | undefined {
    return this.#connection?.opened.checkedAt;
  }

  get intake(): Source['intake'] {
    return this.#connected?.intake;
  }

  get isInTransaction(): boolean {
    return this.#connection?.opened.isInTransaction === true;
  }

  get isPastFirstEnd(): boolean {
    return this.#connection?.opened.isPastFirstEnd === true;
  }

  /** A rebuild that ended before its snapshot would replace the results with none. */
  get canEnd(): boolean {
    const { plan, index } = this.#task;
    if (this.#connected?.canEnd === false) return false;
    if (this.#catchesUpInTransaction) return this.#isOver || !isCatchingUp(this.position.at);
    const hasBegun = this.position.at !== null && this.#connected !== null;
    return hasBegun || this.#isOver || plan.spec.sources[index].isReread !== true;
  }

  get bytesRead(): number {
    return this.position.offset;
  }

  get views(): Source['views'] {
    return this.#connected?.views;
  }

  get copying(): number | undefined {
    return this.#connected?.copying;
  }

  get copies(): Source['copies'] {
    return this.#connected?.copies;
  }

  get unreadSince(): number | undefined {
    return this.#connected?.unreadSince;
  }

  get lost(): number | undefined {
    return this.#connected?.lost;
  }

  get rejected(): number {
    return this.position.rejected;
  }

  async unreadBytes(): Promise<number> {
    return (await this.#connected?.unreadBytes()) ?? 0;
  }

  async unreadRecords(): Promise<number | undefined> {
    return this.#connected?.unreadRecords?.();
  }

  /**
   * The end counts as reached only on the same connection. One that has failed may have passed it
   * with records that were never returned.
   */
  async findEnd(wall: number): Promise<SourceEnd | null> {
    const source = this.#connected;
    const end = source && (await findEnd(source, wall));
    if (end === null) return null;
    return {
      ...end,
      isReached: (hasWaited) => this.#connected === source && end.isReached(hasWaited),
    };
  }

  async take(first: number, most: number): Promise<SourceStep> {
    if (this.#isOver) return { kind: 'end' };
    if (this.#hasFailed) await this.#reopening;
    await this.#writeLetters();
    const source = this.#connected;
    if (source === null) return { kind: 'waiting' };
    try {
      const step = await source.take(first, most);
      this.#noteProgress(step);
      if (step.kind === 'records') return this.#advance(source, step);
      if (step.kind === 'end') return await this.#end(source, first);
      return step;
    } catch (error) {
      this.#reopen(error);
      return { kind: 'waiting' };
    }
  }

  committed(position: SourcePosition): void {
    const { at } = position as ExternalPosition;
    if (at !== null) this.#connected?.committed?.(at);
    if (position === this.position) this.#durable.resolve();
  }

  delivered(position: SourcePosition): void {
    this.#delivered = position as ExternalPosition;
    this.#passDelivered();
  }

  /** Releases the connector once the end of its stream is durable (X3). */
  async confirm(): Promise<void> {
    await this.#whenDurable();
    await this.#writeLetters();
    if (this.#bound.side.mustFinish) await this.#finishDespiteOutages();
    else await this.#connected?.finish?.();
    await this.#disconnect();
    const warning = await release(this.#bound, this.#host);
    if (warning !== null) await this.#task.warn?.({ topic: this.#bound.id, message: warning });
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#disconnect();
  }

  get #isOver(): boolean {
    return this.position.hasEnded || this.#task.until !== null;
  }

  /**
   * Whether all that the source has now must be read as one transaction (`reread-source.ts`). A
   * database does not need this, since its snapshot is one already.
   */
  get #catchesUpInTransaction(): boolean {
    const { plan, index } = this.#task;
    return (
      plan.spec.sources[index].isReread === true && this.#bound.side.backlog?.hasPresentEnd === true
    );
  }

  get #connected(): Source | null {
    return this.#reopening === null ? (this.#connection?.opened ?? null) : null;
  }

  /**
   * Only records end an outage. Opening does not, since a source may fail at the same place each
   * time.
   */
  #noteProgress(step: SourceStep): void {
    const hasRead = step.kind === 'records' && step.count + (step.rejected?.length ?? 0) > 0;
    if (hasRead) this.#outage.end();
    else if (!this.#connection?.opened.isConnecting) this.#outage.clearReason();
    if (this.isReachable) this.#reachableSince ??= this.#task.clock.now();
    else this.#reachableSince = null;
  }

  #advance(source: Source, step: SourceStep & { kind: 'records' }): SourceStep {
    const { rejected: letters = [] } = step;
    const { offset, rejected } = this.position;
    const { places, isPartial, ...at } = source.position as Partial<ExternalPosition>;
    const mayBePartial = places !== undefined && isPartial !== undefined;
    if (!isPartial) this.#places = [];
    if (mayBePartial) this.#places.push(places);
    this.#moveTo({
      ...(mayBePartial ? { at, places, isPartial } : { at: source.position }),
      offset: offset + step.bytes,
      hasEnded: false,
      rejected: rejected + letters.length,
      letters,
    });
    return step;
  }

  /** A step without records, which logs the end (X3). */
  async #end(source: Source, first: number): Promise<SourceStep> {
    await source.confirm();
    this.#moveTo({ ...this.position, letters: [], hasEnded: true });
    return routeLines(this.#task, first, []);
  }

  /** A connector has no position before its first step, but then it is still at its start. */
  #passDelivered(): void {
    const source = this.#connection?.opened;
    const at = this.#delivered && (this.#delivered.at ?? this.#start);
    if (at) source?.delivered?.(at);
  }

  #moveTo(position: ExternalPosition): void {
    this.position = position;
    this.#durable = Promise.withResolvers();
  }

  async #whenDurable(): Promise<void> {
    await orAborted(this.#durable.promise, this.#signal);
    this.#signal.throwIfAborted();
  }

  /** Stores the position's rejected records as dead letters before the next step is read (X2). */
  async #writeLetters(): Promise<void> {
    const { letters, rejected } = this.position;
    if (letters.length === 0) return;
    await this.#whenDurable();
    await this.#letters.write(letters, rejected);
  }

  /** Reconnects in the background, so that the task can pause or stop meanwhile. */
  #reopen(error: unknown): void {
    const now = this.#task.clock.now();
    const wasIdle = now - (this.#reachableSince ?? now) >= IDLE_MS;
    if (wasIdle) this.#outage.restart();
    this.#reachableSince = null;
    const reopen = async (): Promise<void> => {
      await this.#connection?.close();
      if (!(error instanceof OpenAgain)) await this.#outage.wait(error);
      await this.#whenDurable(); // a connector opens only at a durable position (X1)
      await this.#connect();
      this.#reopening = null;
    };
    this.#reopening = reopen();
    void this.#reopening
      .catch(() => {
        this.#hasFailed = true; // the next `take` throws it
      })
      .then(() => {
        if (!this.#signal.aborted) this.#task.clock.timer(0, this.#task.arrived);
      });
  }

  async #finishDespiteOutages(): Promise<void> {
    if (this.#connection === null) await this.#connect();
    for (;;) {
      await this.#reopening;
      try {
        return await this.#connected?.finish?.();
      } catch (error) {
        this.#reopen(error);
      }
    }
  }

  async #connect(): Promise<void> {
    const open = (signal: AbortSignal): Promise<Source> => this.#open(signal);
    for (;;) {
      try {
        this.#connection = await connect({ signal: this.#signal, log: this.#task.log }, open);
        break;
      } catch (error) {
        await this.#outage.wait(error);
      }
    }
    if (this.position.at === null) this.#start = this.#connection.opened.position;
    if (!this.#signal.aborted) return this.#passDelivered();
    await this.#connection.close();
    this.#signal.throwIfAborted();
  }

  #open(signal: AbortSignal): Promise<Source> {
    const { side, context } = this.#bound;
    const isReopened = this.#reopening !== null;
    const whole = this.position.places && { places: this.#places.flat(), isPartial: false };
    const from = connectorPosition({ ...this.position, ...whole });
    const task = { ...this.#task, from, until: null, isReopened };
    const open = (options: SourceOptions): Promise<Source> =>
      side.open(context(this.#host, signal), options, othersOf(options, this.#host, signal));
    if (!this.#catchesUpInTransaction) return open(task);
    return RereadSource.open(task, async (options) => {
      const source = await open(options);
      return { source, goal: () => presentEnd(source) };
    });
  }

  /** Also ends the wait for a system that is unavailable. */
  async #disconnect(): Promise<void> {
    if (this.#reopening !== null) this.#stop.abort();
    await this.#reopening?.catch(() => undefined); // nothing more is read
    await this.#connection?.close();
    this.#outage.end();
  }
}

/** The other sources that the task reads. */
function othersOf(task: SourceOptions, host: ConnectorHost, signal: AbortSignal): GroupMember[] {
  const { plan, index, routesOf = () => task.routes } = task;
  return sourcesReadBy(plan.spec, index)
    .filter((other) => other !== index)
    .map((other) => ({
      context: present(boundSource(plan, other), 'a table has a connector').context(host, signal),
      task: { ...task, index: other, routes: routesOf(other) },
    }));
}
