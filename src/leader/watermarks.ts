/** How far event time has advanced in a stage or a job, for display. */
import { roughDuration } from '../core/index.ts';
import type { TaskWatermark } from '../wire/index.ts';

export interface WatermarkView {
  /** Event time in milliseconds since 1970; null until every input has one. */
  readonly at: number | null;
  /** The wall clock minus `at`, when it was last reported. */
  readonly lagMs: number | null;
  /** The source or file that keeps it from advancing. */
  readonly heldBy: string;
}

/** The range of `Date`. */
const DATE_MS_MAX = 8.64e15;

export function watermarkView({ at, heldBy }: TaskWatermark, nowMs: number): WatermarkView {
  if (at === null) return { at, lagMs: null, heldBy };
  const ms = Math.floor(at / 1000);
  return { at: ms, lagMs: Math.max(0, nowMs - ms), heldBy };
}

/** The earliest of `all` as a field of a view; no field if there is none. */
export function lowestWatermark(all: readonly (WatermarkView | null | undefined)[]): {
  readonly watermark?: WatermarkView;
} {
  const timeOf = ({ at }: WatermarkView): number => at ?? -Number.MAX_VALUE;
  const [watermark] = all.flatMap((each) => each ?? []).sort((a, b) => timeOf(a) - timeOf(b));
  return watermark === undefined ? {} : { watermark };
}

/** `watermark 2026-03-01T10:00:00Z (5 s behind), held back by clicks.jsonl` */
export function describeWatermark({ at, lagMs, heldBy }: WatermarkView): string {
  if (at === null || lagMs === null || Math.abs(at) > DATE_MS_MAX)
    return `no watermark yet, waiting for ${heldBy} (if it stays silent, see skip_idle)`;
  const time = new Date(at).toISOString().replace(/\.\d+/, '');
  return `watermark ${time} (${roughDuration(lagMs)} behind), held back by ${heldBy}`;
}
