/**
 * What is to be done when: a heap of deadlines. A cancelled one stays in the heap until its time.
 */
import type { Member } from './member.ts';
import type { Probe, Relay } from './probe.ts';
import type { TimerHandle } from './timer-handle.ts';

export type TimerKind =
  | { readonly kind: 'probe-period' }
  | { readonly kind: 'probe-indirect'; readonly probe: Probe }
  | { readonly kind: 'probe-fail'; readonly probe: Probe }
  | { readonly kind: 'relay-nack'; readonly relay: Relay }
  | { readonly kind: 'relay-end'; readonly relay: Relay }
  | { readonly kind: 'suspicion-end'; readonly member: Member }
  | { readonly kind: 'beat-period' }
  | { readonly kind: 'sync' }
  | { readonly kind: 'join' }
  | { readonly kind: 'forget'; readonly member: Member }
  | { readonly kind: 'leave' };

/** A timerKind and its time; `cancelled` ones are passed over. */
export interface ScheduledTimer extends TimerHandle {
  /** of two at the same time, the one made first */
  readonly order: number;
  readonly timerKind: TimerKind;
}

export class TimerQueue {
  readonly #heap: ScheduledTimer[] = [];
  #order = 0;

  add(at: number, timerKind: TimerKind): ScheduledTimer {
    const scheduled: ScheduledTimer = { at, order: this.#order, timerKind, cancelled: false };
    this.#order += 1;
    this.#heap.push(scheduled);
    this.#rise(this.#heap.length - 1);
    return scheduled;
  }

  /** When the next timerKind is due, or Infinity. */
  get dueAt(): number {
    this.#dropCancelled();
    return this.#heap.length === 0 ? Number.POSITIVE_INFINITY : this.#heap[0].at;
  }

  /** Takes the next scheduled that is due at `now`, or null. */
  take(now: number): ScheduledTimer | null {
    this.#dropCancelled();
    if (this.#heap.length === 0 || this.#heap[0].at > now) return null;
    return this.#pop();
  }

  /** Puts everything off by `delayMs`. */
  postpone(delayMs: number): void {
    for (const scheduled of this.#heap) scheduled.at += delayMs;
  }

  clear(): void {
    this.#heap.length = 0;
  }

  #dropCancelled(): void {
    while (this.#heap.length > 0 && this.#heap[0].cancelled) this.#pop();
  }

  #pop(): ScheduledTimer {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (last !== undefined && heap.length > 0) {
      heap[0] = last;
      this.#sink(0);
    }
    return first;
  }

  #rise(from: number): void {
    const heap = this.#heap;
    const item = heap[from];
    let at = from;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(item, heap[parent])) break;
      heap[at] = heap[parent];
      at = parent;
    }
    heap[at] = item;
  }

  #sink(from: number): void {
    const heap = this.#heap;
    const item = heap[from];
    let at = from;
    while (true) {
      let child = at * 2 + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1], heap[child])) child += 1;
      if (!isBefore(heap[child], item)) break;
      heap[at] = heap[child];
      at = child;
    }
    heap[at] = item;
  }
}

function isBefore(a: ScheduledTimer, b: ScheduledTimer): boolean {
  return a.at === b.at ? a.order < b.order : a.at < b.at;
}
