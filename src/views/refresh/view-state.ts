/**
 * What a view's table lacks, and when it is next refreshed. It does no I/O.
 *
 * Invariant: outside `#keys` and the keys of a running refresh, the table equals the view at the
 * snapshot of the latest cycle, unless the view is on a timer.
 */
import { present } from '../../core/index.ts';
import { isEmpty, type Keys, NO_KEYS, unionOf } from './affected-keys.ts';
import type { Failure } from './failures.ts';
import type { LoadBudget } from './load-budget.ts';
import type { RefreshMethod, ViewStatus } from './types.ts';

/** The intervals that apply unless the user names a freshness: after a change, and on a timer. */
export const INTERVAL_MS = 1000;
export const TIMER_MS = 10_000;
/** Cycles are at most this far apart, to notice migrations and to release the old snapshot. */
export const IDLE_CYCLE_MS = 2000;
/** A refresh that takes longer runs beside the others. */
const QUICK_MS_MAX = 500;
/** In the quick lane, a statement that takes longer is canceled. */
export const QUICK_LANE_MS_MAX = 2000;
const CONFLICT_PAUSE_MS = 200;
/** After so long, repeated conflicts make the view stale. */
const CONFLICT_MS_MAX = 30_000;

export interface Cycle {
  readonly number: number;
  /** A time before its snapshot. */
  readonly at: number;
}

export interface Circumstances {
  readonly now: number;
  readonly freshnessMs: number | null;
  /** The slot has changes for the view that no cycle has taken. */
  readonly hasChanges: boolean;
  /** A command is waiting for the view. */
  readonly isAwaited: boolean;
}

