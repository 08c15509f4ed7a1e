/**
 * Cuts a Parquet file into the records of a source. An offset is a number of rows. A Python stage that takes all rows
 * in one task gets row blocks; any other consumer gets a JSON object for each row, as all do if some rows are deleted.
 */
import { assert, bytesIn, fault, spareBytes } from '../../core/index.ts';
import { type FieldTypes, type JobSpec, type SourceSpec, sinkSpecs } from '../../job/index.ts';
import {
  type RecordFormat,
  type RoutedBlock,
  soleConsumer,
  textRun,
  withLayout,
} from '../../kernels/index.ts';
import {
  BLOCK_BYTES,
  BLOCK_TUPLES,
  type Column,
  encodeColumns,
  encodeRowBlock,
  encodeStoredRows,
  LINE_BYTES_MAX,
  sliceColumns,
  TEXT_TUPLES,
} from '../../tuples/index.ts';
import { DeletedRows } from '../parquet/deleted-rows.ts';
import { checkBoundColumns } from '../parquet/folder-types.ts';
import { type ParquetFile, ParquetRows } from '../parquet/read-parquet.ts';
import type { FieldChoice } from '../parquet/source-fields.ts';
import type { StoredGroup } from '../parquet/stored-groups.ts';
import { rowGroupRange } from './local-ranges.ts';
import type { CutRecords, RecordCutterOptions } from './record-cutter.ts';

const NO_TEXT = new Uint8Array(0);

export interface ParquetRecordsOptions extends Omit<RecordCutterOptions, 'text'> {
  readonly input: ParquetFile;
  readonly source: SourceSpec & FieldChoice;
  /** Whether its Python stage can read columns. */
  readonly takesColumns: boolean;
  /** Whether only a query reads them, which decodes large row groups itself. */
  readonly isQueried: boolean;
  readonly deleted?: string | undefined;
  /** Throws if a file with these types must not be read. */
  check(types: FieldTypes): Promise<void>;
}

/** @param queried the columns that a query needs, if only a query reads the source */
export function withFieldChoice(
  source: SourceSpec,
  job: JobSpec,
  queried: readonly string[] | undefined,
): SourceSpec & FieldChoice {
  const [columns, ignoresCase] = [source.columns ?? queried, queried !== undefined];
  const marksJsonNulls = Boolean(job.queries?.length);
  return {
    ...source,
    columns,
    ignoresCase,
    marksJsonNulls,
    passesStep: reachesSinkThroughStep(job),
  };
}

/** Whether a sink applies the types of a source to values that a step other than a query may have replaced. */
function reachesSinkThroughStep(spec: JobSpec): boolean {
  if (spec.queries?.length) return false;
  return sinkSpecs(spec).some(({ sourceTypes, keepsRecords }) => sourceTypes && !keepsRecords);
}

type Cut = Pick<CutRecords, 'count' | 'bytes' | 'blocks' | 'missing'>;

export class ParquetRecords {
  /** No row from here on is read; null: all are. */
  limit: number | null = null;
  /** The offset after the records so far. */
  readTo: number;
  readonly #options: ParquetRecordsOptions;
  #rows: ParquetRows;
  readonly #format: RecordFormat;
  readonly #deleted: DeletedRows | undefined;
  #readBytes: number;
  /** The rows from `readTo` on that are decoded already, because they did not fit into the last block. */
  #columns: readonly Column[] = [];

  private constructor(options: ParquetRecordsOptions, rows: ParquetRows) {
    const { fields: _, ...format } = options.format; // the rows have their partition values already
    const layout = format.layout && { types: rows.types, zones: rows.zones };
    this.#options = options;
    this.#rows = rows;
    this.#format = { ...format, ...(layout && { layout }) };
    if (options.deleted !== undefined) this.#deleted = new DeletedRows(options.deleted, rows.total);
    this.#readBytes = options.readBytes ?? BLOCK_BYTES;
    this.readTo = options.offset;
  }

  /** @throws PARQUET_UNREADABLE, PARQUET_TYPES_DIFFER */
  static async open(options: ParquetRecordsOptions): Promise<ParquetRecords> {
    const rows = await ParquetRows.open(options.input, options.source);
    checkBoundColumns(options.source, options.input.name, rows.types);
    await options.check(rows.types);
    return new ParquetRecords(options, rows);
  }

  get ownTypes(): FieldTypes {
    return this.#rows.ownTypes;
  }

  get end(): number {
    return this.#rows.total;
  }

  /** About how much of the file the rows before `offset` take. */
  fileOffset(offset: number): number {
    const { size } = this.#options.input;
    return offset >= this.end ? size : Math.floor((size * offset) / this.end);
  }

  readAtATime(bytes: number): void {
    this.#readBytes = bytes;
  }

