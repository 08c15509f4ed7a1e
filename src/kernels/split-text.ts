/**
 * Text kernel: a piece of a source -> blocks of its text, for records that all go to one task. Only the line
 * ends are counted; four copies of each record, its key and its slot are saved.
 *
 * 1. Records have the same numbers as those of `split-source.ts` and `split-rows.ts`.
 * 2. The memory of a block may be given to `spareBytes` when nobody reads it any more.
 * 3. Where a line is not simply a record, because of a CR or a quote, the piece is left to those.
 */
import { spareBytes } from '../core/index.ts';
import {
  encodeTextBlock,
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
const TEXT_BYTES = 4 * 1024 * 1024;
const LF = 10;
const CR = 13;
const QUOTE = 34;

/** Null when the piece has to be read record by record (3). */
export function splitText(
  args: SplitSourceArgs,
  isTable: boolean,
  blockBytes = TEXT_BYTES,
): SplitSourceResult | null {
  const { chunk, final, maxTuples } = args;
  const run = textRun(args);
  const { bytes } = bytesOf(chunk);
  if (bytes.includes(CR) || (isTable && bytes.includes(QUOTE))) return null;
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
    const [text, first] = [bytes.subarray(from, end), run.first + lines];
    const block = encodeTextBlock({ ...run, count, text, first }, (length) =>
      spareBytes.take(length),
    );
    blocks.push({ consumer: 0, count, bytes: block });
    [lines, from] = [lines + count, end];
  }
  return { consumedBytes: from, lines, blocks, overlong: null, missing: [] };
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
