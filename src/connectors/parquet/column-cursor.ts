/** Steps through one column of a row group, with one decoded page in memory at a time. */
import zlib from 'node:zlib';
import type { ColumnMetaData, Compressors, SchemaTree } from 'hyparquet';
import { crc32, present } from '../../core/index.ts';
import {
  type Decoder,
  type PageHeader,
  type PageValues,
  readDataPage,
  readPlain,
  viewOf,
  wordsOf,
} from './data-page.ts';
import { hyparquet } from './hyparquet.ts';

/** Writers aim at 1 MiB, but DuckDB fills pages of up to 100 MB. */
const PAGE_BYTES_MAX = 512 * 1024 * 1024;
const PAGE_VALUES_MAX = 128 * 1024 * 1024;
const NOTHING = new Uint8Array(0);
const NO_VALUES = new Uint32Array(0);

const limit = (length: number): { maxOutputLength: number } => ({
  maxOutputLength: Math.max(1, length),
});
const compressors: Compressors = {
  // The library's default decoder follows a negative length in a damaged block for minutes.
  SNAPPY: (page, length) => (length === 0 ? NOTHING : hyparquet().decompressSnappy(page, length)),
  GZIP: (page, length) => zlib.gunzipSync(page, limit(length)),
  BROTLI: (page, length) => zlib.brotliDecompressSync(page, limit(length)),
  ZSTD: (page, length) => zlib.zstdDecompressSync(page, limit(length)),
  // The library fails on an empty block, such as the dictionary of a column of nulls.
  LZ4: (page, length) => (length === 0 ? NOTHING : hyparquet().decompressLz4(page, length)),
  LZ4_RAW: (page, length) => (length === 0 ? NOTHING : hyparquet().decompressLz4Raw(page, length)),
};

/** Consecutive rows whose values are in one page or dictionary. */
export interface Run {
  readonly values: PageValues;
  readonly count: number;
  /** The index of each row's value, or -1 for a null. Null if they are the values from `first` on. */
  readonly picks: Int32Array | null;
  readonly first: number;
  readonly hasNulls: boolean;
}

export class ColumnCursor {
  /** The place of its chunk in a row group. */
  readonly number: number;
  /** The definition level of the current entry; -1 after the last one. */
  definition = -1;
  /** The repetition level of the current entry; 0 after the last one. */
  repetition = 0;
  readonly #schemaPath: SchemaTree[];
  readonly #definitionMax: number;
  #decoder: Decoder | null = null;
  #reader = { view: new DataView<ArrayBufferLike>(new ArrayBuffer(0)), offset: 0 };
  /** Entries of the pages that are not decoded yet. */
  #left = 0;
  #dictionary: PageValues = NO_VALUES;
  #isIndexed = false;
  #values: PageValues = NO_VALUES;
  #definitions: Uint32Array = NO_VALUES;
  #repetitions: Uint32Array = NO_VALUES;
  #entries = 0;
  #entry = 0;
  #value = 0;

  /** @param schemaPath from the root to the column */
  constructor(schemaPath: SchemaTree[], definitionMax: number, number: number) {
    this.number = number;
    this.#schemaPath = schemaPath;
    this.#definitionMax = definitionMax;
  }

