import type { Readable } from 'node:stream';

/** Reading from the socket pauses above this. */
const BYTES_MAX = 2 * 1024 * 1024;

/**
 * What a server has sent and the reader has not taken yet. It applies backpressure to the socket.
 */
export class Inbox<Item> {
  /** The total size of all items that have been pushed. */
  receivedBytes = 0;
  readonly #socket: Readable;
  #items: Item[] = [];
  #bytes = 0;
  #ending: { readonly error: Error | null } | null = null;
  #wake: (() => void) | null = null;

  constructor(socket: Readable) {
    this.#socket = socket;
  }

  /** The items that the next `take` would return. */
  get waiting(): readonly Item[] {
    return this.#items;
  }

  push(item: Item, bytes: number): void {
    this.receivedBytes += bytes;
    this.#items.push(item);
    this.#bytes += bytes;
    if (this.#bytes > BYTES_MAX) this.#socket.pause();
    this.#notify();
  }

  end(error: Error | null): void {
    this.#ending ??= { error };
    this.#notify();
  }

  /** Waits for items and takes them all; null at the end. */
  async take(): Promise<Item[] | null> {
    if (this.#items.length === 0 && this.#ending === null) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#ending?.error) throw this.#ending.error;
    const items = this.takeWaiting();
    return items.length === 0 ? null : items;
  }

  /** As `take`, without waiting. */
  takeWaiting(): Item[] {
    const items = this.#items;
    this.#items = [];
    this.#bytes = 0;
    this.#socket.resume();
    return items;
  }

  /** Returns the last few items that were taken. They no longer count towards the limit. */
  putBack(items: readonly Item[]): void {
    this.#items.unshift(...items);
  }

  #notify(): void {
    this.#wake?.();
    this.#wake = null;
  }
}
