/**
 * Derives a task's speed, and how it spends its time, from the cumulative counts that it reports.
 *
 * The counts are compared over spans of about a second. The results are smoothed with an
 * exponential moving average, so that the displayed figures do not jump.
 */
import type { Counts } from '../control/index.ts';
import type { TableCopy, TaskLag, ViewRefresh } from '../wire/index.ts';
import { addSample, type Trend, type TrendSample, trendOf } from './trend.ts';
import type { WatermarkView } from './watermarks.ts';

/** The shortest span. Over a shorter one, the timing of the reports would distort the result. */
const SPAN_MS = 1000;
/** The weight of the newest span in the average. The first few spans are weighted equally. */
const WEIGHT_MIN = 0.3;

/** Shares of the time, from 0 to 1, in which a task did this; see `Doing` of the worker. */
export interface TimeShares {
  readonly working: number;
  readonly heldBack: number;
  readonly waiting: number;
  readonly syncing: number;
}

/**
 * The latest figures of an attempt. This is the only part of the leader's state that is changed in
 * place. Every task reports several times a second, and copying the map of all attempts for each
 * report would take quadratic time.
 */
export interface Gauge {
  counts: Counts;
  rate: number;
  /** Which external system it waits for, and why. */
  outage: string | null;
  /** Since when that system has not answered at all. */
  unreachableSince: number | null;
  /** Its line-protocol operator loses nothing in a move. */
  isMovable?: boolean;
  /** Share of the last second or so in which the operator had something to do. */
  busy: number;
  time: TimeShares | null;
  /** Records consumed per second. */
  taking: number;
  /** For a source, the bytes that arrive per second, whether or not they have been read. */
  arriving: number;
  watermark?: WatermarkView | null;
  lag?: TaskLag | null;
  views?: readonly ViewRefresh[];
  copies?: readonly TableCopy[];
  /** When the attempt last reported. */
  reportedAt?: number;
  /** For a followed source, how old its records were when they left it; oldest report first. */
  departures: { readonly at: number; readonly ageMs: number }[];
  /** Null until the second measurement. */
  trend: Trend | null;
  readonly samples: TrendSample[];
  /** How many spans were measured. */
  spans: number;
  /** Where the present span began. */
  span: { readonly at: number; readonly counts: Counts } | null;
}

export function newGauge(): Gauge {
  return {
    counts: {},
    outage: null,
    unreachableSince: null,
    rate: 0,
    busy: 0,
    time: null,
    taking: 0,
    arriving: 0,
    departures: [],
    trend: null,
    samples: [],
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
  const increaseOf = (...names: readonly string[]): number =>
    names.reduce((sum, name) => sum + (counts[name] ?? 0) - (before.counts[name] ?? 0), 0);
  gauge.spans += 1;
  const weight = Math.max(WEIGHT_MIN, 1 / gauge.spans);
  const smoothed = (old: number, now: number): number => old + weight * (now - old);
  const { time } = gauge;
  const shareNow = (doing: keyof TimeShares): number => {
    return smoothed(time?.[doing] ?? 0, shareOf(increaseOf(doing), ms));
  };
  gauge.busy = shareOf(increaseOf('busy'), ms);
  gauge.time = {
    working: shareNow('working'),
    heldBack: shareNow('heldBack'),
    waiting: shareNow('waiting'),
    syncing: shareNow('syncing'),
  };
  gauge.taking = Math.max(0, smoothed(gauge.taking, (increaseOf('in') * 1000) / ms));
  gauge.arriving = Math.max(
    0,
    smoothed(gauge.arriving, (increaseOf('bytes', 'unread') * 1000) / ms),
  );
  // The first span is left out, because a source finds its initial backlog only then.
  addSample(gauge.samples, counts, at);
  gauge.trend = trendOf(gauge.samples);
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
