/** Counts lines without stopping at each one, for text that is passed on whole. */

const LF = 10;
/** Bytes that are counted at a time. Each of the four byte lanes of a sum then stays below 256. */
const STRIDE = 512;

export interface SkippedLines {
  readonly count: number;
  /** the offset after the last LF that was counted; `from` if there was none */
  readonly end: number;
}

/** Skips up to `most` LF-terminated lines of `bytes[from, to)`. */
export function skipLines(bytes: Uint8Array, from: number, to: number, most: number): SkippedLines {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, to);
  const view = new DataView(bytes.buffer, bytes.byteOffset, to);
  let count = 0;
  let at = from;
  for (; at + STRIDE <= to; at += STRIDE) {
    const more = newlinesInStride(view, at);
    if (count + more >= most) break;
    count += more;
  }
  let end = count === 0 ? from : text.lastIndexOf(LF, at - 1) + 1;
  for (; count < most; count++) {
    const newline = text.indexOf(LF, at);
    if (newline < 0) break;
    at = end = newline + 1;
  }
  return { count, end };
}

function newlinesInStride(view: DataView, from: number): number {
  let others = 0;
  for (let at = from; at < from + STRIDE; at += 8) {
    others = (others + otherBytes(view.getInt32(at, true))) | 0;
    others = (others + otherBytes(view.getInt32(at + 4, true))) | 0;
  }
  return STRIDE - (others & 255) - ((others >> 8) & 255) - ((others >> 16) & 255) - (others >>> 24);
}

/** `word` with 0 for each LF and 1 for any other byte (Warren, "Hacker's Delight", 6-1). */
function otherBytes(word: number): number {
  const zeroAtLf = word ^ 0x0a0a0a0a;
  return ((((zeroAtLf & 0x7f7f7f7f) + 0x7f7f7f7f) | zeroAtLf) >> 7) & 0x01010101;
}
