/**
 * Tracks whether a task has drained the input routed by earlier slot tables of its stage.
 *
 * 1. Each producer reports the record at which it switched to a new table. Once all have reported
 *    or ended, and the preceding input is durable, nothing more can arrive under an earlier table.
 * 2. That input has taken effect when the outputs placed by then are durable at their receivers, so
 *    nothing can overtake them downstream. For a sink with several writers, they must have been delivered.
 * 3. None of this is logged. After a crash the producers report again.
 */

import type { ConsumedInput } from '../commits/staged-batch.ts';
import type { OutputPort } from './output-port.ts';

/** What the inbox of the task knows. */
export interface DurableInputs {
  /** Everything up to this number is durable. */
  committedSeq(producer: number): number;
  /** Its end is durable. */
  hasEnded(producer: number): boolean;
}

interface Heard {
  readonly version: number;
  /** the last sequence number routed by an earlier table */
  readonly after: number;
}

export class SlotDrain {
  readonly #heard: Heard[];
  readonly #owed: number | null;
  /** The newest version such that no more input can arrive under earlier ones. */
  #passed = 1;
  /** By port, the last number placed when `#passed` last advanced. */
  #placed: readonly number[] = [];
  #drained = 1;

  /**
   * @param owed where state moves with the keys, the newest table that any producer was using; it
   * applies once all have ended. Null elsewhere, where an ended task need not report.
   */
  constructor(producers: number, owed: number | null = null) {
    this.#owed = owed;
    this.#heard = Array.from({ length: producers }, () => ({ version: 1, after: 0 }));
  }

  /** A producer has switched to a new slot table. */
  hear(producer: number, heard: Heard): void {
    this.#heard[producer] = heard;
  }

  /** A producer has switched to a table, and earlier input has not taken effect yet. */
  isTurning(): boolean {
    return this.#heard.some(({ version }) => version > this.#drained);
  }

  /**
   * The newest table by which any of these inputs may have come. The end of a producer follows its turn. Only the
   * newest turn is known, so input before it counts as sent by the table before that.
   */
  versionOf(inputs: readonly Pick<ConsumedInput, 'producer' | 'lastSeq' | 'ended'>[]): number {
    return inputs.reduce((newest, { producer, lastSeq, ended }) => {
      const { version, after } = this.#heard[producer];
      return Math.max(newest, lastSeq > after || ended ? version : version - 1);
    }, 1);
  }

  /**
   * The version before which everything has taken effect, when that has changed; else null.
   * @param handOver see `TaskSink.handOver`
   */
  progress(
    inputs: DurableInputs,
    ports: readonly Pick<OutputPort, 'placedSeq' | 'ackedSeq'>[],
    handOver: (version: number) => boolean = () => true,
  ): number | null {
    const passed = this.#passedBy(inputs);
    if (passed > this.#passed) {
      this.#passed = passed;
      this.#placed = ports.map((port) => port.placedSeq);
    }
    if (this.#passed === this.#drained) return null;
    if (!ports.every((port, i) => port.ackedSeq >= this.#placed[i])) return null;
    if (!handOver(this.#passed)) return null;
    this.#drained = this.#passed;
    return this.#drained;
  }

  #passedBy(inputs: DurableInputs): number {
    let least = Number.POSITIVE_INFINITY;
    for (const [producer, { version, after }] of this.#heard.entries()) {
      if (inputs.hasEnded(producer)) continue;
      least = Math.min(least, inputs.committedSeq(producer) >= after ? version : 1);
    }
    if (Number.isFinite(least)) return least;
    if (this.#owed === null) return this.#passed;
    return Math.max(this.#owed, ...this.#heard.map(({ version }) => version));
  }
}
