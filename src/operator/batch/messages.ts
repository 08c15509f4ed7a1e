/** What a process of the Python package says, checked: it runs code of users. */
import { z } from 'zod';
import { madeBeside, madeOfSeveral } from '../../job/index.ts';
import type { DeadInput } from '../types.ts';

const count = z.number().int().min(0);
const text = z.string();

/** The source and the steps that a file describes. */
const stream = z.object({
  kind: z.literal('stream'),
  version: z.literal(1),
  source: z.object({
    format: z.enum(['lines', 'csv', 'json', 'jsonl']),
    delimiter: text.default('auto'),
    header: z.union([z.literal('auto'), z.boolean(), z.array(text)]).default('auto'),
    skip: z.union([z.literal('auto'), count]).default('auto'),
    encoding: text.default('auto'),
    /** null: the file says nothing about it */
    decimal: z
      .union([text, z.array(text)])
      .nullable()
      .default('auto'),
  }),
  steps: z.array(
    z.object({
      name: text,
      kind: z.enum(['filter', 'transform', 'batch', 'aggregate']),
      key: z.array(text).nullable().optional(),
      names: z.array(text).default([]),
      columns: z.array(text).default([]),
      /** what its function changes outside of itself, such as a set of all that it has seen */
      remembers: text.optional(),
    }),
  ),
});

const failure = z.object({
  /** Place in the part; null when the record was made from several. */
  record: count.nullable(),
  reason: text,
  trace: text,
  value: text.optional(),
  /** Other results of the record have gone on. */
  partly: z.boolean().default(false),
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
  /** New warnings for the user, by topic. */
  warnings: z.record(text, text).default({}),
  /** How many bytes at the end of the data say what has changed in the state. */
  state: count.default(0),
});

/** How many steps several processes may do; -1: none, null: more processes would gain nothing now. */
const share = z.object({
  kind: z.literal('share'),
  steps: z.number().int().min(-1).nullable(),
});

/** A part of all states; the last one has no data. */
const snapshot = z.object({ kind: z.literal('snapshot') });

/** States of a share, and behind them `state` bytes of what has changed; the last one has no data. */
const released = z.object({
  kind: z.literal('released'),
  share: count.default(0),
  state: count.default(0),
});

/** The state of an aggregate cannot be told. */
const refused = z.object({ kind: z.literal('refused'), step: text, reason: text });

const alive = z.object({ kind: z.literal('alive'), records: count });
/** `silent`: steps whose function returns nothing, by which no record has passed them. */
const ended = z.object({
  kind: z.literal('ended'),
  silent: z.array(text).default([]),
  more: z.boolean().default(false),
});

const message = z.discriminatedUnion('kind', [
  stream,
  results,
  share,
  snapshot,
  released,
  refused,
  alive,
  ended,
]);

export type StreamDescription = Omit<z.output<typeof stream>, 'kind' | 'version'>;
export type ProcessMessage = z.output<typeof message>;
export type ResultsMessage = z.output<typeof results>;
export type ToldCounts = Pick<
  ResultsMessage,
  'counts' | 'late' | 'counters' | 'marks' | 'warnings'
>;

/** The inputs that a part of the answers names as failed, by their places in it; each dies once. */
export function deadInputs({ records, failed }: ResultsMessage): readonly DeadInput[] {
  const dead = failed.map(({ record, reason, trace, value = '', blanks, partly }): DeadInput => {
    const made = record === null ? madeOfSeveral(value) : partly ? madeBeside(value) : '';
    const index = record ?? records - 1;
    return { index, reason: `raised ${reason}`, trace: made + trace, blanks };
  });
  const byIndex = new Map(dead.toReversed().map((each) => [each.index, each]));
  return [...byIndex.values()].sort((a, b) => a.index - b.index);
}

/** @throws ZodError for anything that is no message */
export function readMessage(head: unknown): ProcessMessage {
  return message.parse(head);
}
