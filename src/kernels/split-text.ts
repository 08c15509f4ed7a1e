/**
 * Text kernel: a piece of a source -> blocks of its text, for records that all go to one task. Only the line
 * ends are counted; four copies of each record, its key and its slot are saved.
 *
 * 1. Records have the same numbers as those of `split-source.ts` and `split-rows.ts`.
 * 2. The memory of a block may be given to `spareBytes` when nobody reads it any more.
 * 3. A block has no CR: lines that end with CR LF lose it.
 * 4. Where a line is not a record, because of another CR or a line break in quotes, the piece is left to those.
 */
import { spareBytes } from '../core/index.ts';
import {
  encodeTextBlock,
  endOfRow,
  idHiOfFile,
  LINE_BYTES_MAX,
  lineOf,
  type RecordRun,
  skipLines,
  sourceOf,
  TEXT_TUPLES,
} from '../tuples/index.ts';
import type { RoutedBlock } from './block-writer.ts';
import { bytesOf } from './growable.ts';
import type { SplitSourceArgs, SplitSourceResult } from './split-source.ts';

/** Text at which a block closes. */
export const TEXT_BYTES = 4 * 1024 * 1024;
const LF = 10;
const CR = 13;
const QUOTE = 34;

/** Null when the piece has to be read record by record (4). `delimiter` is that of a table. */
export function splitText(
  args: SplitSourceArgs,
  delimiter: string | null,
  blockBytes = TEXT_BYTES,
): SplitSourceResult | null {
  const { chunk, final, maxTuples } = args;
  const run = textRun(args);
  const { bytes } = bytesOf(chunk);
  const hasCr = bytes.includes(CR);
  const hasQuotes = delimiter !== null && bytes.includes(QUOTE);
  const blocks: RoutedBlock[] = [];
  const size = bytes.length;
  let [lines, from] = [0, 0];
  while (lines < maxTuples && from < size) {
    const most = Math.min(maxTuples - lines, TEXT_TUPLES);
    let { count, end } = skipLines(bytes, from, Math.min(size, from + blockBytes), most);
    if (count < most) {
      // One more line: it crosses `blockBytes`, or ends the source without a LF.
      const newline = bytes.indexOf(LF, end);
      if ((newline < 0 ? size : newline) - end > LINE_BYTES_MAX) return null;
      const isWhole = newline >= 0 || (final && end < size);
      if (isWhole) [count, end] = [count + 1, newline < 0 ? size : newline + 1];
    }
    if (count === 0) break;
    const [given, first] = [bytes.subarray(from, end), run.first + lines];
    const text = hasCr ? withoutCr(given) : given;
    if (text === null || (hasQuotes && countRows(text, delimiter) !== count)) return null;
    const block = encodeTextBlock({ ...run, count, text, first }, (length) =>
      spareBytes.take(length),
    );
    if (hasCr) spareBytes.give(text);
    blocks.push({ consumer: 0, count, bytes: block });
    [lines, from] = [lines + count, end];
  }
  if (lines === 0 && (hasCr || hasQuotes)) return null; // a row may end with a CR, or never
  return { consumedBytes: from, lines, blocks, overlong: null, missing: [] };
}

/** The text in spare memory, or null if a CR does not precede a LF. */
function withoutCr(text: Buffer): Buffer | null {
  const out = spareBytes.take(text.length);
  const [from, to] = [text, out].map((one) => new DataView(one.buffer, one.byteOffset, one.length));
  const lastWord = text.length - 4;
  let length = 0;
  for (let at = 0; at < text.length; at++) {
    for (; at < lastWord; at += 4, length += 4) {
      const word = from.getInt32(at, true);
      to.setInt32(length, word, true);
      const found = crBits(word);
      if (found === 0) continue;
      const before = (31 - Math.clz32(found & -found)) >> 3;
      at += before;
      length += before;
      break;
    }
    if (text[at] !== CR) out[length++] = text[at];
    else if (text[at + 1] !== LF) return null;
  }
  return Buffer.from(out.buffer, out.byteOffset, length);
}

/** 0 if `word` has no CR. Otherwise its lowest set bit is in the first one (Warren, "Hacker's Delight", 6-1). */
function crBits(word: number): number {
  const zeroAtCr = word ^ 0x0d0d0d0d;
  return (zeroAtCr - 0x01010101) & ~zeroAtCr & 0x80808080;
}

/** The number of rows in a text without CR, or -1 if a quote is not closed. */
export function countRows(text: Buffer, delimiter: string): number {
  let rows = 0;
  for (let at = 0; at < text.length; at++, rows++) {
    at = endOfRow(text, at, delimiter);
    if (at < 0) return -1;
  }
  return rows;
}

/** How a text or row block names the records from `firstLine` on. */
export function textRun({
  sourceIndex,
  file,
  firstLine,
  keyPrefix,
}: Pick<SplitSourceArgs, 'sourceIndex' | 'file' | 'firstLine' | 'keyPrefix'>): Omit<
  RecordRun,
  'count'
> {
  if (file === undefined) return { source: sourceIndex, first: firstLine, keyPrefix };
  const idHi = idHiOfFile(sourceIndex, file);
  return { source: sourceOf(idHi), first: lineOf(idHi, 0) + firstLine, keyPrefix };
}
