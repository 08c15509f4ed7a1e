/**
 * Reports when a file may have changed: at once on a kernel notification, and also every `POLL_MS`,
 * because network file systems send none, and neither does a symlink that is retargeted.
 */
import { type FSWatcher, watch } from 'node:fs';
import type { Clock, Timer } from '../../core/index.ts';

const POLL_MS = 50;

export class FileWatch {
  readonly #clock: Clock;
  readonly #changed: () => void;
  #watcher: FSWatcher | null = null;
  #watched = 0;
  #timer: Timer | null = null;

  /** @param polls false if the caller polls the file itself */
  constructor(clock: Clock, changed: () => void, polls = true) {
    this.#clock = clock;
    this.#changed = changed;
    if (polls) this.#poll();
  }

  /** Watches the file at `path`, which has this inode, instead of the previous one. */
  follow(path: string, inode: number): void {
    if (this.#watched === inode) return;
    this.#watcher?.close();
    this.#watched = inode;
    this.#watcher = this.#watch(path);
    this.#changed(); // it may have grown before it was watched
  }

  close(): void {
    this.#timer?.cancel();
    this.#watcher?.close();
  }

  /** Null if the file is missing or the user has run out of watches; polling still works. */
  #watch(path: string): FSWatcher | null {
    try {
      const watcher = watch(path, { persistent: false }, this.#changed);
      watcher.on('error', () => watcher.close());
      return watcher;
    } catch {
      return null;
    }
  }

  #poll(): void {
    this.#timer = this.#clock.timer(POLL_MS, () => {
      this.#changed();
      this.#poll();
    });
  }
}
