/**
 * A part of the view whose answer may not come: that of a cluster of which nodes are dead.
 *
 * It is asked for once at a time. A request waits `limitMs` at most, counted from the question, and gets what was
 * answered last; an answer that comes later is for the next request.
 */
import { type Clock, reasonOf, sleep } from '../core/index.ts';

export interface Answered<T> {
  readonly value: T;
  /** When it was asked for, in milliseconds since 1970. The value may be as old as that. */
  readonly at: number;
}

export interface PartOptions {
  readonly clock: Clock;
  readonly limitMs: number;
}

export class ViewPart<T> {
  readonly #options: PartOptions;
  #asked: { readonly at: number; readonly end: Promise<void> } | null = null;
  #last: Answered<T> | null = null;
  #problem = '';

  constructor(options: PartOptions) {
    this.#options = options;
  }

  /** Why the last question has no answer; empty when it has one, or may still get it. */
  get problem(): string {
    return this.#problem;
  }

  /** What was answered last; null when nothing ever was. */
  async get(ask: () => Promise<T>): Promise<Answered<T> | null> {
    const { clock, limitMs } = this.#options;
    this.#asked ??= { at: clock.now(), end: this.#ask(ask).finally(() => (this.#asked = null)) };
    const { at, end } = this.#asked;
    const answered = new AbortController();
    const left = Math.max(0, at + limitMs - clock.now());
    await Promise.race([end, sleep(clock, left, answered.signal)]);
    answered.abort();
    return this.#last;
  }

  async #ask(ask: () => Promise<T>): Promise<void> {
    const at = this.#options.clock.wall();
    try {
      this.#last = { value: await ask(), at };
      this.#problem = '';
    } catch (error) {
      this.#problem = reasonOf(error);
    }
  }
}
