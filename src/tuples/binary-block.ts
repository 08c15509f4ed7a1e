/**
 * A block for another part of a Python graph. Its records have no ids, keys or values that the engine could read.
 *
 *   binary-block = [ 4, count, messages: bstr ]     ; see `messages.ts`
 */
import { bytesIn, fault, unsetBytes } from '../core/index.ts';
import { BlockReader } from './block-reader.ts';
import { Messages } from './messages.ts';
import { withoutNotice } from './notice.ts';

const VERSION = 4;
const FIELDS = 3;
const HEAD = 0x80 | FIELDS;
/** CBOR's unsigned integer and byte string, each with an argument of four bytes. */
const [UINT_32, BSTR_32] = [26, (2 << 5) | 26];
const MESSAGES_AT = 12;

/** It may have a notice. */
export function isBinaryBlock(bytes: Uint8Array): boolean {
  return withoutNotice(bytes)[0] === HEAD;
}

/**
 * @param pieces the bytes of messages that take `count` sequence numbers
 * @param take where its memory comes from
 */
export function encodeBinaryBlock(
  pieces: readonly Uint8Array[],
  count: number,
  take: (length: number) => Uint8Array<ArrayBuffer> = unsetBytes,
): Uint8Array<ArrayBuffer> {
  const length = bytesIn(pieces);
  const out = take(MESSAGES_AT + length);
  const view = new DataView(out.buffer, out.byteOffset);
  out.set([HEAD, VERSION, UINT_32, 0, 0, 0, 0, BSTR_32]);
  view.setUint32(3, count);
  view.setUint32(8, length);
  let at = MESSAGES_AT;
  for (const piece of pieces) {
    out.set(piece, at);
    at += piece.length;
  }
  return out;
}

/** The messages in `bytes`, as views of them. @throws fault BLOCK_INVALID */
export function decodeBinaryBlock(bytes: Uint8Array): Messages {
  const reader = new BlockReader(withoutNotice(bytes));
  reader.array(FIELDS);
  if (reader.uint() !== VERSION) throw fault('BLOCK_INVALID', { problem: 'its version is not 4' });
  const count = reader.uint();
  const messages = new Messages(reader.bytes());
  reader.end();
  if (messages.count === count) return messages;
  throw fault('BLOCK_INVALID', { problem: `it has ${messages.count} of ${count} records` });
}
