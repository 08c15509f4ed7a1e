/**
 * Estimates how long the unprocessed part of a growing log has waited, from samples of its length.
 * If it had 100 bytes at time 1 and 300 at time 2, and 150 are done, the rest dates from time 2.
 */

/** Beyond this, neighbouring samples are merged, so some bytes count as a little older. */
const SAMPLES_MAX = 256;

export class Backlog {
  /** Oldest first. */
  #samples: { readonly length: number; readonly time: number }[] = [];

  reached(length: number, time: number): void {
    const samples = this.#samples;
    if (length <= (samples.at(-1)?.length ?? 0)) return;
    samples.push({ length, time });
    if (samples.length <= SAMPLES_MAX) return;
    this.#samples = [];
    for (let i = 0; i < samples.length; i += 2) {
      const [first, second = first] = samples.slice(i, i + 2);
      this.#samples.push({ length: second.length, time: first.time });
    }
  }

  /** When the byte after the first `done` was seen; null if it has not been. `done` never falls. */
  oldestAfter(done: number): number | null {
    while (this.#samples.length > 0 && this.#samples[0].length <= done) this.#samples.shift();
    return this.#samples.at(0)?.time ?? null;
  }

  clear(): void {
    this.#samples = [];
  }
}
