/**
 * Writes each batch of results as one finished file or object (a *part*), or as one in each of its partitions. A part is
 * named after the sink and the offset of its batch.
 *
 * 1. Delivery repeats a batch exactly, and a part is created only if it is absent. So a retry or a zombie can only write
 *    a part that belongs there, and the store needs neither progress records nor fencing.
 * 2. A part is complete when it appears. Nothing stays open between batches, so memory depends on the size of a batch,
 *    and neither memory nor open files depend on the number of partitions.
 * 3. All results are judged before the first part of their batch is stored, and all its parts have the same columns.
 */
import { failpoint } from '../../core/index.ts';
import type { SinkCompression, SinkFormat, SinkSpec } from '../../job/index.ts';
import type { CheckedContext } from '../connector.ts';
import type { DeliveryBatch, Destination, DestinationOptions, Rejection } from '../destination.ts';
import { failed } from '../external/errors.ts';
import { type Results, rowBatches } from '../parquet/logged-results.ts';
import { type OutputColumn, OutputSchema } from '../parquet/output-schema.ts';
import { SchemaSearch } from '../parquet/schema-search.ts';
import { writeParquet } from '../parquet/write-parquet.ts';
import { compress } from '../results/compress.ts';
import { encodeRows, resultEncoder } from '../results/result-encoder.ts';
import type { Chunks } from '../results/whole-lines.ts';
import { RowReader } from '../types/row.ts';
import { commonColumns } from './common-columns.ts';
import type { EarlierParts } from './earlier-parts.ts';
import { areSame, FolderSchema } from './folder-schema.ts';
import { withJsonAsText } from './json-as-text.ts';
import type { PartOptions } from './part-options.ts';
import { type PartStore, partStem } from './part-store.ts';
import { partition, selection, withoutPartitionColumns } from './partitioning.ts';
import { noteOnLateColumns } from './schema-part.ts';

/** The most rejections of one append. Delivery repeats it without those results, and then gets the next rejections. */
const REJECTIONS_MAX = 2000;
const LINES_AT_ONCE = 8192;
/** The parts that are stored side by side, and so the most files or connections that are open. */
const PARTS_AT_ONCE = 8;
const LF = Buffer.from('\n');

const FILE_TYPES: Readonly<Record<SinkFormat, readonly [extension: string, contentType: string]>> =
  {
    value: ['jsonl', 'application/x-ndjson'],
    json: ['jsonl', 'application/x-ndjson'],
    kv: ['txt', 'text/plain'],
    csv: ['csv', 'text/csv'],
    tsv: ['tsv', 'text/tab-separated-values'],
    parquet: ['parquet', 'application/vnd.apache.parquet'],
  };

const COMPRESSED_EXTENSIONS: Readonly<Record<SinkCompression, string>> = {
  gzip: 'gz',
  zstd: 'zst',
};

type Context = CheckedContext<PartOptions, SinkSpec, EarlierParts>;
/** Gives the content of a part that holds some results of the batch. */
type Encode = (results: Results) => Promise<Buffer<ArrayBuffer>>;

export class PartWriter implements Destination {
  readonly delivered = null;
  readonly #context: Context;
  readonly #writer: DestinationOptions;
  readonly #store: PartStore;
  /** The settings for the content of a part. */
  readonly #sink: SinkSpec;
  readonly #compression: SinkCompression | undefined;
  readonly #folderSchema: FolderSchema;
  /** The CSV or Parquet columns of the parts so far. Later parts only add to them. */
  #columns: unknown;

