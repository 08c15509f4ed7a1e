/**
 * Entries in transit between replicas: small ones in bundles, a large one in pieces.
 *
 * An entry's CRC-32 is computed where the entry is created or read from disk, and travels with it
 * into every replica's log, where each read verifies it. Only the last replica in the configuration
 * verifies it on receipt. So data that changed before it was sent is never acknowledged, and the
 * other replicas are spared a pass over all of it.
 */
import { assert, bytesIn, PieceReader } from '../../core/index.ts';
import { type Payload, payloadOf } from '../../storage/index.ts';

/** Consecutive received entries; with `install`, the first payload is a snapshot instead. */
export interface Bundle {
  readonly index: number;
  readonly install: boolean;
  readonly payloads: readonly Payload[];
}

/** How many entries a bundle has. */
export function entriesOf({ install, payloads }: Bundle): number {
  return payloads.length - (install ? 1 : 0);
}

/** The metadata that splits a bundle's bytes into entries. */
export interface Divided {
  readonly sizes: readonly number[];
  /** The CRC-32 of each entry, 4 bytes, little endian. */
  readonly crcs: Uint8Array;
}

const CRC_BYTES = 4;

export function divide(entries: readonly Payload[]): Divided {
  const crcs = Buffer.allocUnsafeSlow(entries.length * CRC_BYTES);
  for (const [i, { crc }] of entries.entries()) crcs.writeUInt32LE(crc, i * CRC_BYTES);
  return { sizes: entries.map(({ bytes }) => bytes), crcs };
}

/**
 * The entries in `data`, as views on it; null when the metadata does not match.
 * @param compares whether to verify the checksums too
 */
export function undivide(
  { sizes, crcs }: Divided,
  data: readonly Uint8Array[],
  compares: boolean,
): Payload[] | null {
  if (crcs.length !== sizes.length * CRC_BYTES) return null;
  const sums = new DataView(crcs.buffer, crcs.byteOffset, crcs.length);
  const reader = new PieceReader(data);
  const payloads: Payload[] = [];
  for (const [i, bytes] of sizes.entries()) {
    if (bytes > reader.left) return null;
    payloads.push({ parts: reader.take(bytes), bytes, crc: sums.getUint32(i * CRC_BYTES, true) });
  }
  const whole = reader.left === 0 && !(compares && payloads.some(isChanged));
  return whole ? payloads : null;
}

function isChanged({ parts, crc }: Payload): boolean {
  return payloadOf(parts).crc !== crc;
}

export interface Piece {
  readonly index: number;
  readonly offset: number;
  readonly total: number;
  readonly install: boolean;
  /** The checksum of the whole entry. */
  readonly crc: number;
}

/** Reassembles an entry from its pieces, in order. */
export class Assembly {
  readonly #first: Piece;
  readonly #parts: Uint8Array[] = [];
  #have = 0;

  constructor(first: Piece) {
    this.#first = first;
  }

  /** Adds `piece`; false unless it is the next one. */
  add(piece: Piece, data: readonly Uint8Array[]): boolean {
    const { index, install, total, crc } = this.#first;
    const bytes = bytesIn(data);
    if (piece.index !== index || piece.install !== install || piece.total !== total) return false;
    if (piece.offset !== this.#have || piece.offset + bytes > total || piece.crc !== crc)
      return false;
    this.#parts.push(...data);
    this.#have += bytes;
    return true;
  }

  get complete(): boolean {
    return this.#have === this.#first.total;
  }

  /** The entry; null when `compares` is set and its checksum is wrong. */
  bundle(compares: boolean): Bundle | null {
    assert(this.complete, 'an entry is used when all of its pieces are there');
    const { index, install, total, crc } = this.#first;
    const payload = { parts: this.#parts, bytes: total, crc };
    return compares && isChanged(payload) ? null : { index, install, payloads: [payload] };
  }
}

/** The pieces of `payload`, none larger than `pieceBytes`. */
export function* piecesOf(
  { parts, bytes }: Payload,
  pieceBytes: number,
): Generator<{ readonly offset: number; readonly data: readonly Uint8Array[] }> {
  const reader = new PieceReader(parts);
  for (let offset = 0; offset < bytes; offset += pieceBytes) {
    yield { offset, data: reader.take(Math.min(pieceBytes, reader.left)) };
  }
}
