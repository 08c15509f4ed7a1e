/**
 * Appends records to a write-ahead log through the `wal` kernel.
 *
 * Invariants
 *   B1  Records reach the log in the order of `append`. One kernel call runs at a time, and the records that arrive
 *       meanwhile form the next batch. A batch is appended at once, so it shares a write and a sync.
 *   B2  After a batch has failed in the pool, no later record reaches the log.
 *   B3  The promises of `append` resolve in order. That of a record that has waited resolves a step after the log's
 *       own, so no record is written directly until it has.
 */
import type { FileWriter } from '../../hydfs/index.ts';
import {
  type FramedRecord,
  type KernelPool,
  type KernelResult,
  sealedCrc,
} from '../../kernels/index.ts';

export interface WalEntry {
  readonly seq: number;
  readonly record: FramedRecord;
  readonly meta: Uint8Array;
}

type Sealed = KernelResult<'wal'>;
type Waiting = WalEntry & PromiseWithResolvers<void>;

export class WalWriter {
  readonly #writer: Pick<FileWriter, 'append'>;
  readonly #kernels: KernelPool;
  readonly #waiting: Waiting[] = [];
  /** Records that have waited and are not durable yet (B3). */
  #unsettled = 0;
  #failure: { readonly error: unknown } | null = null;

  constructor(writer: Pick<FileWriter, 'append'>, kernels: KernelPool) {
    this.#writer = writer;
    this.#kernels = kernels;
  }

  /** Resolves when the record is durable. */
  append(entry: WalEntry): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure.error);
    if (this.#waiting.length > 0) return this.#wait(entry);
    const sealed = this.#seal([entry]);
    const isDirect = !(sealed instanceof Promise) && this.#unsettled === 0;
    if (isDirect) return this.#write(entry, sealed.heads[0]);
    const durable = this.#wait(entry);
    void this.#drain(sealed);
    return durable;
  }

  #wait(entry: WalEntry): Promise<void> {
    const waiting = { ...entry, ...Promise.withResolvers<void>() };
    this.#waiting.push(waiting);
    this.#unsettled += 1;
    const settled = (): void => {
      this.#unsettled -= 1;
    };
    waiting.promise.then(settled, settled);
    return waiting.promise;
  }

  /** Writes the records that wait, batch by batch, starting with `first`. */
  async #drain(first: Sealed | Promise<Sealed>): Promise<void> {
    try {
      for (let { heads } = await first; ; { heads } = await this.#seal(this.#waiting)) {
        for (const head of heads) {
          const [entry] = this.#waiting;
          this.#write(entry, head).then(entry.resolve, entry.reject);
          this.#waiting.shift();
        }
        if (this.#waiting.length === 0) return;
      }
    } catch (error) {
      this.#failure = { error };
      for (const { reject } of this.#waiting.splice(0)) reject(error);
    }
  }

  #seal(entries: readonly WalEntry[]): Sealed | Promise<Sealed> {
    return this.#kernels.call('wal', { records: entries.map(({ record }) => record) });
  }

  #write({ seq, record, meta }: WalEntry, head: Uint8Array): Promise<void> {
    const { blocks } = record;
    const crc = sealedCrc({ head, blocks });
    return this.#writer.append({ seq, parts: [head, ...blocks], crc, meta });
  }
}
