/** Looks into a text to find out how it is written. The answer depends on the text alone, however it is read. */
import { unsetBytes } from '../../core/index.ts';
import { isPlainAscii } from '../../records/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import type { SourceText } from './source-text.ts';

/** How far the first letter beyond ASCII is looked for: a tenth of a second. */
const ASCII_BYTES_MAX = 64 * 1024 * 1024;
/** Pieces that are read at once: a wait for each took longer than looking at them. */
const PIECES_A_READ = 8;
/** Of a character that is cut off at the end of a piece; the next piece begins with them. */
const CUT_BYTES = 3;
const LF = 10;
const CR = 13;

/** Fills `into` with the text from `offset` on; gives less than its length when there is no more now. */
export async function fillFrom(
  text: SourceText,
  into: Uint8Array,
  offset: number,
): Promise<number> {
  let length = 0;
  while (length < into.length) {
    const got = await text.read(into.subarray(length), offset + length);
    if (got === 0) break;
    length += got;
  }
  return length;
}

/**
 * At least `size` bytes from the start of a text, and more where that is needed to hold a whole
 * header and a record.
 */
export async function firstLines(
  text: SourceText,
  size: number,
): Promise<{ readonly sample: Uint8Array; readonly isAll: boolean }> {
  for (let wanted = size; ; wanted *= 4) {
    const memory = unsetBytes(wanted);
    const sample = memory.subarray(0, await fillFrom(text, memory, 0));
    if (sample.length < wanted) return { sample, isAll: text.end !== null };
    if (wanted >= LINE_BYTES_MAX || hasTwoLines(sample)) return { sample, isAll: false };
  }
}

function hasTwoLines(bytes: Uint8Array): boolean {
  return [LF, CR].some((end) => bytes.indexOf(end) < bytes.lastIndexOf(end));
}

/**
 * The piece of a text that tells its encoding: the first one with something beyond ASCII, or the last one.
 * @param size of a piece
 * @param most how far is looked
 */
export async function encodingSample(
  text: SourceText,
  size: number,
  most = ASCII_BYTES_MAX,
): Promise<Uint8Array> {
  const step = size - CUT_BYTES;
  const last = Math.max(0, Math.ceil((most - size) / step));
  let memory = unsetBytes(size);
  // Carried over, not read again: after a step back, a HyDFS file or an archive is read from far before.
  let overlap = new Uint8Array(0);
  for (let first = 0; ; ) {
    // One piece at first, which tells of most texts; then as many as one read brings without waiting for each.
    const count = first === 0 ? 1 : Math.min(PIECES_A_READ, last + 1 - first);
    const length = count * step + CUT_BYTES;
    if (memory.length < length) memory = unsetBytes(length);
    memory.set(overlap);
    const rest = memory.subarray(overlap.length, length);
    const got = overlap.length + (await fillFrom(text, rest, first * step + overlap.length));
    const found = memory.subarray(0, got);
    const isPlain = got === length && first + count <= last && isPlainText(found);
    for (let i = 0; i < count && !isPlain; i++) {
      const piece = found.subarray(i * step, i * step + size);
      const isLast = piece.length < size || first + i === last;
      if (isLast || !isPlainAscii(piece.subarray(0, -CUT_BYTES))) return piece;
    }
    overlap = found.slice(-CUT_BYTES);
    first += count;
  }
}

/** True when no piece of `found` tells anything. */
function isPlainText(found: Uint8Array): boolean {
  // a buffer finds a byte thirty times as fast
  const { buffer, byteOffset, byteLength } = found;
  return isPlainAscii(found) && !Buffer.from(buffer, byteOffset, byteLength).includes(0);
}
