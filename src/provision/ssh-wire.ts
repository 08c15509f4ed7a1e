/** The binary encoding of SSH (RFC 4251, section 5), for keys, certificates and the key exchange. */

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Each value with its length in front. */
export function strings(...values: readonly (Uint8Array | string)[]): Buffer {
  const fields = values.map((value) => Buffer.from(value));
  return Buffer.concat(fields.flatMap((field) => [uint32(field.length), field]));
}

/** Reads fields one after the other, and throws a RangeError past the end. */
export class SshReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes);
  }

  get offset(): number {
    return this.#offset;
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#bytes.length;
  }

  uint32(): number {
    return this.#take(4).readUInt32BE();
  }

  uint64(): bigint {
    return this.#take(8).readBigUInt64BE();
  }

  string(): Buffer {
    return this.#take(this.uint32());
  }

  text(): string {
    return this.string().toString();
  }

  /** A non-negative `mpint` without leading zeros, or padded with them to `length` bytes. */
  unsigned(length = 0): Buffer {
    const bytes = this.string();
    const digits = bytes[0] === 0 ? bytes.subarray(1) : bytes;
    return Buffer.concat([Buffer.alloc(Math.max(0, length - digits.length)), digits]);
  }

  #take(length: number): Buffer {
    const end = this.#offset + length;
    if (end > this.#bytes.length) throw new RangeError('the data is truncated');
    const bytes = this.#bytes.subarray(this.#offset, end);
    this.#offset = end;
    return bytes;
  }
}
