import type { Chunks } from './whole-lines.ts';

const JOINED_BYTES = 64 * 1024;

/**
 * The same bytes, with runs of small chunks joined. A trickle leaves one chunk in its log for each result, and comparing
 * a file with a chunk takes a system call.
 */
export async function* joinedChunks(chunks: Chunks): AsyncGenerator<Uint8Array> {
  let joined = Buffer.allocUnsafe(JOINED_BYTES);
  let length = 0;
  for await (const chunk of chunks) {
    if (length > 0 && length + chunk.length > JOINED_BYTES) {
      yield joined.subarray(0, length);
      joined = Buffer.allocUnsafe(JOINED_BYTES);
      length = 0;
    }
    if (chunk.length > JOINED_BYTES) {
      yield chunk;
      continue;
    }
    joined.set(chunk, length);
    length += chunk.length;
  }
  if (length > 0) yield joined.subarray(0, length);
}
