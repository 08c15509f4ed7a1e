/**
 * WAL kernel: checksums a batch of records that `frameRecord` has laid out (`record.ts` has the format). It is a
 * separate file so that pool threads load no CBOR or schema library.
 */
import { bytesIn, crc32, crc32After, crc32Of } from '../core/index.ts';

export const PREFIX_BYTES = 12;

/** A record whose size is final, but whose checksums are still missing. */
export interface FramedRecord {
  /** prefix and header */
  readonly head: Uint8Array;
  readonly blocks: readonly Uint8Array[];
}

export function recordBytes({ head, blocks }: FramedRecord): number {
  return blocks.reduce((sum, { length }) => sum + length, head.length);
}

/** Returns the finished head of each record. */
export function sealRecords({ records }: { readonly records: readonly FramedRecord[] }): {
  readonly heads: Uint8Array<ArrayBuffer>[];
} {
  return { heads: records.map(sealedHead) };
}

export function sealedHead({ head, blocks }: FramedRecord): Uint8Array<ArrayBuffer> {
  const sealed = new Uint8Array(head);
  const view = new DataView(sealed.buffer);
  if (hasBytes(blocks)) view.setUint32(sealed.length - 4, crc32Of(blocks));
  view.setUint32(8, crc32(sealed.subarray(PREFIX_BYTES)), true);
  return sealed;
}

/** The CRC-32 of a whole sealed record. Its head ends with that of the blocks, so they are not read again. */
export function sealedCrc({ head, blocks }: FramedRecord): number {
  if (!hasBytes(blocks)) return crc32(head);
  const ofBlocks = new DataView(head.buffer, head.byteOffset).getUint32(head.length - 4);
  return crc32After(ofBlocks, bytesIn(blocks), crc32(head));
}

export function hasBytes(blocks: readonly Uint8Array[]): boolean {
  return blocks.some(({ length }) => length > 0);
}
