/**
 * The watermark of a task travels in the name of one entry of a `task-report`'s counts, so the message
 * needs no new field and every release can decode it. Only the tasks of jobs with parts have one.
 */
import * as z from 'zod';

const PREFIX = '@watermark ';

export interface TaskWatermark {
  /** Event time in microseconds since 1970; null until every input has one. */
  readonly at: number | null;
  /** The source or file that keeps it from advancing. */
  readonly heldBy: string;
}

type Counts = Readonly<Record<string, number>>;

const encoded = z.tuple([z.number().nullable(), z.string()]);

export function withWatermark(counts: Counts, watermark: TaskWatermark | null): Counts {
  if (watermark === null) return counts;
  return { ...counts, [PREFIX + JSON.stringify([watermark.at, watermark.heldBy])]: 0 };
}

/** Reverses `withWatermark`. */
export function splitWatermark(reported: Counts): {
  readonly counts: Counts;
  readonly watermark: TaskWatermark | null;
} {
  const name = Object.keys(reported).find((each) => each.startsWith(PREFIX));
  if (name === undefined) return { counts: reported, watermark: null };
  const { [name]: _, ...counts } = reported;
  const [at, heldBy] = encoded.parse(JSON.parse(name.slice(PREFIX.length)));
  return { counts, watermark: { at, heldBy } };
}
