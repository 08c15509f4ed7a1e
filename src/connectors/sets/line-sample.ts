/**
 * A small sample of the lines of a file, from which a later run can tell whether new content under the
 * same name repeats them (`repeated-rows.ts`).
 *
 * The sample has the lines with the lowest hashes (a bottom-k sketch). It therefore does not depend on
 * their order, and two files that share a line agree on whether it is in the sampled range.
 */

/** Every loaded file keeps so many hashes in the history of its job. */
export const SAMPLED_LINES = 32;
const LF = 10;
const CR = 13;
const QUOTE = 34;
const FNV_BASIS = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

export interface LineSample {
  /** The offset of the sampled part. Earlier runs had read the bytes before it. */
  readonly from: number;
  readonly counts: readonly (readonly [hash: number, occurrences: number])[];
}

/** `hash` is null for a blank line, and `end` is the offset after the line. */
type LineListener = (hash: number | null, end: number, firstByte: number) => void;

/** Hashes each line of a text that arrives in chunks. The hashes are stored, so they must never change. */
export class LineHasher {
  readonly #onLine: LineListener;
  #state = FNV_BASIS;
  #offset = 0;
  #firstByte = 0;

  constructor(onLine: LineListener) {
    this.#onLine = onLine;
  }

  update(chunk: Uint8Array): void {
    let state = this.#state;
    for (let at = 0; at < chunk.length; at += 1) {
      const byte = chunk[at];
      if (byte === LF) {
        this.#onLine(hashOf(state), this.#offset + at + 1, this.#firstByte);
        state = FNV_BASIS;
      } else if (byte !== CR && byte !== QUOTE && byte !== 0) {
        // An editor may change the line ends and quoting of all rows. UTF-16 pads its line ends with zeros.
        if (state === FNV_BASIS) this.#firstByte = byte;
        state = Math.imul(state ^ byte, FNV_PRIME);
      }
    }
    this.#state = state;
    this.#offset += chunk.length;
  }

  /** Reports a last line that has no line end. */
  finish(): void {
    if (this.#state !== FNV_BASIS) this.#onLine(hashOf(this.#state), this.#offset, this.#firstByte);
  }
}

/** Mixes the bits, so that similar lines do not get neighbouring hashes. */
function hashOf(state: number): number | null {
  if (state === FNV_BASIS) return null;
  return Math.imul(state ^ (state >>> 15), 0x85ebca6b) >>> 1;
}

/** Counts the lines with the `SAMPLED_LINES` lowest hashes. */
export class LineSampler {
  readonly #from: number;
  readonly #counts = new Map<number, number>();
  #limit = Number.POSITIVE_INFINITY;

  constructor(from: number) {
    this.#from = from;
  }

  add(hash: number | null): void {
    if (hash === null || hash >= this.#limit) return;
    this.#counts.set(hash, (this.#counts.get(hash) ?? 0) + 1);
    if (this.#counts.size <= SAMPLED_LINES) return;
    this.#limit = Math.max(...this.#counts.keys());
    this.#counts.delete(this.#limit);
  }

  get sample(): LineSample {
    return { from: this.#from, counts: [...this.#counts] };
  }
}
