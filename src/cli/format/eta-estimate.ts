/** The estimate follows the mean byte rate of about this time. */
const ETA_WINDOW_MS = 5000;
/** No estimate before this time. */
const ETA_AFTER_MS = 1000;
/** Processes that are still starting read next to nothing, so an estimate from less than this share waits longer. */
const STARTING_SHARE = 0.01;
const STARTING_MS = 15_000;

/** Progress in bytes. */
export interface Reading {
  readonly elapsedMs: number;
  readonly bytes: number;
  /** Null while unknown. */
  readonly totalBytes: number | null;
}

/** Estimates the time left from the byte rate. */
export class EtaEstimate {
  #first: Reading | null = null;
  #previous: Reading | null = null;
  /** Bytes per millisecond, an exponential mean; null until known. */
  #speed: number | null = null;

  /** Milliseconds left; null while unknown. */
  observe(reading: Reading): number | null {
    const { elapsedMs, bytes, totalBytes } = reading;
    this.#first ??= reading;
    const previous = this.#previous ?? reading;
    const elapsed = elapsedMs - previous.elapsedMs;
    if (elapsed > 0) {
      const speed = (bytes - previous.bytes) / elapsed;
      const weight = 1 - Math.exp(-elapsed / ETA_WINDOW_MS);
      this.#speed = this.#speed === null ? speed : this.#speed + weight * (speed - this.#speed);
    }
    this.#previous = reading;
    const seen = elapsedMs - this.#first.elapsedMs;
    if (totalBytes === null || bytes >= totalBytes || seen < ETA_AFTER_MS) return null;
    if (bytes < STARTING_SHARE * totalBytes && seen < STARTING_MS) return null;
    return this.#speed === null || this.#speed <= 0 ? null : (totalBytes - bytes) / this.#speed;
  }

  /** Bytes a second, of about the last seconds; 0 until known. */
  get rate(): number {
    return (this.#speed ?? 0) * 1000;
  }
}
