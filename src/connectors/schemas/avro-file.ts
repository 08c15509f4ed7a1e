/** Reads a small Avro container file (https://avro.apache.org/docs/current/specification/#object-container-files). */
import zlib from 'node:zlib';
import { crc32 } from '../../core/index.ts';
import { hyparquet } from '../parquet/hyparquet.ts';
import { AvroReader } from './avro-reader.ts';
import { type AvroType, parseAvroType } from './avro-types.ts';
import { BadData } from './bad-data.ts';

const MAGIC = 'Obj\x01';
const BYTES: AvroType = { kind: 'bytes' };
const SYNC_MARKER: AvroType = { kind: 'fixed', name: 'sync', size: 16 };
const CODECS: ReadonlyMap<string, (block: Buffer) => Buffer> = new Map([
  ['null', (block: Buffer): Buffer => block],
  ['deflate', (block: Buffer): Buffer => zlib.inflateRawSync(block)],
  ['snappy', decompressSnappy],
  ['zstandard', (block: Buffer): Buffer => zlib.zstdDecompressSync(block)],
]);

/** A block begins with its decompressed length as a varint, and ends with the checksum of that content. */
function decompressSnappy(block: Buffer): Buffer {
  const digits = block.subarray(0, block.findIndex((byte) => byte < 0x80) + 1);
  const length = digits.reduceRight((value, byte) => 128 * value + (byte & 0x7f), 0);
  const content = Buffer.from(hyparquet().decompressSnappy(block.subarray(0, -4), length));
  if (crc32(content) >>> 0 !== block.readUInt32BE(block.length - 4))
    throw new BadData('has a wrong checksum');
  return content;
}

/** Its records as `JSON.parse` gives them, so longs above 2^53 are rounded. @throws Error */
export function avroFileRecords<T>(file: Buffer): T[] {
  if (file.toString('latin1', 0, MAGIC.length) !== MAGIC) throw new BadData('is not an Avro file');
  const reader = new AvroReader(file.subarray(MAGIC.length));
  const header: Record<string, string> = JSON.parse(reader.next({ kind: 'map', items: BYTES }));
  const setting = (name: string): string => String(Buffer.from(header[name] ?? '', 'base64'));
  const type = parseAvroType(setting('avro.schema'), []);
  const decompress = CODECS.get(setting('avro.codec') || 'null');
  if (decompress === undefined)
    throw new BadData(`the Avro codec ${setting('avro.codec')} is not supported`);
  const records: T[] = [];
  for (reader.next(SYNC_MARKER); !reader.isAtEnd; reader.next(SYNC_MARKER)) {
    const count = Number(reader.next({ kind: 'long' }));
    const block = new AvroReader(decompress(Buffer.from(JSON.parse(reader.next(BYTES)), 'base64')));
    for (let i = 0; i < count; i++) records.push(JSON.parse(block.next(type)));
  }
  return records;
}
