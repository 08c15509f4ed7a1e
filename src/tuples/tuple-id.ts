/**
 * Tuple ids: where a tuple came from, in two integers and a path.
 *
 *   text = source ":" line *( "-" k )
 *        / ( "end:" / "part:" ) stage "." task "-" n *( "-" k )
 *
 * 1. An id is given by the runtime from (source, line) and the fan-out steps on the way; never by an
 *    operator, a clock or an attempt. A replay gives the same ids.
 * 2. `idHi` = source index << 16 | bits 32..47 of the line; `idLo` = the low 32 bits of the line.
 * 3. A fan path is one unsigned LEB128 varint per fan-out step, each below 2^32.
 * 4. A source may have many files. Then `line` counts in each of them, and the number f of the file stands in
 *    the bits that are free: source indices are below 64, and `idHi` = (f div 65536 + 1) << 22 | source
 *    index << 16 | f mod 65536.
 * 5. What an operator answers after the end of its input comes from no line. Its tuple number n (from 0)
 *    has a source index that no source has, the stage in bits 32..47 of the line, the task in the low
 *    32 bits, and n as its first fan-out step. A task has one last answer, so no other tuple has that id.
 * 6. Neither do the results of a part whose input is a binary block. They are numbered in the same way, with another
 *    source index and the position of that input as n.
 */
import { assert } from '../core/index.ts';
import type { Block } from './block-columns.ts';

/** One more than the largest line number an id can carry. */
export const LINES_MAX = 2 ** 48;
/** The source index of what is said at the end of an input. */
const END_SOURCE = 2 ** 16 - 1;
/** The source index of the results of a binary block. */
const PART_SOURCE = END_SOURCE - 1;
/** One more than the largest source index an id can carry. */
export const SOURCES_MAX = 64;
/** Most bytes of one fan-out step. */
export const FAN_STEP_BYTES_MAX = 5;

/** The high id word of `line` (from 0) of source number `source`. */
export function idHiOf(source: number, line: number): number {
  return ((source << 16) | Math.floor(line / 2 ** 32)) >>> 0;
}

/** The id words of what task `index` of `stage` emits without a source record, except for the number (5, 6). */
export function idOfTask(
  origin: 'end' | 'part',
  stage: number,
  index: number,
): { readonly hi: number; readonly lo: number } {
  return { hi: (((origin === 'end' ? END_SOURCE : PART_SOURCE) << 16) | stage) >>> 0, lo: index };
}

/** The words and the fan-out path of an id that starts with `part:` (6); null for any other. */
export function parsePartId(text: string): { hi: number; lo: number; path: number[] } | null {
  const [, stage, index, steps] = /^part:(\d+)\.(\d+)-(\d+(?:-\d+)*)$/.exec(text) ?? [];
  if (steps === undefined) return null;
  return { ...idOfTask('part', Number(stage), Number(index)), path: steps.split('-').map(Number) };
}

/** The source index in a high id word. */
export function sourceOf(idHi: number): number {
  return idHi >>> 16;
}

/** One more than the largest number of a file in a source of many. */
export const FILES_MAX = 1022 * 2 ** 16;
/** One more than the largest line number in such a file. */
export const FILE_LINES_MAX = 2 ** 32;

/** The high id word of every line of file number `file` of source number `source`. */
export function idHiOfFile(source: number, file: number): number {
  const high = Math.floor(file / 2 ** 16) + 1;
  return ((high << 22) | (source << 16) | (file & 0xffff)) >>> 0;
}

/** The file that a high id word names, when its source has many; null otherwise. */
export function fileOf(idHi: number): { readonly source: number; readonly file: number } | null {
  const high = idHi >>> 22;
  if (high === 0 || idHi >>> 16 >= PART_SOURCE) return null;
  return { source: (idHi >>> 16) % SOURCES_MAX, file: (high - 1) * 2 ** 16 + (idHi & 0xffff) };
}

/** The number of a record, from the high word of its id and the line that its id has. */
export function numberOf(idHi: number, line: number): number {
  return fileOf(idHi) === null ? line : line % FILE_LINES_MAX;
}

/** The line number in an id. */
export function lineOf(idHi: number, idLo: number): number {
  return (idHi & 0xffff) * 2 ** 32 + idLo;
}

/** Writes fan-out step `k` at `at`; returns the offset behind it. */
export function writeFanStep(bytes: Uint8Array, at: number, k: number): number {
  let rest = k >>> 0;
  let i = at;
  while (rest > 0x7f) {
    bytes[i++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  bytes[i++] = rest;
  return i;
}

/** The fan-out steps of tuple `i` of `block`; empty for most. */
export function fanPath(block: Block, i: number): number[] {
  if (block.fan === null) return [];
  const { ends, bytes } = block.fan;
  const path: number[] = [];
  let step = 0;
  let scale = 1;
  for (let at = i === 0 ? 0 : ends[i - 1]; at < ends[i]; at++) {
    step += (bytes[at] & 0x7f) * scale;
    scale *= 128;
    if (bytes[at] < 0x80) {
      path.push(step);
      step = 0;
      scale = 1;
    }
  }
  return path;
}

/**
 * The id of tuple `i` of `block` as people read it. `sources` are the names by source index; an
 * index without a name is printed as `#<index>`, because this is used on damaged data too.
 */
export function formatTupleId(
  sources: readonly string[],
  block: Block,
  i: number,
  nameOfFile: (source: number, file: number) => string | undefined = () => undefined,
): string {
  assert(i >= 0 && i < block.count, 'a tuple index lies in its block');
  const source = sourceOf(block.idHi[i]);
  if (source >= PART_SOURCE) {
    const origin = source === END_SOURCE ? 'end' : 'part';
    return [`${origin}:${block.idHi[i] & 0xffff}.${block.idLo[i]}`, ...fanPath(block, i)].join('-');
  }
  const input = fileOf(block.idHi[i]);
  if (input !== null) {
    const file = nameOfFile(input.source, input.file) ?? `${sources[input.source]}[${input.file}]`;
    return [`${file}:${block.idLo[i]}`, ...fanPath(block, i)].join('-');
  }
  const name = sources[source] ?? `#${source}`;
  const line = lineOf(block.idHi[i], block.idLo[i]);
  return [`${name}:${line}`, ...fanPath(block, i)].join('-');
}
