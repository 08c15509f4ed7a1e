/**
 * Reads a Parquet file as JSON Lines. hyparquet decodes the footer and the pages; its conversion to
 * JavaScript values is not used, because it rounds decimals and timestamps.
 *
 * Memory holds one compressed row group and one page per column, however many rows a group has.
 */
import zlib from 'node:zlib';
import type { ColumnChunk, FileMetaData } from 'hyparquet';
import { fault, isFault, reasonOf } from '../../core/index.ts';
import { isColumnType } from '../../job/index.ts';
import { ByteSink } from '../../kernels/index.ts';
import type { SourceInput } from '../source-input.ts';
import { hyparquet } from './hyparquet.ts';
import { appendAscii, logicalTypeOf } from './json-values.ts';
import { type RowWriter, rowWriter } from './row-writer.ts';

/** Text that is produced without yielding to the event loop: a few milliseconds. */
const TEXT_BYTES = 256 * 1024;
const FOOTER_BYTES_MAX = 256 * 1024 * 1024;
const ROW_GROUP_BYTES_MAX = 2 * 1024 * 1024 * 1024;
/** The length of the footer, and `PAR1`. */
const TRAILER_BYTES = 8;

export interface ParquetFile extends Pick<SourceInput, 'name' | 'read'> {
  readonly size: number;
}

export interface ParquetLines {
  readonly text: Uint8Array;
  /** The fraction of the file's rows that has been read. */
  readonly progress: number;
}

/** @throws PARQUET_UNREADABLE, ZSTD_UNSUPPORTED, and what reading throws */
export async function* readParquet(file: ParquetFile): AsyncGenerator<ParquetLines> {
  const metadata = await readMetadata(file);
  const total = metadata.row_groups.reduce((sum, group) => sum + Number(group.num_rows), 0);
  const writer = decoding(file, () => rowWriter(hyparquet().parquetSchema(metadata)));
  const out = new ByteSink(2 * TEXT_BYTES);
  let done = 0;
  for (const { columns, num_rows } of metadata.row_groups) {
    const end = done + Number(num_rows);
    if (end <= done) continue;
    await startRowGroup(file, writer, columns);
    while (done < end) {
      out.reset(2 * TEXT_BYTES);
      decoding(file, () => {
        for (; done < end && out.length < TEXT_BYTES; done++) {
          writer.write(out);
          appendAscii(out, '\n');
        }
      });
      yield { text: out.take(), progress: done / total };
      await new Promise((resolve) => setImmediate(resolve));
    }
    if (writer.columns.some(({ definition }) => definition >= 0)) {
      throw unreadable(file, 'a column has more values than its row group has rows');
    }
  }
}

/** The types of the decimal columns by name, as a sink's `types` spells them. @throws PARQUET_UNREADABLE */
export async function decimalColumns(file: ParquetFile): Promise<Record<string, string>> {
  const metadata = await readMetadata(file);
  const { children } = decoding(file, () => hyparquet().parquetSchema(metadata));
  const types = children.flatMap(({ element }) => {
    const type = logicalTypeOf(element);
    const name = type?.type === 'DECIMAL' ? `decimal(${type.precision},${type.scale})` : '';
    return isColumnType(name) ? [[element.name, name]] : [];
  });
  return Object.fromEntries(types);
}

async function readMetadata(file: ParquetFile): Promise<FileMetaData> {
  const trailer = await readRange(file, file.size - TRAILER_BYTES, TRAILER_BYTES);
  if (trailer.toString('latin1', 4) !== 'PAR1') {
    throw unreadable(file, 'it has no footer, so it is truncated or still being written');
  }
  const length = trailer.readUInt32LE(0) + TRAILER_BYTES;
  if (length > FOOTER_BYTES_MAX) throw unreadable(file, 'its footer exceeds 256 MiB');
  const footer = await readRange(file, file.size - length, length);
  return decoding(file, () => hyparquet().parquetMetadata(footer, { geoparquet: false }));
}

async function startRowGroup(
  file: ParquetFile,
  { columns }: RowWriter,
  chunks: readonly ColumnChunk[],
): Promise<void> {
  if (chunks.length !== columns.length) throw unreadable(file, 'a row group lacks columns');
  const bytes = chunks.reduce((sum, c) => sum + Number(c.meta_data?.total_compressed_size), 0);
  if (bytes > ROW_GROUP_BYTES_MAX) throw unreadable(file, 'a row group exceeds 2 GiB');
  for (const [i, { meta_data: chunk, file_path, crypto_metadata }] of chunks.entries()) {
    if (chunk === undefined || crypto_metadata) throw unreadable(file, 'it is encrypted');
    if (file_path) throw unreadable(file, `its rows are in another file, ${file_path}`);
    if (chunk.codec === 'ZSTD' && zlib.zstdDecompressSync === undefined) {
      throw fault('ZSTD_UNSUPPORTED', { source: file.name, version: process.versions.node });
    }
    // Some writers store 0 where there is no dictionary.
    const start = Math.min(
      Number(chunk.dictionary_page_offset || chunk.data_page_offset),
      Number(chunk.data_page_offset),
    );
    const stored = await readRange(file, start, Number(chunk.total_compressed_size));
    decoding(file, () => columns[i].start(stored, chunk));
  }
}

async function readRange(file: ParquetFile, start: number, length: number): Promise<Buffer> {
  const isInside = start >= 0 && length >= 0 && start + length <= file.size;
  if (!isInside) throw unreadable(file, 'it is truncated or corrupt');
  const bytes = Buffer.allocUnsafeSlow(length);
  for (let at = 0; at < length; ) {
    const got = await file.read(bytes.subarray(at), start + at);
    if (got === 0) throw fault('SOURCE_CHANGED', { source: file.name, how: 'it shrank' });
    at += got;
  }
  return bytes;
}

/** Reports an error of the decoder as a fault of the file. */
function decoding<T>(file: ParquetFile, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    throw isFault(error) ? error : unreadable(file, reasonOf(error), error);
  }
}

function unreadable({ name }: ParquetFile, reason: string, cause?: unknown): Error {
  return fault('PARQUET_UNREADABLE', { source: name, reason }, cause);
}
