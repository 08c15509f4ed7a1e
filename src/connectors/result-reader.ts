/**
 * Buffers the bytes of a sink's output log, and cuts them into batches of results.
 *
 * The log has one result on each line. *Control lines*, which start with a mark byte, declare
 * types, begin and end transactions, and delete or move rows (`kernels/control-lines.ts`). All
 * offsets are byte positions in the whole log.
 *
 *   const reader = new ResultReader(logFormat(output), stored);
 *   reader.add(piece);
 *   const to = reader.cut(limits);
 *   if (to !== null) { await write(reader.before(to)); stored = reader.drop(to); }
 *
 * 1. The blocks depend on the offsets at which they are cut, not on the pieces in which the log was
 *    added.
 * 2. `cut` never returns an offset inside a transaction. A transaction that exceeds the limits is a
 *    batch of its own.
 * 3. A reader that starts at the position that `drop` returned gives the same results as the one
 *    that continues.
 * 4. A put with row groups counts as all its rows, and limits take its size as JSON, because it may
 *    have to be decoded.
 */
import { assert } from '../core/index.ts';
import type { LogFormat } from '../job/index.ts';
import {
  bytesOf,
  CONTROL,
  controlAt,
  encodingIn,
  isResult,
  markOf,
  parquetPutAt,
} from '../kernels/index.ts';
import { newlineFrom } from '../tuples/index.ts';
import type { BatchLimits } from './destination.ts';
import { ResultBlock } from './result-block.ts';

const LINE_FEED = 10;
/** One append may have tens of megabytes, and its readers make several copies of a block. */
const BLOCK_BYTES = 512 * 1024;
/** Enough for the numbers with which a put of row groups begins. */
const PUT_HEAD_BYTES = 64;
const UNLIMITED = { bytes: Number.POSITIVE_INFINITY, records: Number.POSITIVE_INFINITY };

type Limits = Pick<BatchLimits, 'bytes' | 'records'>;

/** The end of a line, and what the control lines before it have said. */
export interface LogPosition {
  readonly offset: number;
  readonly types?: string | undefined;
  /** It is inside a transaction, where only `cutAnywhere` cuts. */
  readonly inTransaction?: boolean | undefined;
}

/** The offsets before a transaction's first line and after its last one. */
interface Transaction {
  readonly start: number;
  end: number | null;
}

/** What is in force from `offset` on. */
interface State {
  readonly offset: number;
  readonly types: string;
  readonly transaction: Transaction | null;
  /** If the line before is a commit mark, the sinks that commit together at it. */
  readonly sinks?: readonly number[];
  /** The revision of the job's graph in that mark. */
  readonly revision?: number;
}

/** What the put of row groups that ends at `offset` counts for, beyond one result of its own length (4). */
interface Packed {
  readonly offset: number;
  readonly results: number;
  readonly bytes: number;
}

export class ResultReader {
  readonly #format: LogFormat;
  /** The log between `#from` and `#readTo`. The last line may be incomplete. */
  readonly #pieces: Buffer[] = [];
  /** The offset after each line feed in it. */
  #ends: number[] = [];
  /** The state at `#from`, and then after each line that is no result. */
  #states: State[];
  /** The start of an incomplete line that may be a control line, or that has row groups. */
  #partial: Buffer[] = [];
  /**
   * The offset after each *move*, which deletes a row's old key. The next result has the new key.
   */
  #moves: number[] = [];
  #packed: Packed[] = [];
  /** Whether the puts that come next have row groups, and are counted. */
  #isPacking: boolean;
  #from: number;
  #readTo: number;
  readonly #countsResults: boolean;

  /**
   * @param countsResults false saves finding each line: a piece without control lines then counts
   * as one result, and `before` must not be used
   */
  constructor(
    format: LogFormat,
    { offset, types = '', inTransaction }: LogPosition,
    { countsResults = true } = {},
  ) {
    const transaction = inTransaction === true ? { start: offset, end: null } : null;
    this.#format = format;
    this.#countsResults = countsResults;
    this.#states = [{ offset, types, transaction }];
    this.#isPacking = countsResults && encodingIn(types) === 'parquet';
    this.#from = offset;
    this.#readTo = offset;
  }

  get readTo(): number {
    return this.#readTo;
  }

  /** How many bytes are buffered of a transaction that has not ended; 0 if there is none. */
  get openBytes(): number {
    const { transaction } = this.#stateAt(this.#readTo);
    return transaction === null ? 0 : this.#readTo - Math.max(this.#from, transaction.start);
  }

  /** The same as `openBytes`, with row groups at their size as JSON (4). */
  get openSize(): number {
    return this.#sizeUpTo(this.#readTo) - this.#sizeUpTo(this.#readTo - this.openBytes);
  }

  /** The end of the transaction in which the reader starts; null if that has not been read. */
  get firstTransactionEnd(): number | null {
    return this.#states[0].transaction?.end ?? null;
  }

