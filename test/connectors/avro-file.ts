/** Avro container files, as the logs of Iceberg and Hudi have them. */
import zlib from 'node:zlib';
import { AvroSchema } from '../../src/connectors/schemas/avro-schema.ts';

const CODECS = {
  deflate: zlib.deflateRawSync,
  /** One literal, whose length takes two bytes. */
  snappy(content: Buffer): Buffer {
    const { length } = content;
    if (length === 0) return Buffer.alloc(5);
    const head = [
      0x80 | (length & 0x7f),
      length >> 7,
      61 << 2,
      (length - 1) & 0xff,
      (length - 1) >> 8,
    ];
    return Buffer.concat([Buffer.from(head), content, bigEndian(zlib.crc32(content))]);
  },
};

export function bigEndian(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

export function avroFile(
  fields: Record<string, unknown>,
  records: readonly object[],
  codec: keyof typeof CODECS = 'deflate',
): Buffer {
  const encoded = (type: unknown, value: unknown): Buffer =>
    new AvroSchema(JSON.stringify(type)).fromJson(JSON.stringify(value));
  const schema = recordOf('entry', fields);
  const header = { 'avro.schema': JSON.stringify(schema), 'avro.codec': codec };
  const block = CODECS[codec](Buffer.concat(records.map((one) => encoded(schema, one))));
  const sync = Buffer.alloc(16);
  return Buffer.concat([
    ...[Buffer.from('Obj\x01'), encoded({ type: 'map', values: 'string' }, header), sync],
    ...[encoded('long', records.length), encoded('long', block.length), block, sync],
  ]);
}

export function recordOf(name: string, fields: Record<string, unknown>): object {
  const list = Object.entries(fields).map(([field, type]) => ({ name: field, type }));
  return { type: 'record', name, fields: list };
}
