/**
 * Writes a job's output to a local path, following the output log that its last stage appends to.
 *
 * Invariants
 *   X1  After what was there before the job (`earlier-results.ts`), the local file is derived from the
 *       log alone (`result-encoder.ts`). No position is stored, so none can be lost.
 *   X2  An existing local file is compared before anything is added. What differs (a torn write after
 *       a power cut, results that are replaced) is cut off, once the job has output or has ended.
 *   X3  The marker is made after the last byte is synced, and the file's name before any byte: from
 *       then on the local file is the user's, and a power cut leaves no marker without its file.
 *   X4  When a result adds a CSV column, the job's rows are rewritten in place, and a crash in the
 *       middle is repaired by X2. Rows of earlier runs are widened first (`earlier-csv.ts`).
 */
import { createReadStream } from 'node:fs';
import { type FileHandle, open, realpath } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  claimDestination,
  currentEarlier,
  destinationFileName,
  type EarlierResults,
  keptLength,
  type OutputWarning,
  outputLog,
  type ResultEncoder,
  resultEncoder,
  WholeLines,
  wholeLines,
  widenRows,
} from '../../connectors/index.ts';
import { failpoint, fault } from '../../core/index.ts';
import { lengthOf, type WritableFiles } from '../../hydfs/index.ts';
import { exportedFileName, type JobPlan, type JobSink, sinksOf } from '../../job/index.ts';
import { type Disk, nodeDisk } from '../../storage/index.ts';
import { destinationFault, writeFault } from './destination-fault.ts';
import { noteLeft } from './left-results.ts';
import { OutputReader } from './output-reader.ts';
import { replaceFile } from './replace-file.ts';

/** Puts the results of a job where they are wanted, while it runs and at its end. */
export interface ResultWriter {
  /** Begins to follow the job; `broken` hears of a failure. */
  start(broken: (error: unknown) => void): void;
  /**
   * Writes what is left and lets go of the destination.
   * @param complete the job has ended: nothing will be added
   */
  finish(complete: boolean): Promise<void>;
  /** Warnings about the output written so far. */
  warnings(): readonly OutputWarning[];
  /** Lets go of the destination as it is; a second time does nothing. */
  close(): Promise<void>;
}

/** True when the local destination of a job was completed. */
export async function isExported(fs: WritableFiles, output: JobSink): Promise<boolean> {
  return (await lengthOf(fs, exportedFileName(output))) !== null;
}

/** Says that the destination of a job is complete. */
export async function markExported(fs: WritableFiles, output: JobSink): Promise<void> {
  failpoint('export.before-marker');
  if (await isExported(fs, output)) return;
  await noteLeft(fs, output);
  await fs.create(exportedFileName(output));
}

/** True when any sink of the job has a result. */
export async function hasResults(fs: WritableFiles, plan: JobPlan): Promise<boolean> {
  const lengths = await Promise.all(sinksOf(plan).map((output) => outputLength(fs, output)));
  return lengths.some((length) => length !== null && length > 0);
}

/** Length of a sink's output in HyDFS; null when there is none. */
export function outputLength(fs: WritableFiles, output: JobSink): Promise<number | null> {
  return lengthOf(fs, destinationFileName(output));
}

interface ExporterOptions {
  readonly fs: WritableFiles;
  readonly output: JobSink;
  readonly path: string;
  readonly disk: Pick<Disk, 'syncDir'>;
  readonly handle: FileHandle;
  readonly earlier: EarlierResults;
  /** Length of the output log when the file was opened. */
  readonly logged: number;
}

/** Follows a job's output into a local file until the job has ended. */
export class Exporter implements ResultWriter {
  readonly #options: ExporterOptions;
  readonly #encoder: ResultEncoder;
  readonly #reader: OutputReader;
  readonly #lines = new WholeLines();
  #handle: FileHandle;
  #earlier: EarlierResults;
  /** Columns that the file has. */
  #width: number;
  /** Bytes of the output log that the file covers. */
  #logged: number;
  /** Where the next row goes; null until the file has been reconciled (X2). */
  #end: number | null = null;

  private constructor(options: ExporterOptions) {
    const { fs, output, handle, earlier, logged } = options;
    this.#options = options;
    this.#handle = handle;
    this.#earlier = earlier;
    this.#logged = logged;
    this.#encoder = resultEncoder(output.sink, earlier);
    this.#width = this.#encoder.width;
    const take = (bytes: Uint8Array): Promise<void> => this.#take(bytes);
    this.#reader = new OutputReader({ fs, name: destinationFileName(output), from: logged, take });
  }

  /**
   * Opens the local file at `path`, creating it if needed, and brings it up to date (X2).
   * @param disk syncs the folder in which the file was created (X3)
   * @throws DESTINATION_UNWRITABLE, DESTINATION_CUT
   */
  static async open(
    fs: WritableFiles,
    output: JobSink,
    path: string,
    disk: Pick<Disk, 'syncDir'> = nodeDisk,
  ): Promise<Exporter> {
    const earlier = await currentEarlier(fs, output);
    const logged = (await outputLength(fs, output)) ?? 0;
    await makeFile(path, disk).catch((error: unknown) => {
      throw destinationFault(path, error);
    });
    const handle = await open(path, 'r+');
    const exporter = new Exporter({ fs, output, path, disk, handle, earlier, logged });
    try {
      await checkKept(earlier, path, handle);
      if (logged > 0) await exporter.#reconcile();
      return exporter;
    } catch (error) {
      await exporter.close();
      throw error;
    }
  }

  start(broken: (error: unknown) => void): void {
    this.#reader.start(broken);
  }

