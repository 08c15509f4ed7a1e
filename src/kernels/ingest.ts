/**
 * Ingest kernel: an encoded block -> the text a `lines` operator reads.
 *
 *   text = *( "key: " key LF "value: " value LF )
 *
 * A newline in a key or value cannot be said in this protocol. Such a tuple is left out of the text
 * and reported in `unspeakable`, so that the caller can dead-letter it: it belongs into `dead` of the
 * commit that follows.
 *
 * In the form `records` the text is each value with a LF behind it, whatever the value holds. A block of text
 * is that already, and the result is a view of it. A binary block gives its messages instead, and a row block its columns.
 * The form `values` has the same text, but leaves out a tuple with a newline too.
 */
import { assert, fault, spareBytes } from '../core/index.ts';
import {
  type Block,
  copyLine,
  cutRows,
  decodeBinaryBlock,
  decodeBlock,
  isBinaryBlock,
  RowBlock,
  TextBlock,
  type TextForm,
} from '../tuples/index.ts';
import { type Bytes, bytesOf, copyBytes } from './growable.ts';
import { LineKey } from './line-key.ts';
import { SelectionCursor, type TupleSelection } from './tuple-selection.ts';

export interface IngestArgs extends TupleSelection {
  readonly block: Uint8Array;
  /** tuples from this index on are left out; the block's count when absent */
  readonly until?: number;
  /** default: pairs */
  readonly form?: TextForm;
}

export interface IngestResult {
  /** may be given to `spareBytes` when nobody reads it any more */
  readonly text: Uint8Array<ArrayBuffer>;
  /** tuples in the text: how many answers to expect */
  readonly count: number;
  /** indices of tuples with a newline inside, rising; they are not in the text */
  readonly unspeakable: readonly number[];
}

const LF = 10;
/** `key: `, LF, `value: `, LF. */
const FRAME_BYTES = 5 + 1 + 7 + 1;
const BLANK = 32;
/** `key: `, and LF with `value: `, as the numbers that a view writes. */
const KEY = Buffer.from('key:').readInt32LE();
const [VALUE_BEGIN, VALUE_END] = new Int32Array(Uint8Array.from(Buffer.from('\nvalue: ')).buffer);

/**
 * The operator text of the selected tuples of `block`.
 * @throws fault BLOCK_INVALID
 */
export function ingest(args: IngestArgs): IngestResult {
  if (isBinaryBlock(args.block)) return messagesOf(args);
  const { form = 'pairs' } = args;
  const block = decodeBlock(args.block);
  const until = Math.min(args.until ?? block.count, block.count);
  if (block instanceof RowBlock && form === 'records') return columnsOf(block, args);
  if (block instanceof TextBlock && isWhole(args) && until === block.count) {
    const text = textOf(block, form);
    if (text !== null) return { text, count: block.count, unspeakable: [] };
  }
  const unspeakable: number[] = [];
  const cursor = new SelectionCursor(args);
  const keys = bytesOf(block.keys);
  const values = bytesOf(block.values);
  const hasKeys = form === 'pairs';
  const clean = form === 'records' || isSpeakable(block);
  const room = block.count * FRAME_BYTES + block.keys.length + block.values.length;
  const text = spareBytes.take(room);
  const to = bytesOf(text);
  const { bytes, view } = to;
  let at = 0;
  let count = 0;
  for (let i = cursor.next(); i < until; i = cursor.next()) {
    const keyAt = i === 0 ? 0 : block.keyEnds[i - 1];
    const valueAt = i === 0 ? 0 : block.valueEnds[i - 1];
    const keyEnd = block.keyEnds[i];
    const valueEnd = block.valueEnds[i];
    if (!clean && (hasNewline(keys, keyAt, keyEnd) || hasNewline(values, valueAt, valueEnd))) {
      unspeakable.push(i);
      continue;
    }
    if (hasKeys) {
      view.setInt32(at, KEY, true);
      bytes[at + 4] = BLANK;
      copyBytes(keys, keyAt, to, at + 5, keyEnd - keyAt);
      at += 5 + keyEnd - keyAt;
      view.setInt32(at, VALUE_BEGIN, true);
      view.setInt32(at + 4, VALUE_END, true);
      at += 8;
    }
    copyBytes(values, valueAt, to, at, valueEnd - valueAt);
    at += valueEnd - valueAt;
    bytes[at++] = LF;
    count += 1;
  }
  assert(at <= room, 'the longest text of a block is known before it is written');
  return { text: text.subarray(0, at), count, unspeakable };
}

function messagesOf({ block, skip, until, dead = [] }: IngestArgs): IngestResult {
  assert(dead.length === 0, 'a binary block is cut by ranges');
  const messages = decodeBinaryBlock(block);
  const count = (until ?? messages.count) - skip;
  const text =
    count === messages.count
      ? messages.bytes
      : new Uint8Array(Buffer.concat(messages.cut(skip, skip + count)));
  return { text: text as Uint8Array<ArrayBuffer>, count, unspeakable: [] };
}

function columnsOf(
  { data, count: all }: RowBlock,
  { skip, until = all, dead = [] }: IngestArgs,
): IngestResult {
  assert(dead.length === 0, 'a row block is cut by ranges');
  const count = until - skip;
  const text = count === all ? data : new Uint8Array(Buffer.concat(cutRows(data, skip, until)));
  return { text: text as Uint8Array<ArrayBuffer>, count, unspeakable: [] };
}

function isWhole({ skip, dead = [] }: IngestArgs): boolean {
  return skip === 0 && dead.length === 0;
}

/** The text for all of a text block, without making its columns. Null if its keys have a newline that `form` forbids. */
function textOf(block: TextBlock, form: TextForm): Uint8Array<ArrayBuffer> | null {
  if (form !== 'records' && block.firstKey.prefix.includes(LF)) return null;
  return form === 'pairs' ? pairsOf(block) : (block.text as Uint8Array<ArrayBuffer>);
}

function pairsOf({ count, text, firstKey }: TextBlock): Uint8Array<ArrayBuffer> {
  const { prefix, number } = firstKey;
  const keyBytes = prefix.length + String(number + count).length;
  const pairs = spareBytes.take(count * (FRAME_BYTES + keyBytes) + text.length);
  const key = new LineKey(Buffer.concat([Buffer.from('key: '), prefix]), number);
  const [from, to] = [bytesOf(text).view, bytesOf(pairs).view];
  const size = text.length;
  let [lines, at, toAt] = [0, 0, 0];
  for (; lines < count && at < size; lines++) {
    key.take();
    toAt = writeKey(key, to, toAt);
    const length = copyLine(from, at, size, to, toAt);
    at += length;
    toAt += length;
  }
  if (lines < count || at < size) {
    throw fault('BLOCK_INVALID', { problem: 'its text has another number of lines than declared' });
  }
  return pairs.subarray(0, toAt);
}

/** Writes the key line and `value: `; returns the offset after them. */
function writeKey({ view, end }: LineKey, to: DataView, at: number): number {
  for (let i = 0; i < end; i += 4) to.setInt32(at + i, view.getInt32(i, true), true);
  to.setInt32(at + end, VALUE_BEGIN, true);
  to.setInt32(at + end + 4, VALUE_END, true);
  return at + end + 8;
}

/** One fast look at all bytes: nearly every block is clean. */
function isSpeakable(block: Block): boolean {
  return !bytesOf(block.keys).bytes.includes(LF) && !bytesOf(block.values).bytes.includes(LF);
}

function hasNewline(from: Bytes, at: number, end: number): boolean {
  for (let i = at; i < end; i++) if (from.bytes[i] === LF) return true;
  return false;
}
