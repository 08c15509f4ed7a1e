/**
 * The schemas of a compiled SQL query: what the Python compiler tells the engine about it when a job is
 * accepted.
 *
 * `compiledQuery` is the compiler's answer, and `storedQuery` is what the job's spec keeps of it. A node
 * can run a job only if it knows all of its fields (`features.ts`), so some flags exist only to exclude
 * nodes that lack an ability. In the comments on fields, "it" is the query.
 */
import * as z from 'zod';
import { storedView } from './followed-views.ts';
import { tableDraft } from './schema-file.ts';
import type { StagePart } from './stage-part.ts';

const texts = z.array(z.string()).readonly();

const queryResults = z.strictObject({
  columns: texts,
  /** The types of the columns. They are stored only within `outputs`. */
  types: texts.optional(),
  /** The columns that cannot be null. They are not stored either. */
  neverNull: texts.optional(),
  /** The columns that identify a result. Empty if there is at most one result, and null if there is no key. */
  key: texts.nullable(),
  /** The key is only for sinks that need one. A topic does not, and gets changes. */
  isKeyOptional: z.literal(true).optional(),
  /** No result is ever retracted. */
  appendOnly: z.boolean(),
  /** A table or a topic keeps the results by their key, if they have one, even if they are append-only. */
  isMaintained: z.literal(true).optional(),
  /** The query follows a view, and no key identifies these results, so a PostgreSQL table keeps them as a bag of rows. */
  isBag: z.literal(true).optional(),
  /** The path of the followed view whose rows and columns these are. */
  view: z.string().optional(),
});

const queryPlan = z.strictObject({
  /** The version of DuckDB. */
  version: z.string(),
  /** Equal for two plans if one can continue with the state of the other. */
  fingerprint: z.string(),
  ...queryResults.shape,
  /** Two results may share a key that has a null. Only nodes that know this field check that. */
  mayRepeatNulls: z.literal(true).optional(),
  /** The key of one of its tables may be null. Only nodes that know this field can run it. */
  hasNullKeys: z.literal(true).optional(),
  /** The results of each output, if a script has several. Each is named after its sink. */
  outputs: z
    .array(queryResults.extend({ name: z.string(), types: texts }))
    .readonly()
    .optional(),
  operators: z
    .array(
      z.strictObject({
        name: z.string(),
        rule: z.string(),
        key: texts,
        state: z.string(),
        /** What the cost of a change grows with. Absent if it does not depend on the size of the state. */
        costGrowsWith: z.string().optional(),
      }),
    )
    .readonly(),
  warnings: texts,
  /** Only a newly compiled plan has these, and they are not stored. */
  notes: texts.optional(),
});

/** A source that gives a query its values in the types of their columns. */
const sourceTable = z.strictObject({
  /** The columns that the query reads, with their types. */
  columns: z.record(z.string(), z.string()),
  /** The rows are in the fields `before` and `after`. */
  isChanges: z.boolean(),
  /** Other steps read the source too, so its records must stay as they are. */
  isShared: z.boolean(),
  /** The id of the registered schema that the columns are from. */
  schemaId: z.int().optional(),
});

const fileColumns = z.strictObject({
  /** The columns that the user allows a file to lack. `*` stands for all. */
  optional: texts.optional(),
  /** The paths of the members of JSON objects that the query names. */
  members: z.array(texts).readonly().optional(),
  /** The Parquet columns that the first file lacks. */
  later: texts.optional(),
  /** A new Parquet column or member would not show in the results. */
  ignoresNew: z.literal(true).optional(),
});

/** One query in the compiler's `compiled` frame. */
const queryExchanges = z.strictObject({
  /** Equal if the same plan has each row in the same task. */
  digest: z.string(),
  parts: z.array(
    z.strictObject({
      name: z.string(),
      mode: z.enum(['serial', 'keyed']),
      inputs: z.array(
        z.strictObject({
          part: z.string(),
          route: z.enum(['hash', 'broadcast', 'gather']),
          key: texts,
        }),
      ),
    }),
  ),
});

