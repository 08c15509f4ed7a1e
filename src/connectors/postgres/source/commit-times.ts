/** Finds when the changes of a replication stream were committed, by this machine's clock. */
import type { Clock } from '../../../core/index.ts';
import { commitTimeOf, isWalData, sendTimeOf } from './pgoutput.ts';

/** How fast two clocks may drift apart. */
const DRIFT = 0.001;

export class CommitTimes {
  readonly #clock: Clock;
  /**
   * How far this clock is ahead of the server's. A frame that has been delayed overstates it, so
   * the least counts.
   */
  #aheadMs = Number.POSITIVE_INFINITY;
  #comparedAt = 0;
  /** The commit time of the transaction that is being decoded, by the server's clock. */
  #open: number | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `frame` is the newest one that has arrived. */
  arrived(frame: Buffer): void {
    const now = this.#clock.now();
    const drifted = this.#aheadMs + DRIFT * (now - this.#comparedAt);
    this.#aheadMs = Math.min(drifted, this.#clock.wall() - sendTimeOf(frame));
    this.#comparedAt = now;
  }

  decoded(frame: Buffer): void {
    this.#open = commitTimeOf(frame) ?? this.#open;
  }

  /** The commit of the first change in `lists`, which are the frames that have not been decoded. */
  oldest(...lists: readonly { frames: readonly Buffer[]; from: number }[]): number | undefined {
    for (const { frames, from } of lists) {
      for (let i = from; i < frames.length; i++) {
        if (!isWalData(frames[i])) continue;
        const committed = commitTimeOf(frames[i]) ?? this.#open ?? sendTimeOf(frames[i]);
        return Number.isFinite(this.#aheadMs) ? committed + this.#aheadMs : committed;
      }
    }
    return undefined;
  }
}
