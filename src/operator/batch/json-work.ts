/** Work on JSON text that needs no user code, which the engine takes off the Python process. */
import { spareBytes } from '../../core/index.ts';

const LF = 10;
const SPACE = 32;
const QUOTE = 34;
const COMMA = 44;
const COLON = 58;
const BACKSLASH = 92;
const CLOSING_BRACE = 125;

/**
 * `data` with each of `arrays` replaced by lines. An array is a range of bytes that holds one or
 * more flat objects without whitespace. Each object becomes a line with the spaces that Python's
 * `json` module writes.
 */
export function expandArrays(data: Buffer, arrays: readonly (readonly [number, number])[]): Buffer {
  // The shortest member, `"":0,`, grows by two bytes.
  const { buffer, byteOffset, length } = spareBytes.take(Math.ceil(data.length * 1.4));
  const lines = Buffer.from(buffer, byteOffset, length);
  let read = 0;
  let written = 0;
  for (const [start, end] of arrays) {
    if (start < read || end < start + 2 || end > data.length) {
      throw new RangeError('an array is not within the results');
    }
    written += data.copy(lines, written, read, start);
    written = writeObjects(data.subarray(start + 1, end - 1), lines, written);
    read = end;
  }
  written += data.copy(lines, written, read);
  return lines.subarray(0, written);
}

/** Returns the offset after the last line. */
function writeObjects(objects: Uint8Array, lines: Uint8Array, offset: number): number {
  const end = objects.length;
  let to = offset;
  for (let at = 0; at < end; ) {
    let byte = objects[at++];
    lines[to++] = byte;
    if (byte === QUOTE) {
      do {
        byte = objects[at++];
        lines[to++] = byte;
        if (byte === BACKSLASH) lines[to++] = objects[at++];
      } while (byte !== QUOTE && at < end);
    } else if (byte === COMMA || byte === COLON) {
      lines[to++] = SPACE;
    } else if (byte === CLOSING_BRACE) {
      lines[to++] = LF;
      at += 1; // skip the comma between two objects
    }
  }
  return to;
}
