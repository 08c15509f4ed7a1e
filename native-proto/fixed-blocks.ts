import {
  type Block,
  encodeBinaryBlock,
  encodeMessage,
  encodeTextBlock,
  Message,
  MessageKind,
} from '../src/tuples/index.ts';

/** (`a.csv:0`, `Straße`) and (`a.csv:1`, ``). */
export const plainBlock: Block = {
  count: 2,
  idHi: Uint32Array.of(0, 0),
  idLo: Uint32Array.of(0, 1),
  fan: null,
  keyEnds: Uint32Array.of(7, 14),
  valueEnds: Uint32Array.of(7, 7),
  keys: Buffer.from('a.csv:0a.csv:1'),
  values: Buffer.from('Straße'),
};

/** Outputs of a fan-out, from a second source and from far down in it; a key is empty. */
export const fannedBlock: Block = {
  count: 2,
  idHi: Uint32Array.of(0x0001_0000, 0x0001_0002),
  idLo: Uint32Array.of(7, 0xffff_ffff),
  fan: { ends: Uint32Array.of(3, 3), bytes: Uint8Array.of(0, 0x80, 1) },
  keyEnds: Uint32Array.of(1, 1),
  valueEnds: Uint32Array.of(0, 2),
  keys: Buffer.from('k'),
  values: Uint8Array.of(0xff, 0x00),
};

/** Two records of a second source as text; the first is number 2^32 - 1. */
export const textBlock = encodeTextBlock({
  count: 2,
  source: 1,
  first: 2 ** 32 - 1,
  keyPrefix: Buffer.from('b.csv:'),
  text: Buffer.from('Straße\n\n'),
});

const records = encodeMessage({
  kind: MessageKind.records,
  codec: 1,
  size: 3,
  edge: 'größe/0',
  times: BigInt64Array.of(-1n, 0n, 2n ** 40n),
  slots: Uint16Array.of(5, 1023, 0),
  payload: Uint8Array.of(10, 0xfe),
});

/** The last two of three records, and a watermark. */
export const binaryBlock = encodeBinaryBlock(
  [
    ...new Message(records).cut(1, 3),
    encodeMessage({
      kind: MessageKind.watermark,
      edge: 'größe/0',
      payload: new Uint8Array(16).fill(7, 0, 1),
    }),
  ],
  3,
);
