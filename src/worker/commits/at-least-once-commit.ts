/**
 * At-least-once commit: records are not logged. Outputs are sent at once, and a batch's inputs are
 * acknowledged when every output placed with or before it has been acknowledged downstream. A task
 * that crashes loses what it had, and its producers resend it.
 *
 * A producer's end is logged before it is acknowledged, because the producer then exits and could
 * not repeat it to a successor. The commit of the last batch is logged too.
 *
 *   meta = *ended [last]               ; a byte for each producer, 1 when it has ended; 1
 */
import type { FileWriter } from '../../hydfs/index.ts';
import type { OutputPort } from '../channels/output-port.ts';
import { type DurableCounts, noCounts } from '../counts.ts';
import type { CommitStrategy } from './commit-strategy.ts';
import { countsAfter, stagedBytes } from './commit-strategy.ts';
import type { DeadLetterPort } from './dead-letters.ts';
import type { StagedBatch } from './staged-batch.ts';

interface Waiting {
  readonly placed: readonly number[];
  readonly deaths: number;
  readonly bytes: number;
  readonly release: () => void;
}

/** Whether each producer has ended, according to the newest meta of the task's log. */
export function endsOf({ position }: FileWriter, producers: number): boolean[] {
  return Array.from({ length: producers }, (_, i) => position.meta.at(i) === 1);
}

/** Whether the last batch of the task was committed. */
export function hasLast({ position }: FileWriter, producers: number): boolean {
  return position.meta.at(producers) === 1;
}

export class AtLeastOnceCommit implements CommitStrategy {
  readonly #ports: readonly OutputPort[];
  readonly #deadLetters: DeadLetterPort;
  readonly #writer: FileWriter;
  readonly #ended: boolean[];
  #seq: number;
  /** Settles when the last batch has: promises resolve in order. */
  #last: Promise<void> = Promise.resolve();
  #counts: DurableCounts = noCounts;
  #pendingBytes = 0;
  #waiting: Waiting[] = [];

  constructor(options: {
    ports: readonly OutputPort[];
    deadLetters: DeadLetterPort;
    writer: FileWriter;
    ended: readonly boolean[];
  }) {
    this.#ports = options.ports;
    this.#deadLetters = options.deadLetters;
    this.#writer = options.writer;
    this.#ended = [...options.ended];
    this.#seq = options.writer.position.seq;
  }

  get counts(): DurableCounts {
    return this.#counts;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  commit(batch: StagedBatch): Promise<void> {
    this.#counts = countsAfter(this.#counts, batch);
    const bytes = stagedBytes(batch);
    this.#pendingBytes += bytes;
    for (const output of batch.outputs) {
      const port = this.#ports[output.port];
      port.deliver(port.place(output.count), output.count, output.bytes);
    }
    for (const death of batch.deaths) this.#deadLetters.write(death);
    const { promise, resolve } = Promise.withResolvers<void>();
    const placed = this.#ports.map((port) => port.placedSeq);
    this.#waiting.push({ placed, deaths: this.#counts.dead, bytes, release: resolve });
    this.progressed();
    const before = this.#last;
    this.#last = promise.then(() => before).then(() => this.#writeEnds(batch));
    return this.#last;
  }

  progressed(): void {
    let done = 0;
    while (done < this.#waiting.length && this.#acked(this.#waiting[done])) {
      this.#pendingBytes -= this.#waiting[done].bytes;
      this.#waiting[done].release();
      done += 1;
    }
    if (done > 0) this.#waiting = this.#waiting.slice(done);
  }

  /** Nothing to log: a successor gets the newest table from the leader. */
  async turned(): Promise<void> {}

  async #writeEnds({ inputs, isLast = false }: StagedBatch): Promise<void> {
    const ends = inputs.filter(({ ended }) => ended);
    if (ends.length === 0 && !isLast) return;
    for (const { producer } of ends) this.#ended[producer] = true;
    this.#seq += 1;
    const meta = Uint8Array.from([...this.#ended, ...(isLast ? [true] : [])], Number);
    await this.#writer.append({ seq: this.#seq, parts: [], meta });
  }

  #acked({ placed, deaths }: Waiting): boolean {
    return (
      this.#deadLetters.ackedSeq >= deaths &&
      this.#ports.every((port, i) => port.ackedSeq >= placed[i])
    );
  }
}