  /** Moves to the first entry of the column chunk `bytes`. */
  start(bytes: Uint8Array, { type, codec, num_values, path_in_schema }: ColumnMetaData): void {
    const schemaPath = this.#schemaPath;
    this.#decoder = {
      pathInSchema: path_in_schema,
      type,
      element: schemaPath[schemaPath.length - 1].element,
      schemaPath,
      codec,
      compressors,
      parsers: hyparquet().DEFAULT_PARSERS,
    };
    this.#reader = { view: viewOf(bytes), offset: 0 };
    this.#left = Number(num_values);
    this.#dictionary = NO_VALUES;
    this.#entries = 0;
    this.#advance();
  }

  /** The physical value of the current entry, which is not null. Moves to the next entry. */
  take(): unknown {
    const stored = this.#values.at(this.#value++);
    const isIndex = this.#isIndexed && stored !== undefined;
    const value = isIndex ? this.#dictionary.at(stored as number) : stored;
    if (value === undefined || this.definition !== this.#definitionMax) {
      throw new Error('a value is missing');
    }
    this.#advance();
    return value;
  }

  /** Moves past the first value that passes `test`. False if the chunk has none. */
  some(test: (value: unknown) => boolean): boolean {
    while (this.definition >= 0) {
      if (this.definition < this.#definitionMax) this.skip();
      else if (test(this.take())) return true;
    }
    return false;
  }

  /** Moves past at most `most` entries of a column that does not repeat. */
  takeRun(most: number): Run {
    if (this.definition < 0) throw new Error('a column has too few values');
    const count = Math.min(most, this.#entries - this.#entry);
    const [first, stored] = [this.#value, this.#values];
    const definitions = this.#definitions.subarray(this.#entry, this.#entry + count);
    const defined = definitions.length === 0 ? count : countDefined(definitions);
    if (first + defined > stored.length) throw new Error('a value is missing');
    const indexes = this.#isIndexed ? wordsOf(stored).subarray(first, first + defined) : null;
    const values = this.#isIndexed ? this.#dictionary : stored;
    if (indexes !== null && !areBelow(indexes, values.length))
      throw new Error('a value is missing');
    this.#value += defined;
    this.#entry += count - 1;
    this.#advance();
    if (defined === count) return { values, count, first, picks: indexes, hasNulls: false };
    return { values, count, first, picks: withNulls(definitions, first, indexes), hasNulls: true };
  }

  /** Moves past an entry that stands for a null or an empty list. */
  skip(): void {
    if (this.definition < 0) throw new Error('a column has too few values');
    if (this.definition === this.#definitionMax) throw new Error('its columns disagree on a null');
    this.#advance();
  }

  #advance(): void {
    this.#entry += 1;
    while (this.#entry >= this.#entries) {
      if (this.#left <= 0) {
        this.definition = -1;
        this.repetition = 0;
        return;
      }
      this.#readPage(present(this.#decoder, 'the cursor was started'));
    }
    const entry = this.#entry;
    this.definition = this.#definitions.length > 0 ? this.#definitions[entry] : this.#definitionMax;
    this.repetition = this.#repetitions.length > 0 ? this.#repetitions[entry] : 0;
  }

  #readPage(decoder: Decoder): void {
    const { parquetHeader, decompressPage } = hyparquet();
    const header = parquetHeader(this.#reader);
    const stored = storedPage(this.#reader, header);
    const { dictionary_page_header: words, uncompressed_page_size: size } = header;
    const about = header.data_page_header ?? header.data_page_header_v2;
    const count = (words ?? about)?.num_values ?? 0;
    const most = Math.min(PAGE_VALUES_MAX, words === undefined ? this.#left : 8 * size);
    if (!(count >= 0 && count <= most)) throw new Error(`a page has ${count} values`);
    if (words !== undefined) {
      const page = decompressPage(stored, size, decoder.codec, compressors);
      this.#dictionary = readPlain(page, count, decoder);
    }
    if (words !== undefined || about === undefined) return;
    const page = readDataPage(stored, header, { decoder, definitionMax: this.#definitionMax });
    this.#isIndexed = about.encoding.endsWith('_DICTIONARY');
    this.#values = page.values;
    this.#definitions = page.definitions;
    this.#repetitions = page.repetitions;
    this.#entries = count;
    this.#left -= count;
    this.#entry = 0;
    this.#value = 0;
  }
}

type PageReader = { readonly view: DataView; offset: number };

/** The bytes after a page's header. Moves the reader past them. */
function storedPage(reader: PageReader, header: PageHeader): Uint8Array {
  const { compressed_page_size: size, uncompressed_page_size, crc } = header;
  const { view, offset } = reader;
  if (!(size >= 0 && offset + size <= view.byteLength)) throw new Error('a page is cut off');
  if (!(uncompressed_page_size <= PAGE_BYTES_MAX)) throw new Error('a page exceeds 512 MiB');
  const stored = new Uint8Array(view.buffer, view.byteOffset + offset, size);
  if (crc !== undefined && crc32(stored) !== crc >>> 0) {
    throw new Error('a page has a wrong checksum');
  }
  reader.offset += size;
  return stored;
}

/** Checks the sizes and checksums of the pages of a column chunk. Returns their compressed parts, undecoded. */
export function checkPages(chunk: Uint8Array, values: number): Uint8Array[] {
  const reader = { view: viewOf(chunk), offset: 0 };
  const compressed = [];
  for (let left = values; left > 0;) {
    const header = hyparquet().parquetHeader(reader);
    const page = storedPage(reader, header);
    const second = header.data_page_header_v2;
    const count = (header.data_page_header ?? second)?.num_values ?? 0;
    if (!(count >= 0 && count <= left)) throw new Error(`a page has ${count} values`);
    left -= count;
    const levels = second
      ? second.definition_levels_byte_length + second.repetition_levels_byte_length
      : 0;
    if (second?.is_compressed !== false) compressed.push(page.subarray(levels));
  }
  return compressed;
}

function countDefined(definitions: Uint32Array): number {
  let defined = 0;
  for (let i = 0; i < definitions.length; i++) defined += definitions[i];
  return defined;
}

function areBelow(indexes: Int32Array, size: number): boolean {
  for (let i = 0; i < indexes.length; i++) if (indexes[i] >>> 0 >= size) return false;
  return true;
}

function withNulls(
  definitions: Uint32Array,
  first: number,
  indexes: Int32Array | null,
): Int32Array {
  const picks = new Int32Array(definitions.length);
  for (let i = 0, next = 0; i < picks.length; i++) {
    if (definitions[i] === 0) picks[i] = -1;
    else picks[i] = indexes === null ? first + next++ : indexes[next++];
  }
  return picks;
}
