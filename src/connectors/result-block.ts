import { type Bytes, bytesOf } from '../kernels/index.ts';

/** Consecutive results as they are in the output log, so that a destination needs no object for each. */
export class ResultBlock {
  /** Each result is followed by a line feed. */
  readonly text: Bytes;
  /** Where each result starts in `text`, and then the length of `text`. */
  readonly starts: Int32Array;

  constructor(text: Buffer, starts: Int32Array) {
    this.text = bytesOf(text);
    this.starts = starts;
  }

  get count(): number {
    return this.starts.length - 1;
  }

  /** The bytes of a result, without its line feed. */
  lengthAt(index: number): number {
    return this.starts[index + 1] - this.starts[index] - 1;
  }

  at(index: number): Buffer {
    return this.text.bytes.subarray(this.starts[index], this.starts[index + 1] - 1);
  }

  records(): Buffer[] {
    const records: Buffer[] = [];
    for (let index = 0; index < this.count; index++) records.push(this.at(index));
    return records;
  }
}
