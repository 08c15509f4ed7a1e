/**
 * Prints the results of a job to stdout.
 *
 * P1  Each run prints all results of its job, from the first one on, including those of an interrupted run
 *     before it. So a run with exit code 0 has printed each result once.
 * P2  With `keep: last` the table is printed when the job has ended, because a pipe takes nothing back.
 * P3  Results are read no faster than stdout takes them.
 * P4  A run that loses its connection to the job continues after what it has printed.
 * P5  A CSV header that depends on the results is printed when the job ends. If the input may never
 *     end, it is printed shortly after the first result, and a later new field is an error.
 */
import {
  destinationFileName,
  type OutputWarning,
  outputLog,
  type ResultEncoder,
  resultEncoder,
  resultsOf,
  WholeLines,
} from '../connectors/index.ts';
import { fault, sleep } from '../core/index.ts';
import type { WritableFiles } from '../hydfs/index.ts';
import { isPipe, type JobSink } from '../job/index.ts';
import { OutputReader, type ResultWriter } from '../node/index.ts';
import { type Io, write } from './io.ts';

/** How long the results of an unbounded input are collected before the header is printed (P5). */
const HEADER_DELAY_MS = 2000;

/** What a run has printed (P4). */
export class Printed {
  /** Of the output log, or with `keep: last` of the table. */
  bytes = 0;
  /** Set when the header has been printed. */
  encoder: ResultEncoder | null = null;
  readonly lines = new WholeLines();
}

export interface PrintedOptions {
  readonly fs: Pick<WritableFiles, 'stat' | 'read' | 'tail'>;
  readonly output: JobSink;
  readonly io: Pick<Io, 'stdout' | 'clock'>;
  readonly printed: Printed;
}

/** Prints the results of `output`. */
export function printResults(options: PrintedOptions): ResultWriter {
  const isTable = options.output.sink.keep === 'last';
  return isTable ? new PrintedTable(options) : new PrintedRows(options);
}

class PrintedRows implements ResultWriter {
  readonly #options: PrintedOptions;
  readonly #reader: OutputReader;
  readonly #stop = new AbortController();
  #starting: Promise<void> = Promise.resolve();

  constructor(options: PrintedOptions) {
    const { fs, output, printed } = options;
    this.#options = options;
    const take = (bytes: Uint8Array): Promise<void> => this.#print(bytes);
    const name = destinationFileName(output);
    this.#reader = new OutputReader({ fs, name, from: printed.bytes, take });
  }

  start(broken: (error: unknown) => void): void {
    const { sink, spec } = this.#options.output;
    if (sink.header?.newFields !== 'add' || this.#options.printed.encoder !== null) {
      this.#reader.start(broken);
    } else if (spec.sources.some(({ file, follow }) => follow || isPipe(file))) {
      this.#starting = this.#startAfterDelay(broken);
      this.#starting.catch(broken);
    }
  }

  async finish(complete: boolean): Promise<void> {
    this.#stop.abort();
    await this.#starting;
    await this.#reader.drain();
    if (complete) await this.#printHeader();
  }

  warnings(): readonly OutputWarning[] {
    return this.#options.printed.encoder?.warnings() ?? [];
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await Promise.allSettled([this.#starting]); // a failure has gone to `broken`
    await this.#reader.close();
  }

  /** P5. */
  async #startAfterDelay(broken: (error: unknown) => void): Promise<void> {
    const { fs, output, io } = this.#options;
    const { signal } = this.#stop;
    for await (const _ of fs.tail(destinationFileName(output), { from: 0, signal })) break;
    await sleep(io.clock, HEADER_DELAY_MS, signal);
    if (!signal.aborted) this.#reader.start(broken);
  }

  /** Prints it once, with the columns of all results so far. */
  async #printHeader(): Promise<ResultEncoder> {
    const { fs, output, io, printed } = this.#options;
    if (printed.encoder !== null) return printed.encoder;
    const encoder = resultEncoder(output.sink);
    await encoder.scan(() => outputLog(fs, output));
    if (encoder.width > 0) await write(io.stdout, encoder.header());
    printed.encoder = encoder;
    return encoder;
  }

  /** @throws RESULT_FIELD_LATE */
  async #print(bytes: Uint8Array): Promise<void> {
    const { io, printed } = this.#options;
    const encoder = await this.#printHeader();
    const before = encoder.columns;
    const rows = encoder.encode(printed.lines.push(bytes));
    if (encoder.width > before.length) {
      const field = encoder.columns.find((name) => !before.includes(name)) ?? '';
      throw fault('RESULT_FIELD_LATE', { field, columns: encoder.columns.join(',') });
    }
    await write(io.stdout, rows);
    printed.bytes += bytes.length;
  }
}

/** P2. */
class PrintedTable implements ResultWriter {
  readonly #options: PrintedOptions;
  #warnings: readonly OutputWarning[] = [];

  constructor(options: PrintedOptions) {
    this.#options = options;
  }

  start(): void {}

  async finish(complete: boolean): Promise<void> {
    if (!complete) return;
    const { fs, output, io, printed } = this.#options;
    const encoder = resultEncoder(output.sink);
    let at = 0;
    for await (const piece of resultsOf(fs, output, { kind: 'none' }, encoder)) {
      const fresh = piece.subarray(Math.max(0, printed.bytes - at));
      at += piece.length;
      if (fresh.length === 0) continue;
      await write(io.stdout, fresh);
      printed.bytes += fresh.length;
    }
    this.#warnings = encoder.warnings();
  }

  warnings(): readonly OutputWarning[] {
    return this.#warnings;
  }

  async close(): Promise<void> {}
}
