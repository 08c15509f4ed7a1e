/** What a process of the Python package says, checked: it runs code of users. */
import { z } from 'zod';
import { madeBeside, madeOfSeveral, withReachedState } from '../../job/index.ts';
import type { DeadInput } from '../types.ts';
import { plannedMessage, streamMessage } from './description.ts';

const count = z.number().int().min(0);
const text = z.string();

/** A dead letter describes further failures only up to this length. */
const JOINED_TRACE_CHARS_MAX = 64 * 1024;

const failure = z.object({
  /** Place in the part; null when the record was made from several. */
  record: count.nullable(),
  /** A nearby place, if `record` is null. */
  near: z.number().int().optional(),
  reason: text,
  trace: text,
  value: text.optional(),
  /** Other results of the record have gone on. */
  partly: z.boolean().default(false),
  /** An aggregate raised, and the record may have changed its state first. */
  reachedState: z.boolean().default(false),
  /** How many rows without any text stand right in front of it. */
  blanks: count.default(0),
});

const results = z.object({
  kind: z.literal('results'),
  records: count,
  results: count,
  failed: z.array(failure).default([]),
  /** For each step, how many records went in and came out. */
  counts: z.array(z.tuple([count, count])).default([]),
  /** Records that came too late, by the name of their aggregate. */
  late: z.record(text, count).default({}),
  /** How many of the records were none: rows without text, or lines that told the newest time (`_times.py`). */
  marks: count.default(0),
  /** What the file counts under names of its own. */
  counters: z.record(text, z.number()).default({}),
  /** The name of the state that the process keeps in its own variables, once it has any. */
  ownState: text.optional(),
  /** Time spent on checking large variables, which smaller batches would not save. */
  overheadMs: z.number().default(0),
  /** New warnings for the user, by topic. */
  warnings: z.record(text, text).default({}),
  /** How many bytes at the end of the data say what has changed in the state. */
  state: count.default(0),
});

/** Steps, each with a variable that its source appears to change. */
const inspected = z.object({
  kind: z.literal('inspected'),
  changes: z.array(z.tuple([text, text])),
});

/** A part of all states; the last one has no data. */
const snapshot = z.object({ kind: z.literal('snapshot') });

/** States of a share, and behind them `state` bytes of what has changed; the last one has no data. */
const released = z.object({
  kind: z.literal('released'),
  share: count.default(0),
  state: count.default(0),
});

/** The process cannot continue. */
const refused = z.object({
  kind: z.literal('refused'),
  step: text,
  reason: text,
  cause: z.enum(['retry', 'grouping']).optional(),
});

const alive = z.object({ kind: z.literal('alive'), records: count });
/** `silent`: steps whose function returns nothing, by which no record has passed them. */
const ended = z.object({
  kind: z.literal('ended'),
  silent: z.array(text).default([]),
  more: z.boolean().default(false),
});

const message = z.discriminatedUnion('kind', [
  streamMessage,
  plannedMessage,
  results,
  inspected,
  snapshot,
  released,
  refused,
  alive,
  ended,
]);

export type { StreamDescription } from './description.ts';
export type ProcessMessage = z.output<typeof message>;
export type ResultsMessage = z.output<typeof results>;
export type ReportedCounts = Pick<
  ResultsMessage,
  'counts' | 'late' | 'counters' | 'marks' | 'warnings'
>;

/**
 * The dead letters of a part, by their places in it; each input has at most one. A value that cannot
 * be traced to an input takes a free place near it, or joins another letter if none is left.
 */
export function deadInputs({ records, failed }: ResultsMessage): readonly DeadInput[] {
  const dead = new Map<number, DeadInput>();
  let lastFree = records - 1;
  const untracedLast = failed.toSorted(
    (a, b) => Number(a.record === null) - Number(b.record === null),
  );
  for (const failure of untracedLast) {
    const { record, near = -1, reason, value = '', blanks, partly, reachedState } = failure;
    const trace = reachedState ? withReachedState(failure.trace) : failure.trace;
    while (lastFree > 0 && dead.has(lastFree)) lastFree -= 1;
    const index = record ?? (near >= 0 && near < records && !dead.has(near) ? near : lastFree);
    const made = record === null ? madeOfSeveral(value) : partly ? madeBeside(value) : '';
    const other = dead.get(index);
    const letter = { index, reason: `raised ${reason}`, trace: made + trace, blanks, raised: true };
    dead.set(
      index,
      other === undefined ? letter : { ...other, trace: joined(other.trace, letter.trace) },
    );
  }
  return [...dead.values()].sort((a, b) => a.index - b.index);
}

function joined(trace: string, more: string): string {
  return trace.length < JOINED_TRACE_CHARS_MAX ? trace + more : trace;
}

/** @throws ZodError for anything that is no message */
export function readMessage(head: unknown): ProcessMessage {
  return message.parse(head);
}
