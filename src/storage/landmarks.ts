/**
 * A sparse index of a log in memory: the byte offsets of some entries, so that a read in the middle of a segment need
 * not scan it from its start. Its owner notes each entry that it writes or reads. Landmarks are only shortcuts, so any
 * of them may be forgotten.
 */

export interface Landmark {
  readonly index: number;
  readonly offset: number;
}

/** An entry becomes a landmark if the one before it is this far away, by either measure. */
const SPACING_BYTES = 256 * 1024;
const SPACING_ENTRIES = 256;
const LANDMARKS_MAX = 16_384;

export class Landmarks {
  /** Ordered by index. */
  #all: Landmark[] = [];
  /** The landmark for the latest entry, which usually serves the next one too. */
  #latest: Landmark | undefined;

  note(index: number, offset: number): void {
    if (serves(this.#latest, index, offset)) return;
    if (this.#all.length >= LANDMARKS_MAX) this.#all = [];
    const place = this.#count((landmark) => landmark.index <= index);
    this.#latest = this.#all[place - 1];
    if (serves(this.#latest, index, offset)) return;
    this.#latest = { index, offset };
    this.#all.splice(place, 0, this.#latest);
  }

  /** The last landmark that `isBefore` some place in the log. */
  last(isBefore: (landmark: Landmark) => boolean): Landmark | undefined {
    return this.#all[this.#count(isBefore) - 1];
  }

  trim(beforeIndex: number): void {
    this.#all = this.#all.slice(this.#count(({ index }) => index < beforeIndex));
  }

  #count(isBefore: (landmark: Landmark) => boolean): number {
    let [low, high] = [0, this.#all.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBefore(this.#all[middle])) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Offsets may start again in each segment. */
function serves(landmark: Landmark | undefined, index: number, offset: number): boolean {
  if (landmark === undefined || landmark.index > index) return false;
  const isNear = Math.abs(offset - landmark.offset) < SPACING_BYTES;
  return isNear && index - landmark.index < SPACING_ENTRIES;
}
