/**
 * The messages between two parts of a Python graph. They have the same bytes in the frames of the batch protocol, in
 * a binary block and in the log. `operators/rainstorm/runtime/messages.py` is the other implementation.
 *
 *   message = kind:u8 codec:u8 columns:u8 0:u8 size:u16 from:u16 until:u16 edge-bytes:u16 payload-bytes:u32
 *             edge [size * time:i64] [size * slot:u16] payload                       ; little endian
 *
 * 1. A record message encodes `size` records in its payload, and stands for those in [from, until). It is cut by
 *    narrowing that range, so the engine never decodes a payload and need not know the codec.
 * 2. Any other kind is a control message, with `size` 1. It takes one sequence number, so it is logged, resent and
 *    deduplicated in order with the records.
 * 3. `columns` says whether the event times (1) and key slots (2) of the records precede the payload.
 */
import { assert, fault } from '../core/index.ts';

export const MessageKind = { records: 0, watermark: 1, generation: 2, end: 3 } as const;

const HEADER_BYTES = 16;
const [SIZE_AT, FROM_AT, UNTIL_AT, EDGE_BYTES_AT, PAYLOAD_BYTES_AT] = [4, 6, 8, 10, 12];
const [HAS_TIMES, HAS_SLOTS] = [1, 2];

export interface MessageFields {
  readonly kind: number;
  readonly codec?: number;
  readonly size?: number;
  readonly edge?: string;
  readonly times?: BigInt64Array | undefined;
  readonly slots?: Uint16Array | undefined;
  readonly payload?: Uint8Array;
}

export function encodeMessage(fields: MessageFields): Buffer {
  const { kind, codec = 0, size = 1, times, slots, payload = new Uint8Array(0) } = fields;
  const edge = Buffer.from(fields.edge ?? '');
  const header = Buffer.alloc(HEADER_BYTES);
  header.set([kind, codec, (times ? HAS_TIMES : 0) | (slots ? HAS_SLOTS : 0)]);
  header.writeUInt16LE(size, SIZE_AT);
  header.writeUInt16LE(size, UNTIL_AT);
  header.writeUInt16LE(edge.length, EDGE_BYTES_AT);
  header.writeUInt32LE(payload.length, PAYLOAD_BYTES_AT);
  const columns = [times, slots].flatMap((column) =>
    column ? new Uint8Array(column.buffer, column.byteOffset, column.byteLength) : [],
  );
  return Buffer.concat([header, edge, ...columns, payload]);
}

/** One message, as a view of its bytes. */
export class Message {
  readonly bytes: Buffer;
  readonly from: number;
  readonly until: number;
  readonly #timesAt: number;
  readonly #slotsAt: number;
  readonly #payloadAt: number;

  /** Reads the message at the start of `bytes`. @throws fault BLOCK_INVALID */
  constructor(bytes: Buffer) {
    if (bytes.length < HEADER_BYTES) throw invalid('the header of a message is truncated');
    const size = bytes.readUInt16LE(SIZE_AT);
    this.from = bytes.readUInt16LE(FROM_AT);
    this.until = bytes.readUInt16LE(UNTIL_AT);
    this.#timesAt = HEADER_BYTES + bytes.readUInt16LE(EDGE_BYTES_AT);
    this.#slotsAt = this.#timesAt + (bytes[2] & HAS_TIMES ? 8 * size : 0);
    this.#payloadAt = this.#slotsAt + (bytes[2] & HAS_SLOTS ? 2 * size : 0);
    const end = this.#payloadAt + bytes.readUInt32LE(PAYLOAD_BYTES_AT);
    if (end > bytes.length) throw invalid('a message is truncated');
    this.bytes = bytes.subarray(0, end);
    if (this.from >= this.until || this.until > size || (this.isControl && size !== 1))
      throw invalid('a message has an invalid range of records');
  }

  get kind(): number {
    return this.bytes[0];
  }

  get isControl(): boolean {
    return this.kind !== MessageKind.records;
  }

  get codec(): number {
    return this.bytes[1];
  }

  /** The sequence numbers that it takes. */
  get count(): number {
    return this.until - this.from;
  }

  /** The event times of its range, in microseconds; null if it has no such column. */
  get times(): BigInt64Array | null {
    return this.bytes[2] & HAS_TIMES ? new BigInt64Array(this.#column(this.#timesAt, 8)) : null;
  }

  /** The key slots of its range; null if it has no such column. */
  get slots(): Uint16Array | null {
    return this.bytes[2] & HAS_SLOTS ? new Uint16Array(this.#column(this.#slotsAt, 2)) : null;
  }

  /** All encoded records, including those outside its range. */
  get payload(): Buffer {
    return this.bytes.subarray(this.#payloadAt);
  }

  /** The bytes of a message with records [from, until) of this one's range (1). */
  cut(from: number, until: number): Uint8Array[] {
    if (until - from === this.count) return [this.bytes];
    const header = Buffer.from(this.bytes.subarray(0, HEADER_BYTES));
    header.writeUInt16LE(this.from + from, FROM_AT);
    header.writeUInt16LE(this.from + until, UNTIL_AT);
    return [header, this.bytes.subarray(HEADER_BYTES)];
  }

  /** A copy, because a column need not be aligned. */
  #column(at: number, width: number): ArrayBuffer {
    return new Uint8Array(this.bytes.subarray(at + width * this.from, at + width * this.until))
      .buffer;
  }
}

/** Consecutive messages of one channel. */
export class Messages {
  readonly bytes: Buffer;
  readonly list: readonly Message[];
  /** The sequence numbers that they take. */
  readonly count: number;

  /** @throws fault BLOCK_INVALID */
  constructor({ buffer, byteOffset, length }: Uint8Array) {
    this.bytes = Buffer.from(buffer, byteOffset, length);
    const list: Message[] = [];
    for (let at = 0; at < length; at += list[list.length - 1].bytes.length) {
      list.push(new Message(this.bytes.subarray(at)));
    }
    this.list = list;
    this.count = list.reduce((sum, { count }) => sum + count, 0);
  }

  /** The bytes of the messages for positions [from, until), in pieces. */
  cut(from: number, until: number): Uint8Array[] {
    assert(from >= 0 && from <= until && until <= this.count, 'a cut lies within its messages');
    const pieces: Uint8Array[] = [];
    let first = 0;
    for (const message of this.list) {
      const [start, end] = [Math.max(0, from - first), Math.min(message.count, until - first)];
      if (start < end) pieces.push(...message.cut(start, end));
      first += message.count;
    }
    return pieces;
  }
}

function invalid(problem: string): Error {
  return fault('BLOCK_INVALID', { problem });
}
