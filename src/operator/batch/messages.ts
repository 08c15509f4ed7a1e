/**
 * The schemas of the messages that a Python process sends to the engine. They are validated because
 * the process runs user code.
 *
 * A message is the JSON head of a frame; "the data" below is the frame's binary body.
 * `native-proto/batch.md` specifies the protocol.
 */
import * as z from 'zod';
import { declaredLayout, queryEdit } from '../../job/index.ts';
import type { Refusal } from '../protocol.ts';
import { compiledMessage, describedMessage, plannedMessage, streamMessage } from './description.ts';

const count = z.number().int().min(0);
const text = z.string();
const offsets = z.array(z.tuple([count, text, count]));

/** A record that failed, and becomes a dead letter. */
const failure = z.object({
  /** Its index among the answered records; null if the failure belongs to none of them. */
  record: count.nullable(),
  /** The source record of an earlier batch that failed. */
  origin: z
    .object({
      input: count,
      line: count.nullish(),
      text,
      layout: declaredLayout.optional(),
      offsets: offsets.optional(),
    })
    .optional(),
  /** Where a record from another part was in its source. */
  source: z.object({ input: count, line: count, offsets }).optional(),
  /** What to show instead of an opaque input. */
  text: text.optional(),
  /** An opaque line that retries what failed. */
  retry: text.regex(/^[^\n]*$/).optional(),
  /** The function that raised. */
  step: text.optional(),
  reason: text,
  trace: text,
  value: text.optional(),
  /** Other results of the same record have been emitted. */
  partly: z.boolean().default(false),
  /** An aggregate raised, and the record may have changed its state first. */
  reachedState: z.boolean().default(false),
  /** How many blank rows directly precede it. */
  blanks: count.default(0),
});

const reportedQuery = z.object({
  plan: text,
  total: count,
  tables: z.array(count),
  statements: z.array(count),
  rows: z.record(text, count),
});

/** The answer to the next `records` inputs. The data holds the results. */
const results = z.object({
  kind: z.literal('results'),
  records: count,
  results: count,
  failed: z.array(failure).default([]),
  /** For each step, how many records went in and came out. */
  counts: z.array(z.tuple([count, count])).default([]),
  /** Records that came too late, by the name of their aggregate. */
  late: z.record(text, count).default({}),
  /** How many inputs were not real records: blank rows, repeated headers, markers and watermarks. */
  marks: count.default(0),
  /** How many results of the job's own output were strings, which their lines do not show. */
  texts: count.default(0),
  /** The number of results does not tell how many inputs had one. */
  unmatched: z.boolean().optional(),
  /** The numbers of the `joinedTables` in which a further row could match one of these records. */
  awaited: z.array(count).optional(),
  /** The producers from which it wants nothing for now. */
  paused: z.array(count).default([]),
  /** The producers from which it needs nothing more. */
  satisfied: z.array(count).optional(),
  /** A query has more parts of a large flush. */
  postponed: z.boolean().optional(),
  /** A query has changes that it has not flushed. */
  unflushed: z.boolean().optional(),
  /** By producer and split, the newest event time in microseconds. */
  newest: z.record(text, z.record(text, z.number())).default({}),
  watermark: z
    .object({ at: z.number().nullable(), heldBy: text.nullish().transform((name) => name ?? '') })
    .optional(),
  /** The user's own counters, by name. */
  counters: z.record(text, z.number()).default({}),
  checksums: z.array(z.number()).default([]),
  /** The name of the state that the process keeps in its own variables, once it has any. */
  ownState: text.optional(),
  /** Time spent on checking large variables, which smaller batches would not save. */
  overheadMs: z.number().default(0),
  /** How many entries its state has, if that has changed. */
  keys: count.optional(),
  /** Some output records as text, by step. */
  samples: z.record(text, z.array(text)).optional(),
  /** The time and state of each query, by step. */
  queries: z.record(text, reportedQuery).optional(),
  outliers: z.array(z.tuple([text, text, text])).optional(),
  /** New warnings for the user, by topic. */
  warnings: z.record(text, text).default({}),
  /** New notes for the user, by topic. */
  notes: z.record(text, text).default({}),
  /** How many bytes at the end of the data say what has changed in the state. */
  state: count.default(0),
});

