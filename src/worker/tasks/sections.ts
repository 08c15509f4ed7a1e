/**
 * The results of a part with several outputs, or with another part as its output.
 *
 *   sections = *( output SP task SP lines SP bytes LF  bytes*OCTET )
 *
 * Lines for another part are opaque. They travel as text blocks, so the engine does nothing per line.
 */
import type { unsetBytes } from '../../core/index.ts';
import {
  encodeTextBlock,
  SOURCES_MAX,
  skipLines,
  TEXT_TUPLES,
  type TextBlockArgs,
} from '../../tuples/index.ts';

/** All lines of an answer for one task of one output. */
export interface Section {
  readonly output: number;
  readonly task: number;
  readonly count: number;
  readonly text: Uint8Array;
}

const LF = 10;
const HEADER = /^(\d+) (\d+) (\d+) (\d+)$/;
const HEADER_BYTES_MAX = 64;
/** Only a block with a single line is larger. */
const BLOCK_TEXT_BYTES = 1024 * 1024;

/** The sections of an answer, joined by output and task; or the header that is malformed. */
export function readSections({ buffer, byteOffset, length }: Uint8Array): Section[] | string {
  const bytes = Buffer.from(buffer, byteOffset, length);
  const found = new Map<string, { output: number; task: number; count: number; texts: Buffer[] }>();
  for (let at = 0; at < length; ) {
    const [header] = bytes.toString('latin1', at, at + HEADER_BYTES_MAX).split('\n', 1);
    const [output, task, count, size] = HEADER.exec(header)?.slice(1).map(Number) ?? [];
    const start = at + header.length + 1;
    at = start + size;
    const isWhole = bytes[at - 1] === LF && count <= size && (count === 0) === (size === 0);
    if (!isWhole) return header;
    if (count === 0) continue;
    const joined = found.get(`${output} ${task}`) ?? { output, task, count: 0, texts: [] };
    found.set(`${output} ${task}`, joined);
    joined.count += count;
    joined.texts.push(bytes.subarray(start, at));
  }
  return [...found.values()].map(({ texts, ...section }) => {
    return { ...section, text: texts.length === 1 ? texts[0] : Buffer.concat(texts) };
  });
}

/** A block of lines that are no records of a source. `first` only makes their ids differ. */
export function opaqueBlock(
  text: TextBlockArgs['text'],
  count: number,
  first: number,
  take?: typeof unsetBytes,
): Uint8Array {
  const keyPrefix = new Uint8Array(0);
  return encodeTextBlock({ count, source: SOURCES_MAX - 1, first, keyPrefix, text }, take);
}

/** The lines of a section in blocks that a channel can carry. */
export function opaqueBlocks(
  { text, count }: Pick<Section, 'text' | 'count'>,
  first: number,
): { readonly count: number; readonly bytes: Uint8Array }[] {
  if (count <= TEXT_TUPLES && text.length <= BLOCK_TEXT_BYTES) {
    return [{ count, bytes: opaqueBlock(text, count, first) }];
  }
  const blocks = [];
  for (let [start, before] = [0, first]; start < text.length; ) {
    const limit = Math.min(text.length, start + BLOCK_TEXT_BYTES);
    const near = skipLines(text, start, limit, TEXT_TUPLES);
    const { count: lines, end } = near.count > 0 ? near : skipLines(text, start, text.length, 1);
    blocks.push({ count: lines, bytes: opaqueBlock(text.subarray(start, end), lines, before) });
    [start, before] = [end, before + lines];
  }
  return blocks;
}
