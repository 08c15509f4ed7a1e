/** Writes results as a Parquet file, one row group at a time. The same rows always give the same bytes. */
import type { ByteWriter, ParquetWriter } from 'hyparquet-writer';
import { assert, present } from '../../core/index.ts';
import type { ParquetCodec, TextOptions } from '../../job/index.ts';
import { mapLeaves } from '../types/forms.ts';
import { type Row, RowReader, type RowSettings } from '../types/row.ts';
import { type ColumnType, columnType, withTextAt } from './column-types.ts';
import { hyparquet } from './hyparquet.ts';
import type { Blocks, Kernels } from './logged-results.ts';
import { cellOf, type OutputColumn, storedType } from './output-schema.ts';
import { recompress } from './recompress.ts';
import { type Converted, type Group, rowGroups } from './row-groups.ts';
import type { SchemaElement } from './scalar-types.ts';
import { leavesOf } from './wider-types.ts';
import { arrowMetadata } from './write-arrow-schema.ts';
import { type IndexedChunk, leafPlaces, spliceChunk, writeChunk } from './write-chunk.ts';
import { sparkMetadata } from './write-spark-schema.ts';
import {
  JSON_AS_TEXT_KEY,
  type JsonLeaf,
  LARGE_INTEGERS_KEY,
  WIDENING_KEY,
} from './writer-metadata.ts';

/** These types get no statistics, because their bytes have no order, or the library would count empty lists as nulls. */
const WITHOUT_STATISTICS = ['null', 'json', 'interval', 'list', 'map', 'struct'];

interface WriteOptions {
  readonly sink: RowSettings & Pick<TextOptions, 'parquetCodec'>;
  readonly kernels?: Kernels | undefined;
}

/** @param blocks each value must fit its column */
export async function* writeParquet(
  columns: readonly OutputColumn[],
  blocks: Blocks,
  { sink, kernels }: WriteOptions,
): AsyncGenerator<Uint8Array> {
  const file = new ParquetFile(columns, sink.parquetCodec);
  const groups = rowGroups(blocks, {
    columns,
    reader: new RowReader(sink),
    kernels,
    encodes: () => true,
    skips: () => true,
    take: (row, converted) => file.add(row, converted),
  });
  for await (const group of groups) yield await file.writeGroup(group);
  yield await file.finish(columns);
}

/** Each method returns the next bytes of the file. The library encodes the columns that the kernel has left. */
class ParquetFile {
  readonly #columns: readonly OutputColumn[];
  readonly #types: readonly ColumnType[];
  readonly #codec: ParquetCodec | undefined;
  readonly #writer: ByteWriter;
  readonly #file: ParquetWriter;
  /** By column, the values of the next row group that the library has to encode. */
  #values: unknown[][];