const inspected = z.object({
  kind: z.literal('inspected'),
  /** Steps, each with a variable that its source appears to change. */
  changes: z.array(z.tuple([text, text])),
  /** By source, a step before a key and a variable that it may change. */
  doubts: z.record(text, z.tuple([text, text])).default({}),
});

/** One chunk of a snapshot of the state. A message without data ends the snapshot. */
const snapshot = z.object({
  kind: z.literal('snapshot'),
  spilled: count.optional(),
  extends: z.boolean().default(false),
  postponed: z.boolean().default(false),
});

/**
 * One chunk of the state that moves to another task in a rescale. The last `state` bytes of the
 * data are the resulting changes to this task's own state. A message without data ends the series.
 */
const released = z.object({
  kind: z.literal('released'),
  share: count.default(0),
  state: count.default(0),
});

/** The process cannot continue. */
const refused = z.object({
  kind: z.literal('refused'),
  step: text.default(''),
  reason: text,
  cause: z.enum(['retry', 'grouping', 'graph', 'load', 'spill', 'types', 'changed']).optional(),
  wider: z.unknown().optional(),
  droppable: z.boolean().default(true),
});

/** The process asks to be restarted from the last commit; see B5 of `batch-protocol.ts`. */
const rollback = z.object({
  kind: z.literal('rollback'),
  undo: z.enum(['none', 'journal', 'copy']),
  alone: z.boolean().optional(),
});
const confirmed = z.object({ kind: z.literal('confirmed') });
/** A heartbeat during long work. */
const alive = z.object({
  kind: z.literal('alive'),
  records: count,
  paused: z.boolean().optional(),
});
/** A step has raised `Unavailable`, and pauses. Null: its calls succeed again. */
const waiting = z.object({
  kind: z.literal('waiting'),
  outage: z.object({ step: text, reason: text }).nullable(),
});
/** The process has handled the end of its input. */
const ended = z.object({
  kind: z.literal('ended'),
  /** The steps that passed on no record, because their function never returned anything. */
  silent: z.array(text).default([]),
  more: z.boolean().default(false),
});

const message = z.discriminatedUnion('kind', [
  streamMessage,
  describedMessage,
  plannedMessage,
  compiledMessage,
  results,
  inspected,
  snapshot,
  released,
  confirmed,
  z.object({ kind: z.literal('loaded'), modules: z.record(z.string(), z.string()) }),
  refused,
  rollback,
  z.object({ kind: z.literal('measured'), short: z.boolean() }),
  z.object({
    kind: z.literal('keyed'),
    taskKey: z.array(z.string()).nullable(),
    hasOwnKeys: z.boolean(),
  }),
  z.object({ kind: z.literal('checked'), edits: z.array(queryEdit).optional() }),
  alive,
  waiting,
  ended,
]);

export type { StreamDescription } from './description.ts';
export type ProcessMessage = z.output<typeof message>;
export type ResultsMessage = z.output<typeof results>;
export type ReportedCounts = Pick<
  ResultsMessage,
  | 'counts'
  | 'late'
  | 'counters'
  | 'checksums'
  | 'marks'
  | 'texts'
  | 'unmatched'
  | 'awaited'
  | 'warnings'
  | 'notes'
>;

/** @throws ZodError for anything that is no message */
export function readMessage(head: unknown): ProcessMessage {
  return message.parse(head);
}

/** Turns a `refused` message into the parameters of its fault. */
export function refusalOf(message: z.output<typeof refused>): Refusal {
  const { cause, step, reason, droppable, wider } = message;
  const needsQuotes = !/^[\w.-]+$/.test(step);
  const name = needsQuotes ? `'${step}'` : step;
  const orDrop = droppable ? ` discard that state with --drop-state ${name},` : '';
  const request = wider === undefined ? {} : { wider: JSON.stringify(wider) };
  const defaultCause = step === '' ? 'source' : 'state';
  return { cause: cause ?? defaultCause, step, reason, orDrop, ...request };
}
