/** Remembers when a log was first seen to reach each length, and so how long its unprocessed part has waited. */

/** Beyond this, every other length is dropped. Its bytes then count as a little older. */
const SIGHTS_MAX = 256;

export class Backlog {
  /** Shortest first. */
  #sights: { readonly length: number; readonly time: number }[] = [];

  reached(length: number, time: number): void {
    const sights = this.#sights;
    if (length <= (sights.at(-1)?.length ?? 0)) return;
    sights.push({ length, time });
    if (sights.length <= SIGHTS_MAX) return;
    this.#sights = [];
    for (let i = 0; i < sights.length; i += 2) {
      const [first, second = first] = sights.slice(i, i + 2);
      this.#sights.push({ length: second.length, time: first.time });
    }
  }

  /** When the byte after the first `done` was seen; null if it has not been. `done` never falls. */
  oldestAfter(done: number): number | null {
    while (this.#sights.length > 0 && this.#sights[0].length <= done) this.#sights.shift();
    return this.#sights.at(0)?.time ?? null;
  }

  clear(): void {
    this.#sights = [];
  }
}
