/**
 * Files that are being replaced: removed, then rewritten under the same name (H5).
 *
 * Readers wait from the removal until the writer's first empty append, so that they see neither a
 * missing file nor a partial one. The wait is not durable: it times out if the writer stops
 * appending, and a new primary does not know of it.
 */
import { type Clock, fault, type Timer } from '../core/index.ts';
import type { WriterState } from './file-state.ts';
import type { Replacer } from './file-system.ts';

/** How long readers wait for the writer's next append; half of a client's `patienceMs`. */
const SILENCE_MS = 15_000;

interface Replacement {
  readonly writer: string;
  readonly ended: PromiseWithResolvers<void>;
  readonly timer: Timer;
}

export class Replacements {
  readonly #clock: Clock;
  readonly #open = new Map<string, Replacement>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Call it in the tick that removes the file.
   * @param writers the file's writers; undefined if there is no file
   * @throws FENCED
   */
  begin(
    name: string,
    { writer, epoch }: Replacer,
    writers: ReadonlyMap<string, WriterState> | undefined,
  ): void {
    const newest = writers?.get(writer)?.epoch ?? 0;
    if (epoch <= newest) throw fault('FENCED', { writer, name, epoch, newest });
    this.#extend(name, writer);
  }

  /** An append to `name` has been committed. */
  appended(name: string, writer: string, parts: readonly Uint8Array[]): void {
    if (this.#open.get(name)?.writer !== writer) return;
    if (parts.length === 0) this.#end(name);
    else this.#extend(name, writer);
  }

  /** The outcome of `look` at a moment when `name` is not being replaced. */
  async outside<T>(name: string, look: () => Promise<T>): Promise<T> {
    for (;;) {
      const replacement = this.#open.get(name);
      if (replacement !== undefined) await replacement.ended.promise;
      try {
        const found = await look();
        if (!this.#open.has(name)) return found;
      } catch (error) {
        if (!this.#open.has(name)) throw error;
      }
    }
  }

  close(): void {
    for (const name of this.#open.keys()) this.#end(name);
  }

  #extend(name: string, writer: string): void {
    const { ended = Promise.withResolvers<void>(), timer } = this.#open.get(name) ?? {};
    timer?.cancel();
    this.#open.set(name, {
      writer,
      ended,
      timer: this.#clock.timer(SILENCE_MS, () => this.#end(name)),
    });
  }

  #end(name: string): void {
    const replacement = this.#open.get(name);
    this.#open.delete(name);
    replacement?.timer.cancel();
    replacement?.ended.resolve();
  }
}
