/** The binary or string values of a page, without an object for each. */
import { type Bytes, bytesOf } from '../../kernels/index.ts';

const LENGTH_BYTES = 4;

export class ByteArrays implements Bytes {
  readonly bytes: Buffer;
  readonly view: DataView;
  readonly length: number;
  /** Value `i` is from `starts[i]` to `starts[i + 1] - gap`. */
  readonly starts: Uint32Array;
  readonly gap: number;

  private constructor(data: Uint8Array, starts: Uint32Array, gap: number) {
    ({ bytes: this.bytes, view: this.view } = bytesOf(data));
    this.length = starts.length - 1;
    this.starts = starts;
    this.gap = gap;
  }

  /**
   * Values in the PLAIN encoding.
   * @param size of each value; without it, each has its length before it
   */
  static plain(page: Uint8Array, count: number, size: number | undefined): ByteArrays {
    const gap = size === undefined ? LENGTH_BYTES : 0;
    if (!(count * (size ?? gap) <= page.length)) throw new Error('a page has too few values');
    const { view } = bytesOf(page);
    const starts = new Uint32Array(count + 1);
    let end = 0;
    for (let i = 0; i < count; i++) {
      starts[i] = end + gap;
      end += size ?? gap + view.getUint32(end, true);
    }
    if (end > page.length) throw new Error('a page has too few values');
    starts[count] = end + gap;
    return new ByteArrays(page, starts, gap);
  }

  static of(values: readonly Uint8Array[]): ByteArrays {
    const starts = new Uint32Array(values.length + 1);
    for (const [i, { length }] of values.entries()) starts[i + 1] = starts[i] + length;
    return new ByteArrays(Buffer.concat(values), starts, 0);
  }

  at(index: number): Uint8Array | undefined {
    if (index >= this.length) return undefined;
    const [start, { buffer, byteOffset }] = [this.starts[index], this.bytes];
    return new Uint8Array(buffer, byteOffset + start, this.starts[index + 1] - this.gap - start);
  }
}
