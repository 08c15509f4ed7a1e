/**
 * Lets the blocks of several producers collect into one batch. Each of N producers sends a task an Nth of its
 * results, so a task that took them as they came would commit N times as often as they do.
 *
 * Invariants
 * G1  Only a steady flow of large blocks waits. They show that the producers have a backlog, so a quiet stream and a
 *     single burst are not delayed.
 * G2  The wait begins when a batch is taken, and ends after a time that follows the cost of a commit.
 * G3  It also ends when a batch is nearly full, or a producer's credit could soon be used up.
 * G4  Records that are read for event time also wait for the rest of their round (`connectors/splits.ts`). The operator
 *     could only store them until then, and would log each of them and its removal.
 */
import type { Clock, Timer } from '../../core/index.ts';
import { BLOCK_BYTES, BLOCK_TUPLES_MAX } from '../../tuples/index.ts';
import type { Inbox } from '../channels/inbox.ts';
import type { InboxBatch } from '../channels/input-queue.ts';
import { hasParallelProducers } from './producers.ts';
import { needsMarkers } from './query-markers.ts';
import type { TaskContext } from './task-context.ts';

/** Blocks with so many records on average are large (G1). */
const LARGE_TUPLES = 128;
/** So many batches of large blocks in a row are a steady flow (G1). */
const STEADY_BATCHES = 4;
/** The share of the limit on a batch's records from which it is nearly full (G3). */
const NEARLY_FULL = 0.75;
/** The longest wait for more of a round (G4), whose source may have stopped in the middle of it. */
const ROUND_PAUSE_MS = 1000;

export class InputGathering {
  readonly #clock: Clock;
  readonly #resume: () => void;
  #largeBatches = 0;
  #timer: Timer | null = null;
  #roundTimer: Timer | null = null;
  /** How many records were queued when that timer began. */
  #roundTuples = 0;

  /** Null without parallel producers, and for a query, which combines batches itself. */
  static of(context: TaskContext, resume: () => void): InputGathering | null {
    const { plan, attempt, services } = context;
    if (!hasParallelProducers(context) || needsMarkers(plan, attempt.stage)) return null;
    return new InputGathering(services.clock, resume);
  }

  /** @param resume called when the time to wait is over */
  constructor(clock: Clock, resume: () => void) {
    this.#clock = clock;
    this.#resume = resume;
  }

  /** The next batch should wait for up to `waitMs`, if this one continues a steady flow. */
  taken({ tuples, blocks }: Pick<InboxBatch, 'tuples' | 'blocks'>, waitMs: number): void {
    const isLarge = blocks.length > 0 && tuples >= LARGE_TUPLES * blocks.length;
    this.#largeBatches = isLarge ? this.#largeBatches + 1 : 0;
    this.close();
    if (this.#largeBatches < STEADY_BATCHES) return;
    this.#timer = this.#clock.timer(waitMs, () => {
      this.#timer = null;
      this.#resume();
    });
  }

  /** Whether the queued input should wait, when a batch may have `tuplesMax` records. */
  holds(inbox: Pick<Inbox, 'queued' | 'credit' | 'awaitsRound'>, tuplesMax: number): boolean {
    if (this.#largeBatches < STEADY_BATCHES) return false;
    const { queued, credit } = inbox;
    const fullTuples = Math.min(tuplesMax, BLOCK_TUPLES_MAX);
    if (queued.tuples < fullTuples && inbox.awaitsRound) return this.#holdsForRound(queued.tuples);
    if (this.#timer === null) return false;
    const isNearlyFull = queued.tuples >= NEARLY_FULL * fullTuples;
    return !isNearlyFull && queued.bytes < Math.min(credit, BLOCK_BYTES) / 2;
  }

  #holdsForRound(tuples: number): boolean {
    if (tuples === this.#roundTuples) return this.#roundTimer !== null;
    this.#roundTuples = tuples;
    this.#roundTimer?.cancel();
    this.#roundTimer = this.#clock.timer(ROUND_PAUSE_MS, () => {
      this.#roundTimer = null;
      this.#resume();
    });
    return true;
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#roundTimer?.cancel();
    this.#roundTimer = null;
    this.#roundTuples = 0;
  }
}
