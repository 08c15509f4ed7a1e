import type { PendingBatch } from './pending-batch.ts';
import { SUPERVISOR_LIMITS } from './supervisor-limits.ts';

/**
 * The batches of one supervisor, in order. Their inputs have places 0, 1, 2, ... in the order of `add`, and
 * keep them whatever happens to processes.
 */
export class BatchQueue {
  readonly #jobs: PendingBatch[] = [];
  #heldBytes = 0;
  /** Index of the first batch that is not completely sent. */
  #sendAt = 0;
  /** Place of the next input that is added. */
  #end = 0;

  get length(): number {
    return this.#jobs.length;
  }

  /** Bytes of the batches that are not completely answered. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** The first batch that is not completely answered. */
  get head(): PendingBatch | undefined {
    return this.#jobs[0];
  }

  /** Place of the first unanswered input. */
  get answered(): number {
    const { head } = this;
    return head === undefined ? this.#end : head.base + head.answered;
  }

  /** How many inputs are unanswered. */
  get unanswered(): number {
    return this.#jobs.reduce((sum, job) => sum + job.count - job.answered, 0);
  }

  /** Whether a batch of `bytes` may be added where `most` may wait; one always may. */
  hasRoom(bytes: number, most: number): boolean {
    const { length } = this;
    return length === 0 || (length < SUPERVISOR_LIMITS.jobs && this.#heldBytes + bytes <= most);
  }

  add(job: PendingBatch): void {
    job.base = this.#end;
    this.#end += job.count;
    this.#jobs.push(job);
    this.#heldBytes += job.text.length;
  }

  /** The first batch of which something is to be sent. */
  toSend(): PendingBatch | undefined {
    for (; this.#sendAt < this.#jobs.length; this.#sendAt++) {
      const job = this.#jobs[this.#sendAt];
      job.skipDeadToSend();
      if (!job.isSent) return job;
    }
    return undefined;
  }

  /** Drops the head, which is completely answered. */
  shift(): void {
    this.#heldBytes -= this.#jobs.shift()?.text.length ?? 0;
    this.#sendAt = Math.max(0, this.#sendAt - 1);
  }

  /** The process is gone: everything unanswered is to be sent again. */
  takeBack(hasState: boolean): void {
    for (const job of this.#jobs) {
      if (hasState) job.restart();
      else job.rewind();
    }
    this.#sendAt = 0;
  }

  /** Place after the last input sent, of which `outstanding` are unanswered. */
  endOfSent(outstanding: number): number {
    if (outstanding <= 1) return this.answered + outstanding;
    const job = this.#jobs[this.#sendAt];
    return job === undefined ? this.#end : job.base + job.sent;
  }

  /** The key of the `nth` unanswered input, as a quoted text. */
  keyOf(nth: number): string {
    let left = nth;
    for (const job of this.#jobs) {
      if (left < job.sent - job.answered) return JSON.stringify(job.keyOf(job.answered + left));
      left -= job.sent - job.answered;
    }
    return '(no input was pending)';
  }

  clear(): void {
    this.#jobs.length = this.#heldBytes = this.#sendAt = 0;
  }
}
