/**
 * Makes anonymous appends safe to retry, by sending them all through one writer per file.
 *
 * N1  The writer is named after the node's store, so a file gains one writer per node, however many
 *     commands append to it. Its epoch is the time of opening, raised if needed above all earlier
 *     epochs, so a restarted node takes over from its previous process.
 * N2  Sequence numbers are assigned in call order. After a failed append the next number is
 *     unknown, so the next append reopens the writer with a higher epoch.
 * N3  A later file of the same name does not know the writer. The append then has no effect, and is
 *     retried once with a newly opened writer.
 */
import { type Clock, isFault } from '../../core/index.ts';
import type { WriterPosition } from '../file-system.ts';
import type { WriterAppend } from '../replication/index.ts';
import type { AppendDone } from './append-lane.ts';

/** Files whose writer is cached. */
const WRITERS_MAX = 1024;

export interface SharedWriterOptions {
  readonly writer: string;
  readonly clock: Clock;
  open(name: string, writer: string, epoch: number): Promise<WriterPosition>;
  append(name: string, append: WriterAppend): Promise<AppendDone>;
}

interface OpenWriter {
  readonly epoch: number;
  seq: number;
}

export class SharedWriters {
  readonly #options: SharedWriterOptions;
  readonly #open = new Map<string, Promise<OpenWriter>>();
  /** Above every epoch opened so far, so that new appends are never mistaken for duplicates. */
  #nextEpoch = 1;

  constructor(options: SharedWriterOptions) {
    this.#options = options;
  }

  /** Appends `parts` and takes ownership of them. */
  async append(name: string, parts: readonly Uint8Array[]): Promise<AppendDone> {
    try {
      return await this.#try(name, parts);
    } catch (error) {
      if (!isFault(error, 'WRITER_NOT_OPEN')) throw error;
      return this.#try(name, parts);
    }
  }

  async #try(name: string, parts: readonly Uint8Array[]): Promise<AppendDone> {
    const opened = this.#writerOf(name);
    try {
      const writer = await opened;
      writer.seq += 1;
      const { epoch, seq } = writer;
      return await this.#options.append(name, {
        writer: this.#options.writer,
        epoch,
        seq,
        parts,
      });
    } catch (error) {
      if (this.#open.get(name) === opened) this.#open.delete(name);
      throw error;
    }
  }

  #writerOf(name: string): Promise<OpenWriter> {
    const known = this.#open.get(name);
    if (known !== undefined) return known;
    const made = this.#make(name, Math.floor(this.#options.clock.wall()));
    this.#open.set(name, made);
    for (const oldest of this.#open.keys()) {
      if (this.#open.size <= WRITERS_MAX) break;
      this.#open.delete(oldest);
    }
    return made;
  }

  /** Opens the writer with an epoch of `atLeast`, or higher than the newest (N1). */
  async #make(name: string, atLeast: number): Promise<OpenWriter> {
    const { writer } = this.#options;
    const epoch = Math.max(atLeast, this.#nextEpoch);
    this.#nextEpoch = epoch + 1;
    try {
      const { seq } = await this.#options.open(name, writer, epoch);
      return { epoch, seq };
    } catch (error) {
      if (!isFault(error, 'FENCED')) throw error;
      return this.#make(name, Number(error.parameters.newest) + 1);
    }
  }
}
