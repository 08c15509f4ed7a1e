/**
 * A range block (`range-block.ts`) for lines of a local file, which the process of a query reads itself.
 *
 * It says the same as the text block with those bytes. It is never logged, and never leaves the machine.
 */
import { decodeRangeBlock, isRangeBlock } from './range-block.ts';

export interface LocalRange {
  readonly kind: 'local';
  /** Absolute and without links, so it means the same in every process. */
  readonly path: string;
  /** The file's name in the keys of its records, and the number in the first key. */
  readonly name: string;
  readonly first: number;
  /** The bytes are `lines` records, each with a LF behind it. */
  readonly offset: number;
  readonly length: number;
  readonly lines: number;
  readonly crc: number;
  /** The file before the source read those bytes. */
  readonly identity: { readonly size: number; readonly modifiedMs: number; readonly inode: number };
  /** The values that the first byte of a line has. */
  readonly initials: readonly number[];
}

/** Null for any other encoded block. */
export function localRangeOf(encoded: Uint8Array): LocalRange | null {
  if (!isRangeBlock(encoded)) return null;
  const { range } = decodeRangeBlock(encoded);
  return 'kind' in range && range.kind === 'local' ? (range as LocalRange) : null;
}
