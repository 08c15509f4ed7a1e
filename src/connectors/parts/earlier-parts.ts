/** Judges the parts that earlier runs have stored in the folder of a sink, and finds their Parquet columns. */
import { Readable } from 'node:stream';
import { type Fault, isFault, mapConcurrent } from '../../core/index.ts';
import { formatType, type SinkSpec } from '../../job/index.ts';
import type { CheckContext } from '../connector.ts';
import { failed } from '../external/errors.ts';
import { type OutputColumn, storedType } from '../parquet/output-schema.ts';
import { ParquetRows, parquetFile } from '../parquet/read-parquet.ts';
import { partitionValues } from '../paths/partitions.ts';
import { mapLeaves } from '../types/forms.ts';
import { PART_PREFIX, type PartStore, type StoredFile } from './part-store.ts';
import { isWider } from './schema-part.ts';

/** Each run continues the columns of those before it, so a few are enough even if some ran at the same time. */
const RUNS_READ = 16;
export const READS_AT_ONCE = 4;
const SCHEMA_RUN = `${PART_PREFIX}-schema`;
/** Other writers, such as Spark, also call their files parts. */
const ROWS_PART = /^part-[\da-f]{32}_k/;

type Context = CheckContext<unknown, SinkSpec>;

/** Jobs store this, so its members must stay compatible. */
export interface EarlierParts {
  readonly columns?: readonly OutputColumn[];
  /** The folder of an incremental load has parts, so no file may be loaded again. */
  readonly hasRows?: true;
}

/** @throws CONNECTOR_FAILED unless the folder has no parts, the job has begun to write it, or the sink may add to it */
export async function checkEarlierParts(context: Context, store: PartStore): Promise<EarlierParts> {
  const { again, format } = context.spec;
  if (again !== 'append' && again !== 'new-files') {
    await refuseOtherRuns(context, store.noun, store.list());
    return {};
  }
  let found: EarlierParts = {};
  const latest = new Map<string, StoredFile>();
  let hasBegun = false;
  for await (const file of store.list()) {
    // Earlier releases could add parts beside the partitions on S3, which are listed first. Such a job may resume.
    hasBegun ||= isOwn(context, file);
    if (!hasBegun) checkPartitions(context, file);
    if (again === 'new-files') found = { hasRows: true };
    if (format !== 'parquet') break;
    noteLatest(latest, file);
  }
  if (format !== 'parquet') return found;
  const newestFirst = [...latest.values()].sort((a, b) => b.modifiedMs - a.modifiedMs);
  return {
    ...found,
    columns: await earlierColumns(context, store.noun, newestFirst.slice(0, RUNS_READ)),
  };
}

/** A job is checked again when it resumes or is edited. A part of its own shows that it has passed this check before. */
async function refuseOtherRuns(
  context: Context,
  noun: string,
  files: AsyncIterable<StoredFile>,
): Promise<void> {
  let example: StoredFile | undefined;
  for await (const file of files) {
    if (isOwn(context, file)) return;
    example ??= file;
  }
  if (example === undefined) return;
  const problem = `it already has results, such as ${example.shown}; add to them with the option again=append, or choose another folder; to replace them, delete them yourself, because RainStorm never deletes ${noun}s`;
  throw failed(context, problem);
}

/** Readers refuse a folder whose files have different partition columns. */
function checkPartitions(context: Context, { path, shown }: StoredFile): void {
  const found = [...partitionValues('.', `./${path}`).keys()].join(', ');
  if (found === (context.spec.partitionBy ?? []).join(', ')) return;
  const layout = found === '' ? 'have no partitions' : `are partitioned by ${found}`;
  const problem = `its earlier results, such as ${shown}, ${layout}; write the new ones in the same way, or choose another folder`;
  throw failed(context, problem);
}

/** Keeps the last part of each run, since the parts of a run only ever add columns. */
function noteLatest(latest: Map<string, StoredFile>, file: StoredFile): void {
  const name = nameOf(file);
  const run = /^(.*)-\d+\.parquet$/s.exec(name)?.[1];
  if (run === undefined || file.size === 0) return;
  const known = latest.get(run);
  // Of the schema parts, the first is the newest.
  const isNewer = known && (run === SCHEMA_RUN ? name < nameOf(known) : name > nameOf(known));
  if (known === undefined || isNewer) latest.set(run, file);
}

