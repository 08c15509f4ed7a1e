/**
 * Finds the input that kills its operator. Pure bookkeeping over places (0, 1, 2, ... in a supervisor).
 *
 * 1. When a process dies, every input that it was given and did not answer is a suspect.
 * 2. Suspects are given to the next process in groups of 1, 2, 4, ..., each group waiting for the
 *    answers of the one before. If the death was an accident, a few round trips clear all.
 * 3. If a group dies too, its inputs are given one at a time, or a very large one in smaller groups.
 *    So an input is only ever convicted of deaths that happened while it was the only unanswered one,
 *    or when the shim said exactly which one it was; and the last of them always happened while it was alone.
 * 4. `limit` convictions make it dead. The other suspects are free again: with a second poison among them, the
 *    operator dies again.
 */

import { headlineOf } from '../job/index.ts';
import { quoteTrace } from './stderr-tail.ts';
import type { DeadInput } from './types.ts';

/** Largest group of suspects, unless they would fill more than `GROUPS_MAX`, as the backlog of a query does. */
const GROUP_MAX = 1024;
const GROUPS_MAX = 64;

export interface Death {
  /** Place of the first unanswered input. */
  readonly first: number;
  /** Place after the last input that the process was given. */
  readonly end: number;
  /** True when the process itself handed over all answers first: then `first` did it. */
  readonly exact: boolean;
}

export class PoisonDetector {
  readonly #limit: number;
  /** Suspects are [#from, #to). */
  #from = 0;
  #to: number;
  #group = 1;
  #groupMax = GROUP_MAX;
  #growing = true;
  #strikes = 0;
  #strikePlace = -1;

  /** @param firstAlone the very first input is a suspect until it is answered */
  constructor(limit: number, firstAlone = true) {
    this.#limit = limit;
    this.#to = firstAlone ? 1 : 0;
  }

  /** True while inputs are given with care. */
  get isCareful(): boolean {
    return this.#from < this.#to;
  }

  /** How many inputs from `place` on may be sent now, when all before `answered` are answered. */
  allowance(place: number, answered: number): number {
    if (answered >= this.#to) return Number.POSITIVE_INFINITY;
    if (place < this.#from) return this.#from - place;
    if (answered < place || place >= this.#to) return 0;
    return Math.min(this.#group, this.#to - place);
  }

  /** Every input sent so far, all before `answered`, has its answer. */
  cleared(answered: number): void {
    if (!this.isCareful || answered <= this.#from) return;
    this.#from = answered;
    if (this.#growing) this.#group = Math.min(this.#groupMax, this.#group * 2);
  }

  /** A process died; `dead` when input `first` is to be given up. */
  died({ first, end, exact }: Death): 'retry' | 'dead' {
    if (end <= first) return 'retry';
    const alone = end - first === 1;
    if (alone || exact) this.#strike(first);
    if (alone && this.#strikes >= this.#limit) {
      this.#strikes = 0;
      this.#from = this.#to = 0;
      return 'dead';
    }
    this.#growing = !exact && (!this.isCareful || end - first > GROUP_MAX);
    this.#groupMax = Math.max(GROUP_MAX, Math.ceil((end - first) / GROUPS_MAX));
    this.#from = first;
    this.#to = exact ? first + 1 : end;
    this.#group = 1;
    return 'retry';
  }

  #strike(place: number): void {
    if (this.#strikePlace !== place) this.#strikes = 0;
    this.#strikes += 1;
    this.#strikePlace = place;
  }
}

/** Dead inputs in a row after which an operator counts as broken. */
export const DEATHS_MAX = 10;

/** The first of them, for a sentence. */
interface FirstDeath {
  readonly reason: string;
  readonly trace: string;
  readonly input: string;
}

/** Deaths of inputs without an answer between them; one that was no record does not count as answered. */
export class DeathRun {
  readonly #limit: number;
  #count = 0;
  #last = -1;
  #first: FirstDeath | null = null;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** The input at `place` is dead; returns the first in a row when these are too many. */
  add(
    place: number,
    { reason, trace, blanks = 0 }: DeadInput,
    quote: () => string,
  ): (FirstDeath & { readonly count: number }) | null {
    const isNext = place - blanks === this.#last + 1 && this.#first !== null;
    this.#count = isNext ? this.#count + 1 : 1;
    this.#last = place;
    if (this.#count === 1 || this.#first === null) {
      this.#first = { reason: headlineOf(reason), trace: quoteTrace(trace), input: quote() };
    }
    return this.#count >= this.#limit ? { ...this.#first, count: this.#count } : null;
  }
}