  /**
   * The end of the first commit mark of `revision` after the offset `after`, and the sinks that it names; null if
   * none has been read.
   */
  markAfter(
    after: number,
    revision: number,
  ): { readonly to: number; readonly sinks: readonly number[] } | null {
    for (let index = this.#statesUpTo(after); index < this.#states.length; index++) {
      const { offset, sinks, revision: own } = this.#states[index];
      if (sinks !== undefined && own === revision) return { to: offset, sinks };
    }
    return null;
  }

  /** Takes the next bytes of the log, and keeps a reference to them. */
  add(piece: Buffer): void {
    const ends = this.#ends;
    const offset = this.#readTo;
    const mark = markOf(this.#format);
    const startsLine = offset === (ends.at(-1) ?? this.#from);
    let isNoted = startsLine ? piece[0] === mark || this.#isPacking : this.#partial.length > 0;
    const findsEachLine = this.#countsResults || isNoted || (mark >= 0 && piece.includes(mark));
    let start = findsEachLine ? 0 : Math.max(0, piece.lastIndexOf(LINE_FEED));
    const { view } = bytesOf(piece);
    for (;;) {
      const at = newlineFrom(piece, view, start, piece.length);
      if (at < 0) break;
      ends.push(offset + at + 1);
      if (isNoted) this.#note(piece.subarray(start, at), mark, offset + at + 1);
      start = at + 1;
      isNoted = start < piece.length && (piece[start] === mark || this.#isPacking);
    }
    if (isNoted) this.#partial.push(piece.subarray(start));
    this.#pieces.push(piece);
    this.#readTo += piece.length;
  }

  /** Whether reading more could not make the next batch larger. */
  isFull(limits: Limits): boolean {
    const to = this.#ends.at(-1) ?? this.#from;
    const isEnough = this.#resultsUpTo(to) >= limits.records || this.#sizeUpTo(to) >= limits.bytes;
    return isEnough && this.cut(limits) !== null;
  }

  /**
   * The end of the largest batch within the limits (2); null if there is none yet. It may have no
   * result.
   */
  cut(limits: Limits = UNLIMITED): number | null {
    const to = this.cutAnywhere(limits);
    if (to === null) return null;
    const { transaction } = this.#stateAt(to);
    if (transaction === null) return to;
    // Stop before the transaction, or take all of it if nothing precedes it.
    return this.#resultsUpTo(transaction.start) > 0 ? transaction.start : transaction.end;
  }

  /** Like `cut`, but also inside a transaction. */
  cutAnywhere({ bytes, records }: Limits = UNLIMITED): number | null {
    const ends = this.#ends;
    const lines = countWhile(ends.length, (line) => {
      const end = ends[line];
      if (this.#resultLinesUpTo(end) <= 1) return true;
      return this.#resultsUpTo(end) <= records && this.#sizeUpTo(end) <= bytes;
    });
    if (lines === 0) return null;
    return this.#keepingMoveWhole(ends[lines - 1]);
  }

  /** Shifts the cut at `to` so that it does not separate a move from the put of the same row. */
  #keepingMoveWhole(to: number): number | null {
    const ends = this.#ends;
    const move = this.#moves.findLast((end) => end <= to);
    if (move === undefined) return to;
    // Control lines may come between a move and its put.
    const moved = this.#resultsUpTo(move);
    const put = ends.at(countWhile(ends.length, (line) => this.#resultsUpTo(ends[line]) <= moved));
    if (put !== undefined) return Math.max(to, put);
    // The put has not been read yet, so cut before the move.
    const moveLine = this.#linesUpTo(move) - 1;
    return ends[moveLine - 1] ?? null;
  }

  /** How many results are before `to`, the end of a line that has been read. */
  countBefore(to: number): number {
    this.#linesBefore(to); // asserts that a line ends there
    return this.#resultsUpTo(to);
  }

  hasRowGroupsBefore(to: number): boolean {
    return this.#packed.some(({ offset }) => offset <= to);
  }

  /** The results before `to`. */
  before(to: number): ResultBlock {
    const ends = this.#ends;
    const from = this.#from;
    const lineFeeds = new Int32Array(this.#linesBefore(to));
    for (let i = 0; i < lineFeeds.length; i++) lineFeeds[i] = ends[i] - from - 1;
    const [first] = this.#pieces;
    const isInFirst = first !== undefined && first.length >= to - from;
    const bytes = isInFirst ? first.subarray(0, to - from) : Buffer.concat(this.#pieces, to - from);
    return ResultBlock.of(bytes, lineFeeds, this.#format, this.#states[0].types);
  }

  /** The log before `to`, in the pieces in which it was added. */
  *piecesBefore(to: number): Generator<Buffer> {
    for (let left = to - this.#from, i = 0; left > 0; left -= this.#pieces[i++].length) {
      yield this.#pieces[i].subarray(0, left);
    }
  }

  /** The position from which another reader can continue at `to` (3). */
  positionAt(to: number): LogPosition {
    const { types, transaction } = this.#stateAt(to);
    return {
      offset: to,
      ...(types !== '' && { types }),
      ...(transaction && { inTransaction: true }),
    };
  }

  /** Forgets the lines before `to`, and returns its position. */
  drop(to: number): LogPosition {
    const { types, transaction } = this.#stateAt(to);
    this.#moves = this.#moves.filter((move) => move > to);
    this.#packed = this.#packed.filter(({ offset }) => offset > to);
    this.#ends = this.#ends.slice(this.#linesBefore(to));
    this.#states = [
      { offset: to, types, transaction },
      ...this.#states.slice(this.#statesUpTo(to)),
    ];
    let left = to - this.#from;
    let whole = 0;
    while (left > 0 && this.#pieces[whole].length <= left) {
      left -= this.#pieces[whole].length;
      whole += 1;
    }
    this.#pieces.splice(0, whole);
    if (left > 0) this.#pieces[0] = this.#pieces[0].subarray(left);
    this.#from = to;
    return this.positionAt(to);
  }

  /** Notes a line that starts with the mark or has row groups, and that ends with `tail` before `offset`. */
  #note(tail: Buffer, mark: number, offset: number): void {
    const pieces = [...this.#partial, tail];
    this.#partial = [];
    const head = this.#isPacking ? Buffer.concat(pieces, PUT_HEAD_BYTES) : null;
    if (head === null || head[0] === mark) {
      this.#control(pieces.length === 1 ? tail : Buffer.concat(pieces), mark, offset);
      return;
    }
    const { rows, jsonBytes } = parquetPutAt(head, 0);
    const length = offset - (this.#ends.at(-2) ?? this.#from);
    this.#packed.push({ offset, results: rows - 1, bytes: Math.max(0, jsonBytes - length) });
  }

  /** Applies a control line, whose text follows the two bytes of its mark and code. */
  #control(line: Buffer, mark: number, offset: number): void {
    const code = controlAt(line, 0, mark);
    if (code === CONTROL.move) this.#moves.push(offset);
    if (isResult(code)) return;
    let { types, transaction } = this.#states[this.#states.length - 1];
    if (code === CONTROL.commit) {
      const [numbers, revision = 0] = line.toString('latin1', 2).split(';');
      const sinks = numbers === '' ? [] : numbers.split(',').map(Number);
      this.#states.push({ offset, types, transaction, sinks, revision: Number(revision) });
      return;
    }
    if (code === CONTROL.types) {
      types = line.toString('utf8', 2);
    } else if (code === CONTROL.begin) {
      transaction ??= { start: offset - line.length - 1, end: null };
    } else if (transaction !== null) {
      transaction.end = offset; // the earlier states share this object
      transaction = null;
    }
    this.#isPacking = this.#countsResults && encodingIn(types) === 'parquet';
    this.#states.push({ offset, types, transaction });
  }

  #linesBefore(to: number): number {
    const lines = this.#linesUpTo(to);
    assert((this.#ends[lines - 1] ?? this.#from) === to, 'a batch ends with a line of the log');
    return lines;
  }

  #resultsUpTo(offset: number): number {
    return this.#resultLinesUpTo(offset) + this.#packedUpTo(offset, 'results');
  }

  #sizeUpTo(offset: number): number {
    return offset - this.#from + this.#packedUpTo(offset, 'bytes');
  }

  #packedUpTo(offset: number, measure: 'results' | 'bytes'): number {
    let sum = 0;
    for (const put of this.#packed) if (put.offset <= offset) sum += put[measure];
    return sum;
  }

  /** Every state but the first stands for a line that is no result. */
  #resultLinesUpTo(offset: number): number {
    return this.#linesUpTo(offset) - Math.max(0, this.#statesUpTo(offset) - 1);
  }

  #linesUpTo(offset: number): number {
    return countWhile(this.#ends.length, (line) => this.#ends[line] <= offset);
  }

  #statesUpTo(offset: number): number {
    return countWhile(this.#states.length, (index) => this.#states[index].offset <= offset);
  }

  #stateAt(offset: number): State {
    return this.#states[this.#statesUpTo(offset) - 1];
  }
}

/**
 * The results in `chunks`, which start at the beginning of a log or table. Only the last block can
 * end inside a transaction, if the chunks do.
 */
export async function* resultBlocks(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  format: LogFormat,
): AsyncGenerator<ResultBlock> {
  const reader = new ResultReader(format, { offset: 0 });
  for await (const chunk of chunks) {
    for (let at = 0, end = 0; at < chunk.length; at = end) {
      // A long line stays in one piece, which saves joining it.
      const lineFeed = bytesOf(chunk).bytes.indexOf(LINE_FEED, at + BLOCK_BYTES);
      end = lineFeed < 0 ? chunk.length : lineFeed + 1;
      // A copy, because the chunk may be a view of the file's cache.
      reader.add(Buffer.from(chunk.subarray(at, end)));
      const to = reader.cut();
      if (to === null) continue;
      yield reader.before(to);
      reader.drop(to);
    }
  }
  const rest = reader.cutAnywhere();
  if (rest !== null) yield reader.before(rest);
}

/** How many indexes from 0 satisfy `holds`, which is true for a prefix of them. */
function countWhile(length: number, holds: (index: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
