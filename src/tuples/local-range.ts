/**
 * A range block (`range-block.ts`) for records of a local file, which the process of a query reads itself.
 *
 * It says the same as the text block or the row block with those bytes. It is never logged, and never leaves the machine.
 */
import { decodeRangeBlock, isRangeBlock } from './range-block.ts';
import type { StoredRowsHeader } from './stored-rows.ts';

interface FileRecords {
  readonly kind: 'local';
  /** Absolute and without links, so it means the same in every process. */
  readonly path: string;
  /** The file's name in the keys of its records, and the number in the first key. */
  readonly name: string;
  readonly first: number;
  readonly count: number;
  /** Where their bytes are in the file, and the checksum of all those in this order. */
  readonly spans: readonly (readonly [offset: number, length: number])[];
  readonly crc: number;
  /** The file before the source read those bytes. */
  readonly identity: { readonly size: number; readonly modifiedMs: number; readonly inode: number };
}

/** One span, with a LF after each record. */
interface Lines {
  /** The values that the first byte of a line has. */
  readonly initials: readonly number[];
}

/** The spans are the column chunks of a Parquet row group (`stored-rows.ts`). */
interface RowGroup {
  readonly header: StoredRowsHeader;
  /** That of a file with only these chunks, in base64. */
  readonly footer: string;
}

export type LocalRange = FileRecords & (Lines | RowGroup);

/** Null for any other encoded block. */
export function localRangeOf(encoded: Uint8Array): LocalRange | null {
  if (!isRangeBlock(encoded)) return null;
  const { range } = decodeRangeBlock(encoded);
  return 'kind' in range && range.kind === 'local' ? (range as LocalRange) : null;
}

export function isRowGroupRange(range: LocalRange | null): range is FileRecords & RowGroup {
  return range !== null && 'footer' in range;
}
