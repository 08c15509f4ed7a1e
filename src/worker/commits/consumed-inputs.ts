import type { ConsumedInput } from './staged-batch.ts';

/** Tracks how much of each producer's input a batch has consumed, as its answers arrive. */
export class ConsumedInputs {
  readonly #inputs: readonly ConsumedInput[];
  #at = 0;
  /** Records already taken from the input at `#at`. */
  #taken = 0;

  constructor(inputs: readonly ConsumedInput[]) {
    this.#inputs = inputs;
  }

  /** The inputs that the next `tuples` records cover, and any producer ends directly after them. */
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
      const { nextBundles: _, ...unfinished } = input;
      const part = behind > 0 ? unfinished : input;
      consumed.push({ ...part, tuples: count, lastSeq: input.lastSeq - behind });
      if (behind > 0) break;
      this.#taken = 0;
    }
    return consumed;
  }
}
