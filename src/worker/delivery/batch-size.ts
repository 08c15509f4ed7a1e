/** Batches that must succeed after a timeout before the size grows, or every second would fail. */
const BATCHES_BEFORE_GROWTH = 16;

/** The most records in a batch: halved when a batch is split, and doubled again as batches arrive. */
export class BatchSize {
  records: number;
  readonly #most: number;
  #untilGrowth = 0;

  constructor(most: number) {
    this.records = most;
    this.#most = most;
  }

  /** A batch of `count` records was rejected as a whole, or has timed out. */
  halve(count: number, why: 'rejection' | 'timeout'): void {
    this.records = Math.ceil(count / 2);
    if (why === 'timeout') this.#untilGrowth = BATCHES_BEFORE_GROWTH;
  }

  arrived(): void {
    if (this.#untilGrowth > 0) this.#untilGrowth -= 1;
    else this.records = Math.min(this.#most, 2 * this.records);
  }
}
