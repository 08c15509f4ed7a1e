/**
 * The `PrintedMark` of a cluster job. It is kept in HyDFS, so a run continues on any machine.
 *
 * A client cannot trim a file, so the notes go into numbered files. The newest one that has a note counts.
 *
 *   <sink>/printed.<number> = *( JSON LF )
 */
import type { FileService } from '../api/index.ts';
import { isFault } from '../core/index.ts';
import { type JobSink, printedFileName } from '../job/index.ts';
import type { Io } from './io.ts';
import { isTruncated, type PrintedMark, type PrintedNote } from './printed-mark.ts';

/** A file of this size gets a successor. */
const FILE_BYTES_MAX = 256 * 1024;

export class ClusterMark implements PrintedMark {
  readonly job: string;
  start = 0;
  columns: readonly string[] | null = null;
  /** Replaced when a lost connection is made again. */
  files: FileService;
  readonly #prefix: string;
  #number = 0;
  #unsaved: PrintedNote | null = null;

  private constructor(files: FileService, output: JobSink) {
    this.job = output.id;
    this.files = files;
    this.#prefix = `${printedFileName(output)}.`;
  }

  static async open(
    files: FileService,
    output: JobSink,
    stdout: Io['stdout'],
  ): Promise<ClusterMark> {
    const mark = new ClusterMark(files, output);
    const note = await mark.#read();
    if (note === null || isTruncated(stdout)) return mark;
    mark.start = note.bytes;
    mark.columns = note.columns.length > 0 ? note.columns : null;
    return mark;
  }

  /** A batch whose note fails would be printed again. So the next note, or `save`, makes up for a fault. */
  async store(bytes: number, columns: readonly string[]): Promise<void> {
    this.#unsaved = { bytes, columns };
    await this.save().catch((error: unknown) => {
      if (!isFault(error)) throw error;
    });
  }

  /** Stores the last note, unless that has been done. Call it when nothing is being printed. */
  async save(): Promise<void> {
    if (this.#unsaved === null) return;
    const name = this.#prefix + this.#number;
    const length = await this.#append(name, Buffer.from(`${JSON.stringify(this.#unsaved)}\n`));
    if (length < FILE_BYTES_MAX) {
      this.#unsaved = null;
      return;
    }
    this.#number += 1;
    await this.save();
    await this.files.remove(name);
  }

  /** Returns the file's new length. */
  async #append(name: string, line: Buffer): Promise<number> {
    try {
      return await this.files.append(name, line);
    } catch (error) {
      if (!isFault(error, 'FILE_MISSING')) throw error;
      await this.files.create(name);
      return this.files.append(name, line);
    }
  }

  async #read(): Promise<PrintedNote | null> {
    const filled = (await this.files.list(this.#prefix)).filter(({ length }) => length > 0);
    if (filled.length === 0) return null;
    this.#number = Math.max(...filled.map(({ name }) => Number(name.slice(this.#prefix.length))));
    const pieces: Uint8Array[] = [];
    for await (const piece of this.files.read(this.#prefix + this.#number)) pieces.push(piece);
    const lines = Buffer.concat(pieces).toString().trimEnd();
    return JSON.parse(lines.slice(lines.lastIndexOf('\n') + 1)) as PrintedNote;
  }
}
