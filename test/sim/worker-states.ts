/** Counts by key, as a process keeps them that tells the engine what changes. */
import { slotOf } from '../../src/tuples/index.ts';

/** What `worker-operators.ts` needs of a state that is told. */
export interface ChangelogState {
  /** What is new since the last time; empty when nothing is. */
  changes(): string;
  restore(changes: string): void;
  /** The next part of a snapshot; empty behind the last one. */
  part(): string;
  /** Forgets what belongs to some slots, a part of it at a time, and gives it away; empty behind the last part. */
  release(slots: readonly number[]): string;
}

/** Keys in a part of a snapshot. */
const PART_KEYS = 8;

export class Counts implements ChangelogState {
  readonly #counts = new Map<string, number>();
  readonly #changed = new Set<string>();
  #keys: string[] | null = null;

  /** Counts one more of `key`. */
  next(key: string): number {
    const count = (this.#counts.get(key) ?? 0) + 1;
    this.#counts.set(key, count);
    this.#changed.add(key);
    return count;
  }

  drop(key: string): void {
    this.#counts.delete(key);
    this.#changed.add(key);
  }

  entries(): readonly (readonly [string, number])[] {
    return [...this.#counts];
  }

  changes(): string {
    const text = this.#text([...this.#changed]);
    this.#changed.clear();
    return text;
  }

  restore(changes: string): void {
    for (const [key, count] of JSON.parse(changes) as [string, number | null][]) {
      if (count === null) this.#counts.delete(key);
      else this.#counts.set(key, count);
    }
  }

  release(slots: readonly number[]): string {
    const leaving = [...this.#counts.keys()].filter((key) => slots.includes(slotOfKey(key)));
    const part = leaving.slice(0, PART_KEYS);
    const text = this.#text(part);
    for (const key of part) {
      this.#counts.delete(key);
      this.#changed.add(key);
    }
    return text;
  }

  part(): string {
    this.#keys ??= [...this.#counts.keys()];
    const text = this.#text(this.#keys.splice(0, PART_KEYS));
    if (text === '') this.#keys = null;
    return text;
  }

  #text(keys: readonly string[]): string {
    const states = keys.map((key) => [key, this.#counts.get(key) ?? null]);
    return keys.length === 0 ? '' : JSON.stringify(states);
  }
}

/** How long a window is, and how far out of order its lines may come. */
const LENGTH = 10;
const LATE = 3;

/** Windows of time, in which lines are counted by key, and the newest time. */
export class OpenWindows implements ChangelogState {
  newest = 0;
  #reported = 0;
  #isBegun = false;
  /** By key and start. */
  readonly #counts = new Counts();

  /** Counts a line; false when its window is closed. */
  add(key: string, at: number): boolean {
    const start = Math.floor(at / LENGTH) * LENGTH;
    if (start + LENGTH <= this.newest - LATE) return false;
    this.#counts.next(`${key} ${start}`);
    return true;
  }

  /** Keys, starts and counts of the windows that end up to `watermark`, in their order. */
  close(watermark = this.newest - LATE): readonly (readonly [string, number, number])[] {
    const closed = this.#counts.entries().flatMap(([text, count]) => {
      const [key, start] = text.split(' ');
      if (Number(start) + LENGTH > watermark) return [];
      this.#counts.drop(text);
      return [[key, Number(start), count] as const];
    });
    return closed.sort(([, a], [, b]) => a - b);
  }

  changes(): string {
    const counts = this.#counts.changes();
    if (counts === '' && this.newest === this.#reported) return '';
    this.#reported = this.newest;
    return JSON.stringify([this.newest, counts]);
  }

  restore(changes: string): void {
    const [newest, counts] = JSON.parse(changes) as [number | null, string];
    this.newest = newest ?? this.newest;
    if (counts !== '') this.#counts.restore(counts);
  }

  /** The first part says how late it is. */
  part(): string {
    const counts = this.#isBegun ? this.#counts.part() : '';
    const isOver = this.#isBegun && counts === '';
    this.#isBegun = !isOver;
    return isOver ? '' : JSON.stringify([this.newest, counts]);
  }

  release(slots: readonly number[]): string {
    const counts = this.#counts.release(slots);
    return counts === '' ? '' : JSON.stringify([null, counts]);
  }
}

/** What is counted for a key may have more behind a blank. */
function slotOfKey(counted: string): number {
  const key = Buffer.from(counted.split(' ')[0]);
  return slotOf(key, 0, key.length);
}

/** A value for each key, which moves with its slot, and one shared value that stays with the task. */
export class KeyedValues<T, Shared> implements ChangelogState {
  shared: Shared;
  readonly #values = new Map<string, T>();
  readonly #changed = new Set<string>();
  #keys: string[] | null = null;

  constructor(shared: Shared) {
    this.shared = shared;
  }

  get(key: string): T | undefined {
    return this.#values.get(key);
  }

  /** Null removes the key. */
  set(key: string, value: T | null): void {
    if (JSON.stringify(value) !== JSON.stringify(this.#values.get(key))) this.#changed.add(key);
    if (value === null) this.#values.delete(key);
    else this.#values.set(key, value);
  }

  entries(): readonly (readonly [string, T])[] {
    return [...this.#values];
  }

  changes(): string {
    const text = this.#text([...this.#changed], this.shared);
    this.#changed.clear();
    return text;
  }

  restore(changes: string): void {
    const [shared, values] = JSON.parse(changes) as [Shared | null, [string, T | null][]];
    this.shared = shared ?? this.shared;
    for (const [key, value] of values) {
      if (value === null) this.#values.delete(key);
      else this.#values.set(key, value);
    }
  }

  part(): string {
    const isFirst = this.#keys === null;
    this.#keys ??= [...this.#values.keys()];
    const keys = this.#keys.splice(0, PART_KEYS / 2);
    if (isFirst || keys.length > 0) return this.#text(keys, this.shared);
    this.#keys = null;
    return '';
  }

  release(slots: readonly number[]): string {
    const leaving = [...this.#values.keys()].filter((key) => slots.includes(slotOfKey(key)));
    const part = leaving.slice(0, PART_KEYS / 2);
    const text = part.length === 0 ? '' : this.#text(part, null);
    for (const key of part) this.set(key, null);
    return text;
  }

  #text(keys: readonly string[], shared: Shared | null): string {
    return JSON.stringify([shared, keys.map((key) => [key, this.#values.get(key) ?? null])]);
  }
}
