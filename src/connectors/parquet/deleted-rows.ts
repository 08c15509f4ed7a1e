/**
 * The numbers of the rows of a Parquet file that its table has deleted. A source's list of files stores them as text:
 * the gaps between them as 64-bit floats, deflated, in base64.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib';

const GAP_BYTES = 8;

/** @param rows in any order, perhaps with repeats */
export function encodeDeletedRows(rows: readonly number[]): string {
  const sorted = Float64Array.from(rows).sort();
  const distinct = sorted.filter((row, i) => row !== sorted[i - 1]);
  const gaps = Buffer.alloc(GAP_BYTES * distinct.length);
  for (const [i, row] of distinct.entries())
    gaps.writeDoubleLE(row - (distinct[i - 1] ?? 0), GAP_BYTES * i);
  return deflateRawSync(gaps).toString('base64');
}

export class DeletedRows {
  /** A bit for each row of the file. */
  readonly #bits: Uint8Array;

  /** @param total the number of rows in the file */
  constructor(encoded: string, total: number) {
    this.#bits = new Uint8Array(Math.ceil(total / 8));
    const gaps = inflateRawSync(Buffer.from(encoded, 'base64'));
    for (let at = 0, row = 0; at < gaps.length; at += GAP_BYTES) {
      row += gaps.readDoubleLE(at);
      this.#bits[Math.floor(row / 8)] |= 1 << (row % 8);
    }
  }

  has(row: number): boolean {
    return (this.#bits[Math.floor(row / 8)] & (1 << (row % 8))) !== 0;
  }

  /** How many of the rows from `from` up to `to` are deleted. */
  countIn(from: number, to: number): number {
    let count = 0;
    for (let row = from; row < to; row++) if (this.has(row)) count += 1;
    return count;
  }
}
