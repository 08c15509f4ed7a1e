/**
 * A task's rates over the last minute, for advice that must not follow each burst, and over the
 * last 15 seconds, for what is shown as happening now.
 *
 * A rate is the slope of the least-squares line through the samples of a cumulative count. Bursts
 * and large commits make such a count a staircase, whose slope between two samples depends on
 * where in a step they fall.
 */
import type { Counts } from '../control/index.ts';

const WINDOW_MS = 60_000;
/** Long enough for several batches of input that arrives every few seconds. */
const RECENT_MS = 15_000;
/** A source counts its read and unread bytes at different times, so one append may span this many samples. */
const BURST_SPANS = 3;

export interface TrendSample {
  readonly at: number;
  readonly records: number;
  readonly workingMs: number;
  /** For a source, whether or not they have been read. */
  readonly arrivedBytes: number;
}

/** Each rate is per second. */
type Slopes = Omit<TrendSample, 'at'>;

export interface Trend extends Slopes {
  /** The same over the last `RECENT_MS`. */
  readonly recent: Slopes;
  /** How long the task has been observed. */
  readonly spanMs: number;
  /** How long it has worked since it last consumed a record, within the window. */
  readonly stalledMs: number;
}

/** Adds the counts at `at` to `samples`, and drops the samples that have left the window. */
export function addSample(samples: TrendSample[], counts: Counts, at: number): void {
  const { in: records = 0, working: workingMs = 0, bytes = 0, unread = 0 } = counts;
  samples.push({ at, records, workingMs, arrivedBytes: bytes + unread });
  while (at - samples[0].at > WINDOW_MS) samples.shift();
}

/** Null with fewer than two samples. */
export function trendOf(samples: readonly TrendSample[]): Trend | null {
  if (samples.length < 2) return null;
  const [first] = samples;
  const last = samples[samples.length - 1];
  const lastProgress = samples.find(({ records }) => records === last.records) ?? last;
  const recentCount = samples.filter(({ at }) => last.at - at <= RECENT_MS).length;
  return {
    spanMs: last.at - first.at,
    stalledMs: last.workingMs - lastProgress.workingMs,
    ...slopesOf(samples),
    recent: slopesOf(samples.slice(-Math.max(2, recentCount))),
  };
}

function slopesOf(samples: readonly TrendSample[]): Slopes {
  const column = (name: keyof TrendSample): number[] => samples.map((sample) => sample[name]);
  const times = column('at');
  return {
    records: slopeOf(times, column('records')),
    workingMs: slopeOf(times, column('workingMs')),
    arrivedBytes: slopeOf(times, withoutLoneBurst(column('arrivedBytes'))),
  };
}

/**
 * Input that arrives once is a backlog, and not a rate. So the largest burst counts only as much as
 * the second largest. Steady input and regular bursts remain as they are.
 */
function withoutLoneBurst(totals: readonly number[]): readonly number[] {
  const bursts = totals.slice(BURST_SPANS).map((total, i) => total - totals[i]);
  const largest = Math.max(0, ...bursts);
  const start = bursts.indexOf(largest);
  const others = bursts.filter((_, i) => Math.abs(i - start) >= BURST_SPANS);
  if (largest === 0 || others.length === 0) return totals;
  const excessShare = 1 - Math.max(0, ...others) / largest;
  return totals.map((total, i) => {
    if (i <= start) return total;
    const ofBurst = totals[Math.min(i, start + BURST_SPANS)] - totals[start];
    return total - ofBurst * excessShare;
  });
}

function slopeOf(times: readonly number[], totals: readonly number[]): number {
  const middle = times.reduce((sum, at) => sum + at, 0) / times.length;
  let covariance = 0;
  let variance = 0;
  for (const [i, at] of times.entries()) {
    covariance += (at - middle) * (totals[i] - totals[0]);
    variance += (at - middle) ** 2;
  }
  return Math.max(0, (1000 * covariance) / variance);
}
