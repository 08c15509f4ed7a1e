/**
 * The schemas of the messages in which a Python file describes its job before it runs.
 *
 * `stream` lists its sources, steps and sinks, and `described` revises that list. `planned` divides
 * the steps into parts, each of which becomes a stage. `compiled` has the plans of its SQL queries.
 * `native-proto/batch.md` specifies the members.
 */
import * as z from 'zod';
import {
  compiledQuery,
  PART_MODES,
  REFRESH_MODES,
  SINK_COMPRESSIONS,
  SINK_KEEP,
  schemaOption,
} from '../../job/index.ts';

const count = z.number().int().min(0);
const text = z.string();
const texts = z.array(text);

/** How a source is parsed. */
const sourceOptions = z.object({
  format: z.enum(['lines', 'csv', 'json', 'jsonl']),
  delimiter: text.default('auto'),
  header: z.union([z.literal('auto'), z.boolean(), texts]).default('auto'),
  skip: z.union([z.literal('auto'), count]).default('auto'),
  encoding: text.default('auto'),
  /** Null if the Python file does not set it. */
  decimal: z.union([text, texts]).nullable().default('auto'),
  /** These three apply to CSV; see `SourceSpec`. */
  quote: text.optional(),
  comment: text.optional(),
  footer: count.optional(),
  /** For a connector: each record is a whole message or change, not just its value. */
  envelope: z.boolean().optional(),
  typed: z.boolean().optional(),
  /** The format is only assumed to be CSV. The engine checks for JSON and Parquet. */
  detect: z.boolean().optional(),
  /** For Parquet, the only columns to read. */
  columns: texts.optional(),
});

/** What the steps in event time need from the reader of a source. */
const reading = z.object({
  /** Whether each file or partition is tracked separately; `unless-short`: not in an `anyOrder` job. */
  splits: z.enum(['always', 'unless-short']).nullable().default(null),
  /** Whether the reader sends the time while the source is idle. */
  ticks: z.boolean().default(false),
  inOrder: z.boolean().optional(),
});

/** With an `error`: by the path of each followed view at fault, the reason. */
const refusedViews = z.record(text, text).optional();

const viewUse = z.object({
  path: text,
  refresh: z.enum(REFRESH_MODES),
  /** The numbers of the file's sinks that get the view unchanged; null if SQL or a step needs its rows. */
  sinks: z.array(z.int()).nullable(),
});

const source = z.object({
  name: text,
  /** null: the command line's files, stdin, or the stage's inputs in a job file */
  path: text.nullable(),
  /** Where a query names it, as FILE:LINE:COLUMN. */
  position: text.optional(),
  follow: z.boolean().default(false),
  /** A query follows it only if it can grow. */
  isFollowOptional: z.boolean().optional(),
  /** A query follows it in a database, where it may turn out to be a view. */
  mayBeView: z.boolean().optional(),
  /** It stands for a view that the server computes. */
  isServerView: z.boolean().optional(),
  /** A `timed` step reads it as a history. */
  isHistory: z.boolean().optional(),
  /** How a query reads it: as a table without a key, with a key, or with a key in `lookup()`. */
  queriedAs: z.enum(['rows', 'keyed', 'looked up']).optional(),
  /** A query names it without a format, so its rows may be any JSON values. */
  takesValues: z.boolean().optional(),
  /**
   * With `detect`: every name in the query that may mean a column, in lower case; `*` if it may
   * read others.
   */
  queriedColumns: texts.optional(),
  options: sourceOptions,
  /** The CSV columns that the steps require. */
  columns: texts.default([]),
  ...reading.shape,
  /** Replaces the members of `reading` in a job that was stored without `perFile`. */
  direct: reading.optional(),
  /** Present if it is the table of a lookup join. */
  lookup: z
    .object({
      /** It feeds other steps or sinks too. */
      shared: z.boolean(),
      /** Why it cannot be reloaded, with the remedy. */
      obstacle: text.nullable(),
      reloadMs: z.number().int().min(1).nullable(),
      isOfQuery: z.literal(true).optional(),
    })
    .optional(),
});

const sink = z.object({
  name: text,
  /** null: stdout, `--to`, or the stage's consumers in a job file */
  path: text.nullable(),
  options: z
    .object({
      format: text.nullish(),
      columns: texts.nullish(),
      keep: z.enum(SINK_KEEP).nullish(),
      keyBy: texts.nullish(),
      partitionBy: texts.nullish(),
      apply: z.boolean().nullish(),
      /** The changes that it applies come from a query, by way of further steps. */
      ofQuery: z.boolean().nullish(),
      header: z.boolean().optional(),
      delimiter: text.optional(),
      compression: z.enum(['auto', 'none', 'snappy', ...SINK_COMPRESSIONS]).optional(),
      spreadsheet: z.boolean().nullish(),
      types: z.record(text, text).nullish(),
    })
    .default({}),
  /** Where a query names it, as FILE:LINE:COLUMN. */
  position: text.optional(),
  /** The indexes of the linear run of steps that ends in the sink. */
  steps: z.array(count).default([]),
  /** The source at which that run starts, if it does. */
  source: text.nullable().default(null),
  /**
   * If a query with several outputs feeds it, perhaps through steps without state: the number of
   * that output.
   */
  output: count.optional(),
});

