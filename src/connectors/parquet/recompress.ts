/**
 * Gives a finished row group another codec. The kernel, DuckDB and the library all write Snappy, so their pages are
 * decompressed and compressed again here, without decoding a value.
 */
import { promisify } from 'node:util';
import zlib from 'node:zlib';
import type { ByteWriter } from 'hyparquet-writer';
import { assert, present } from '../../core/index.ts';
import type { ParquetCodec } from '../../job/index.ts';
import { hyparquet } from './hyparquet.ts';
import type { IndexedChunk } from './write-chunk.ts';

type PageHeader = Parameters<ReturnType<typeof hyparquet>['writePageHeader']>[1];

interface Page {
  readonly header: PageHeader;
  /** The levels of a version 2 data page, which are never compressed. */
  readonly levels: Uint8Array;
  readonly body: Uint8Array;
}

const CODECS = {
  uncompressed: { name: 'UNCOMPRESSED', compress: async (data: Uint8Array) => data },
  gzip: { name: 'GZIP', compress: (data: Uint8Array) => promisify(zlib.gzip)(data) },
  zstd: { name: 'ZSTD', compress: (data: Uint8Array) => promisify(zlib.zstdCompress)(data) },
} as const;

/** Replaces `chunks`, which are the last bytes in `writer`, and updates their entries for the footer. */
export async function recompress(
  writer: ByteWriter,
  chunks: readonly IndexedChunk[],
  codec: ParquetCodec,
): Promise<void> {
  const sizes = chunks.map((chunk) => Number(metadataOf(chunk).total_compressed_size));
  const total = sizes.reduce((sum, size) => sum + size, 0);
  const stored = writer.getBytes().slice(writer.index - total);
  writer.index -= total;
  writer.offset -= total;
  let start = 0;
  for (const [i, chunk] of chunks.entries()) {
    const metadata = metadataOf(chunk);
    assert(metadata.codec === 'SNAPPY', 'every encoder writes Snappy');
    const pages = pagesOf(stored.subarray(start, start + sizes[i]));
    writePages(writer, chunk, await Promise.all(pages.map((page) => withCodec(page, codec))));
    metadata.codec = CODECS[codec].name;
    start += sizes[i];
  }
}

function metadataOf({ chunk }: IndexedChunk): NonNullable<IndexedChunk['chunk']['meta_data']> {
  return present(chunk.meta_data, 'a chunk has metadata');
}

function pagesOf(chunk: Uint8Array): Page[] {
  const reader = { view: new DataView(chunk.buffer, chunk.byteOffset, chunk.length), offset: 0 };
  const pages: Page[] = [];
  while (reader.offset < chunk.length) {
    // The writer has the types of an older reader.
    const header = hyparquet().parquetHeader(reader) as PageHeader;
    const bytes = chunk.subarray(reader.offset, reader.offset + header.compressed_page_size);
    const v2 = header.data_page_header_v2;
    const split = v2 ? v2.repetition_levels_byte_length + v2.definition_levels_byte_length : 0;
    pages.push({ header, levels: bytes.subarray(0, split), body: bytes.subarray(split) });
    reader.offset += bytes.length;
  }
  return pages;
}

async function withCodec(page: Page, codec: ParquetCodec): Promise<Page> {
  const { header, levels } = page;
  if (header.data_page_header_v2?.is_compressed === false) return page;
  const length = header.uncompressed_page_size - levels.length;
  const plain = length === 0 ? new Uint8Array(0) : hyparquet().decompressSnappy(page.body, length);
  const body = await CODECS[codec].compress(plain);
  return { header: { ...header, compressed_page_size: levels.length + body.length }, levels, body };
}

function writePages(writer: ByteWriter, entry: IndexedChunk, pages: readonly Page[]): void {
  const metadata = metadataOf(entry);
  const start = writer.offset;
  const dataPages: { offset: bigint; compressed_page_size: number }[] = [];
  let savedByCompression = 0;
  for (const { header, levels, body } of pages) {
    const { offset } = writer;
    hyparquet().writePageHeader(writer, header);
    writer.appendBytes(levels);
    writer.appendBytes(body);
    savedByCompression += header.uncompressed_page_size - header.compressed_page_size;
    if (header.type === 'DICTIONARY_PAGE') metadata.dictionary_page_offset = BigInt(offset);
    else dataPages.push({ offset: BigInt(offset), compressed_page_size: writer.offset - offset });
  }
  entry.chunk.file_offset = BigInt(start);
  metadata.data_page_offset = dataPages[0].offset;
  metadata.total_compressed_size = BigInt(writer.offset - start);
  metadata.total_uncompressed_size = BigInt(writer.offset - start + savedByCompression);
  for (const [i, location] of (entry.offsetIndex?.page_locations ?? []).entries())
    Object.assign(location, dataPages[i]);
}
