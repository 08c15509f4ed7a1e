/**
 * The schemas of a job: as people write it (`jobFileSchema`, published as JSON Schema for editors)
 * and as the control log keeps it (`jobSpecSchema`). Both are made of the same fields.
 *
 * S1. Every field carries `title` (what it is for) and `description` (what is allowed). The error
 *     messages and the published schema are both made of these, so they cannot disagree.
 * S2. Unknown keys are mistakes: a setting that is misspelt must not silently do nothing.
 * S3. What this version cannot do is not in the schema, and is refused by name elsewhere.
 * S4. Rules between fields are in `job-rules.ts`; a schema sees one field at a time.
 */
import { z } from 'zod';
import { fault } from '../core/index.ts';
import { DURATION_FORM, parseDuration } from './duration.ts';
import { isGraph } from './job-graph.ts';
import { AUTOSCALE_TASKS_MAX, FOUND_SETTINGS, type JobSpec, STORED, WRITTEN } from './job-spec.ts';
import { locationProblem } from './location.ts';

export const JOB_SOURCES_MAX = 64;
export const STAGES_MAX = 16;
/** Tasks of one stage: far above any machine, far below the 1024 slots. */
export const TASKS_MAX = 64;
export const PROCESSES_MAX = 16;
/** Tuples a second; more than any machine reads, small enough for exact arithmetic. */
export const RATE_MAX = 1e9;
export const DEADLINE_MS_DEFAULT = 30_000;
export const DEADLINE_MS_MAX = 24 * 3_600_000;
/** Ten years. */
const RETENTION_MS_MAX = 3650 * 86_400_000;
const ARGS_MAX = 256;
const ARG_LENGTH_MAX = 65_536;
const ENV_MAX = 64;
const OPERATOR_DIRS_MAX = 16;
const FILES_MAX = 64;
const KEY_FIELDS_MAX = 16;
const FIELD_NAME_LENGTH_MAX = 1024;
/** Lines in front of the first record of a file. */
const SKIP_MAX = 1000;
/** More than any table has; a record with as many fields still fits a line. */
const COLUMNS_MAX = 16_384;

export const STAGE_TYPES = ['filter', 'transform', 'aggregate'] as const;
export const OUTPUT_LOGGING = ['sample', 'all', 'none'] as const;
export const SOURCE_FORMATS = ['lines', 'csv', 'tsv', 'json'] as const;
export const SINK_KEEP = ['all', 'last'] as const;
export const SINK_AGAIN = ['fail', 'replace', 'append', 'new-files'] as const;
export const SINK_FORMATS = ['kv', 'value', 'tsv', 'json', 'csv'] as const;
/** Stage names that mean something else. */
export const RESERVED_STAGE_NAMES: readonly string[] = ['source', 'sink'];
export const NAME_FORM = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
export const NAME_MAX = 64;

/** `schema` with its purpose and what it allows (S1); must be the last step of a field. */
function field<T extends z.ZodType>(schema: T, title: string, description: string): T {
  return schema.meta({ title, description });
}

const nulFree = (text: string): boolean => !text.includes('\0');
export const NAME_RULE =
  '1 to 64 letters, digits, dots, underscores or hyphens, beginning with a letter or digit';

const name = z.string().regex(NAME_FORM);
const path = z.string().min(1).max(4096).refine(nulFree);
const location = z
  .string()
  .min(1)
  .refine((text) => locationProblem(text) === null);
const rate = field(
  z.number().min(0).max(RATE_MAX).default(0),
  'Tuples a second',
  'a number from 0 to 1000000000 (0 = unlimited)',
);

function flag(otherwise: boolean, title: string): z.ZodDefault<z.ZodBoolean> {
  return field(z.boolean().default(otherwise), title, `true or false (default ${otherwise})`);
}

function count(max: number, title: string): z.ZodDefault<z.ZodNumber> {
  const schema = z.number().int().min(1).max(max).default(1);
  return field(schema, title, `a whole number from 1 to ${max} (default 1)`);
}

function oneOf<const T extends readonly [string, ...string[]]>(values: T, title: string) {
  return field(z.enum(values), title, `one of ${values.join(', ')}`);
}

const text = field(
  z.string().max(ARG_LENGTH_MAX).refine(nulFree),
  'A text',
  `a text of at most ${ARG_LENGTH_MAX} characters without NUL`,
);

const environment = z
  .record(z.string().regex(/^[A-Za-z_][A-Za-z0-9_]*$/), text)
  .refine((env) => Object.keys(env).length <= ENV_MAX);

