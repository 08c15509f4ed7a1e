/**
 * A block of consecutive source records, as the text that they were read from: nothing is done per record.
 *
 *   text-block = [ 2, count, id-hi, id-lo, key-prefix: bstr, text: bstr ]
 *
 * 1. `text` has `count` lines, each with a LF behind it. The records are numbered on from the id of the first;
 *    their keys are the prefix and that number. So the block says the same as one with columns.
 * 2. The columns are built on first access, for example for a dead letter.
 * 3. A part of a block is a block of text again, and so are consecutive blocks that are joined.
 */
import { assert, bytesIn, fault, unsetBytes } from '../core/index.ts';
import type { Block, Fan } from './block-columns.ts';
import { BlockReader } from './block-reader.ts';
import { skipLines } from './skip-lines.ts';
import { idHiOf, lineOf, numberOf, sourceOf } from './tuple-id.ts';

export const TEXT_BLOCK_VERSION = 2;
const FIELDS = 6;
/** The first byte of a text block: a CBOR array of its fields. */
export const TEXT_BLOCK_HEAD = 0x80 | FIELDS;

/** Records at which a block of text closes. Only small ones are joined, so it may have more than a block of columns. */
export const TEXT_TUPLES = 64 * 1024;

const BSTR = 2 << 5;
const WIDTH_8 = 27;
const WIDTH_4 = 26;
const LF = 10;
/** The head of the array, the version, three numbers of 9 bytes and two lengths of 5. */
const HEAD_BYTES = 2 + 3 * 9 + 2 * 5;

/** Consecutive records of one source. */
export interface RecordRun {
  readonly count: number;
  /** source index and number of the first record */
  readonly source: number;
  readonly first: number;
  readonly keyPrefix: Uint8Array;
}

export interface TextBlockArgs extends RecordRun {
  /** the records, whole or in pieces; the last one may lack its LF */
  readonly text: Uint8Array | readonly Uint8Array[];
}

type DecodedText = RecordRun & { readonly text: Uint8Array };
type Take = (length: number) => Uint8Array<ArrayBuffer>;

/** @param take where its memory comes from */
export function encodeTextBlock(
  { text, ...run }: TextBlockArgs,
  take?: Take,
): Uint8Array<ArrayBuffer> {
  const pieces = text instanceof Uint8Array ? [text] : text;
  const lines = pieces.at(-1)?.at(-1) === LF ? pieces : [...pieces, Uint8Array.of(LF)];
  return encodeRun({ ...run, version: TEXT_BLOCK_VERSION }, lines, take);
}

/** A block in the layout of a text block, with `pieces` as its last member. */
export function encodeRun(
  { version, count, source, first, keyPrefix }: RecordRun & { readonly version: number },
  pieces: readonly Uint8Array[],
  take: Take = unsetBytes,
): Uint8Array<ArrayBuffer> {
  const length = bytesIn(pieces);
  const out = take(HEAD_BYTES + keyPrefix.length + length);
  const view = new DataView(out.buffer, out.byteOffset);
  out[0] = TEXT_BLOCK_HEAD;
  out[1] = version;
  let at = 2;
  for (const number of [count, idHiOf(source, first), first >>> 0]) {
    out[at] = WIDTH_8;
    view.setBigUint64(at + 1, BigInt(number));
    at += 9;
  }
  for (const [parts, size] of [
    [[keyPrefix], keyPrefix.length],
    [pieces, length],
  ] as const) {
    out[at] = BSTR | WIDTH_4;
    view.setUint32(at + 1, size);
    at += 5;
    for (const part of parts) {
      out.set(part, at);
      at += part.length;
    }
  }
  return out;
}

/** The block in `bytes`. @throws fault BLOCK_INVALID */
export function decodeTextBlock(bytes: Uint8Array): TextBlock {
  const { run, data: text } = decodeRun(bytes, TEXT_BLOCK_VERSION);
  if (text.length < run.count || text[text.length - 1] !== LF)
    throw invalid('its text has fewer lines than declared');
  return new TextBlock({ ...run, text });
}

