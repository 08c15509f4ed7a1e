/**
 * How fast a task is and what it spends its time with, by what its attempt reports.
 *
 * Shares are those of the last seconds: each second changes them by a part, so that people can read them.
 */
import type { Counts } from '../control/index.ts';
import type { TaskLag } from '../wire/index.ts';
import type { WatermarkView } from './watermarks.ts';

/** Over so much time a share is measured: less says little, because reports come in between. */
const SPAN_MS = 1000;
/** How much the newest second changes a share; the first ones all count the same. */
const WEIGHT_MIN = 0.3;

/** Shares of the time, from 0 to 1, in which a task did this; see `Doing` of the worker. */
export interface TimeShares {
  readonly working: number;
  readonly heldBack: number;
  readonly waiting: number;
  readonly syncing: number;
}

/**
 * How far an attempt is. The one thing in a state that is changed in place: reports that say nothing
 * else come from every task several times a second, nothing is decided by them, and copying maps of
 * all attempts for each would cost the square of their number.
 */
export interface Gauge {
  counts: Counts;
  rate: number;
  /** Which external system it waits for, and why. */
  outage: string | null;
  /** Share of the last second or so in which the operator had something to do. */
  busy: number;
  time: TimeShares | null;
  /** Tuples a second that the task has taken lately. */
  taking: number;
  /** Bytes a second that a source gets. */
  arriving: number;
  watermark?: WatermarkView | null;
  lag?: TaskLag | null;
  /** How many spans were measured. */
  spans: number;
  /** Where the present span began. */
  span: { readonly at: number; readonly counts: Counts } | null;
}

export function newGauge(): Gauge {
  return {
    counts: {},
    outage: null,
    rate: 0,
    busy: 0,
    time: null,
    taking: 0,
    arriving: 0,
    spans: 0,
    span: null,
  };
}

/** Takes the counts that were reported at `at`. */
export function measure(gauge: Gauge, counts: Counts, at: number): void {
  const before = gauge.span;
  if (before === null) {
    gauge.span = { at, counts };
    return;
  }
  const ms = at - before.at;
  if (ms < SPAN_MS) return;
  const grown = (...names: readonly string[]): number =>
    names.reduce((sum, name) => sum + (counts[name] ?? 0) - (before.counts[name] ?? 0), 0);
  gauge.spans += 1;
  const weight = Math.max(WEIGHT_MIN, 1 / gauge.spans);
  const smoothed = (old: number, now: number): number => old + weight * (now - old);
  const { time } = gauge;
  const shareNow = (doing: keyof TimeShares): number => {
    return smoothed(time?.[doing] ?? 0, shareOf(grown(doing), ms));
  };
  gauge.busy = shareOf(grown('busy'), ms);
  gauge.time = {
    working: shareNow('working'),
    heldBack: shareNow('heldBack'),
    waiting: shareNow('waiting'),
    syncing: shareNow('syncing'),
  };
  gauge.taking = Math.max(0, smoothed(gauge.taking, (grown('in') * 1000) / ms));
  gauge.arriving = Math.max(0, smoothed(gauge.arriving, (grown('bytes', 'unread') * 1000) / ms));
  gauge.span = { at, counts };
}

function shareOf(part: number, ms: number): number {
  return Math.min(1, Math.max(0, part / ms));
}

/** The mean of several tasks, of which `count` share the work; null when none was measured. */
export function meanShares(all: readonly TimeShares[], count: number): TimeShares | null {
  if (all.length === 0) return null;
  const mean = (doing: keyof TimeShares): number => {
    const sum = all.reduce((total, shares) => total + shares[doing], 0);
    return Math.min(1, sum / Math.max(1, count));
  };
  return {
    working: mean('working'),
    heldBack: mean('heldBack'),
    waiting: mean('waiting'),
    syncing: mean('syncing'),
  };
}
