/** Finds the lines of a source that a text block (`split-text.ts`) would hold unchanged, without copying them. */
import { newlineFrom } from '../tuples/index.ts';
import { bytesOf } from './growable.ts';
import { asMeant, type RecordFormat } from './split-records.ts';
import { countRows, TEXT_BYTES } from './split-text.ts';

const CR = 13;
const QUOTE = 34;

export interface PlainLines {
  readonly lines: number;
  /** Their bytes, with the LF of the last one. */
  readonly length: number;
  /** The values that the first byte of a line has. They spare a CSV reader the search for blank rows and headers. */
  readonly initials: readonly number[];
}

/**
 * Up to `most` whole lines from the start of `chunk`. Null if there is none, if one has a CR or an escaped quote, or
 * if a row of a table has several.
 */
export function plainLines(
  chunk: Uint8Array,
  format: RecordFormat,
  most: number,
): PlainLines | null {
  if (format.kind !== 'text') return null;
  const { bytes, view } = bytesOf(chunk.subarray(0, TEXT_BYTES));
  if (bytes.includes(CR)) return null;
  const isInitial = new Uint8Array(256);
  let lines = 0;
  let length = 0;
  for (; lines < most; lines++) {
    const newline = newlineFrom(bytes, view, length, bytes.length);
    if (newline < 0) break;
    isInitial[bytes[length]] = 1;
    length = newline + 1;
  }
  if (lines === 0) return null;
  const text = bytes.subarray(0, length);
  if (format.delimiter !== null && text.includes(QUOTE)) {
    const hasEscapes = asMeant({ chunk, final: false }, format) !== chunk;
    if (hasEscapes || countRows(text, format.delimiter) !== lines) return null;
  }
  return { lines, length, initials: [...isInitial.keys()].filter((byte) => isInitial[byte] === 1) };
}