function files(title: string) {
  return field(
    z
      .array(field(path, 'A file', 'a file or folder'))
      .max(FILES_MAX)
      .default([]),
    title,
    `a list of at most ${FILES_MAX} files or folders beside the job file`,
  );
}

const fieldName = z
  .string()
  .min(1)
  .max(FIELD_NAME_LENGTH_MAX)
  .refine((name) => nulFree(name) && !name.includes('\n'));
const fieldRef = field(
  z.union([z.number().int().min(0).max(COLUMNS_MAX), fieldName]),
  'A field of the value',
  'a column number from 0, or a name such as country or geo.country',
);
/** One field stands for a list of one. */
const keyBy = z
  .union([fieldRef.transform((one) => [one]), z.array(fieldRef).max(KEY_FIELDS_MAX)])
  .default([]);

const stageFields = {
  name: field(name, 'What the stage is called', `${NAME_RULE}, and neither 'source' nor 'sink'`),
  type: oneOf(STAGE_TYPES, 'What the stage does with a tuple'),
  run: field(
    path,
    'The operator',
    'a script or executable: a path relative to the job file, or the name of a bundled operator',
  ),
  args: field(
    z.array(text).max(ARGS_MAX).default([]),
    "The operator's arguments",
    `a list of at most ${ARGS_MAX} texts, such as [Street, '3']`,
  ),
  tasks: count(TASKS_MAX, 'How many tasks share the stage'),
  tasksMax: field(
    z.number().int().min(0).max(TASKS_MAX).default(0),
    'How many tasks the stage may have while the job runs (`rainstorm scale`)',
    `a whole number up to ${TASKS_MAX} (default: as many as tasks)`,
  ),
  processes: count(PROCESSES_MAX, 'Operator processes of each task (aggregates have one)'),
  keyBy: field(
    keyBy,
    'What the tuples are grouped by: fields of the value that become the key',
    'a column number from 0, a name, or a list of them, such as country or [country, city]',
  ),
  protocol: field(
    z.enum(['lines', 'text', 'batch']).default('lines'),
    'How the operator is spoken to',
    "'lines' (tuples, answered one by one), 'text' (any Unix filter) or 'batch' (a Python file that uses the package rainstorm) (default: found out)",
  ),
  shim: flag(true, 'Start Python scripts through the buffering shim'),
  env: field(
    environment.default({}),
    "Added to the operator's environment",
    `a map of at most ${ENV_MAX} variable names to texts, such as { LANG: C.UTF-8 }`,
  ),
  files: files('What the operator needs beside its script'),
};

const deadline = field(
  z
    .string()
    .regex(DURATION_FORM)
    .refine((text) => isDeadline(parseDuration(text)))
    .default('30s'),
  'How long one tuple may take before its operator counts as hung',
  'a duration from 1ms to 24h such as 500ms, 10s or 2m (default 30s)',
);

function isDeadline(ms: number | null): boolean {
  return ms !== null && ms >= 1 && ms <= DEADLINE_MS_MAX;
}

const retention = field(
  z
    .string()
    .regex(DURATION_FORM)
    .refine((text) => (parseDuration(text) ?? Number.POSITIVE_INFINITY) <= RETENTION_MS_MAX)
    .default('7d'),
  'How long the logs of the ended job are kept for `rainstorm verify`',
  'a duration from 0s to 3650d such as 12h or 30d (default 7d)',
);

function isEncoding(label: string): boolean {
  try {
    return new TextDecoder(label).encoding !== '';
  } catch {
    return false; // no such label
  }
}

