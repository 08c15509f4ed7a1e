/** Writes the dead letters of records that a source could not decode or a destination refused. */
import { type Clock, truncate } from '../../core/index.ts';
import type { FileSystem, FileWriter } from '../../hydfs/index.ts';
import { type DeadLetterLine, deadLettersFileName, rejectedWriterName } from '../../job/index.ts';
import type { RejectedRecord } from '../source.ts';

export const REASON_CHARS_MAX = 500;

export interface RejectedRecordsOptions {
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly job: string;
  /** The `id` of the source or sink. */
  readonly id: string;
  readonly epoch: number;
  readonly stage: 'source' | 'sink';
  /** Which of a sink's writers it is. Default: 0. */
  readonly task?: number | undefined;
}

export class RejectedRecords {
  readonly #options: RejectedRecordsOptions;
  #writer: FileWriter | null = null;

  constructor(options: RejectedRecordsOptions) {
    this.#options = options;
  }

  /**
   * Repeating a call is harmless, because the file drops numbers that it has.
   * @param total how many records were ever rejected, ending with these
   */
  async write(
    records: readonly (RejectedRecord & { readonly types?: string })[],
    total: number,
  ): Promise<void> {
    if (records.length === 0) return;
    const { fs, clock, job, id, epoch, stage, task = 0 } = this.#options;
    const name = deadLettersFileName(job);
    this.#writer ??= await fs.openWriter(name, rejectedWriterName(id), epoch, { create: true });
    const writer = this.#writer;
    const appends = records.map(({ id, offset, value, reason, types }, i) => {
      const letter: DeadLetterLine = {
        id,
        ...(offset !== undefined && { offset }),
        stage,
        task,
        reason: truncate(reason, REASON_CHARS_MAX),
        key: id,
        value,
        trace: '',
        at: Math.floor(clock.wall()),
        ...(types !== undefined && { resend: { input: 0, types } }),
      };
      const parts = [Buffer.from(`${JSON.stringify(letter)}\n`)];
      return writer.append({ seq: total - records.length + i + 1, parts });
    });
    await Promise.all(appends);
  }
}
