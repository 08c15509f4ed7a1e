/**
 * Merges the channels from the readers of a source into the order that a single task would have produced.
 *
 * Each block of a reader names the bundle that it results from (`sources/bundles.ts`), and the last one of a bundle
 * says so. Only blocks of the next bundle are *due*. The others wait in the input queue, where the credit of their
 * channel bounds them. The operator sees all readers as one producer, the first.
 *
 * Invariants
 * M1  Bundles are taken in the order of their numbers. Every consumer gets a last block of every bundle, so none
 *     waits for a reader that has no input.
 * M2  The number of the next bundle is logged with the input that completes the previous one.
 * M3  What readers emit at the end of their input follows all bundles.
 * M4  The results of retried dead letters are due once the bundles before them have been taken.
 */
import type { BundleShare } from '../../tuples/index.ts';

/** The tasks of a bundled stage. */
export interface Readers {
  readonly stage: number;
  /** Their indexes among the producers of the task. */
  readonly producers: readonly number[];
}

/** By bundled stage, the number of the next bundle; absent before the first. */
export type NextBundles = Readonly<Record<number, number>>;

export class BundleOrder {
  readonly #all: readonly Readers[];
  readonly #readersOf = new Map<number, Readers>();
  readonly #next: Record<number, number>;

  constructor(all: readonly Readers[] = [], next: NextBundles = {}) {
    this.#all = all;
    this.#next = { ...next };
    for (const readers of all) {
      for (const producer of readers.producers) this.#readersOf.set(producer, readers);
    }
  }

  /** The producers that the operator sees as one with `producer`, which is among them. */
  peersOf(producer: number): readonly number[] {
    return this.#readersOf.get(producer)?.producers ?? [producer];
  }

  /**
   * Whether the first waiting block of `producer` may be taken.
   * @param isPastBundles whether a producer has no further bundle
   */
  isDue(
    producer: number,
    share: BundleShare | undefined,
    isPastBundles: (producer: number) => boolean,
  ): boolean {
    const readers = this.#readersOf.get(producer);
    if (readers === undefined || share === undefined) return true;
    if (share === 'final') return readers.producers.every(isPastBundles);
    return share.isStart === true || share.number <= this.#next[readers.stage];
  }

  /**
   * Whether the bundles that can be taken from some readers end in the middle of a round of their source.
   * @param sharesOf the shares of the waiting blocks of a producer
   */
  endsMidRound(sharesOf: (producer: number) => readonly (BundleShare | undefined)[]): boolean {
    return this.#all.some(({ stage, producers }) => {
      const shares = producers.flatMap(sharesOf).filter((share) => typeof share === 'object');
      const endings = shares.filter(({ isLast }) => isLast);
      const lastShares = new Map(endings.map((share) => [share.number, share]));
      const first = this.#next[stage];
      let number = first;
      while (lastShares.get(number)?.isMidRound) number += 1;
      return number > first && !lastShares.has(number);
    });
  }

  /** A block has been taken whole. Returns what has to be logged with it, if it completes a bundle (M2). */
  taken(producer: number, share: BundleShare | undefined): NextBundles | undefined {
    const readers = this.#readersOf.get(producer);
    if (readers === undefined || typeof share !== 'object' || !share.isLast) return undefined;
    this.#next[readers.stage] = share.number + 1;
    return { [readers.stage]: share.number + 1 };
  }
}
