/**
 * Messages of PostgreSQL's streaming replication protocol and of version 1 of its `pgoutput`
 * plugin. See "Logical Replication Message Formats" in the PostgreSQL manual. Values stay text.
 */
import { assert } from '../../../core/index.ts';
import { textOfBytes } from '../../../kernels/index.ts';

/** A log sequence number: a byte position in the server's write-ahead log. */
export type Lsn = bigint;

/** A large value that an update did not change, and that the server therefore leaves out. */
export const UNCHANGED = Symbol('unchanged');
export type Tuple = readonly (string | null | typeof UNCHANGED)[];

export interface RelationColumn {
  readonly name: string;
  readonly type: number;
  readonly modifier: number;
  /** Whether it belongs to the replica identity. */
  readonly isKey: boolean;
}

export interface Relation {
  readonly kind: 'relation';
  readonly relation: number;
  readonly name: string;
  readonly columns: readonly RelationColumn[];
}

export interface RowChange {
  readonly kind: 'insert' | 'update' | 'delete';
  readonly relation: number;
  /** Only its key columns have values. */
  readonly before: Tuple | null;
  readonly after: Tuple | null;
}

export type WalMessage =
  | RowChange
  | { readonly kind: 'truncate'; readonly relations: readonly number[] }
  | { readonly kind: 'begin'; readonly commit: Lsn; readonly xid: number }
  | { readonly kind: 'commit'; readonly end: Lsn }
  | Relation
  | { readonly kind: 'keepalive'; readonly sent: Lsn }
  | { readonly kind: 'other' };

/** The tag, two LSNs and a time precede each pgoutput message. */
const DATA_HEADER_BYTES = 25;
const LSN_BYTES = 8;
const TIME_BYTES = 8;
/** The tags `k`, `B` and `C`. */
const KEEPALIVE = 0x6b;
const BEGIN = 0x42;
const COMMIT = 0x43;
const ROW_CHANGES = { I: 'insert', U: 'update', D: 'delete' } as const;
const POSTGRES_EPOCH_MS = Date.UTC(2000, 0, 1);

export function parseLsn(text: string): Lsn {
  const [high, low] = text.split('/');
  return (BigInt(`0x${high}`) << 32n) | BigInt(`0x${low}`);
}

export function formatLsn(lsn: Lsn): string {
  return `${(lsn >> 32n).toString(16)}/${(lsn & 0xffff_ffffn).toString(16)}`.toUpperCase();
}

/** A status update. The server may discard its log before `flushed`; 0 confirms nothing. */
export function statusUpdate(status: {
  received: Lsn;
  flushed: Lsn;
  wallMs: number;
  wantsReply: boolean;
}): Buffer {
  const frame = Buffer.alloc(34);
  frame.write('r');
  frame.writeBigUInt64BE(status.received, 1);
  frame.writeBigUInt64BE(status.flushed, 9);
  frame.writeBigUInt64BE(status.flushed, 17); // the position that has been applied
  frame.writeBigInt64BE(BigInt(Math.round(status.wallMs - POSTGRES_EPOCH_MS)) * 1000n, 25);
  frame.writeUInt8(Number(status.wantsReply), 33);
  return frame;
}

/** False for a keepalive. */
export function isWalData(frame: Buffer): boolean {
  return frame[0] !== KEEPALIVE;
}

/** When the server sent `frame`, in milliseconds since 1970 by its clock. */
export function sendTimeOf(frame: Buffer): number {
  return timeAt(frame, isWalData(frame) ? DATA_HEADER_BYTES - TIME_BYTES : 1 + LSN_BYTES);
}

/** If `frame` begins a transaction, the time of its commit; otherwise null. */
export function commitTimeOf(frame: Buffer): number | null {
  const isBegin = isWalData(frame) && frame[DATA_HEADER_BYTES] === BEGIN;
  return isBegin ? timeAt(frame, DATA_HEADER_BYTES + 1 + LSN_BYTES) : null;
}

/**
 * How many of the last frames belong to a transaction that has begun after a commit, and has not
 * ended. 0 unless that commit is among the last `most` frames.
 */
export function unfinishedFrames(frames: readonly Buffer[], most: number): number {
  const last = frames.slice(-most);
  const commit = last.findLastIndex(
    (frame) => isWalData(frame) && frame[DATA_HEADER_BYTES] === COMMIT,
  );
  const rest = last.slice(commit + 1);
  return commit >= 0 && rest.some(isWalData) ? rest.length : 0;
}

