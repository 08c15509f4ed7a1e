import { hashBytes, slotOfHash } from '../tuples/index.ts';
import type { Bytes } from './growable.ts';
import type { TupleKey } from './key-fields.ts';

/**
 * `<prefix><decimal number>`: the keys of records that are known by their place. The digits are counted
 * up by each `take`, and the prefix is hashed once.
 */
export class LineKey implements TupleKey, Bytes {
  readonly bytes: Buffer;
  readonly view: DataView;
  readonly from: Bytes = this;
  readonly at = 0;
  end: number;
  readonly #prefix: number;
  readonly #prefixHash: number;
  #isFirst = true;

  constructor(prefix: Uint8Array, first: number) {
    // 15 digits hold 2^48, one more is for the last increment, and three let it be read in words.
    this.bytes = Buffer.allocUnsafeSlow(prefix.length + 19);
    this.view = new DataView(this.bytes.buffer);
    this.bytes.set(prefix);
    this.#prefix = prefix.length;
    this.#prefixHash = hashBytes(prefix, 0, prefix.length);
    this.end = prefix.length + this.bytes.write(String(first), prefix.length, 'latin1');
  }

  take(): void {
    if (this.#isFirst) this.#isFirst = false;
    else this.#increment();
  }

  slot(): number {
    return slotOfHash(hashBytes(this.bytes, this.#prefix, this.end, this.#prefixHash));
  }

  #increment(): void {
    let i = this.end - 1;
    for (; i >= this.#prefix && this.bytes[i] === 57; i--) this.bytes[i] = 48;
    if (i >= this.#prefix) {
      this.bytes[i] += 1;
      return;
    }
    this.bytes[this.#prefix] = 49;
    this.bytes[this.end++] = 48;
  }
}
