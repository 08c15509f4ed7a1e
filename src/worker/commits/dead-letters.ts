/**
 * Writes a task's dead letters to the job's dead letter file: one JSON line for each input on which
 * the operator failed. Letters are numbered per task and the file deduplicates by number, so
 * rewriting them after a restart is harmless. A task without a log (at-least-once) does not know
 * its numbers, and continues after its last letter in the file.
 */
import { failpoint } from '../../core/index.ts';
import type { FileSystem, FileWriter } from '../../hydfs/index.ts';
import { textOfBytes } from '../../kernels/index.ts';
import type { StagedDeath } from './staged-batch.ts';

export interface DeadLetterOptions {
  readonly fs: FileSystem;
  /** HyDFS name of the job's dead letter file; made when the first letter is written */
  readonly fileName: string;
  /** unique among the tasks of the job */
  readonly writer: string;
  readonly epoch: number;
  readonly stage: string;
  readonly index: number;
  /** letters placed by earlier attempts; null if unknown (at-least-once) */
  readonly placedSeq: number | null;
  readonly progressed: () => void;
  readonly broken: (error: unknown) => void;
}

export class DeadLetterPort {
  readonly #options: DeadLetterOptions;
  #writer: Promise<FileWriter> | null = null;
  #placedSeq: number;
  #ackedSeq: number;
  readonly #waiting: (() => void)[] = [];

  constructor(options: DeadLetterOptions) {
    this.#options = options;
    this.#placedSeq = options.placedSeq ?? 0;
    this.#ackedSeq = this.#placedSeq;
  }

  /** Every letter up to this number is in the file. */
  get ackedSeq(): number {
    return this.#ackedSeq;
  }

  get isFlushed(): boolean {
    return this.#ackedSeq === this.#placedSeq;
  }

  /** Resolves when every letter that was written so far, or is meanwhile, is durable. */
  async whenFlushed(): Promise<void> {
    while (!this.isFlushed) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  /** Writes the next letter; `isFlushed` says when it is durable. */
  write(death: StagedDeath): void {
    this.#placedSeq += 1;
    this.#append(this.#placedSeq, death);
  }

  /** Writes letters of an earlier attempt again, those that the file may lack. */
  rewrite(letters: readonly { readonly seq: number; readonly letter: StagedDeath }[]): void {
    if (letters.length === 0) return;
    this.#ackedSeq = letters[0].seq - 1;
    for (const { seq, letter } of letters) this.#append(seq, letter);
  }

  #append(seq: number, death: StagedDeath): void {
    failpoint('letters.before-write');
    const { fs, fileName, writer, epoch, placedSeq, progressed, broken } = this.#options;
    const opened = this.#writer ?? fs.openWriter(fileName, writer, epoch, { create: true });
    this.#writer = opened;
    opened
      .then((file) => {
        const before = placedSeq === null ? file.position.seq : 0;
        return file.append({ seq: before + seq, parts: [this.#line(death)] });
      })
      .then(() => {
        failpoint('letters.written-not-acked');
        this.#ackedSeq = Math.max(this.#ackedSeq, seq);
        for (const resolve of this.#waiting.splice(0)) resolve();
        progressed();
      })
      .catch(broken);
  }

  #line(death: StagedDeath): Uint8Array {
    const { stage, index } = this.#options;
    const letter = {
      id: death.id,
      source: death.source,
      offset: death.offset,
      stage,
      task: index,
      reason: death.reason,
      key: textOfBytes(death.key),
      value: textOfBytes(death.value),
      trace: death.trace,
      at: death.at,
      step: death.step,
      resend: death.resend,
    };
    return Buffer.from(`${JSON.stringify(letter)}\n`);
  }
}