  constructor(context: Context, writer: DestinationOptions, store: PartStore) {
    this.#context = context;
    this.#writer = writer;
    this.#store = store;
    this.#sink = withoutPartitionColumns(context.spec);
    this.#compression = context.options.compression === 'gzip' ? 'gzip' : context.spec.compression;
    this.#folderSchema = new FolderSchema(context, store, (path, columns) =>
      this.#storeEmptyPart(path, columns),
    );
    this.#columns = writer.remembered;
  }

  async append(batch: DeliveryBatch): Promise<readonly Rejection[]> {
    const given = batch.block ?? untyped(batch.records);
    if (given.count === 0) return [];
    const { partitionBy } = this.#context.spec;
    const name = this.#nameOf(batch.from);
    const divided =
      partitionBy &&
      (await partition(given, this.#context.spec, (path) => this.#store.pathProblem(path + name)));
    if (divided && divided.rejections.length > 0)
      return divided.rejections.slice(0, REJECTIONS_MAX);
    const results = divided?.results ?? given;
    const isParquet = this.#sink.format === 'parquet';
    const encode = await (isParquet ? this.#prepareParquet(results) : this.#prepareText(results));
    if (typeof encode !== 'function') return encode;
    if (divided === undefined) await this.#create(name, await encode(results));
    else {
      for (const column of divided.missing) await this.#warnOfMissing(column);
      await inLanes(divided.partitions, async ([path, indexes]) =>
        this.#create(path + name, await encode(selection(results, indexes))),
      );
    }
    await this.#store.sync();
    if (isParquet)
      await this.#folderSchema.check(this.#parquetColumns, [...(divided?.partitions.keys() ?? [])]);
    return [];
  }

  async close(): Promise<void> {
    await this.#store.close();
  }

  /** Decides the columns of a batch (3), or finds the results that do not fit the earlier ones. */
  async #prepareParquet(results: Results): Promise<Encode | Rejection[]> {
    const own = this.#parquetColumns;
    let earlier = own;
    let schema = await this.#findSchema(own, results);
    if (Array.isArray(schema)) return schema;
    // A repeated batch changes no column, so all its parts keep the same ones (3).
    if (
      !areSame(
        own.map(({ jsonAsText, ...column }) => column),
        schema.columns,
      )
    ) {
      const shared = await this.#folderSchema.adopt(own);
      const wider = areSame(own, shared) ? schema : await this.#findSchema(shared, results);
      if (!Array.isArray(wider)) [earlier, schema] = [shared, wider];
    }
    const conflicts = await this.#folderSchema.conflictsWith(earlier, schema.columns);
    if (conflicts.length > 0) {
      earlier = commonColumns([...conflicts, ...earlier]);
      schema = await this.#findSchema(earlier, results);
      if (Array.isArray(schema)) return schema;
    }
    const columns = await withJsonAsText(
      this.#store,
      earlier,
      schema.columns,
      this.#context.signal,
    );
    this.#requireColumns(columns.length);
    await this.#folderSchema.approve(earlier, columns);
    // This precedes `#remember`, so that a crash cannot skip it.
    await this.#folderSchema.grow(earlier, columns);
    await this.#remember(columns);
    const options = { sink: this.#sink, kernels: this.#context.kernels };
    return (some) => joined(writeParquet(columns, [some], options));
  }

  get #parquetColumns(): readonly OutputColumn[] {
    return (this.#columns ?? this.#context.checked.columns ?? []) as OutputColumn[];
  }

  async #findSchema(
    earlier: readonly OutputColumn[],
    results: Results,
  ): Promise<OutputSchema | Rejection[]> {
    const { takesQueryResults, kernels } = this.#context;
    const settings = { ...this.#sink, widensToText: takesQueryResults === true };
    const newSchema = (): OutputSchema => new OutputSchema(settings, earlier);
    const found = await SchemaSearch.find({
      sink: this.#sink,
      kernels,
      log: () => [results],
      newSchema,
      accepts: (schema, row) => schema.misfit(row) === null,
    });
    if (found !== null) return found;
    const schema = newSchema();
    const rejections = await this.#findMisfits(schema, results);
    return rejections.length > 0 ? rejections : schema;
  }

  async #findMisfits(schema: OutputSchema, results: Results): Promise<Rejection[]> {
    const rejections: Rejection[] = [];
    let index = 0;
    for await (const batch of rowBatches([results], new RowReader(this.#sink))) {
      for (const row of batch) {
        const reason = schema.misfit(row);
        if (reason === null) schema.add(row);
        else if (rejections.push({ index, reason }) === REJECTIONS_MAX) return rejections;
        index += 1;
      }
    }
    return rejections;
  }

  async #prepareText(results: Results): Promise<Encode> {
    const sink = this.#sink;
    const earlier = this.#columns as string[] | null;
    const header = sink.header && { ...sink.header, columns: earlier ?? sink.header.columns };
    const encoder = resultEncoder({ ...sink, header });
    await encoder.scan(() => linesOf(results));
    if (header !== undefined) {
      this.#requireColumns(encoder.width);
      await this.#warnOfLateColumns(earlier ?? [], encoder.columns);
      await this.#remember(encoder.columns);
    }
    return (some) => {
      const text = encodeRows(encoder, linesOf(some));
      return joined(this.#compression ? compress(text, this.#compression) : text);
    };
  }

  /** A part without columns would lose its rows. */
  #requireColumns(count: number): void {
    if (count > 0 || this.#context.spec.partitionBy === undefined) return;
    const problem = 'the results have only partition columns; add a column, or partition by fewer';
    throw failed(this.#context, problem);
  }

  async #storeEmptyPart(path: string, columns: readonly OutputColumn[]): Promise<void> {
    const content = await joined(writeParquet(columns, [], { sink: this.#sink }));
    await this.#store.create(path, content, FILE_TYPES.parquet[1]);
    await this.#store.sync();
  }

  async #warnOfLateColumns(earlier: readonly string[], now: readonly string[]): Promise<void> {
    const named = { url: this.#context.url, noun: this.#store.noun, isParquet: false };
    const warning = noteOnLateColumns(named, earlier, now);
    if (warning !== null) await this.#context.warn?.(warning);
  }

  async #warnOfMissing(column: string): Promise<void> {
    const { url } = this.#context;
    const message = `some results lack the partition column '${column}', so they are in the partition for null in ${url}`;
    await this.#context.warn?.({
      topic: `partition column ${url} ${column}`,
      message,
      isNote: true,
    });
  }

  /** Logs the columns before a part has them, so that a later attempt cannot choose other types. */
  async #remember(columns: unknown): Promise<void> {
    if (areSame(columns, this.#columns)) return;
    await this.#writer.remember(columns);
    this.#columns = columns;
  }

  /** A batch gets the same name in every attempt (1). */
  #nameOf(offset: number): string {
    const { id, spec } = this.#context;
    const [extension] = fileTypeOf(spec);
    const name = `${partStem(id, offset)}.${extension}`;
    return this.#compression ? `${name}.${COMPRESSED_EXTENSIONS[this.#compression]}` : name;
  }

  async #create(path: string, content: Buffer<ArrayBuffer>): Promise<void> {
    const { spec } = this.#context;
    const type = this.#compression ? `application/${this.#compression}` : fileTypeOf(spec)[1];
    await this.#store.create(path, content, type);
    failpoint('part.stored');
  }
}

function fileTypeOf({ format, delimiter }: SinkSpec): (typeof FILE_TYPES)[SinkFormat] {
  return FILE_TYPES[delimiter === '\t' ? 'tsv' : format];
}

/** Works on `PARTS_AT_ONCE` items at a time. After an error it starts no more, and lets the others end. */
async function inLanes<T>(items: Iterable<T>, work: (item: T) => Promise<void>): Promise<void> {
  const waiting = [...items].reverse();
  const errors: unknown[] = [];
  const lane = async (): Promise<void> => {
    for (let item = waiting.pop(); item !== undefined && errors.length === 0; item = waiting.pop())
      await work(item).catch((error: unknown) => errors.push(error));
  };
  await Promise.all(Array.from({ length: PARTS_AT_ONCE }, lane));
  if (errors.length > 0) throw errors[0];
}

function untyped(records: readonly Buffer[]): Results {
  return {
    count: records.length,
    typeRuns: [{ from: 0, to: records.length, types: '' }],
    at: (index) => records[index],
    lines: (from, to) => Buffer.concat(records.slice(from, to).flatMap((record) => [record, LF])),
  };
}

async function* linesOf(results: Results): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < results.count; at += LINES_AT_ONCE) {
    yield results.lines(at, Math.min(results.count, at + LINES_AT_ONCE));
    await new Promise((resolve) => setImmediate(resolve));
  }
}

async function joined(chunks: Chunks): Promise<Buffer<ArrayBuffer>> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}
