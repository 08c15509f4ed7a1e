/** Remembers a time for each batch of outputs until its consumers have acknowledged it. */
import type { OutputPort } from './output-port.ts';

/** Beyond this, neighbouring batches are merged, and keep the earlier time. */
const BATCHES_MAX = 256;

interface Batch {
  readonly time: number;
  /** By port, its last sequence number. */
  readonly seqs: readonly number[];
}

export class Unacked {
  readonly #ports: readonly Pick<OutputPort, 'placedSeq' | 'ackedSeq'>[];
  /** Oldest first. */
  #batches: Batch[] = [];

  constructor(ports: readonly Pick<OutputPort, 'placedSeq' | 'ackedSeq'>[]) {
    this.#ports = ports;
  }

  /** The time of the oldest batch that `takeAcked` has left; null if there is none. */
  get oldest(): number | null {
    return this.#batches.at(0)?.time ?? null;
  }

  /** @param seqs where the batch ends; by default with all that has been placed */
  add(time: number, seqs = this.#ports.map(({ placedSeq }) => placedSeq)): void {
    if (this.#batches.length >= BATCHES_MAX) this.#halve();
    this.#batches.push({ time, seqs });
  }

  /** Forgets the acknowledged batches, and returns the time of the oldest of them; null if there is none. */
  takeAcked(): number | null {
    const { oldest } = this;
    const isAcked = ({ seqs }: Batch): boolean =>
      this.#ports.every(({ ackedSeq }, port) => ackedSeq >= seqs[port]);
    if (oldest === null || !isAcked(this.#batches[0])) return null;
    while (this.#batches.length > 0 && isAcked(this.#batches[0])) this.#batches.shift();
    return oldest;
  }

  #halve(): void {
    const merged: Batch[] = [];
    for (let i = 0; i < this.#batches.length; i += 2) {
      const [first, second = first] = this.#batches.slice(i, i + 2);
      const seqs = first.seqs.map((seq, port) => Math.max(seq, second.seqs[port]));
      merged.push({ time: first.time, seqs });
    }
    this.#batches = merged;
  }
}
