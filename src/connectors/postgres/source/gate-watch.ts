/**
 * Pauses a stream of changes for `verify --source`, which compares the job's results with a
 * snapshot of the database at one commit. It signals through a *gate* of advisory locks
 * (`commit-gate.ts`), which this class polls:
 *
 *   open    Changes flow as usual.
 *   closed  The snapshot is being taken, so no further transaction may begin.
 *   stop    The gate names the snapshot's LSN and time, and the stream reads exactly up to them.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Timer } from '../../../core/index.ts';
import type { SourceEnd } from '../../source.ts';
import { type Gate, readGate } from './commit-gate.ts';
import { formatLsn, type Lsn, parseLsn, type WalMessage } from './pgoutput.ts';
import type { ChangePosition } from './source-options.ts';
import type { ControlSession } from './source-sessions.ts';
import type { SourceTable } from './source-table.ts';
import { followedViews } from './view-watch.ts';

/**
 * How often a source without new changes looks at the gate, while that is open and while it is not.
 */
const OPEN_POLL_MS = 1000;
const CLOSED_POLL_MS = 50;
/** A source that reports the time looks at each tick of the clock anyway, unless its task is busy. */
const TICKING_POLL_MS = 2000;

interface GateEvents {
  arrived(): void;
  failed(error: unknown): void;
}

export class GateWatch {
  readonly #table: SourceTable;
  readonly #control: ControlSession;
  readonly #events: GateEvents;
  /** A query with one of the views reads `now()`. */
  readonly #needsTime: boolean;
  #gate: Gate = { kind: 'open' };
  /** The clock of the queries has been allowed to advance to the time of the stop. */
  #hasGivenTime = false;
  #timer: Timer | null = null;
  #isWatching = true;

  /** Null unless a query follows a view through these tables. */
  static of(
    tables: readonly SourceTable[],
    control: ControlSession,
    events: GateEvents,
  ): GateWatch | null {
    const paths = followedViews(tables).map(({ view }) => view.path);
    if (paths.length === 0) return null;
    const needsTime = (tables[0].job.queries ?? []).some(
      ({ hasClock, views = [] }) => hasClock && views.some(({ path }) => paths.includes(path)),
    );
    return new GateWatch(tables[0], control, events, needsTime);
  }

  private constructor(
    table: SourceTable,
    control: ControlSession,
    events: GateEvents,
    needsTime: boolean,
  ) {
    this.#table = table;
    this.#control = control;
    this.#events = events;
    this.#needsTime = needsTime;
    this.#schedule();
  }

  get isOpen(): boolean {
    return this.#gate.kind === 'open';
  }

  /** Reads the state of the gate. Call it between the arrival of changes and their decoding. */
  async look(): Promise<void> {
    const gate = await this.#control.run((connection) => readGate(this.#table.context, connection));
    const isNew = !isDeepStrictEqual(gate, this.#gate);
    this.#gate = gate;
    this.#schedule();
    if (!isNew) return;
    this.#hasGivenTime = false;
    this.#events.arrived();
  }

  /** Whether this message and all after it must wait. */
  blocks(message: WalMessage): boolean {
    const gate = this.#gate;
    if (gate.kind === 'open' || message.kind !== 'begin') return false;
    return gate.kind === 'closed' || message.commit >= gate.lsn;
  }

  /**
   * The message to decode in place of a blocked one. A blocked transaction shows that no commit
   * before the stop is left, so a keepalive moves the position there.
   */
  get substitute(): WalMessage {
    const gate = this.#gate;
    return gate.kind === 'stop' ? { kind: 'keepalive', sent: gate.lsn } : { kind: 'other' };
  }

  /**
   * Presents the stop as the end of the source, so that the clock of the queries advances exactly
   * to its time. Null if the gate is open.
   */
  end(currentLsn: () => Lsn): SourceEnd | null {
    const gate = this.#gate;
    if (gate.kind === 'open') return null;
    if (gate.kind === 'closed') return { at: 0, isReached: () => false };
    const isReached = (): boolean => {
      if (currentLsn() < gate.lsn) return false;
      if (!this.#hasGivenTime && isDeepStrictEqual(gate, this.#gate)) {
        this.#hasGivenTime = true;
        this.#events.arrived();
      }
      return true;
    };
    return { at: Number(gate.micros) / 1000, isExact: true, isReached };
  }

  /**
   * The LSN of the stop, once this position has reached it. `verify` waits to see it in a position.
   */
  stopAt({ lsn, partial, copied }: ChangePosition): string | undefined {
    const gate = this.#gate;
    if (gate.kind !== 'stop' || parseLsn(lsn) < gate.lsn) return undefined;
    const isInTransaction = partial || copied;
    const awaitsTime = this.#needsTime && !this.#hasGivenTime;
    return isInTransaction || awaitsTime ? undefined : formatLsn(gate.lsn);
  }

  close(): void {
    this.#isWatching = false;
    this.#timer?.cancel();
  }

  #schedule(): void {
    this.#timer?.cancel();
    if (!this.#isWatching) return;
    const openPollMs = this.#needsTime ? TICKING_POLL_MS : OPEN_POLL_MS;
    this.#timer = this.#table.context.clock.timer(
      this.isOpen ? openPollMs : CLOSED_POLL_MS,
      () => void this.look().catch((error: unknown) => this.#events.failed(error)),
    );
  }
}