export class ViewState {
  method: RefreshMethod | null = null;
  /** The latest cycle that the table reflects, or in which the view has failed. */
  settledCycle = 0;
  readonly #budget: LoadBudget;
  /** Separate accounts let changes follow by key while a long whole refresh is being repaid. */
  readonly #accounts = { whole: Symbol('whole'), key: Symbol('key') };
  readonly #costs = { whole: Number.POSITIVE_INFINITY, key: 0 };
  readonly #exceedsQuickLane = { whole: false, key: false };
  /** The cost of a canceled refresh. It is charged with the next one, which it must not delay. */
  #canceledMs = 0;
  #keyQueriesMs = 0;
  #keys: Keys = 'all';
  #running: { readonly keys: Keys; readonly cycle: Cycle } | null = null;
  #startedAt = Number.NEGATIVE_INFINITY;
  #hasChangedSinceStart = true;
  #currentAt: number;
  #conflicts: { readonly since: number; readonly retryAt: number } | null = null;
  #figures: Omit<ViewStatus, 'method' | 'lagMs'> = {
    costMs: null,
    refreshes: 0,
    writtenRows: 0,
    problem: null,
  };

  constructor(budget: LoadBudget, now: number) {
    this.#budget = budget;
    this.#currentAt = now;
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  get hasFailed(): boolean {
    return this.#figures.problem !== null;
  }

  get isQuick(): boolean {
    return this.#costs[this.#scope] <= QUICK_MS_MAX;
  }

  /** False once the refresh is known to take longer than `QUICK_LANE_MS_MAX`. */
  get mayFitQuickLane(): boolean {
    return !this.#exceedsQuickLane[this.#scope];
  }

  get startedAt(): number {
    return this.#startedAt;
  }

  /** False if all keys are due anyway, or if finding keys has come to cost more than all do. */
  wantsKeys(now: number, freshnessMs: number | null): boolean {
    if (this.method?.kind !== 'key' || this.#keys === 'all') return false;
    const limitMs = Math.max(QUICK_MS_MAX, 2 * this.#costs.whole);
    return freshnessMs !== null || this.#budget.debtOf(this.#accounts.key, now) < limitMs;
  }

  add(keys: Keys): void {
    this.#keys = unionOf(this.#keys, keys);
    this.#hasChangedSinceStart = true;
  }

  /** The debt arises only with `endCycle`, or a view that changes in every cycle would never be due. */
  noteKeyQueries(workMs: number): void {
    this.#keyQueriesMs += workMs;
  }

  endCycle(now: number): void {
    this.#budget.charge(this.#accounts.key, this.#keyQueriesMs, now);
    this.#keyQueriesMs = 0;
  }

  /** Call it once all changes that the cycle sees have been added. */
  passed(cycle: Cycle): void {
    if (this.#isCurrent) this.#reflect(cycle);
  }

  /** When the next refresh should start; infinity if none is needed. */
  dueAt({ now, freshnessMs, hasChanges, isAwaited }: Circumstances): number {
    if (this.isRunning) return Number.POSITIVE_INFINITY;
    const retryAt = this.#conflicts?.retryAt ?? now;
    if (isAwaited) return retryAt;
    if (this.#isCurrent && !hasChanges) return Number.POSITIVE_INFINITY;
    const hasCause = hasChanges || this.#hasChangedSinceStart;
    const timerMs = Math.max(freshnessMs ?? TIMER_MS, this.hasFailed ? TIMER_MS : INTERVAL_MS);
    const intervalMs = hasCause ? (freshnessMs ?? INTERVAL_MS) : timerMs;
    const dueAt = Math.max(retryAt, this.#conflicts ? now : this.#startedAt + intervalMs);
    if (freshnessMs !== null) return dueAt;
    const accounts = [this.#accounts.key, this.#accounts[this.#scope]];
    return Math.max(dueAt, ...accounts.map((account) => this.#budget.freeAt(account, now)));
  }

  /** Returns the keys to refresh. `succeed`, `fail` or `cancel` must follow. */
  start(cycle: Cycle): Keys {
    const keys = this.#scope === 'whole' ? 'all' : this.#keys;
    this.#running = { keys, cycle };
    this.#keys = NO_KEYS;
    this.#startedAt = cycle.at;
    this.#hasChangedSinceStart = false;
    return keys;
  }

  succeed(writtenRows: number, costMs: number, now: number): void {
    const { keys, cycle } = this.#finish(costMs, now);
    this.#exceedsQuickLane[scopeOf(keys)] = costMs > QUICK_LANE_MS_MAX;
    this.#reflect(cycle);
    this.#conflicts = null;
    this.#figures = {
      costMs,
      refreshes: this.#figures.refreshes + 1,
      writtenRows: this.#figures.writtenRows + writtenRows,
      problem: null,
    };
  }

  fail({ kind, message }: Failure, costMs: number, now: number): void {
    const known = { ...this.#costs };
    const { keys, cycle } = this.#finish(costMs, now);
    // A refresh that has ended early does not show that the view is quick.
    this.#costs.whole = Math.max(known.whole, this.#costs.whole);
    if (kind === 'conflict') {
      const since = this.#conflicts?.since ?? now;
      this.#conflicts = { since, retryAt: now + CONFLICT_PAUSE_MS };
      this.add(keys);
      if (now - since < CONFLICT_MS_MAX) return;
    } else {
      this.#conflicts = null;
      // The plan for some keys may evaluate an expression that the whole view never does.
      this.#hasChangedSinceStart ||= keys !== 'all';
      this.#keys = 'all';
    }
    this.settledCycle = cycle.number;
    this.#figures = { ...this.#figures, problem: message };
  }

  /** The refresh has taken too long for the quick lane, and is due again in the slow one. */
  cancel(costMs: number): void {
    const { keys } = present(this.#running, 'a refresh has started');
    this.#running = null;
    this.#exceedsQuickLane[scopeOf(keys)] = true;
    this.#canceledMs += costMs;
    this.#startedAt = Number.NEGATIVE_INFINITY;
    this.add(keys);
  }

  status(now: number): ViewStatus {
    const ageMs = now - this.#currentAt;
    const isIdle = this.#isCurrent && ageMs <= 2 * IDLE_CYCLE_MS;
    return { ...this.#figures, method: this.method, lagMs: isIdle ? 0 : ageMs };
  }

  get #scope(): 'whole' | 'key' {
    return this.#keys === 'all' || this.method?.kind === 'timer' ? 'whole' : 'key';
  }

  get #isCurrent(): boolean {
    return isEmpty(this.#keys) && !this.isRunning && this.method?.kind !== 'timer';
  }

  #reflect({ number, at }: Cycle): void {
    this.settledCycle = number;
    this.#currentAt = at;
  }

  #finish(costMs: number, now: number): { readonly keys: Keys; readonly cycle: Cycle } {
    const running = present(this.#running, 'a refresh has started');
    this.#running = null;
    const scope = scopeOf(running.keys);
    this.#costs[scope] = costMs;
    this.#budget.charge(this.#accounts[scope], costMs + this.#canceledMs, now);
    this.#canceledMs = 0;
    return running;
  }
}

function scopeOf(keys: Keys): 'whole' | 'key' {
  return keys === 'all' ? 'whole' : 'key';
}
