/**
 * Keeps the table of a job with `keep: last` at a local path: one line per key, the newest.
 * A Parquet file, which cannot be extended, is rewritten in the same way.
 *
 * Invariants
 *   L1  The job's output in HyDFS stays the log of all changes. The table is made from it alone (and from
 *       the table that it goes on with), so any process makes the same one, after any kill.
 *   L2  A table is written beside the one before it, synced and renamed: a reader opens one whole table
 *       or another, of one moment of the log each, and a power cut leaves one of them.
 *   L3  A link is followed, and the file keeps its mode, and its owner where this process may give it.
 *   L4  Writing takes at most a tenth of the time, however large the table is. The last table is written
 *       when the job ends, and only then the marker.
 */
import { realpath } from 'node:fs/promises';
import {
  claimDestination,
  destinationFileName,
  earlierTable,
  encodeAll,
  type OutputWarning,
  outputLog,
  readEarlier,
  resultEncoder,
} from '../../connectors/index.ts';
import { type Clock, failpoint, type Timer } from '../../core/index.ts';
import type { WritableFiles } from '../../hydfs/index.ts';
import { isPipe, type JobSink } from '../../job/index.ts';
import type { LatestLines } from '../../kernels/index.ts';
import { type Disk, nodeDisk } from '../../storage/index.ts';
import { destinationFault } from './destination-fault.ts';
import { markExported, type ResultWriter } from './export.ts';
import { OutputReader } from './output-reader.ts';
import { replaceFile } from './replace-file.ts';

/** Between two tables, at least. */
const RENEW_MS = 3000;
/** How many times as long as it takes to write a table nothing is written (L4). */
const REST = 9;

export interface TableExportOptions {
  readonly fs: WritableFiles;
  readonly output: JobSink;
  readonly path: string;
  readonly clock: Clock;
  readonly disk?: Pick<Disk, 'syncDir'>;
}

export class TableExport implements ResultWriter {
  readonly #options: TableExportOptions;
  /** Behind all links (L3). */
  readonly #path: string;
  /** Null with `keep: all`: the file is made from the log. */
  readonly #lines: LatestLines | null;
  readonly #reader: OutputReader;
  #broken: (error: unknown) => void = () => undefined;
  #timer: Timer | null = null;
  #writing: Promise<void> = Promise.resolve();
  /** Bytes of the log that were taken. */
  #logged = 0;
  #tookMs = 0;
  #warnings: readonly OutputWarning[] = [];
  /** There are lines that the file does not have. */
  #isDue = false;

  private constructor(options: TableExportOptions, path: string, lines: LatestLines | null) {
    this.#options = options;
    this.#path = path;
    this.#lines = lines;
    const { fs, output } = options;
    const take = (bytes: Uint8Array): Promise<void> => this.#take(bytes);
    this.#reader = new OutputReader({ fs, name: destinationFileName(output), from: 0, take });
  }

  /** @throws DESTINATION_UNWRITABLE */
  static async open(options: TableExportOptions): Promise<TableExport> {
    const { fs, output, path } = options;
    const lines = output.sink.keep === 'last' ? await earlierTable(fs, output) : null;
    const real = await realpath(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return path;
      throw destinationFault(path, error);
    });
    return new TableExport(options, real, lines);
  }

  start(broken: (error: unknown) => void): void {
    this.#broken = broken;
    this.#reader.start(broken);
  }

  async finish(complete: boolean): Promise<void> {
    const { fs, output } = this.#options;
    try {
      await this.#reader.drain();
      this.#timer?.cancel();
      await this.#writing;
      if (complete || this.#isDue) await this.#write();
    } finally {
      await this.close();
    }
    if (complete) await markExported(fs, output);
  }

  warnings(): readonly OutputWarning[] {
    return this.#warnings;
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    await this.#reader.close();
    await Promise.allSettled([this.#writing]); // a failure was told to whoever started it
  }

  /** The whole log is encoded each time, which is wasted on a job that will end by itself. */
  get #isRenewed(): boolean {
    const { sources } = this.#options.output.spec;
    return this.#lines !== null || sources.some(({ file, follow }) => follow || isPipe(file));
  }

  /** A table is of one moment: nothing is added while it is written (L2). */
  async #take(bytes: Uint8Array): Promise<void> {
    await this.#writing;
    this.#lines?.add(bytes);
    this.#logged += bytes.length;
    if (!this.#isRenewed) return;
    this.#isDue = true;
    this.#timer ??= this.#options.clock.timer(Math.max(RENEW_MS, REST * this.#tookMs), () => {
      this.#writing = this.#write().finally(() => {
        this.#timer = null;
      });
      this.#writing.catch(this.#broken);
    });
  }

  /** L2, L3. */
  async #write(): Promise<void> {
    const { clock, fs, output, disk = nodeDisk } = this.#options;
    const startedAt = clock.now();
    this.#isDue = false;
    const encoder = resultEncoder(output.sink);
    const range = { from: 0, to: this.#logged };
    const content = encodeAll(encoder, () => this.#lines?.pieces() ?? outputLog(fs, output, range));
    const beforeRename = async (): Promise<void> => {
      failpoint('table.before-rename');
      if ((await readEarlier(fs, output)).kind === 'replace') await claimDestination(fs, output);
    };
    await replaceFile({ path: this.#path, output, content, disk, beforeRename });
    this.#warnings = encoder.warnings();
    this.#tookMs = clock.now() - startedAt;
  }
}
