/**
 * Finds the encoding of a text that declares none: the one that its byte order mark names, or else UTF-8.
 *
 * Any bytes are valid in a code page, so nothing shows which one a text has, and the user must name it. A few stray
 * bytes in UTF-8 stay what they are. `operators/rainstorm/_encoding.py` has the same rule.
 */
import { isAscii, isUtf8 } from 'node:buffer';

type Utf16 = 'utf-16le' | 'utf-16be';

/** Stray bytes in UTF-8 for each character beyond ASCII. */
const STRAY_MAX = 4;
/** Longest part of a character that may be cut off at the end of a sample. */
const CUT_BYTES_MAX = 3;

/**
 * The encoding of the text that begins with `sample`; null when only the user can know it.
 * @param isAll whether the text ends with it: otherwise its last character may be cut off
 */
export function encodingOf(sample: Uint8Array, isAll = false): 'utf-8' | Utf16 | null {
  if (sample[0] === 0xff && sample[1] === 0xfe) return 'utf-16le';
  if (sample[0] === 0xfe && sample[1] === 0xff) return 'utf-16be';
  if (sample[0] === 0xef && sample[1] === 0xbb && sample[2] === 0xbf) return 'utf-8';
  return unmarkedUtf16(sample) === null && isMostlyUtf8(sample, isAll) ? 'utf-8' : null;
}

/** The byte order of UTF-16 that begins with two ASCII characters, and so could pass for UTF-8 with NULs. */
export function unmarkedUtf16(sample: Uint8Array): Utf16 | null {
  const zeroes = Array.from(sample.subarray(0, 4), (byte) => (byte === 0 ? '0' : 'x')).join('');
  if (zeroes === 'x0x0') return 'utf-16le';
  return zeroes === '0x0x' ? 'utf-16be' : null;
}

/** True when `sample` says nothing about the encoding of what follows it. */
export function isPlainAscii(sample: Uint8Array): boolean {
  return isAscii(sample) && !sample.subarray(0, 4096).includes(0);
}

/** Whether `sample` is UTF-8; its last character may be cut off. */
export function isWholeUtf8(sample: Uint8Array): boolean {
  for (let cut = 0; cut <= Math.min(CUT_BYTES_MAX, sample.length); cut++) {
    if (isUtf8(sample.subarray(0, sample.length - cut))) return true;
  }
  return false;
}

function isMostlyUtf8(sample: Uint8Array, isAll: boolean): boolean {
  if (isAll ? isUtf8(sample) : isWholeUtf8(sample)) return true;
  const { characters, stray } = countUtf8(sample);
  // Letters of a code page hardly ever make a character of UTF-8 by chance.
  return STRAY_MAX * characters > stray;
}

/** Characters of several bytes, and bytes beyond ASCII that belong to none. */
function countUtf8(sample: Uint8Array): { characters: number; stray: number } {
  let characters = 0;
  let stray = 0;
  for (let i = 0; i < sample.length; i++) {
    const byte = sample[i];
    if (byte < 0x80) continue;
    const follow = byte >= 0xf0 ? 3 : byte >= 0xe0 ? 2 : byte >= 0xc2 ? 1 : 0;
    const isWhole = follow > 0 && isUtf8(sample.subarray(i, i + follow + 1));
    if (isWhole) i += follow;
    if (isWhole) characters += 1;
    else stray += 1;
  }
  return { characters, stray };
}