/** Sources; `otherwise` is what the fields mean that are left out, `own` are further ones. */
function sourceList<T extends z.core.$ZodLooseShape>(
  otherwise: typeof STORED.source | typeof WRITTEN.source,
  own: T,
) {
  const source = field(
    z.strictObject({
      file: field(
        location,
        'The file to read, or several: a folder, or a pattern such as logs/*.gz',
        "a local path, or 'hydfs:' and a HyDFS name",
      ),
      pattern: field(
        z.union([z.literal('auto'), z.boolean()]).default(otherwise.pattern),
        'Whether *, ? and [ in the name stand for other characters',
        'true or false (default: false where a file has that very name)',
      ),
      rate,
      follow: flag(false, 'Wait for more at the end of the file'),
      format: field(
        z.enum(SOURCE_FORMATS).default(otherwise.format),
        'How the file is cut into tuples',
        `one of ${SOURCE_FORMATS.join(', ')} (default lines)`,
      ),
      delimiter: field(
        z
          .union([z.literal('auto'), z.string().regex(/^[^"\r\n\0] ?$/)])
          .default(otherwise.delimiter),
        'What separates the fields of csv',
        "one character, such as ';', and a blank when one follows it (default: found out from the file)",
      ),
      header: field(
        z
          .union([z.literal('auto'), z.boolean(), z.array(fieldName).min(1).max(COLUMNS_MAX)])
          .default(otherwise.header),
        'The names of the columns',
        'true (the first record has them), false, or a list of names (default: found out from the file)',
      ),
      encoding: field(
        z
          .string()
          .refine((label) => label === 'auto' || label === 'bytes' || isEncoding(label))
          .default(otherwise.encoding),
        'How the text is encoded',
        'a name such as utf-8, utf-16le, windows-1252 or macintosh (default: found out from the file)',
      ),
      decimal: field(
        z
          .union([z.enum(['auto', '.', ',']), z.array(fieldRef).min(1).max(COLUMNS_MAX)])
          .default(otherwise.decimal),
        'What stands in front of the decimals of a number',
        "'.', ',' or a list of the columns with a decimal comma (default: found out from the file)",
      ),
      skip: field(
        z.union([z.literal('auto'), z.number().int().min(0).max(SKIP_MAX)]).default(otherwise.skip),
        'Lines in front of the first record, such as a title',
        `a whole number from 0 to ${SKIP_MAX} (default: found out from the file)`,
      ),
      ...own,
    }),
    'One source',
    'a map such as { file: data.csv }',
  );
  return field(
    z.array(source).min(1).max(JOB_SOURCES_MAX),
    'The files to read',
    `a list of 1 to ${JOB_SOURCES_MAX} sources, such as [{ file: data.csv }]`,
  );
}

const sink = field(
  z.strictObject({
    file: field(location, 'The file to write', "a local path, or 'hydfs:' and a HyDFS name"),
    format: field(
      z.enum(SINK_FORMATS).default('kv'),
      'How a tuple becomes a line',
      `one of ${SINK_FORMATS.join(', ')} (default kv)`,
    ),
    columns: field(
      z.array(fieldName).max(COLUMNS_MAX).default([]),
      'With `format: csv` and a Python stream: the fields of its results that are the columns of the table',
      'a list of names (default: every field of the results)',
    ),
    keep: field(
      z.enum(SINK_KEEP).default('all'),
      'Which results are kept: all of them, or the last one of each key',
      `one of ${SINK_KEEP.join(', ')} (default all)`,
    ),
    keyBy: field(
      keyBy,
      'With `keep: last`: the fields of a result that make its key',
      'a column number from 0, a name, or a list of them (default: the key that the last stage gives)',
    ),
    again: field(
      z.enum(SINK_AGAIN).default('fail'),
      'What another run of the finished job does with its results; new-files: it appends those of inputs that no run has read',
      `one of ${SINK_AGAIN.join(', ')} (default fail)`,
    ),
    spreadsheet: field(
      z.boolean().optional(),
      'With `format: csv`: write cells that a spreadsheet would run as formulas as text',
      'true or false (default false)',
    ),
  }),
  'The destination',
  'a map such as { file: counts.txt, format: kv }',
);

const jobFields = {
  operatorDirs: field(
    z
      .array(field(path, 'A folder', 'a folder'))
      .max(OPERATOR_DIRS_MAX)
      .default([]),
    'Further folders to look for operators in',
    `a list of at most ${OPERATOR_DIRS_MAX} folders`,
  ),
  files: files('What every operator needs beside its script'),
  requirements: field(
    z.union([z.literal(''), path]).default(''),
    'The Python packages that operators need',
    'a file in the form of pip, such as requirements.txt',
  ),
  rate,
  sink,
  exactlyOnce: flag(true, 'Whether every effect appears exactly once (false: at least once)'),
  logOutputs: field(
    z.enum(OUTPUT_LOGGING).default('sample'),
    'Which outputs the tasks write into their logs',
    `one of ${OUTPUT_LOGGING.join(', ')} (default sample: a few a second)`,
  ),
  autoscale: field(
    z
      .union([
        z.literal(false),
        z.enum(['auto', 'advise']),
        z
          .strictObject({
            low: z.number().min(0),
            high: z.number().positive(),
            cooldown: z.string().regex(DURATION_FORM).default('10s'),
            max: z.number().int().min(1).max(TASKS_MAX).default(AUTOSCALE_TASKS_MAX),
          })
          .refine(({ low, high }) => low < high),
      ])
      .default(false),
    'Whether stages that can change get more or fewer tasks by themselves',
    'false, auto, advise, or the marks of one task in tuples a second, such as { low: 500, high: 800 }, where low is the lesser',
  ),
};

/** All stages, each made of `fields`. */
function stageList<T extends z.core.$ZodLooseShape>(fields: T, most = STAGES_MAX) {
  const stage = field(
    z.strictObject(fields),
    'One stage',
    'a map such as { name: pick, type: filter, run: filter.py }',
  );
  return field(
    z.array(stage).min(1).max(most),
    'The stages, first to last',
    `a list of 1 to ${STAGES_MAX} stages, such as [{ name: pick, type: filter, run: filter.py }]`,
  );
}

/** A job as people write it. */
export const jobFileSchema = field(
  z.strictObject({
    name: field(
      name.optional(),
      'What the job is called',
      `${NAME_RULE} (default: the name of the job file)`,
    ),
    sources: sourceList(WRITTEN.source, {}),
    stages: stageList({ ...stageFields, deadline }),
    ...jobFields,
    retention,
  }),
  'RainStorm job',
  'a map with the keys sources, stages and sink',
);

/** What `jobFileSchema` yields, defaults filled in. */
export type JobFile = z.output<typeof jobFileSchema>;

const saidOfTables = z.strictObject({
  header: z.union([z.literal('auto'), z.boolean()]),
  skip: z.union([z.literal('auto'), z.number().int().min(0).max(SKIP_MAX)]),
  comma: z.boolean(),
  stream: z
    .strictObject({
      stage: name,
      columns: z.array(z.string()),
      /** Unused. Jobs stored by earlier releases have it. */
      floats: z.array(z.string()).optional(),
    })
    .nullable(),
});

/** A job as the control log keeps it: everything decided, durations in milliseconds. */
export const jobSpecSchema = z.strictObject({
  name,
  baseDir: z.string().min(1).max(4096).refine(nulFree),
  names: z.enum(['local', 'hydfs']).default('local'),
  sources: sourceList(STORED.source, {
    found: z.array(z.enum(FOUND_SETTINGS)).optional(),
    said: saidOfTables.optional(),
    escapes: z.boolean().optional(),
    skipsHeaders: z.boolean().optional(),
    headerRow: z.array(z.string()).optional(),
    began: z
      .strictObject({ inode: z.number(), size: z.number(), modifiedMs: z.number() })
      .optional(),
  }),
  ...jobFields,
  pythonApi: z.literal(2).optional(),
  sink: sink.extend({
    header: z
      .strictObject({
        columns: z.array(z.string()),
        newFields: z.enum(['add', 'ignore', 'fail']),
        inputColumns: z.array(z.string()).optional(),
      })
      .optional(),
  }),
  retentionMs: z.number().int().min(0).max(RETENTION_MS_MAX).default(STORED.job.retentionMs),
  stages: stageList(
    {
      ...stageFields,
      deadlineMs: z.number().int().min(1).max(DEADLINE_MS_MAX),
      from: z.array(z.string()).max(STAGES_MAX).default([]),
      logsState: z.boolean().default(STORED.stage.logsState),
      movesState: z.boolean().default(STORED.stage.movesState),
      times: z.enum(['own', 'given', 'taken']).default(STORED.stage.times),
      anyOrder: z.boolean().default(STORED.stage.anyOrder),
    },
    STAGES_MAX + 1, // `times-stage.ts` adds one
  ).refine(isGraph, 'each stage gets outputs of earlier ones, and only the last one is not read'),
});

/** The JSON Schema of a job file, for editors. */
export function jobSpecJsonSchema(): Record<string, unknown> {
  return z.toJSONSchema(jobFileSchema, { io: 'input', target: 'draft-7' });
}

/**
 * Reads a job that was stored or sent; nothing from outside this process is believed unchecked.
 * @throws fault JOB_SPEC_INVALID
 */
export function decodeJobSpec(value: unknown): JobSpec {
  const result = jobSpecSchema.safeParse(value);
  if (result.success) return result.data;
  const problems = result.error.issues.slice(0, 5).map((issue) => {
    return `${issue.path.join('.') || 'the whole'}: ${issue.message}`;
  });
  throw fault('JOB_SPEC_INVALID', { problems: problems.join('; ') });
}
