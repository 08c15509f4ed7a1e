/**
 * The partition that Java's producer chooses for a key: `Utils.toPositive(Utils.murmur2(key)) % partitions`.
 * The client library's version uses unbounded integers, so its time grows with the square of the key's length.
 */
const SEED = 0x9747b28c;
const M = 0x5bd1e995;

export function partitionOf(key: Buffer, partitions: number): number {
  const tail = key.length % 4;
  const whole = key.length - tail;
  let hash = SEED ^ key.length;
  for (let at = 0; at < whole; at += 4) {
    const word = Math.imul(key.readInt32LE(at), M);
    hash = Math.imul(hash, M) ^ Math.imul(word ^ (word >>> 24), M);
  }
  if (tail > 0) hash = Math.imul(hash ^ key.readUIntLE(whole, tail), M);
  hash = Math.imul(hash ^ (hash >>> 13), M);
  return ((hash ^ (hash >>> 15)) & 0x7fffffff) % partitions;
}
