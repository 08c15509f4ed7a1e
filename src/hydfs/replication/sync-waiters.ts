import type { PrimaryFile } from './primary-file.ts';

/** Files with entries that every required replica has, but that are not yet durable locally. */
export class SyncWaiters {
  readonly #files = new Set<PrimaryFile>();

  /** Calls `goOn` once they are durable. One callback waits per file, and covers later calls. */
  until(file: PrimaryFile, goOn: () => void): void {
    if (this.#files.has(file)) return;
    this.#files.add(file);
    const onSynced = (): void => {
      this.#files.delete(file);
      goOn();
    };
    const again = (): void => {
      this.#files.delete(file);
      if (file.phase.kind !== 'gone') this.until(file, goOn);
    };
    file.reached(file.everywhereIndex, { durable: true }).then(onSynced, again);
  }
}
