/** Serializes steps per key; a failed step does not stop the next. */
export class KeyedMutex<K> {
  readonly #last = new Map<K, Promise<unknown>>();

  run<T>(key: K, step: () => Promise<T>): Promise<T> {
    const before = this.#last.get(key);
    const turn = before === undefined ? step() : before.then(step, step);
    this.#last.set(key, turn);
    const leave = (): void => {
      if (this.#last.get(key) === turn) this.#last.delete(key);
    };
    turn.then(leave, leave);
    return turn;
  }

  /** True when no step of `key` is running or queued. */
  idle(key: K): boolean {
    return !this.#last.has(key);
  }

  /** Resolves when the current steps of the keys that match `concerns` have ended. */
  async whenIdle(concerns: (key: K) => boolean): Promise<void> {
    const turns = [...this.#last].filter(([key]) => concerns(key)).map(([, turn]) => turn);
    await Promise.allSettled(turns);
  }
}