  async finish(complete: boolean): Promise<void> {
    try {
      await this.#reader.drain();
      if (complete && this.#end === null) await this.#reconcile();
      await this.#handle.sync();
    } finally {
      await this.close();
    }
    if (complete) await markExported(this.#options.fs, this.#options.output); // X3
  }

  warnings(): readonly OutputWarning[] {
    return this.#end === null ? [] : this.#encoder.warnings();
  }

  async close(): Promise<void> {
    await this.#reader.close();
    await this.#handle.close();
  }

  async #take(bytes: Uint8Array): Promise<void> {
    failpoint('export.before-write');
    const lines = this.#lines.push(bytes);
    if (lines.length === 0) return;
    this.#logged += lines.length;
    if (this.#end === null) return this.#reconcile();
    const rows = this.#encoder.encode(lines);
    if (this.#encoder.width > this.#width) return this.#reconcile(); // X4
    await this.#put(rows, this.#end);
    this.#end += rows.length;
  }

  /** Makes the file match the log, writing only from the first difference on (X2, X4). */
  async #reconcile(): Promise<void> {
    const { fs, output } = this.#options;
    // The whole log is scanned, so that many late fields cost one rewrite.
    await this.#encoder.scan(() => outputLog(fs, output));
    await this.#prepareEarlier();
    let at = keptLength(this.#earlier);
    let isSame = true;
    for await (const chunk of this.#content()) {
      const same: number = isSame ? await this.#commonLength(chunk, at) : 0;
      if (isSame && same < chunk.length) await this.#handle.truncate(at + same);
      isSame &&= same === chunk.length;
      await this.#put(chunk.subarray(same), at + same);
      at += chunk.length;
      if (this.#end !== null) failpoint('export.rewriting');
    }
    await this.#handle.truncate(at);
    this.#end = at;
    this.#width = this.#encoder.width;
  }

  async *#content(): AsyncGenerator<Uint8Array> {
    const { fs, output } = this.#options;
    if (keptLength(this.#earlier) === 0) yield this.#encoder.header();
    if (this.#logged === 0) return;
    const log = outputLog(fs, output, { from: 0, to: this.#logged });
    for await (const lines of wholeLines(log)) yield this.#encoder.encode(lines);
  }

  async #prepareEarlier(): Promise<void> {
    const { fs, output } = this.#options;
    const earlier = this.#earlier;
    if (earlier.kind === 'replace' && this.#end === null) await claimDestination(fs, output);
    if (earlier.kind !== 'append' || earlier.length === 0) return;
    if (this.#encoder.width > this.#width) await this.#widenEarlier(earlier.length);
    else if (!earlier.endsLine) await this.#put(Buffer.from('\n'), earlier.length);
  }

  /** The earlier rows exist nowhere else, so they are never rewritten in place (X4). */
  async #widenEarlier(length: number): Promise<void> {
    const { output, disk } = this.#options;
    const encoder = this.#encoder;
    checkRelated(output, encoder, this.#width);
    const path = await realpath(this.#options.path);
    const rows = createReadStream(path, { end: length - 1 });
    const content = widenRows(rows, encoder.header(), encoder.width - this.#width);
    const beforeRename = (): void => failpoint('export.before-widen');
    await replaceFile({ path, output, content, disk, beforeRename });
    await this.#handle.close();
    this.#handle = await open(path, 'r+');
    const { size } = await this.#handle.stat();
    this.#earlier = { kind: 'append', length: size, endsLine: true };
  }

  /** How many bytes of `expected` the file has at `place`. */
  async #commonLength(expected: Uint8Array, place: number): Promise<number> {
    const buffer = Buffer.alloc(expected.length);
    const { bytesRead } = await this.#handle.read(buffer, 0, buffer.length, place);
    if (bytesRead === expected.length && buffer.equals(expected)) return bytesRead;
    let same = 0;
    while (same < bytesRead && buffer[same] === expected[same]) same++;
    return same;
  }

  async #put(bytes: Uint8Array, place: number): Promise<void> {
    const { path } = this.#options;
    for (let at = 0; at < bytes.length; ) {
      const { bytesWritten } = await this.#handle
        .write(bytes, at, bytes.length - at, place + at)
        .catch((error: unknown) => {
          throw writeFault(path, error);
        });
      if (bytesWritten === 0) throw fault('DISK_FULL', { path });
      at += bytesWritten;
    }
  }
}

/**
 * Refuses to add columns to a file that has none of the results' fields: it holds something else.
 * @throws DESTINATION_COLUMNS
 */
function checkRelated({ sink }: JobSink, { columns, fields }: ResultEncoder, width: number): void {
  const found = columns.slice(0, width);
  if (found.some((name) => fields.includes(name))) return;
  const names = { found: found.join(','), columns: fields.join(',') };
  throw fault('DESTINATION_COLUMNS', { destination: sink.file, ...names });
}

/** Makes the file at `path` unless it is there, with a name that a power cut does not take away. */
async function makeFile(path: string, disk: Pick<Disk, 'syncDir'>): Promise<void> {
  const handle = await open(path, 'a+');
  await handle.close();
  await disk.syncDir(dirname(await realpath(path))); // `path` may be a link into another folder
}

/** @throws DESTINATION_CUT */
async function checkKept(earlier: EarlierResults, path: string, handle: FileHandle): Promise<void> {
  if (earlier.kind !== 'append') return;
  const { size } = await handle.stat();
  if (size < earlier.length) {
    throw fault('DESTINATION_CUT', { destination: path, before: earlier.length, now: size });
  }
}
