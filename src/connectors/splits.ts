/**
 * The splits (files or partitions) of a source that is read for event time. The connector reports their state and
 * asks which one to read; the source task turns the changes into notices and passes in the consumer's hints.
 *
 * The consumer buffers records until every split has passed their time, so splits are read in rounds:
 * 1. A round reads one piece of each split whose last piece began at or before the lowest time of all splits that
 *    have data. The consumer therefore buffers about two pieces per split. A split without a hint counts as lowest.
 * 2. The next round starts when the consumer has acknowledged this one, because its hints come before that.
 * 3. The pieces of a round add up to about `ROUND_BYTES`. A split's piece doubles while it is in every round, so
 *    files that do not overlap are read in large pieces however many there are.
 * 4. With `inOrder` there are no rounds: each split is read to its end, in the order in which they were opened.
 */
import type { SplitNotice } from '../tuples/index.ts';

const ROUND_BYTES = 4 * 1024 * 1024;
const PIECE_BYTES_MIN = 4 * 1024;
const PIECE_BYTES_MAX = 2 * 1024 * 1024;
const UNKNOWN = Number.NEGATIVE_INFINITY;

/** What to read next: about `bytes` of `split`, and at least one record. */
export interface Piece {
  readonly split: string;
  readonly bytes: number;
}

interface Split {
  readonly name: string;
  /** what the last notice about it said */
  said: 'nothing' | 'open' | 'drained';
  /** while it is not ready: whether it has records that cannot be read yet */
  isStalled: boolean;
  newest: number;
  /** `newest` before the last piece was read */
  before: number;
  /** the last round that read it, and how much */
  round: number;
  bytes: number;
}

export class Splits {
  readonly #all = new Map<string, Split>();
  /** Splits that are neither drained nor stalled. */
  readonly #ready = new Set<Split>();
  /** Since the last notice. */
  readonly #changed = new Set<Split>();
  readonly #ended = new Set<string>();
  /** The rest of the round, last first. */
  #queue: Split[] = [];
  #round = 0;
  #isAcknowledged = true;
  #isBlocked = false;
  readonly #inOrder: boolean;

  constructor({ inOrder = false }: { readonly inOrder?: boolean | undefined } = {}) {
    this.#inOrder = inOrder;
  }

  /** The split exists and may have unread records: it is new, or no longer drained. */
  open(name: string): void {
    const split = this.#all.get(name) ?? unread(name);
    if (this.#ready.has(split)) return;
    this.#all.set(name, split);
    this.#ready.add(split);
    this.#ended.delete(name);
    this.#changed.add(split);
  }

  /** The split was read to its current end. Call `open` when it has more, before `take` next returns. */
  drain(name: string): void {
    this.#setAside(name, false);
  }

  /** The split has records that cannot be read yet. The others are read meanwhile, but it does not become idle. */
  stall(name: string): void {
    if (!this.#all.has(name)) this.open(name);
    this.#setAside(name, true);
  }

  /** The split is finished or deleted. `position` must already say so. */
  end(name: string): void {
    const split = this.#all.get(name);
    if (split === undefined) return;
    this.#all.delete(name);
    this.#ready.delete(split);
    this.#ended.add(name);
  }

  /** Null when nothing may be read now: `take` then returns `waiting`, and the task calls it again in time. */
  next(): Piece | null {
    if (this.#inOrder) {
      const [first] = this.#ready;
      return first === undefined ? null : { split: first.name, bytes: PIECE_BYTES_MAX };
    }
    for (;;) {
      if (this.#queue.length === 0) this.#startRound();
      const split = this.#queue.pop();
      if (split === undefined) return null;
      if (this.#ready.has(split)) return { split: split.name, bytes: split.bytes };
    }
  }

  // The rest is for the source task.

  /** A split is drained or stalled, or there is none. */
  get mayBeIdle(): boolean {
    return this.#ready.size === 0 || this.#ready.size < this.#all.size;
  }

  /** The round has a further piece, before which the consumer's watermark hardly moves. */
  get isMidRound(): boolean {
    return this.#queue.some((split) => this.#ready.has(split));
  }

  /** `next` returned null only because it waits for the consumer (2). */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  hint(name: string, newest: number): void {
    const split = this.#all.get(name);
    if (split !== undefined) split.newest = Math.max(split.newest, newest);
  }

  /** Records were sent. */
  sent(): void {
    this.#isAcknowledged = false;
  }

  /** The consumers have acknowledged all records that were sent. */
  acknowledged(): void {
    this.#isAcknowledged = true;
    this.#isBlocked = false;
  }

  /** What has changed since the last call. @param read the split whose records go with the notice */
  takeChanges(read?: string): Pick<SplitNotice, 'opened' | 'ended' | 'drained'> {
    const opened: string[] = [];
    const drained: string[] = [];
    const ended = [...this.#ended];
    const split = read === undefined ? undefined : this.#all.get(read);
    if (split !== undefined) this.#changed.add(split);
    for (const each of this.#changed) {
      const isOpen = this.#ready.has(each) || each.isStalled;
      const wasDrained = each.said === 'drained' && each !== split;
      if (each.said === 'nothing' || (wasDrained && isOpen)) opened.push(each.name);
      if (!isOpen && !wasDrained && this.#all.get(each.name) === each) drained.push(each.name);
      each.said = isOpen ? 'open' : 'drained';
    }
    this.#changed.clear();
    this.#ended.clear();
    return {
      ...(opened.length > 0 && { opened }),
      ...(ended.length > 0 && { ended }),
      ...(drained.length > 0 && { drained }),
    };
  }

  #setAside(name: string, isStalled: boolean): void {
    const split = this.#all.get(name);
    if (split === undefined) return;
    if (this.#ready.delete(split) || split.isStalled !== isStalled) this.#changed.add(split);
    split.isStalled = isStalled;
  }

  #startRound(): void {
    this.#isBlocked = this.#ready.size > 1 && !this.#isAcknowledged;
    if (this.#isBlocked) return;
    const ready = [...this.#ready];
    const lowest = ready.reduce((min, { newest }) => Math.min(min, newest), Infinity);
    const due = ready.filter(({ before }) => before <= lowest);
    const share = (splits: number): number =>
      Math.max(PIECE_BYTES_MIN, Math.min(PIECE_BYTES_MAX, Math.floor(ROUND_BYTES / splits)));
    for (const split of due) {
      const grown = split.round === this.#round ? 2 * split.bytes : 0;
      split.bytes = Math.max(share(ready.length), Math.min(grown, share(due.length)));
      split.before = split.newest;
      split.round = this.#round + 1;
    }
    this.#round += 1;
    this.#queue = due.reverse();
  }
}

function unread(name: string): Split {
  return {
    name,
    said: 'nothing',
    isStalled: false,
    newest: UNKNOWN,
    before: UNKNOWN,
    round: 0,
    bytes: 0,
  };
}
