import { crc32 } from '../core/index.ts';
import type { BlockSum, RawEntry } from './replication/stored-files.ts';

/** A block ends with the entry that brings it to this size. */
export const SUM_BLOCK_BYTES = 1024 * 1024;

/**
 * Checksums of `entries` before index `to`, block by block. A checksum covers each payload's length
 * and bytes. Block boundaries depend only on the entries, not on their layout on disk.
 */
export async function* blockSums(
  entries: AsyncIterable<RawEntry>,
  to: number,
): AsyncGenerator<BlockSum> {
  const length = Buffer.alloc(4);
  let [sum, bytes, end] = [0, 0, -1];
  for await (const { index, payload } of entries) {
    if (index >= to) break;
    length.writeUInt32LE(payload.length);
    sum = crc32(payload, crc32(length, sum));
    bytes += payload.length;
    end = index + 1;
    if (bytes < SUM_BLOCK_BYTES) continue;
    yield { to: end, sum };
    [sum, bytes, end] = [0, 0, -1];
  }
  if (end >= 0) yield { to: end, sum };
}
