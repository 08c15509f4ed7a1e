/**
 * A block of consecutive source records, as the text that they were read from: nothing is done per record.
 *
 *   text-block = [ 2, count, id-hi, id-lo, key-prefix: bstr, text: bstr ]
 *
 * 1. `text` has `count` lines, each with a LF behind it. The records are numbered on from the id of the first;
 *    their keys are the prefix and that number. So the block says the same as one with columns.
 * 2. The columns are made when somebody reads them: for a dead letter, or for an operator that wants tuples.
 * 3. A part of a block is a block of text again.
 */
import { assert, fault, unsetBytes } from '../core/index.ts';
import type { Block, Fan } from './block-columns.ts';
import { BlockReader } from './block-reader.ts';
import { idHiOf, lineOf, numberOf, sourceOf } from './tuple-id.ts';

export const TEXT_BLOCK_VERSION = 2;
const FIELDS = 6;
/** The first byte of a text block: a CBOR array of its fields. */
export const TEXT_BLOCK_HEAD = 0x80 | FIELDS;

/** Records at which a block of text closes: it is never joined with others, so it may have more than those. */
export const TEXT_TUPLES = 32 * 1024;

const BSTR = 2 << 5;
const WIDTH_8 = 27;
const WIDTH_4 = 26;
const LF = 10;
/** The head of the array, the version, three numbers of 9 bytes and two lengths of 5. */
const HEAD_BYTES = 2 + 3 * 9 + 2 * 5;

export interface TextBlockArgs {
  readonly count: number;
  /** source index and number of the first record */
  readonly source: number;
  readonly first: number;
  readonly keyPrefix: Uint8Array;
  /** the records; the last one may lack its LF */
  readonly text: Uint8Array;
}

/** @param take where its memory comes from */
export function encodeTextBlock(
  args: TextBlockArgs,
  take: (length: number) => Uint8Array<ArrayBuffer> = unsetBytes,
): Uint8Array<ArrayBuffer> {
  const { count, source, first, keyPrefix, text } = args;
  const isOpen = text.length === 0 || text[text.length - 1] !== LF;
  const length = text.length + (isOpen ? 1 : 0);
  const out = take(HEAD_BYTES + keyPrefix.length + length);
  const view = new DataView(out.buffer, out.byteOffset);
  out[0] = TEXT_BLOCK_HEAD;
  out[1] = TEXT_BLOCK_VERSION;
  let at = 2;
  for (const number of [count, idHiOf(source, first), first >>> 0]) {
    out[at] = WIDTH_8;
    view.setBigUint64(at + 1, BigInt(number));
    at += 9;
  }
  for (const [bytes, size] of [
    [keyPrefix, keyPrefix.length],
    [text, length],
  ] as const) {
    out[at] = BSTR | WIDTH_4;
    view.setUint32(at + 1, size);
    out.set(bytes, at + 5);
    at += 5 + size;
  }
  out[out.length - 1] = LF;
  return out;
}

/** The block in `bytes`. @throws fault BLOCK_INVALID */
export function decodeTextBlock(bytes: Uint8Array): TextBlock {
  const reader = new BlockReader(bytes);
  reader.array(FIELDS);
  if (reader.uint() !== TEXT_BLOCK_VERSION) throw invalid('its version is not 2');
  const count = reader.uint();
  const [idHi, idLo] = [reader.uint(), reader.uint()];
  const prefix = reader.bytes();
  const text = reader.bytes();
  reader.end();
  if (text.length < count || text[text.length - 1] !== LF)
    throw invalid('its text has fewer lines than declared');
  return new TextBlock({
    count,
    source: sourceOf(idHi),
    first: lineOf(idHi, idLo),
    keyPrefix: prefix,
    text,
  });
}

/** A text block that is read like any other (2). */
export class TextBlock implements Block {
  readonly count: number;
  readonly text: Uint8Array;
  readonly fan: Fan | null = null;
  readonly #args: TextBlockArgs;
  #columns: Columns | null = null;

  constructor(args: TextBlockArgs) {
    this.count = args.count;
    this.text = args.text;
    this.#args = args;
  }

  /** The id of the first record, without making the columns. */
  get firstId(): { readonly hi: number; readonly lo: number } {
    const { source, first } = this.#args;
    return { hi: idHiOf(source, first), lo: first >>> 0 };
  }

  get idHi(): Uint32Array {
    return this.#read().idHi;
  }

  get idLo(): Uint32Array {
    return this.#read().idLo;
  }

  get keyEnds(): Uint32Array {
    return this.#read().keyEnds;
  }

  get valueEnds(): Uint32Array {
    return this.#read().valueEnds;
  }

  get keys(): Uint8Array {
    return this.#read().keys;
  }

  get values(): Uint8Array {
    return this.#read().values;
  }

  /** The bytes of a block of its records from number `skip` on, up to number `until` (3). */
  part(
    skip: number,
    until: number,
    take?: (length: number) => Uint8Array<ArrayBuffer>,
  ): Uint8Array<ArrayBuffer> {
    assert(skip < until && until <= this.count, 'a part has records of its block');
    const { source, first, keyPrefix, text } = this.#args;
    const from = behindLines(text, 0, skip);
    const to = until === this.count ? text.length : behindLines(text, from, until - skip);
    const part = { count: until - skip, source, first: first + skip, keyPrefix };
    return encodeTextBlock({ ...part, text: text.subarray(from, to) }, take);
  }

  #read(): Columns {
    this.#columns ??= columnsOf(this.#args);
    return this.#columns;
  }
}

/** Where so many lines from place `at` on end. */
function behindLines(text: Uint8Array, at: number, lines: number): number {
  let end = at;
  for (let i = 0; i < lines; i++) {
    end = text.indexOf(LF, end) + 1;
    if (end === 0) throw invalid('its text has fewer lines than declared');
  }
  return end;
}

type Columns = Omit<Block, 'count' | 'fan'>;

function columnsOf({ count, source, first, keyPrefix, text }: TextBlockArgs): Columns {
  const words = (): Uint32Array => new Uint32Array(count);
  const [idHi, idLo, keyEnds, valueEnds] = [words(), words(), words(), words()];
  const values = unsetBytes(text.length - count);
  const keys: Uint8Array[] = [];
  let [at, keyEnd, valueEnd] = [0, 0, 0];
  for (let i = 0; i < count; i++) {
    const end = text.indexOf(LF, at);
    if (end < 0) throw invalid('its text has fewer lines than declared');
    values.set(text.subarray(at, end), valueEnd);
    valueEnd += end - at;
    const hi = idHiOf(source, first + i);
    const number = Buffer.from(String(numberOf(hi, first + i)));
    keys.push(keyPrefix, number);
    keyEnd += keyPrefix.length + number.length;
    [idHi[i], idLo[i], keyEnds[i], valueEnds[i]] = [hi, first + i, keyEnd, valueEnd];
    at = end + 1;
  }
  if (at !== text.length) throw invalid('its text has more lines than declared');
  assert(valueEnd === values.length, 'the values are the text without its line ends');
  return { idHi, idLo, keyEnds, valueEnds, keys: Buffer.concat(keys), values };
}

function invalid(problem: string): Error {
  return fault('BLOCK_INVALID', { problem });
}
