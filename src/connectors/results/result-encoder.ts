/**
 * Turns the lines of a job's output log into the bytes of its output file.
 *
 * For most sinks they are the same. A CSV sink behind a Python stream (`sink.header`) logs JSON
 * objects or the rows of a query, and its header and rows are derived here. So tasks need not agree
 * on columns, a cell may have line breaks, and every process derives the same file after any crash.
 */
import { type JobSpec, type JobWarning, type SinkSpec, suggest } from '../../job/index.ts';
import { ByteSink, CsvRows, TextCells } from '../../kernels/index.ts';
import type { Kernels } from '../parquet/logged-results.ts';
import { ParquetEncoder } from '../parquet/parquet-encoder.ts';
import type { ResultBlock } from '../result-block.ts';
import type { EarlierResults } from './earlier-results.ts';
import { type Chunks, wholeLines } from './whole-lines.ts';

/** Field names that a warning lists. */
const FIELDS_SHOWN_MAX = 20;
const SCRATCH_BYTES_KEPT = 1024 * 1024;

/** One is shown per topic. */
export type OutputWarning = JobWarning;

export interface ResultEncoder {
  readonly columns: readonly string[];
  /** The fields of the results seen so far. */
  readonly fields: readonly string[];
  /** Grows when a result has a new field; the rows encoded before that are too short. */
  readonly width: number;
  /** Empty if there are no columns, or the sink omits it. */
  header(): Uint8Array;
  /** Adds the columns of these results. Does not read them if the columns are fixed. */
  scan(log: () => Chunks): Promise<void>;
  /** @param lines complete lines of the log */
  encode(lines: Uint8Array): Uint8Array;
  /** For a format that is not written row by row: the whole file. The other members are then unused. */
  file?(log: () => AsyncIterable<ResultBlock>): AsyncGenerator<Uint8Array>;
  /** What the user should know about the results encoded so far. */
  warnings(): OutputWarning[];
}

/**
 * @param earlier results that the new ones follow; their columns come first
 * @param job if it has a query, the types of the results may widen
 */
export function resultEncoder(
  sink: SinkSpec,
  earlier: EarlierResults = { kind: 'none' },
  job: Pick<JobSpec, 'queries'> = {},
  kernels?: Kernels,
): ResultEncoder {
  if (sink.format === 'parquet') {
    return new ParquetFileEncoder(sink, job.queries !== undefined, kernels);
  }
  if (sink.header === undefined) return new LineEncoder(sink);
  const kept = earlier.kind === 'append' ? earlier.columns : undefined;
  const rows = new CsvRows({
    columns: kept ?? sink.header.columns,
    isSelection: sink.header.newFields === 'ignore',
    inputHeaders: sink.header.inputHeaders ?? [],
    escapesFormulas: sink.spreadsheet === true,
    delimiter: sink.delimiter,
  });
  return new RecordEncoder(sink, rows);
}

export type CsvStyle = Pick<SinkSpec, 'delimiter' | 'spreadsheet'>;

/** The header line of a CSV file with these columns. */
export function csvHeader(columns: readonly string[], style: CsvStyle = {}): Uint8Array {
  const cells = { escapesFormulas: style.spreadsheet === true, delimiter: style.delimiter };
  return new CsvRows({ columns, isSelection: true, inputHeaders: [], ...cells }).header();
}

/** The header, if wanted, and the rows of results that `encoder` has scanned. */
export async function* encodeRows(
  encoder: ResultEncoder,
  results: Chunks,
  { header = true } = {},
): AsyncGenerator<Uint8Array> {
  if (header && encoder.width > 0) yield encoder.header();
  for await (const lines of wholeLines(results)) yield encoder.encode(lines);
}

class RecordEncoder implements ResultEncoder {
  readonly #sink: SinkSpec;
  readonly #rows: CsvRows;

  constructor(sink: SinkSpec, rows: CsvRows) {
    this.#sink = sink;
    this.#rows = rows;
  }

  get columns(): readonly string[] {
    return this.#rows.columns;
  }

  get fields(): readonly string[] {
    return this.#rows.fields;
  }

  get width(): number {
    return this.#rows.width;
  }

  header(): Uint8Array {
    return this.#sink.omitsHeader ? new Uint8Array(0) : this.#rows.header();
  }

  async scan(log: () => Chunks): Promise<void> {
    if (this.#sink.header?.newFields === 'ignore') return;
    for await (const lines of wholeLines(log())) this.#rows.scan(lines);
  }

  encode(lines: Uint8Array): Uint8Array {
    return this.#rows.rows(lines);
  }

  warnings(): OutputWarning[] {
    const { fields, unseenColumns, width } = this.#rows;
    const selected = unseenColumns.filter((name) => this.#sink.columns.includes(name));
    return [
      ...selected.map((name) => unseenColumnNote(name, fields, this.#sink.columns)),
      ...(width === 0 ? [NO_COLUMNS_NOTE] : []),
    ];
  }
}

/** Lines that the tasks have formatted. With `sink.columns`, they are CSV rows. */
class LineEncoder implements ResultEncoder {
  readonly columns: readonly string[];
  readonly fields = [];
  readonly width: number;
  /** null: the lines are not CSV */
  readonly #cells: TextCells | null;
  readonly #out = new ByteSink(1024);

  constructor({ columns, format, spreadsheet = false }: SinkSpec) {
    this.columns = columns;
    this.width = columns.length;
    this.#cells = format === 'csv' ? new TextCells(spreadsheet) : null;
  }

  header(): Uint8Array {
    return csvHeader(this.columns);
  }

  async scan(): Promise<void> {}

  encode(lines: Uint8Array): Uint8Array {
    if (this.#cells === null) return lines;
    this.#out.reset(SCRATCH_BYTES_KEPT);
    this.#cells.appendLines(this.#out, lines);
    return this.#out.take();
  }

  warnings(): OutputWarning[] {
    return [];
  }
}

class ParquetFileEncoder extends LineEncoder {
  readonly #parquet: ParquetEncoder;

  constructor(sink: SinkSpec, widensToText: boolean, kernels: Kernels | undefined) {
    super(sink);
    this.#parquet = new ParquetEncoder({ ...sink, widensToText }, kernels);
  }

  file(log: () => AsyncIterable<ResultBlock>): AsyncGenerator<Uint8Array> {
    return this.#parquet.file(log);
  }

  override warnings(): OutputWarning[] {
    return this.#parquet.warnings();
  }
}

const NO_COLUMNS_NOTE: OutputWarning = {
  isNote: true,
  topic: 'no columns',
  message:
    'the CSV output is empty and has no header, because no result has any fields; to always get a header, list the columns with --columns (`columns:` in a job file)',
};

/** If the input ends like that, the job fails (`job/sink-columns.ts`). */
function unseenColumnNote(
  column: string,
  fields: readonly string[],
  selected: readonly string[],
): OutputWarning {
  const others = fields.filter((name) => !selected.includes(name));
  const meant = suggest(column, others);
  const more = fields.length > FIELDS_SHOWN_MAX ? ', ...' : '';
  const shown = `${fields.slice(0, FIELDS_SHOWN_MAX).join(', ')}${more}`;
  const hint = meant === null ? '' : `; did you mean '${meant}'?`;
  const message = `the column '${column}' is empty, because no result so far has that field (their fields are: ${shown})${hint}`;
  return { topic: `column ${column}`, message, isNote: true };
}
