/**
 * One attempt at one primary. Its `signal` aborts with a transient fault when the attempt is
 * recalled, or with the caller's reason when the caller aborts.
 */
import type { Asked } from './access.ts';
import { notReady } from './passing.ts';

/** The target of a request, and its configuration version. */
export interface Primary {
  readonly store: string;
  /** Null: this node. */
  readonly address: string | null;
  readonly version: number;
}

export interface LeaseOptions {
  readonly asked: Asked;
  readonly primary: Primary;
  /** Signals that abort the lease with their own reasons. */
  readonly outer: readonly AbortSignal[];
}

export class Lease {
  readonly asked: Asked;
  readonly primary: Primary;
  readonly #abort = new AbortController();
  readonly #enders: (() => void)[] = [];

  constructor({ asked, primary, outer }: LeaseOptions) {
    this.asked = asked;
    this.primary = primary;
    for (const signal of outer) {
      const pass = (): void => this.#abort.abort(signal.reason);
      if (signal.aborted) pass();
      signal.addEventListener('abort', pass, { once: true });
      this.whenOver(() => signal.removeEventListener('abort', pass));
    }
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /** Aborts the attempt with a retryable fault. */
  recall(reason: string): void {
    this.#abort.abort(notReady(this.asked.name, reason));
  }

  /** `answer`, unless the lease aborts before. */
  async within<T>(answer: Promise<T>): Promise<T> {
    const { signal } = this;
    const { promise, reject } = Promise.withResolvers<never>();
    const stop = (): void => reject(signal.reason);
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop, { once: true });
    try {
      return await Promise.race([answer, promise]);
    } finally {
      signal.removeEventListener('abort', stop);
    }
  }

  /** Calls `ender` when the lease ends. */
  whenOver(ender: () => void): void {
    this.#enders.push(ender);
  }

  end(): void {
    for (const ender of this.#enders.splice(0)) ender();
  }
}
