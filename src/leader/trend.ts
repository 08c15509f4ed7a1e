/**
 * A task's rates over the last minute, for advice that must not follow each burst.
 *
 * A rate is the slope of the least-squares line through the samples of a cumulative count. Bursts
 * and large commits make such a count a staircase, whose slope between two samples depends on
 * where in a step they fall.
 */
import type { Counts } from '../control/index.ts';

const WINDOW_MS = 60_000;

export interface TrendSample {
  readonly at: number;
  readonly records: number;
  readonly workingMs: number;
  /** For a source, whether or not they have been read. */
  readonly arrivedBytes: number;
}

/** Each rate is per second. */
export interface Trend extends Omit<TrendSample, 'at'> {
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
  const middle = samples.reduce((sum, { at }) => sum + at, 0) / samples.length;
  const slopeOf = (name: keyof TrendSample): number => {
    let covariance = 0;
    let variance = 0;
    for (const sample of samples) {
      covariance += (sample.at - middle) * (sample[name] - first[name]);
      variance += (sample.at - middle) ** 2;
    }
    return Math.max(0, (1000 * covariance) / variance);
  };
  return {
    spanMs: last.at - first.at,
    stalledMs: last.workingMs - lastProgress.workingMs,
    records: slopeOf('records'),
    workingMs: slopeOf('workingMs'),
    arrivedBytes: slopeOf('arrivedBytes'),
  };
}