  constructor(columns: readonly OutputColumn[], codec: ParquetCodec | undefined) {
    const library = hyparquet();
    this.#columns = columns;
    this.#codec = codec;
    this.#types = columns.map(writtenType);
    this.#values = columns.map(() => []);
    this.#writer = new library.ByteWriter();
    this.#file = new library.ParquetWriter({
      writer: this.#writer,
      schema: [],
      createdBy: 'RainStorm',
    });
  }

  add(row: Row, converted: Converted): void {
    for (let i = 0; i < converted.length; i++) {
      if (converted[i] !== null) continue;
      const value = cellOf(this.#types[i], row.get(this.#columns[i].name));
      assert(value !== undefined, 'the schema holds every value');
      this.#values[i].push(value);
    }
  }

  async writeGroup({ rows, converted, bytes }: Group): Promise<Uint8Array> {
    const file = this.#file;
    const writer = this.#writer;
    const start = writer.offset;
    const firstChunk = file.pendingIndexes.length;
    let taken = 0;
    const takeBytes = (length: number): Uint8Array => {
      taken += length;
      return bytes.subarray(taken - length, taken);
    };
    for (const [i, leaves] of converted.entries()) {
      const hasStatistics = !WITHOUT_STATISTICS.includes(this.#types[i].type.kind);
      if (leaves === null) await this.#writeValues(i, hasStatistics);
      else {
        const places = leafPlaces(this.#types[i].elements(this.#columns[i].name));
        for (const [n, leaf] of leaves.entries()) {
          const place = { ...places[n], hasStatistics };
          const chunk =
            'about' in leaf
              ? spliceChunk(writer, leaf, place)
              : writeChunk(writer, leaf, place, takeBytes);
          file.pendingIndexes.push(chunk);
        }
      }
    }
    const chunks = file.pendingIndexes.slice(firstChunk);
    if (this.#codec !== undefined) await recompress(writer, chunks, this.#codec);
    const columns = chunks.map(({ chunk }) => chunk);
    if (columns.length > 0) {
      file.row_groups.push({
        columns,
        total_byte_size: columns.reduce((sum, chunk) => sum + uncompressedSize(chunk), 0n),
        num_rows: BigInt(rows),
        total_compressed_size: BigInt(writer.offset - start),
      });
    }
    return this.#written();
  }

  /** @param columns with the names and types that the file was made with */
  async finish(columns: readonly OutputColumn[]): Promise<Uint8Array> {
    const file = this.#file;
    file.schema = schemaOf(this.#types.map((type, i) => type.elements(columns[i].name)));
    file.num_rows = file.row_groups.reduce((sum, { num_rows }) => sum + num_rows, 0n);
    file.kvMetadata = footerMetadata(columns);
    await file.finish();
    return this.#written();
  }

  /** The library writes the values as a row group of one column, of which only the chunks are kept. */
  async #writeValues(column: number, hasStatistics: boolean): Promise<void> {
    const { name, type } = this.#columns[column];
    const data = this.#values[column];
    // The library would serialize JSON values again, so it gets them as strings.
    const asText = mapLeaves(this.#types[column].type, (leaf) =>
      leaf.kind === 'json' ? { kind: 'string' } : leaf,
    );
    // The library's dictionary would merge 0.0 and -0.0.
    const isPlain = /double|float/.test(type) && hasNegativeZero(data);
    // Bounds leave out NaN, so pyarrow and DuckDB would skip its row group. DuckDB writes none either.
    const statistics = hasStatistics && !data.includes(Number.NaN);
    const source = { name, data, statistics, ...(isPlain && { encoding: 'PLAIN' as const }) };
    this.#file.schema = schemaOf([columnType(asText).elements(name)]);
    await this.#file.write({ columnData: [source], rowGroupSize: data.length });
    this.#file.row_groups.pop();
    this.#values[column] = [];
  }

  #written(): Uint8Array {
    const bytes = this.#writer.getBytes().slice();
    this.#writer.index = 0;
    return bytes;
  }
}

/** What readers need to know beside Parquet's own schema; undefined if nothing. */
export function footerMetadata(columns: readonly OutputColumn[]): ParquetWriter['kvMetadata'] {
  const fields = new Map(columns.map((column) => [column.name, writtenType(column).type]));
  const entries = [...(arrowMetadata(fields) ?? []), ...sparkMetadata(fields)];
  const widening = columns.filter(({ canWiden }) => canWiden).map(({ name }) => name);
  if (widening.length > 0) entries.push({ key: WIDENING_KEY, value: JSON.stringify(widening) });
  const large = columns.flatMap(({ name, largeIntegers }) =>
    largeIntegers ? { name, paths: largeIntegers } : [],
  );
  if (large.length > 0) entries.push({ key: LARGE_INTEGERS_KEY, value: JSON.stringify(large) });
  const json = jsonLeaves(columns);
  if (json.length > 0) entries.push({ key: JSON_AS_TEXT_KEY, value: JSON.stringify(json) });
  return entries.length > 0 ? entries : undefined;
}

function writtenType({ type, jsonAsText }: OutputColumn): ColumnType {
  const column = storedType(type);
  return jsonAsText ? withTextAt(column.type, jsonAsText) : column;
}

function jsonLeaves(columns: readonly OutputColumn[]): JsonLeaf[] {
  return columns.flatMap(({ name, type, jsonAsText }) => {
    if (jsonAsText === undefined) return [];
    return leavesOf(storedType(type).type).flatMap(([path, { kind }], index) =>
      kind === 'json' && jsonAsText.includes(path) ? { name, path, index } : [],
    );
  });
}

function schemaOf(columns: readonly SchemaElement[][]): SchemaElement[] {
  return [{ name: 'schema', num_children: columns.length }, ...columns.flat()];
}

function uncompressedSize({ meta_data }: IndexedChunk['chunk']): bigint {
  return present(meta_data, 'a chunk has metadata').total_uncompressed_size;
}

function hasNegativeZero(value: unknown): boolean {
  if (typeof value !== 'object') return Object.is(value, -0);
  if (value === null || value instanceof Uint8Array) return false;
  return (Array.isArray(value) ? value : Object.values(value)).some(hasNegativeZero);
}