function timeAt(frame: Buffer, offset: number): number {
  return POSTGRES_EPOCH_MS + Number(frame.readBigInt64BE(offset) / 1000n);
}

export function parseWalMessage(frame: Buffer): WalMessage {
  if (frame[0] === KEEPALIVE) return { kind: 'keepalive', sent: frame.readBigUInt64BE(1) };
  const reader = new Reader(frame, DATA_HEADER_BYTES);
  const tag = reader.tag();
  switch (tag) {
    case 'B':
      return { kind: 'begin', commit: reader.lsn(), xid: reader.skip(TIME_BYTES).uint(4) };
    case 'C':
      reader.skip(1 + LSN_BYTES); // flags, and where the commit record starts
      return { kind: 'commit', end: reader.lsn() };
    case 'R':
      return readRelation(reader);
    case 'I':
    case 'U':
    case 'D':
      return readRowChange(ROW_CHANGES[tag], reader);
    case 'T': {
      const length = reader.uint(4);
      reader.skip(1); // options
      return { kind: 'truncate', relations: Array.from({ length }, () => reader.uint(4)) };
    }
    default:
      assert(tag === 'O' || tag === 'Y', `unexpected pgoutput message '${tag}'`);
      return { kind: 'other' }; // origins and type names
  }
}

function readRelation(reader: Reader): WalMessage {
  const relation = reader.uint(4);
  reader.name(); // schema
  const name = reader.name();
  reader.skip(1); // the kind of replica identity
  const columns = Array.from({ length: reader.uint(2) }, () => readColumn(reader));
  return { kind: 'relation', relation, name, columns };
}

function readColumn(reader: Reader): RelationColumn {
  const isKey = (reader.uint(1) & 1) === 1;
  const name = reader.name();
  const type = reader.uint(4);
  const modifier = reader.uint(4) | 0; // it is signed
  return { isKey, name, type, modifier };
}

/**
 * A change has the old row, the new row or both. Each follows a tag, which is N for the new row.
 */
function readRowChange(kind: RowChange['kind'], reader: Reader): RowChange {
  const relation = reader.uint(4);
  const isNew = reader.tag() === 'N';
  const first = readTuple(reader);
  if (isNew) return { kind, relation, before: null, after: first };
  const after = kind === 'delete' ? null : readTuple(reader.skip(1));
  return { kind, relation, before: first, after };
}

function readTuple(reader: Reader): Tuple {
  const values: Tuple[number][] = [];
  for (let left = reader.uint(2); left > 0; left--) {
    const tag = reader.tag();
    if (tag === 't') values.push(reader.text(reader.uint(4)));
    else if (tag === 'n') values.push(null);
    else values.push(UNCHANGED);
  }
  return values;
}

class Reader {
  readonly #bytes: Buffer;
  #at: number;
  #latin1: string | undefined;

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes;
    this.#at = at;
  }

  skip(length: number): this {
    this.#at += length;
    return this;
  }

  uint(length: number): number {
    this.#at += length;
    return this.#bytes.readUIntBE(this.#at - length, length);
  }

  lsn(): Lsn {
    this.#at += 8;
    return this.#bytes.readBigUInt64BE(this.#at - 8);
  }

  tag(): string {
    return String.fromCharCode(this.#bytes[this.#at++]);
  }

  text(length: number): string {
    this.#at += length;
    // Decoding a message once and slicing it is several times faster than decoding each value.
    if (this.#isAscii(this.#at - length, this.#at)) {
      this.#latin1 ??= this.#bytes.toString('latin1');
      return this.#latin1.slice(this.#at - length, this.#at);
    }
    const text = this.#bytes.toString('utf8', this.#at - length, this.#at);
    // The replacement character may stand for bytes that are not UTF-8.
    if (!text.includes('\ufffd')) return text;
    return textOfBytes(this.#bytes.subarray(this.#at - length, this.#at));
  }

  /** A string that ends with a zero byte. */
  name(): string {
    const name = this.text(this.#bytes.indexOf(0, this.#at) - this.#at);
    this.#at += 1;
    return name;
  }

  #isAscii(from: number, to: number): boolean {
    for (let i = from; i < to; i++) if (this.#bytes[i] >= 0x80) return false;
    return true;
  }
}
