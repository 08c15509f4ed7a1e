/** Recognizes a file of which no record has been read, by a checksum of its first bytes. */
import { open } from 'node:fs/promises';
import { crc32, fault, reasonOf } from '../../core/index.ts';
import type { FileHead } from '../../job/index.ts';
import { type Codec, compressionOf, Decompressor } from '../../records/index.ts';
import { isAbsent } from './log-folder.ts';

const HEAD_BYTES = 1024;
/** Enough of a compressed file to get its head. A block of zstd is decoded only when it is whole. */
const COMPRESSED_BYTES = 256 * 1024;
/** How much text is compared to tell a compressed copy from another file with the same header. */
const COMPARED_BYTES = 64 * 1024;

/** Undefined if the file is gone. @throws SOURCE_UNREADABLE */
export async function headOf(path: string): Promise<FileHead | undefined> {
  const bytes = await firstBytes(path, HEAD_BYTES);
  return bytes === null ? undefined : { bytes: bytes.length, crc: crc32(bytes) };
}

/** Whether the file begins with `head`, or did before it was compressed. @throws SOURCE_UNREADABLE */
export async function hasHead(path: string, head: FileHead): Promise<boolean> {
  const matches = (bytes: Uint8Array): boolean =>
    bytes.length >= head.bytes && crc32(bytes.subarray(0, head.bytes)) === head.crc;
  const start = await firstBytes(path, COMPRESSED_BYTES);
  if (start === null) return false;
  if (matches(start)) return true;
  const codec = compressionOf(start, true) ?? 'none';
  return codec !== 'none' && matches(await decompressedHead(path, codec, start));
}

/**
 * Whether the text that the compressed file at `path` has so far agrees with the start of `original`. False if that is gone.
 * @throws SOURCE_UNREADABLE
 */
export async function isCompressedCopy(path: string, original: string): Promise<boolean> {
  const text = await firstBytes(original, COMPARED_BYTES);
  if (text === null) return false;
  const start = await firstBytes(path, COMPRESSED_BYTES);
  const codec = start && compressionOf(start, false);
  if (start === null || codec === null) return true; // nothing contradicts it yet
  if (codec === 'none') return false;
  const head = await decompressedHead(path, codec, start, COMPARED_BYTES);
  return head.subarray(0, COMPARED_BYTES).equals(text.subarray(0, head.length));
}

async function firstBytes(path: string, most: number): Promise<Uint8Array | null> {
  try {
    const file = await open(path, 'r');
    const read = file.read(new Uint8Array(most), 0, most, 0);
    const { buffer, bytesRead } = await read.finally(() => file.close());
    return buffer.subarray(0, bytesRead);
  } catch (error) {
    if (isAbsent(error)) return null;
    throw fault('SOURCE_UNREADABLE', { source: path, reason: reasonOf(error) }, error);
  }
}

async function decompressedHead(
  path: string,
  codec: Codec,
  start: Uint8Array,
  bytes = HEAD_BYTES,
): Promise<Buffer> {
  const decompressor = new Decompressor(codec, path);
  let head = Buffer.alloc(0);
  try {
    decompressor.push(start);
    while (head.length < bytes) {
      const piece = await decompressor.take();
      if (piece === null) break;
      head = Buffer.concat([head, piece]);
    }
    return head;
  } finally {
    decompressor.close();
  }
}
