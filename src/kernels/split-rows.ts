/**
 * Rows kernel: a piece of a table -> its rows as they are written -> a block per consumer. For operators that
 * read tables themselves, such as files that use the Python package.
 *
 * 1. A row keeps its quotes, and the line breaks inside them; the break at its end is not part of it.
 * 2. Every row counts, empty lines too: the operator drops those without any text.
 * 3. Only whole rows are taken, so the result does not depend on how the source is cut into chunks.
 * 4. Most rows have no quotes: those end at the next line break, which is searched word by word.
 */
import {
  endOfRow,
  LINE_BYTES_MAX,
  newlineFrom,
  OPEN_QUOTE,
  RUNAWAY_QUOTE,
} from '../tuples/index.ts';
import { type Bytes, bytesOf } from './growable.ts';
import { RecordRouter } from './record-router.ts';
import type { SplitSourceArgs, SplitSourceResult } from './split-source.ts';

export interface SplitRowsArgs extends SplitSourceArgs {
  readonly delimiter: string;
}

const LF = 10;
const CR = 13;
const QUOTE = 34;

/** Cuts `chunk` into rows and routes them. */
export function splitRows(args: SplitRowsArgs): SplitSourceResult {
  const { chunk, final, firstLine, maxTuples, delimiter } = args;
  const router = new RecordRouter(args);
  const source = bytesOf(chunk);
  const rows = new RowEnds(source, delimiter);
  const size = chunk.length;
  const last = firstLine + maxTuples;
  let at = 0;
  let overlong: number | null = null;
  let unclosed = false;
  while (router.line < last && at < size) {
    const end = rows.endOf(at);
    unclosed =
      end === RUNAWAY_QUOTE || (end === OPEN_QUOTE && (final || size - at > LINE_BYTES_MAX));
    if (unclosed) break;
    if (end - at > LINE_BYTES_MAX) {
      overlong = router.line;
      break;
    }
    // A CR at the end may have its LF in what follows, and a closing quote another quote.
    if (end === OPEN_QUOTE || (!final && end >= size - 1 && source.bytes[end] !== LF)) break;
    router.add(source, at, end);
    at = end + 1;
    if (source.bytes[end] === CR && source.bytes[at] === LF && at < size) at += 1;
  }
  return { consumedBytes: Math.min(at, size), overlong, unclosed, ...router.finish() };
}

/** Finds the ends of rows, and remembers where the next quote and the next CR are. */
class RowEnds {
  readonly #source: Bytes;
  readonly #delimiter: string;
  #quote = -1;
  #cr = -1;

  constructor(source: Bytes, delimiter: string) {
    this.#source = source;
    this.#delimiter = delimiter;
  }

  endOf(at: number): number {
    const { bytes, view } = this.#source;
    const newline = newlineFrom(bytes, view, at, bytes.length);
    const end = newline < 0 ? bytes.length : newline;
    if (this.#quote < at) this.#quote = next(bytes, QUOTE, at);
    if (this.#cr < at) this.#cr = next(bytes, CR, at);
    return this.#quote < end ? endOfRow(bytes, at, this.#delimiter) : Math.min(end, this.#cr);
  }
}

function next(bytes: Buffer, byte: number, from: number): number {
  const at = bytes.indexOf(byte, from);
  return at < 0 ? bytes.length : at;
}
