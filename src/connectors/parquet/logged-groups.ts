/**
 * The row groups that a query has logged (`kernels/encodings.ts`). A column whose type is that of the output file is
 * spliced into it as it is. Any other can be read as the JSON that the query would have logged.
 */
import type { SchemaTree } from 'hyparquet';
import { present } from '../../core/index.ts';
import { formatType } from '../../job/index.ts';
import { ByteSink, type LeafChunk, type LoggedFile } from '../../kernels/index.ts';
import { membersOf } from '../types/row.ts';
import { hyparquet } from './hyparquet.ts';
import { valueType } from './json-values.ts';
import { storedType } from './output-schema.ts';
import { queryWriter } from './query-spelling.ts';
import { type FileField, fileFields, objectWriter } from './row-writer.ts';
import type { StoredChunk } from './stored-groups.ts';

/** The length of the footer, and `PAR1`. */
const TRAILER_BYTES = 8;

/** The chunk of one primitive column. A nested column has one for each of its leaves. Each use of `bytes` decodes them. */
export type LoggedLeaf = LeafChunk & StoredChunk;

export interface LoggedColumn {
  readonly name: string;
  /** The type that an output column must have to take these leaves unchanged. */
  readonly type: string;
  readonly leaves: readonly LoggedLeaf[];
  readonly field: FileField;
}

export interface LoggedGroup {
  readonly rows: number;
  readonly columns: readonly LoggedColumn[];
}

/** Parquet's `Statistics` by field number, because the library rounds the bounds of decimals and timestamps. */
interface RawStatistics {
  readonly field_3?: bigint;
  readonly field_5?: Uint8Array;
  readonly field_6?: Uint8Array;
  readonly field_9?: bigint;
}

/** @param types the reported types, which name the columns of `file` in their order */
export function loggedGroups(file: LoggedFile, types: string): LoggedGroup[] {
  const { parquetMetadata, parquetSchema, deserializeTCompactProtocol } = hyparquet();
  const length = file.read(file.size - TRAILER_BYTES, TRAILER_BYTES).readUInt32LE() + TRAILER_BYTES;
  const footer = new Uint8Array(file.read(file.size - length, length));
  const metadata = parquetMetadata(footer, { geoparquet: false });
  const view = new DataView(footer.buffer);
  const rawGroups = deserializeTCompactProtocol({ view, offset: 0 }).field_4;
  const fields = spelledFields(parquetSchema(metadata));
  const declared = [...membersOf({ kind: 'nested', text: types })];
  return metadata.row_groups.map((group, n) => {
    const leafAt = (number: number): LoggedLeaf => {
      const about = present(group.columns[number].meta_data, 'a chunk has metadata');
      // In Thrift's field numbers, this is `row_groups[n].columns[number].meta_data.statistics`.
      return leafOf(file, about, rawGroups[n].field_1[number].field_3.field_12 ?? {});
    };
    const columns = declared.map(([name, { text }], i) => ({
      name,
      type: text === 'integer' ? 'int64' : formatType(storedType(text).type),
      leaves: fields[i].cursors.map(({ number }) => leafAt(number)),
      field: fields[i],
    }));
    return { rows: Number(group.num_rows), columns };
  });
}

/** Each call gives these columns of the next row as a JSON object, in memory that the next call reuses. */
export function jsonReader(columns: readonly LoggedColumn[]): () => Buffer {
  const writers = columns.map(({ name, leaves, field }) => {
    for (const [n, { bytes, about }] of leaves.entries()) field.cursors[n].start(bytes, about);
    return { name, write: field.reader().write };
  });
  const write = objectWriter(writers);
  const out = new ByteSink(1024);
  return () => {
    out.length = 0;
    write(out);
    return out.bytes.subarray(0, out.length);
  };
}

/** Whether the statistics of a column prove that all its rows have the same value. */
export function isConstant({ type, leaves }: LoggedColumn): boolean {
  // The bounds of doubles do not tell 0.0 from -0.0.
  if (/^(?:list|struct|double)/.test(type)) return false;
  const [{ count, bounds, about }] = leaves;
  if (count === 0) return true;
  const hasNulls = count < about.num_values;
  return !hasNulls && bounds.length > 0 && Buffer.compare(bounds[0], bounds[1]) === 0;
}

/** Readers for the columns of a file, which spell each value as the query does in JSON. */
function spelledFields(root: SchemaTree): FileField[] {
  const leavesOf = (node: SchemaTree): SchemaTree[] =>
    node.children.length === 0 ? [node] : node.children.flatMap(leavesOf);
  const conversions = leavesOf(root).map(({ element }) => ({
    type: valueType(element),
    write: queryWriter(element),
  }));
  return fileFields(root, [], new Map(conversions.entries()));
}

function leafOf(file: LoggedFile, about: LoggedLeaf['about'], raw: RawStatistics): LoggedLeaf {
  const { field_3: nulls = 0n, field_5: greatest, field_6: least, field_9: nans } = raw;
  const start = Number(about.dictionary_page_offset ?? about.data_page_offset);
  return {
    about,
    start,
    get bytes() {
      return file.read(start, Number(about.total_compressed_size));
    },
    count: Number(about.num_values - nulls),
    // Bounds leave out NaN, so readers would skip its row group.
    bounds: least && greatest && !nans ? [least, greatest] : [],
    encoded: null,
  };
}
