/**
 * Writes Parquet's hybrid of run-length encoding and bit-packing, which stores small integers such as
 * levels and dictionary indexes. The lowest bit of each header says which of the two follows:
 *
 *   run        = varint(length << 1)      the repeated value, in whole bytes
 *   bit-packed = varint(groups << 1 | 1)  groups of eight values, lowest bit first
 *
 * With a bit width of 1, ten ones followed by 0, 1, 1 become the bytes `14 01` and `03 06`.
 */
import type { ByteSink } from '../growable.ts';

type Integers = Uint8Array | Int32Array;

const GROUP_VALUES = 8;
/** Fewer repetitions than this are bit-packed. */
const RUN_MIN = 8;
const VARINT_BYTES_MAX = 5;

/** The number of bits that integers up to `largest` need. */
export function bitWidthOf(largest: number): number {
  return 32 - Math.clz32(largest);
}

/** Appends `values` in the hybrid encoding, and returns the number of bytes written. */
export function appendHybrid(out: ByteSink, values: Integers, bitWidth: number): number {
  const start = out.length;
  let at = 0;
  while (at < values.length) {
    // Only whole groups can be bit-packed, so the next run must start at the boundary of a group.
    const from = at;
    let runLength = 0;
    for (; at < values.length; at += GROUP_VALUES) {
      runLength = runLengthAt(values, at);
      if (runLength >= RUN_MIN) break;
    }
    if (at > from) {
      const groups = (at - from) / GROUP_VALUES;
      appendVarint(out, 2 * groups + 1);
      appendBitPacked(out, values, from, at, bitWidth);
    }
    if (runLength >= RUN_MIN) {
      appendVarint(out, 2 * runLength);
      appendWholeBytes(out, values[at], bitWidth);
      at += runLength;
    }
  }
  return out.length - start;
}

/** Appends the groups that cover `from` up to `to`, without a header. Zeros follow the last of `values`. */
export function appendBitPacked(
  out: ByteSink,
  values: Integers,
  from: number,
  to: number,
  bitWidth: number,
): void {
  const groups = Math.ceil((to - from) / GROUP_VALUES);
  const end = from + groups * GROUP_VALUES;
  out.reserve(groups * bitWidth);
  const { bytes } = out;
  let length = out.length;
  let pending = 0;
  let pendingBits = 0;
  for (let i = from; i < end; i++) {
    if (i < values.length) pending |= values[i] << pendingBits;
    pendingBits += bitWidth;
    while (pendingBits >= 8) {
      bytes[length++] = pending;
      pending >>>= 8;
      pendingBits -= 8;
    }
  }
  out.length = length;
}

function runLengthAt(values: Integers, start: number): number {
  let end = start + 1;
  while (end < values.length && values[end] === values[start]) end++;
  return end - start;
}

function appendWholeBytes(out: ByteSink, value: number, bitWidth: number): void {
  out.reserve(Int32Array.BYTES_PER_ELEMENT);
  for (let shift = 0; shift < bitWidth; shift += 8) out.bytes[out.length++] = value >> shift;
}

/** Writes seven bits in each byte, lowest first. The high bit says that another byte follows. */
function appendVarint(out: ByteSink, value: number): void {
  out.reserve(VARINT_BYTES_MAX);
  let rest = value;
  for (; rest > 0x7f; rest >>>= 7) out.bytes[out.length++] = rest | 0x80;
  out.bytes[out.length++] = rest;
}
