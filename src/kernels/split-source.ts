/**
 * Source kernel: a piece of a file -> lines -> tuples -> a block per consumer.
 *
 * 1. Only whole lines are taken; the caller offers the rest again with what follows it. With `final`
 *    a last line without newline is whole.
 * 2. A line ends with LF; one CR before that LF belongs to the ending, not to the value.
 * 3. The key is `<prefix><line number>`, or with `keyBy` taken from the line.
 * 4. What the lines become does not depend on how the file is cut into chunks (blocks may be cut
 *    elsewhere).
 */
import { LINE_BYTES_MAX, newlineFrom } from '../tuples/index.ts';
import type { RoutedBlock } from './block-writer.ts';
import { bytesOf } from './growable.ts';
import { RecordRouter, type RouterArgs } from './record-router.ts';

export interface SplitSourceArgs extends RouterArgs {
  readonly chunk: Uint8Array;
  /** no bytes follow this chunk */
  readonly final: boolean;
}

export interface SplitSourceResult {
  /** how much of the chunk was used: whole lines */
  readonly consumedBytes: number;
  readonly lines: number;
  readonly blocks: RoutedBlock[];
  /** number of a line longer than LINE_BYTES_MAX, in front of which this stopped; usually null */
  readonly overlong: number | null;
  /** true when the source ends inside a record, whose beginning is behind what was used */
  readonly unclosed?: boolean;
  /** for each field of each `keyBy`, how many lines lacked it */
  readonly missing: readonly number[];
}

const CR = 13;

/** Cuts `chunk` into tuples and routes them. */
export function splitSource(args: SplitSourceArgs): SplitSourceResult {
  const { chunk, final, firstLine, maxTuples } = args;
  const router = new RecordRouter(args);
  const source = bytesOf(chunk);
  const size = chunk.length;
  const last = firstLine + maxTuples;
  let at = 0;
  let overlong: number | null = null;
  while (router.line < last && at < size) {
    const newline = newlineFrom(source.bytes, source.view, at, size);
    const end = lineEnd(source.bytes, at, newline, size);
    // An unfinished line may still turn out to end with CR LF.
    const limit = newline < 0 && !final ? LINE_BYTES_MAX + 1 : LINE_BYTES_MAX;
    if (end - at > limit) {
      overlong = router.line;
      break;
    }
    if (newline < 0 && !final) break;
    router.add(source, at, end);
    at = newline < 0 ? size : newline + 1;
  }
  return { consumedBytes: at, overlong, ...router.finish() };
}

/** Where the value of the line beginning at `at` ends. */
function lineEnd(bytes: Buffer, at: number, newline: number, size: number): number {
  if (newline < 0) return size;
  return newline > at && bytes[newline - 1] === CR ? newline - 1 : newline;
}
