import type { ConsumedInput } from './staged-batch.ts';

/** Says part by part what a batch has consumed of its producers, as its tuples are answered. */
export class ConsumedInputs {
  readonly #inputs: readonly ConsumedInput[];
  #at = 0;
  /** Tuples of the input at `#at` that were taken. */
  #taken = 0;

  constructor(inputs: readonly ConsumedInput[]) {
    this.#inputs = inputs;
  }

  /** What the next `tuples` tuples stand for, and the ends of producers right behind them. */
  take(tuples: number): ConsumedInput[] {
    const consumed: ConsumedInput[] = [];
    let left = tuples;
    for (; this.#at < this.#inputs.length; this.#at++) {
      const input = this.#inputs[this.#at];
      const count = Math.min(left, input.tuples - this.#taken);
      if (count === 0 && input.tuples > 0) break;
      left -= count;
      this.#taken += count;
      const behind = input.tuples - this.#taken;
      consumed.push({ ...input, tuples: count, lastSeq: input.lastSeq - behind });
      if (behind > 0) break;
      this.#taken = 0;
    }
    return consumed;
  }
}