const step = z.object({
  name: text,
  /** `filter`, `transform`, `batch`, `aggregate`, `timed`, `union`, `join`, `process`, `unique`, ... */
  kind: text,
  key: texts.nullable().optional(),
  names: texts.default([]),
  /** All fields of an aggregate's results. */
  fields: texts.default([]),
  /** An aggregate that emits only when its input ends. */
  total: z.boolean().optional(),
  columns: texts.default([]),
  /** Whether an aggregate has windows. */
  window: z.boolean().default(false),
  /** The user has declared that the function keeps state of its own. */
  stateful: z.boolean().default(false),
  /** The names of the steps and sources that it reads. */
  inputs: texts.optional(),
  line: count.nullish(),
  session: z.boolean().optional(),
  running: z.boolean().optional(),
  /** The file consumes the step's late records, with `late()` or `on_late`. */
  handlesLate: z.boolean().optional(),
  hasHistory: z.boolean().optional(),
  overTable: z.boolean().optional(),
  byArrival: z.boolean().optional(),
  ignoresOrder: z.boolean().optional(),
  isAsOf: z.boolean().optional(),
  digest: text.optional(),
});

const part = z.object({
  name: text,
  mode: z.enum(PART_MODES),
  stateful: z.boolean(),
  /** Why the graph is cut before this part, as part of a message; '' for the first part. */
  reason: text.default(''),
  steps: texts,
  sources: texts,
  outputs: z.array(z.object({ kind: z.enum(['sink', 'part']), name: text })),
});

export const streamMessage = z.object({
  kind: z.literal('stream'),
  version: z.literal(2),
  /** The options of the first source. */
  source: sourceOptions,
  steps: z.array(step),
  sources: z.array(source).min(1),
  sinks: z.array(sink).min(1),
  /** The plan without parallelism: a single part. */
  plan: z.array(part).length(1),
  /** Present if a query has timed tables: the step and the input of each that has a `timed` step. */
  clocks: z.array(z.tuple([text, count])).optional(),
  /** Present if queries read each other directly: the steps that each run several of them as one. */
  fused: texts.optional(),
  /** What the file has passed to `run()`. */
  maxDeadLetters: count.optional(),
  /** For `plan --write-schema`: each entry, with its source or step, and the options that the file sets itself. */
  schemaEntries: z
    .array(z.object({ name: text, origin: text, options: z.record(text, schemaOption) }))
    .optional(),
});

/**
 * The description once it is decided which queries are fused, and which of their tables have a
 * `timed` step.
 */
export const describedMessage = streamMessage.omit({ version: true }).extend({
  kind: z.literal('described'),
  /** For the user, if a `views` frame does not fit the queries. */
  error: text.optional(),
  refusedViews,
  /** After a `views` frame, an entry for each output of a query that reads one of them. */
  viewUses: z.array(viewUse).optional(),
});

/** The answer to a `plan` frame: the parts in topological order. */
export const plannedMessage = z.object({ kind: z.literal('planned'), parts: z.array(part).min(1) });

/** The answer to a `compile` frame. `error` is a message for the user. */
export const compiledMessage = z.object({
  kind: z.literal('compiled'),
  queries: z.array(compiledQuery),
  error: text.optional(),
  /** With `error`, the column or field that no table has. */
  unknown: text.optional(),
  refusedViews,
  /** The views that make the plan compute its other outputs whole too, each with that reason. */
  recomputedViews: refusedViews,
  /** The sources whose records need the field `filename`. */
  namedFiles: z.array(text).default([]),
  /** Those of them whose records are lines of text. */
  namedLines: z.array(text).default([]),
  /** By source, the partitions whose rows are all filtered out. */
  skippedFolders: z.record(text, z.array(text)).optional(),
  /** For each join of a newly compiled query, the sources of each side in which it can look up the other's rows. */
  joins: z.array(z.object({ step: text, sides: z.array(z.array(text)) })).optional(),
  /** The column types of the last query's results. */
  resultTypes: z.record(text, text).optional(),
});

export type StreamDescription = Omit<z.output<typeof streamMessage>, 'kind'>;
export type DescribedSource = z.output<typeof source>;
export type DescribedSink = z.output<typeof sink>;
export type DescribedStep = z.output<typeof step>;
export type PlannedPart = z.output<typeof part>;
