/**
 * Writes a column chunk, which holds one primitive column (a *leaf*) of one row group, and returns its entry for the footer.
 * `writeChunk` takes pages from the Parquet kernel, and gives the same bytes as the library would. `spliceChunk` copies a
 * chunk that DuckDB has written.
 */
import type { ParquetWriter } from 'hyparquet-writer';
import { assert, present } from '../../core/index.ts';
import type { LeafChunk } from '../../kernels/index.ts';
import { hyparquet } from './hyparquet.ts';
import type { LoggedLeaf } from './logged-groups.ts';
import type { SchemaElement } from './scalar-types.ts';

export type IndexedChunk = ParquetWriter['pendingIndexes'][number];
type Writer = ParquetWriter['writer'];
type ChunkMetadata = NonNullable<IndexedChunk['chunk']['meta_data']>;
type Statistics = NonNullable<ChunkMetadata['statistics']>;

export interface LeafPlace {
  readonly path: string[];
  readonly element: SchemaElement;
}

/** The leaves of a column, from its part of the schema. */
export function leafPlaces(elements: readonly SchemaElement[]): LeafPlace[] {
  let next = 0;
  const below = (parents: readonly string[]): LeafPlace[] => {
    const element = elements[next++];
    const path = [...parents, element.name];
    if (element.num_children === undefined) return [{ path, element }];
    return Array.from({ length: element.num_children }).flatMap(() => below(path));
  };
  return below([]);
}

/** @param takeBytes returns the next bytes of the kernel's pages */
export function writeChunk(
  writer: Writer,
  leaf: LeafChunk,
  { path, element, hasStatistics }: LeafPlace & { readonly hasStatistics: boolean },
  takeBytes: (length: number) => Uint8Array,
): IndexedChunk {
  const { encoding, dictionary, pages } = present(leaf.encoded, 'the kernel has made pages');
  const start = writer.offset;
  const { data_page_offset, page_locations } = writePages(writer, leaf, takeBytes);
  const all = dictionary === null ? pages : [dictionary, ...pages];
  const savedByCompression = all.reduce(
    (sum, page) => sum + page.uncompressedBytes - page.storedBytes,
    0,
  );
  const values = pages.reduce((sum, page) => sum + page.values, 0);
  const dictionaryStats = { page_type: 'DICTIONARY_PAGE', encoding: 'PLAIN', count: 1 } as const;
  const dataStats = { page_type: 'DATA_PAGE_V2', encoding, count: pages.length } as const;
  const meta_data = {
    type: present(element.type, 'a leaf has a type'),
    encodings: dictionary === null ? [encoding] : ['PLAIN' as const, encoding],
    path_in_schema: path,
    codec: 'SNAPPY' as const,
    num_values: BigInt(values),
    total_compressed_size: BigInt(writer.offset - start),
    total_uncompressed_size: BigInt(writer.offset - start + savedByCompression),
    data_page_offset,
    ...(dictionary && { dictionary_page_offset: BigInt(start) }),
    ...(hasStatistics && {
      statistics: statisticsOf(leaf, element, values),
      encoding_stats: dictionary === null ? [dataStats] : [dictionaryStats, dataStats],
    }),
  };
  const chunk = { meta_data, file_offset: BigInt(start) };
  return { chunk, ...(pages.length > 1 && { offsetIndex: { page_locations } }) };
}

/** Pages hold no offsets, so only the chunk's metadata changes. */
export function spliceChunk(
  writer: Writer,
  leaf: LoggedLeaf,
  { path, element, hasStatistics }: LeafPlace & { readonly hasStatistics: boolean },
): IndexedChunk {
  const { about, bytes, count, bounds } = leaf;
  // Pages without values suit any type, such as that of a column whose type is still `null`.
  assert(about.type === element.type || count === 0, 'a query logs the type of its column');
  const start = BigInt(writer.offset);
  writer.appendBytes(bytes);
  const hasBounds = hasStatistics && (count === 0 || bounds.length > 0);
  const statistics = statisticsOf(leaf, element, Number(about.num_values));
  // DuckDB rounds a long value up, at times to one so short that the library takes it for exact.
  if (about.statistics?.is_max_value_exact === false) statistics.is_max_value_exact = false;
  const meta_data = {
    type: present(element.type, 'a leaf has a type'),
    encodings: about.encodings as ChunkMetadata['encodings'], // the writer has the types of an older reader
    path_in_schema: path,
    codec: about.codec,
    num_values: about.num_values,
    total_compressed_size: about.total_compressed_size,
    total_uncompressed_size: about.total_uncompressed_size,
    data_page_offset: start + about.data_page_offset - BigInt(leaf.start),
    ...(about.dictionary_page_offset !== undefined && { dictionary_page_offset: start }),
    ...(hasBounds && { statistics }),
  };
  return { chunk: { meta_data, file_offset: start } };
}

function writePages(writer: Writer, leaf: LeafChunk, takeBytes: (length: number) => Uint8Array) {
  const { writePageHeader } = hyparquet();
  const { encoding, dictionary, pages } = present(leaf.encoded, 'the kernel has made pages');
  if (dictionary !== null) {
    writePageHeader(writer, {
      type: 'DICTIONARY_PAGE',
      uncompressed_page_size: dictionary.uncompressedBytes,
      compressed_page_size: dictionary.storedBytes,
      dictionary_page_header: { num_values: dictionary.values, encoding: 'PLAIN' },
    });
    writer.appendBytes(takeBytes(dictionary.storedBytes));
  }
  const data_page_offset = BigInt(writer.offset);
  let rows = 0;
  const page_locations = pages.map((page) => {
    const { offset } = writer;
    const first_row_index = BigInt(rows);
    writePageHeader(writer, {
      type: 'DATA_PAGE_V2',
      uncompressed_page_size: page.uncompressedBytes,
      compressed_page_size: page.storedBytes,
      data_page_header_v2: {
        num_values: page.values,
        num_nulls: page.nulls,
        num_rows: page.rows,
        encoding,
        definition_levels_byte_length: page.definitionBytes,
        repetition_levels_byte_length: page.repetitionBytes,
        is_compressed: true,
      },
    });
    writer.appendBytes(takeBytes(page.storedBytes));
    rows += page.rows;
    const compressed_page_size = writer.offset - offset;
    return { offset: BigInt(offset), compressed_page_size, first_row_index };
  });
  return { data_page_offset, page_locations };
}

/** Parquet wants a least zero to be negative, and a greatest one positive. */
function statisticsOf(leaf: LeafChunk, element: SchemaElement, values: number): Statistics {
  const [least, greatest] = leaf.bounds.map((bound) => boundOf(Buffer.from(bound), element));
  return {
    ...(leaf.count > 0 && {
      min_value: least === 0 ? -0 : least,
      max_value: greatest === 0 ? 0 : greatest,
    }),
    null_count: BigInt(values - leaf.count),
    ...(element.type === 'DOUBLE' && { nan_count: 0n }),
  };
}

function boundOf(plain: Buffer, element: SchemaElement): NonNullable<Statistics['min_value']> {
  if (element.type === 'BOOLEAN') return plain[0] === 1;
  if (element.type === 'INT32') return plain.readInt32LE();
  if (element.type === 'INT64') return plain.readBigInt64LE();
  if (element.type === 'DOUBLE') return plain.readDoubleLE();
  if (element.converted_type !== 'DECIMAL') return new Uint8Array(plain);
  return (plain.readBigInt64BE() << 64n) + plain.readBigUInt64BE(8);
}
