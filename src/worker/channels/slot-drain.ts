/**
 * How far a task is through with what it got by earlier slot tables of its stage.
 *
 * 1. Each producer says from which tuple on it deals by a new table. When all of them have said so, or have ended,
 *    and what came before is durable, nothing more can come by an earlier table.
 * 2. That has taken effect when the outputs placed by then are durable at their receivers: behind this task
 *    nothing can overtake them.
 * 3. None of this is logged. After a death the producers say it again.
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
  /** the last tuple that came by an earlier table */
  readonly after: number;
}

export class SlotDrain {
  readonly #heard: Heard[];
  readonly #owed: number | null;
  /** Newest table before which nothing more comes. */
  #passed = 1;
  /** Outputs that had been placed when it was. */
  #placed: readonly number[] = [];
  #drained = 1;

  /**
   * @param owed where states go with the keys, the newest table by which any producer was dealing: it counts when all
   * have ended. Null elsewhere: whoever has ended is asked nothing.
   */
  constructor(producers: number, owed: number | null = null) {
    this.#owed = owed;
    this.#heard = Array.from({ length: producers }, () => ({ version: 1, after: 0 }));
  }

  /** A producer deals by another table. */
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

  /** The version before which everything has taken effect, when that has changed; else null. */
  progress(
    inputs: DurableInputs,
    ports: readonly Pick<OutputPort, 'placedSeq' | 'ackedSeq'>[],
  ): number | null {
    const passed = this.#passedBy(inputs);
    if (passed > this.#passed) {
      this.#passed = passed;
      this.#placed = ports.map((port) => port.placedSeq);
    }
    if (this.#passed === this.#drained) return null;
    if (!ports.every((port, i) => port.ackedSeq >= this.#placed[i])) return null;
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
