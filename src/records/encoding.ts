/**
 * Turns bytes into UTF-8 text: by a byte order mark, or else by the declared encoding, or else as UTF-8.
 *
 * 1. Any bytes are valid in a code page, so nothing shows which one a text has, and the user must name it.
 * 2. A byte order mark at the beginning is dropped.
 * 3. Nothing is replaced. `utf-8` passes all bytes on as they are; in another encoding, invalid ones are a fault.
 */
import { isUtf8 } from 'node:buffer';
import { fault, present } from '../core/index.ts';
import { encodingNamed } from '../job/index.ts';

export interface Transcoder {
  /** The UTF-8 of `bytes`. A character that they cut off follows with the next ones, unless they are the last. */
  write(bytes: Uint8Array, isLast: boolean): Uint8Array;
}

/** Like a fatal `TextDecoder`, it throws at invalid bytes. */
export interface StreamDecoder {
  decode(bytes: Uint8Array, options: { stream: boolean }): string;
}

export interface Decoding {
  /** what people call the file */
  readonly source: string;
  /** a label that `encodingNamed` knows */
  readonly encoding: string;
  /** Makes the decoders of a source with `standardDecoding`. Without it, `encoding` holds whatever the mark says. */
  readonly standardDecoder?: ((name: string) => StreamDecoder) | undefined;
}

const NOTHING = new Uint8Array(0);
const UTF8_MARK = Buffer.of(0xef, 0xbb, 0xbf);
/** UTF-32 is not read, but one of its marks begins like that of UTF-16. */
const MARKS: readonly (readonly [mark: Buffer, encoding: string])[] = [
  [Buffer.of(0xff, 0xfe, 0, 0), 'utf-32'],
  [Buffer.of(0, 0, 0xfe, 0xff), 'utf-32'],
  [Buffer.of(0xff, 0xfe), 'utf-16le'],
  [Buffer.of(0xfe, 0xff), 'utf-16be'],
  [UTF8_MARK, 'utf-8'],
];
/**
 * Text in UTF-16 or UTF-32 can be valid UTF-8. It has a NUL beside each of its first two characters, or in the
 * 16-bit unit of its first line break. `_encoding.py` has the same rule.
 */
const WIDE_TEXT =
  /^(?:\0?[^\0]\0[^\0]\0|\0{0,3}[^\0]\0{3}[^\0]|(?:[^\n]{2})*(?:[\r\n]\0|\0[\r\n]))/;
const WIDE_TEXT_BYTES = 64 * 1024;

/** The encoding that the byte order mark of `head` names, if it has one. */
export function markedEncoding(head: Uint8Array): string | null {
  return MARKS.find(([mark]) => mark.equals(head.subarray(0, mark.length)))?.[1] ?? null;
}

/** Whether more bytes could still change what `markedEncoding` says. */
export function mayBecomeMark(head: Uint8Array): boolean {
  return MARKS.some(
    ([mark]) => head.length < mark.length && mark.subarray(0, head.length).equals(head),
  );
}

/**
 * The encoding of a text that declares none, and begins with `sample`; null when only the user can know it (1).
 * @param isAll whether the text ends with it: otherwise its last character may be cut off
 */
export function encodingOf(sample: Uint8Array, isAll = false): string | null {
  const marked = markedEncoding(sample);
  if (marked === 'utf-32') return null;
  return marked ?? (isUtf8Text(sample, isAll) ? 'utf-8' : null);
}

export function isUtf8Text(sample: Uint8Array, isAll: boolean): boolean {
  try {
    // Only the slower decoder accepts a last character that is cut off.
    if (!isUtf8(sample))
      new TextDecoder('utf-8', { fatal: true }).decode(sample, { stream: !isAll });
  } catch {
    return false; // it has invalid bytes
  }
  return !WIDE_TEXT.test(Buffer.from(sample.subarray(0, WIDE_TEXT_BYTES)).toString('latin1'));
}

/** @throws SOURCE_ENCODING_UNKNOWN, SOURCE_UNDECODABLE when it is written to */
export function transcoderFor(decoding: Decoding): Transcoder {
  let head: Uint8Array = NOTHING;
  let chosen: Transcoder | null = null;
  return {
    write(bytes, isLast) {
      if (chosen !== null) return chosen.write(bytes, isLast);
      head = Buffer.concat([head, bytes]);
      if (!isLast && mayBecomeMark(head)) return NOTHING;
      const name = encodingFor(head, decoding.encoding, decoding.standardDecoder !== undefined);
      chosen = transcoderOf(name, decoding);
      const dropsMark = name === 'utf-8' && markedEncoding(head) === name; // a decoder drops its own
      return chosen.write(head.subarray(dropsMark ? UTF8_MARK.length : 0), isLast);
    },
  };
}

/** The name of the encoding in which a text that begins with `head` is read. */
export function encodingFor(head: Uint8Array, label: string, obeysMark: boolean): string {
  const marked = obeysMark ? markedEncoding(head) : null;
  return marked ?? present(encodingNamed(label), 'a job has a valid encoding');
}

function transcoderOf(encoding: string, { source, standardDecoder }: Decoding): Transcoder {
  if (encoding === 'utf-8') return { write: (bytes) => bytes };
  if (encoding === 'utf-32') throw fault('SOURCE_ENCODING_UNKNOWN', { source });
  const decoder = standardDecoder?.(encoding) ?? new TextDecoder(encoding, { fatal: true });
  return {
    write(bytes, isLast) {
      try {
        return Buffer.from(decoder.decode(bytes, { stream: !isLast }));
      } catch (error) {
        throw fault('SOURCE_UNDECODABLE', { source, encoding }, error);
      }
    },
  };
}
