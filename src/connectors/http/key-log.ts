/**
 * The idempotency keys of a listener's recent requests. They are too many for its position, so they
 * have a file of their own, and the position only counts them.
 *
 * Keys are appended before their records are logged, so the file may hold keys beyond the durable
 * count. Each entry has the number of its first key, and a later entry replaces keys from there on.
 */
import { createHash } from 'node:crypto';
import type { FileSystem, FileWriter } from '../../hydfs/index.ts';

export const KEYS_KEPT = 100_000;
/** An entry with one key takes about 60 bytes, so this holds `KEYS_KEPT` keys and those not yet durable. */
const KEPT_BYTES = 16 * 1024 * 1024;

/** Digests of a request's key and of its body. */
export type KeyedBody = readonly [key: string, body: string];

export function keyedBody(key: string, body: Uint8Array): KeyedBody {
  const digest = (data: string | Uint8Array): string =>
    createHash('sha256').update(data).digest('base64url');
  return [digest(key).slice(0, 22), digest(body).slice(0, 11)];
}

export interface KeyLogOptions {
  readonly fs: FileSystem;
  readonly name: string;
  readonly epoch: number;
  /** How many keys belong to durable records. */
  readonly count: number;
}

export class KeyLog {
  count: number;
  readonly #fs: FileSystem;
  readonly #writer: FileWriter;
  /** Oldest first. */
  readonly #bodies: Map<string, string>;
  #seq: number;
  #length: number;
  #trimmedAt = 0;

  private constructor(
    options: KeyLogOptions,
    writer: FileWriter,
    length: number,
    keys: KeyedBody[],
  ) {
    this.count = options.count;
    this.#fs = options.fs;
    this.#writer = writer;
    this.#seq = writer.position.seq;
    this.#length = length;
    this.#bodies = new Map(keys);
  }

  /** @throws FENCED */
  static async open(options: KeyLogOptions): Promise<KeyLog> {
    const { fs, name, epoch, count } = options;
    const writer = await fs.openWriter(name, 'keys', epoch, { create: true });
    const { length, trimmedTo } = await fs.stat(name);
    const numbered = new Map<number, KeyedBody>();
    for await (const { kind, data } of fs.entries(name, { fromOffset: trimmedTo })) {
      if (kind !== 'append') continue;
      const [first, ...keys] = JSON.parse(Buffer.from(data).toString()) as [number, ...KeyedBody[]];
      for (const [i, key] of keys.entries()) {
        if (first + i >= count - KEYS_KEPT && first + i < count) numbered.set(first + i, key);
      }
    }
    return new KeyLog(options, writer, length, [...numbered.values()]);
  }

  /** The digest of the body that came with `key`; undefined for a new key. */
  bodyOf(key: string): string | undefined {
    return this.#bodies.get(key);
  }

  async add(keys: readonly KeyedBody[]): Promise<void> {
    if (keys.length === 0) return;
    const entry = Buffer.from(JSON.stringify([this.count, ...keys]));
    this.#length += entry.length;
    this.#seq += 1;
    await this.#writer.append({ seq: this.#seq, parts: [entry] });
    this.count += keys.length;
    for (const [key, body] of keys) this.#bodies.set(key, body);
    for (const oldest of this.#bodies.keys()) {
      if (this.#bodies.size <= KEYS_KEPT) break;
      this.#bodies.delete(oldest);
    }
    if (this.#length - this.#trimmedAt < KEPT_BYTES) return;
    this.#trimmedAt = this.#length;
    await this.#fs.trim(this.#writer.name, this.#length - KEPT_BYTES);
  }
}
