/**
 * Prints the results of a job to stdout.
 *
 * P1  Each run prints all results of its job, from the first one on, including those of an interrupted run
 *     before it. So a run with exit code 0 has printed each result once.
 * P2  The table of an upsert sink is printed when the job has ended, because a pipe takes nothing back.
 * P3  A run that loses its connection to the job continues after what it has printed.
 * P4  A CSV header that depends on the results is printed when the run ends. If the input may never
 *     end, it is printed shortly after the first result, and a later new field is an error.
 */
import type { Chunks, EarlierResults, LogFiles, ResultEncoder } from '../connectors/index.ts';
import { fault } from '../core/index.ts';
import { isPipe, isUpsert, type JobSink } from '../job/index.ts';
import { FileDestination, type OutputFile, type ResultWriter } from '../node/index.ts';
import { type Io, write } from './io.ts';

/** How long the results of an unbounded input are collected before the header is printed (P4). */
const HEADER_DELAY_MS = 2000;

/** What a run prints, through any number of connections (P3). */
export class Printer {
  readonly #io: Pick<Io, 'stdout' | 'clock'>;
  #destination: FileDestination | null = null;

  constructor(io: Pick<Io, 'stdout' | 'clock'>) {
    this.#io = io;
  }

  /** The writer of an earlier connection must have been closed. */
  open(fs: LogFiles, output: JobSink): ResultWriter {
    const { stdout, clock } = this.#io;
    // `--print` shows the records that a Parquet file is made from.
    const isRows = output.sink.format === 'parquet' && !isUpsert(output.sink);
    const sink = isRows ? ({ ...output.sink, format: 'value' } as const) : output.sink;
    const file = new Stdout(stdout, output);
    this.#destination ??= new FileDestination({ fs, output, sink, file, clock });
    this.#destination.fs = fs;
    return this.#destination;
  }
}

class Stdout implements OutputFile {
  readonly earlier: EarlierResults = { kind: 'none' };
  delay: OutputFile['delay'] = 0;
  readonly #stream: Io['stdout'];
  #bytes = 0;
  /** Those of the header, once it has been printed. */
  #columns: readonly string[] | null = null;

  constructor(stream: Io['stdout'], { sink, spec }: JobSink) {
    const isEndless = spec.sources.some(({ file, follow }) => follow || isPipe(file));
    this.#stream = stream;
    if (isUpsert(sink)) this.delay = 'end-of-job';
    else if (sink.header?.newFields === 'add')
      this.delay = isEndless ? HEADER_DELAY_MS : 'end-of-run';
  }

  /** @throws RESULT_FIELD_LATE */
  async write(content: Chunks, { columns }: ResultEncoder): Promise<void> {
    this.#columns ??= columns;
    const printed = this.#columns;
    const field = columns.find((name) => !printed.includes(name));
    if (field !== undefined)
      throw fault('RESULT_FIELD_LATE', { field, columns: columns.join(',') });
    if (this.delay === HEADER_DELAY_MS) this.delay = 0;
    let at = 0;
    for await (const piece of content) {
      const fresh = piece.subarray(Math.max(0, this.#bytes - at));
      at += piece.length;
      if (fresh.length > 0) await this.append([fresh]);
    }
  }

  async append(rows: readonly Uint8Array[]): Promise<void> {
    for (const piece of rows) {
      await write(this.#stream, piece);
      this.#bytes += piece.length;
    }
  }
}