  /** Up to `most` records from number `first` on; null at the end. @throws SOURCE_LINE_TOO_LONG, and what reading throws */
  async take(first: number, most: number): Promise<CutRecords | null> {
    const rows = Math.min(most, (this.limit ?? this.end) - this.readTo, this.end - this.readTo);
    if (rows <= 0) return null;
    await this.#rows.skipTo(this.readTo);
    await new Promise((resolve) => setImmediate(resolve));
    const takesColumns = this.#options.takesColumns && this.#deleted === undefined;
    const consumer = takesColumns ? soleConsumer(this.#options.routes) : null;
    const cut = await (consumer === null
      ? this.#takeLines(first, rows)
      : this.#takeColumns(first, rows, consumer));
    const length = this.#deleted === undefined ? cut.count : this.#rows.row - this.readTo;
    this.readTo += length;
    return { ...cut, length, text: NO_TEXT };
  }

  async #takeColumns(first: number, most: number, consumer: number): Promise<Cut> {
    const reader = this.#rows;
    if (reader.row === this.readTo) {
      const { isQueried } = this.#options;
      const stored = isQueried ? await reader.stored(most) : null;
      if (stored !== null) return this.#groupBlock(first, stored, consumer);
      const wanted = Math.min(most, TEXT_TUPLES);
      const rows = isQueried ? reader.rowsBeforeLargeGroup(wanted) : wanted;
      this.#columns = await reader.columns({ rows, bytes: this.#readBytes });
    }
    const decoded = reader.row - this.readTo;
    let count = Math.min(most, decoded);
    let columns = count === decoded ? this.#columns : sliceColumns(this.#columns, 0, count);
    while (columns.reduce((sum, { values }) => sum + values.length, 0) > LINE_BYTES_MAX) {
      if (count === 1) throw this.#tooLong(first);
      count = Math.ceil(count / 2);
      columns = sliceColumns(columns, 0, count);
    }
    this.#columns = count === decoded ? [] : sliceColumns(this.#columns, count, decoded);
    return this.#rowBlock(first, count, encodeColumns(columns), consumer);
  }

  /** A row group that the query decodes itself, as a range if it can also read the file. */
  #groupBlock(first: number, group: StoredGroup, consumer: number): Cut {
    const count = group.header.rows;
    const data = encodeStoredRows(group);
    const range = rowGroupRange(this.#options, group, first);
    const cut =
      range === null
        ? this.#rowBlock(first, count, data, consumer)
        : this.#cut({ consumer, count, bytes: range }, bytesIn(data));
    for (const { bytes } of group.chunks) spareBytes.give(bytes);
    return cut;
  }

  #rowBlock(first: number, count: number, data: readonly Uint8Array[], consumer: number): Cut {
    const run = { ...textRun(this.#numbering(first)), count };
    const bytes = encodeRowBlock(run, data, (length) => spareBytes.take(length));
    return this.#cut({ consumer, count, bytes }, bytes.length);
  }

  /** @param bytes the size of its records */
  #cut(block: RoutedBlock, bytes: number): Cut {
    const blocks = withLayout([block], this.#format.layout);
    return { count: block.count, bytes, blocks, missing: [] };
  }

  async #takeLines(first: number, most: number): Promise<Cut> {
    const { kernels, routes, scale = 1 } = this.#options;
    const reader = await this.#readerOfLines();
    const limits = { rows: Math.min(most, scale * BLOCK_TUPLES), bytes: this.#readBytes };
    const chunk = await reader.lines(limits, this.#deleted);
    const deleted = this.#deleted?.countIn(this.readTo, reader.row) ?? 0;
    const count = reader.row - this.readTo - deleted;
    if (count === 0) return { count, bytes: 0, blocks: [], missing: [] };
    const args = { ...this.#numbering(first), ...routes, format: this.#format, final: true };
    const cut = await kernels.run('source', { ...args, chunk, maxTuples: count });
    if (cut.overlong !== null) throw this.#tooLong(cut.overlong);
    assert(cut.lines === count, 'each row is a record');
    return { count, bytes: cut.consumedBytes, blocks: cut.blocks, missing: cut.missing };
  }

  /** Its stage has been scaled out. Rows that are decoded as columns already are read again. */
  async #readerOfLines(): Promise<ParquetRows> {
    if (this.#rows.row > this.readTo) {
      this.#rows = await ParquetRows.open(this.#options.input, this.#options.source);
      await this.#rows.skipTo(this.readTo);
    }
    return this.#rows;
  }

  #numbering(firstLine: number) {
    const { sourceIndex, file, fileNumber } = this.#options;
    const place = fileNumber === undefined ? {} : { file: fileNumber };
    return { sourceIndex, ...place, keyPrefix: Buffer.from(`${file}:`), firstLine };
  }

  #tooLong(number: number): Error {
    return fault('SOURCE_LINE_TOO_LONG', { place: `row ${number + 1} of ${this.#options.file}` });
  }
}