/** The reverse of `encodeRun`. @throws fault BLOCK_INVALID */
export function decodeRun(
  bytes: Uint8Array,
  version: number,
): { run: RecordRun; data: Uint8Array } {
  const reader = new BlockReader(bytes);
  reader.array(FIELDS);
  if (reader.uint() !== version) throw invalid(`its version is not ${version}`);
  const count = reader.uint();
  const [idHi, idLo] = [reader.uint(), reader.uint()];
  const [keyPrefix, data] = [reader.bytes(), reader.bytes()];
  reader.end();
  return { run: { count, source: sourceOf(idHi), first: lineOf(idHi, idLo), keyPrefix }, data };
}

/** A text block that is read like any other (2). */
export class TextBlock implements Block {
  readonly count: number;
  readonly fan: Fan | null = null;
  readonly #args: DecodedText;
  #ids: Ids | null = null;
  #columns: Columns | null = null;

  constructor(args: DecodedText) {
    this.count = args.count;
    this.#args = args;
  }

  get text(): Uint8Array {
    return this.#args.text;
  }

  /** The id of the first record, without making the columns. */
  get firstId(): { readonly hi: number; readonly lo: number } {
    const { source, first } = this.#args;
    return { hi: idHiOf(source, first), lo: first >>> 0 };
  }

  /** The key of the first record is `prefix` and `number`. */
  get firstKey(): { readonly prefix: Uint8Array; readonly number: number } {
    const { source, first, keyPrefix } = this.#args;
    return { prefix: keyPrefix, number: numberOf(idHiOf(source, first), first) };
  }

  get idHi(): Uint32Array {
    this.#ids ??= idsOf(this.#args);
    return this.#ids.idHi;
  }

  get idLo(): Uint32Array {
    this.#ids ??= idsOf(this.#args);
    return this.#ids.idLo;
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

  /** Its records from number `skip` on, up to number `until` (3). */
  part(skip: number, until: number): DecodedText {
    assert(skip < until && until <= this.count, 'a part has records of its block');
    const { source, first, keyPrefix, text } = this.#args;
    const from = behindLines(text, 0, skip);
    const to = until === this.count ? text.length : behindLines(text, from, until - skip);
    return {
      count: until - skip,
      source,
      first: first + skip,
      keyPrefix,
      text: text.subarray(from, to),
    };
  }

  #read(): Columns {
    this.#columns ??= columnsOf(this.#args);
    return this.#columns;
  }
}

/** Where so many lines from place `at` on end. */
function behindLines(text: Uint8Array, at: number, lines: number): number {
  const { count, end } = skipLines(text, at, text.length, lines);
  if (count < lines) throw invalid('its text has fewer lines than declared');
  return end;
}

type Ids = Pick<Block, 'idHi' | 'idLo'>;
type Columns = Omit<Block, 'count' | 'fan' | keyof Ids>;

function idsOf({ count, source, first }: DecodedText): Ids {
  const idHi = new Uint32Array(count).fill(idHiOf(source, first));
  const idLo = new Uint32Array(count);
  const low = first | 0;
  for (let i = 0; i < count; i++) idLo[i] = low + i;
  idHi.fill(idHiOf(source, first + count - 1), 2 ** 32 - (first >>> 0)); // where the low word wraps
  return { idHi, idLo };
}

function columnsOf({ count, source, first, keyPrefix, text }: DecodedText): Columns {
  const [keyEnds, valueEnds] = [new Uint32Array(count), new Uint32Array(count)];
  const prefix = Buffer.from(keyPrefix).toString('latin1');
  const values = Buffer.from(text);
  let [keys, at, valueEnd] = ['', 0, 0];
  for (let i = 0; i < count; i++) {
    const end = values.indexOf(LF, at);
    if (end < 0) throw invalid('its text has fewer lines than declared');
    values.copyWithin(valueEnd, at, end);
    valueEnd += end - at;
    keys += prefix + numberOf(idHiOf(source, first + i), first + i);
    keyEnds[i] = keys.length;
    valueEnds[i] = valueEnd;
    at = end + 1;
  }
  if (at !== text.length) throw invalid('its text has more lines than declared');
  return {
    keyEnds,
    valueEnds,
    keys: Buffer.from(keys, 'latin1'),
    values: values.subarray(0, valueEnd),
  };
}

function invalid(problem: string): Error {
  return fault('BLOCK_INVALID', { problem });
}