export const compiledQuery = z.strictObject({
  /** The name of the query's step in its script. */
  step: z.string(),
  /** A digest of the query's text and options. */
  digest: z.string(),
  /** The columns of its tables and its statements, which only the package reads. */
  binding: z.string(),
  /** The stored form of `binding`, so that only nodes that can read it run the job. */
  bindingForm: z.literal(2).optional(),
  /** By the name of each source upstream, the declared columns that it reads directly, with their types. */
  reads: z.record(z.string(), z.record(z.string(), z.string())),
  /** By the name of each followed table, the columns that the user has declared as another type of number. */
  declaredNumbers: z.record(z.string(), z.record(z.string(), z.string())).optional(),
  /** By the name of each followed table, the key by which it finds old rows; none if it needs them whole. */
  identities: z.record(z.string(), texts).optional(),
  /** The steps that stand for its `timed()` of a table of changes, and only keep a watermark for it. */
  tableClocks: texts.optional(),
  /** The Python steps whose records it reads as changes, and not as rows. */
  changesOf: texts.optional(),
  /** Some of the deletions that it reads have passed a Python step. */
  hasChangesFromSteps: z.literal(true).optional(),
  /** The database tables whose rows it reads through concurrent Python filters, and with `*`. */
  copiedSources: texts.optional(),
  /** The followed database tables of which its results would show a new column, as with `SELECT *`. */
  showsNewColumns: texts.optional(),
  /** It has `functions=`, or calls a function of a file that it loads. */
  callsFunctions: z.literal(true).optional(),
  /** By the name of each source whose rows only this query reads, the columns that it needs. */
  projections: z.record(z.string(), texts),
  /** For those of them that may have several files, how the columns of a file may differ. */
  fileColumns: z.record(z.string(), fileColumns).optional(),
  /** It loads a CSV file that quotes every field, so it needs to know its sinks' `NOT NULL` columns. Never stored. */
  hasQuotedNulls: z.literal(true).optional(),
  /** It may infer types from JSON, so it needs to know its sinks' numeric columns. Never stored. */
  infersJson: z.literal(true).optional(),
  /** By the name of each CSV source, the `textColumns` that its script needs. */
  textColumns: z.record(z.string(), texts).optional(),
  /** The columns that are checked even if they are among those. Never stored. */
  checkedTexts: texts.optional(),
  /** The typed columns of each source that is a SQLite table or a topic with a schema, by its name. */
  sourceTables: z.record(z.string(), sourceTable).optional(),
  /** The names of the sources that it reads within `lookup()`. Set only if it follows a source. */
  lookups: texts.optional(),
  /** The sources of changes of which it takes only the inserts. */
  inserts: texts.optional(),
  /** The database tables in its `timed()`, whose changes it judges by transaction. */
  timedChanges: texts.optional(),
  /** For each source in `lookup()`, whether rows from the time of a schema migration see its old or new values. */
  migrations: z.record(z.string(), z.enum(['old', 'new'])).optional(),
  /** The columns whose types come from a sample, as `--types` names them, with those types. Only in a preview. */
  guessedTypes: z.array(z.tuple([z.string(), z.string()])).optional(),
  /** The same columns, each with the name of the rule that chose its type. */
  typeRules: z.array(z.tuple([z.string(), z.string()])).optional(),
  /** How it reads its tables. Only for `plan --write-schema`. */
  tableDrafts: z.array(tableDraft).optional(),
  /** For each operator of the plan, the view or output that has it. Only in a preview of a script whose cost grows. */
  operatorViews: z.array(z.string().nullable()).optional(),
  /** Null if the columns of a table are known only from its first records. */
  plan: queryPlan.nullable(),
  /** The topics that only this query reads, and in which a message replaces the row of its key. */
  upserts: texts.optional(),
  /** The topics that it reads as changes. Each key must be read in order. */
  changeTopics: texts.optional(),
  /** The same for those whose values reach it through a stream, and replace the row of their key. */
  keyedTopics: texts.optional(),
  /** The key by which several tasks can share it, or why they cannot. */
  partitioning: z.union([z.strictObject({ key: texts }), z.strictObject({ obstacle: z.string() })]),
  /** Its parts, if its operators share no key. A job stores them only if it runs them. */
  exchanges: queryExchanges.optional(),
  /** For each table, its source, and either why several tasks cannot scan it, or the keyed parts that could get its rows. Stored only in a preview. */
  scans: z
    .array(
      z.strictObject({
        table: z.string(),
        source: z.string(),
        obstacle: z.string().optional(),
        receivers: texts.optional(),
      }),
    )
    .optional(),
  /** It has several statements, `source()` or variables, so only nodes that know this field can run it. */
  isScript: z.literal(true).optional(),
  /** It reads `now()` on followed input, so its sources report how far they have been read. */
  hasClock: z.literal(true).optional(),
  /** It has been edited with `update --from-now`, so only nodes that know this field can restore its state. */
  isEdited: z.literal(true).optional(),
  /** The paths of the database views that it follows. */
  viewPaths: texts.optional(),
  /** It has no plan yet, and may turn out to retract results. */
  mayChange: z.literal(true).optional(),
});

/** `of` names the stage, as the user wrote it, that runs the query's script. */
export const storedQuery = compiledQuery.omit({ viewPaths: true }).extend({
  of: z.string(),
  threads: z.int().min(1),
  views: z.array(storedView).readonly().optional(),
});

export type CompiledQuery = z.output<typeof compiledQuery>;
export type FileColumns = z.output<typeof fileColumns>;
export type SourceTable = z.output<typeof sourceTable>;
export type QueryResults = z.output<typeof queryResults>;
export type StoredQuery = z.output<typeof storedQuery>;

/** The queries that a stage runs. A partitioned query has stages for its input, operators and results. */
export function queriesOf(
  { queries = [] }: { readonly queries?: readonly StoredQuery[] | undefined },
  { part }: { readonly part?: StagePart | undefined },
): StoredQuery[] {
  return queries.filter(({ of }) => of === part?.of);
}

/** Whether the tasks of `part` scan a table for a query. They keep no state, and postpone no result. */
export function isScanningPart(part: StagePart | undefined): boolean {
  return part?.mode === 'ordered' && part.plan.scannedTables !== undefined;
}

/** Whether `part` is the first that runs the operators of the queries in its file, and not only their input. */
export function isMainPart(part: StagePart | undefined): boolean {
  if (isScanningPart(part)) return false;
  const first = part?.plan.queryParts?.find(({ mode }) => mode === 'keyed');
  if (first !== undefined) return first.name === part?.name;
  return part?.mode === 'keyed' || part?.plan.parallel === false;
}