export function hasRowsOfOtherRun(context: Pick<Context, 'id'>, file: StoredFile): boolean {
  return ROWS_PART.test(nameOf(file)) && !isOwn(context, file);
}

function isOwn({ id }: Pick<Context, 'id'>, file: StoredFile): boolean {
  return nameOf(file).startsWith(`${PART_PREFIX}${id}-`);
}

function nameOf({ path }: StoredFile): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

/** @throws CONNECTOR_FAILED if the sink declares another type for one of them */
async function earlierColumns(
  context: Context,
  noun: string,
  files: readonly StoredFile[],
): Promise<OutputColumn[]> {
  const columns = new Map<string, OutputColumn>();
  const read = (file: StoredFile) => columnsOf(context, noun, file);
  for await (const found of mapConcurrent(Readable.from(files), READS_AT_ONCE, read)) {
    for (const column of found) columns.set(column.name, merged(columns.get(column.name), column));
  }
  // Another writer may have stored the partition columns too.
  for (const name of context.spec.partitionBy ?? []) columns.delete(name);
  const declared = new Map(Object.entries(context.spec.types ?? {}));
  return Array.from(columns.values(), (column) => {
    const { name, type, jsonAsText } = column;
    const wanted = declared.get(name);
    if (wanted === undefined || type === 'null') return column;
    if (asRead(wanted) === type)
      return { name, type: wanted, isInferred: false, ...(jsonAsText && { jsonAsText }) };
    throw failed(
      context,
      `the column '${name}' has the type ${type} in the ${noun}s that are already there, and cannot become ${wanted}; declare that type, or choose another folder`,
    );
  });
}

/** Parts that were stored within the same second may come in any order. */
function merged(newer: OutputColumn | undefined, older: OutputColumn): OutputColumn {
  if (newer === undefined) return older;
  const wider = widerOf(newer, older);
  const paths = new Set([newer, older].flatMap(({ largeIntegers = [] }) => largeIntegers));
  return paths.size === 0 ? wider : { ...wider, largeIntegers: [...paths] };
}

function widerOf(newer: OutputColumn, older: OutputColumn): OutputColumn {
  if (isWider(older, newer)) return older;
  if (!newer.canWiden || older.type === 'null' || older.canWiden) return newer;
  return { name: newer.name, type: newer.type, isInferred: true };
}

/** Appending needs no permission to read, so a part that cannot be read is only reported. */
async function columnsOf(
  context: Context,
  noun: string,
  file: StoredFile,
): Promise<OutputColumn[]> {
  try {
    const input = await file.open();
    const reading = ParquetRows.open(parquetFile(input, file.size));
    const { types, widening, largeIntegers, jsonAsText } = await reading.finally(() =>
      input.close(),
    );
    return Object.entries(types).map(([name, type]) => ({
      name,
      type,
      isInferred: true,
      ...(type === 'int64' && widening.includes(name) && { canWiden: true as const }),
      ...(largeIntegers.has(name) && { largeIntegers: largeIntegers.get(name) }),
      ...(jsonAsText.has(name) && { jsonAsText: jsonAsText.get(name) }),
    }));
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    context.note(
      `warning: the new ${noun}s may get other column types than ${file.shown}: ${error.message}`,
    );
    return [];
  }
}

export function isUnreadable(error: unknown): error is Fault {
  const codes = ['CONNECTOR_FAILED', 'PARQUET_UNREADABLE', 'SOURCE_UNREADABLE'] as const;
  return isFault(error) && codes.some((code) => error.code === code);
}

/** The type that a reader finds for a column of the declared one. */
function asRead(declared: string): string {
  const { type } = storedType(declared);
  return formatType(
    mapLeaves(type, (leaf) => (leaf.kind === 'binary' ? { ...leaf, encoding: 'base64' } : leaf)),
  );
}
