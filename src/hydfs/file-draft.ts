/**
 * A file being copied from another replica into a temporary directory. It replaces the existing
 * file of that name only when complete, so a partial copy is never mistaken for a complete one.
 */
import { fault } from '../core/index.ts';
import type { Payload } from '../storage/index.ts';
import type { OpenFile } from './open-file.ts';
import type { StoredDraft, StoredFile } from './replication/stored-files.ts';

export interface FileDraftOptions {
  /** Open in the temporary directory. */
  readonly file: OpenFile;
  /** Moves the durable, closed file to its final directory. */
  readonly place: (signal?: AbortSignal) => Promise<StoredFile>;
  /** Deletes the temporary directory. */
  readonly discard: () => Promise<void>;
}

export class FileDraft implements StoredDraft {
  readonly #options: FileDraftOptions;
  #ended = false;

  constructor(options: FileDraftOptions) {
    this.#options = options;
  }

  get nextIndex(): number {
    return this.#options.file.nextIndex;
  }

  copyIn(index: number, payloads: readonly Payload[]): Promise<void> {
    if (this.#ended) return Promise.reject(this.#closed());
    return this.#options.file.copyIn(index, payloads);
  }

  async place(signal?: AbortSignal): Promise<StoredFile> {
    if (this.#ended) throw this.#closed();
    this.#ended = true;
    const { file, place, discard } = this.#options;
    try {
      await file.whenDurable();
      await file.close();
      return await place(signal);
    } catch (error) {
      await file.close();
      await discard();
      throw error;
    }
  }

  async discard(): Promise<void> {
    if (this.#ended) return;
    this.#ended = true;
    await this.#options.file.close();
    await this.#options.discard();
  }

  #closed(): Error {
    return fault('LOG_CLOSED', { path: `a draft of ${this.#options.file.state.name}` });
  }
}
