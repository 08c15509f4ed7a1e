/**
 * Rebuilds a query: a new job reads all input again, and takes the place of one that needs wider types.
 *
 * 1. The new job is accepted as with `--restart`. It inherits the requested types, and what was stored of stdin.
 *    Its logs begin with the same files, also if those have been rotated, and it ignores a savepoint.
 * 2. It runs only if every source still has what was read, or is a table whose current rows suffice, and if no result is repeated or taken back from a reader.
 *    A followed query with `lookup()` is never rebuilt, because the earlier versions of its table are gone.
 * 3. A followed query holds its results until each of its sources has caught up, and then replaces the earlier ones at once.
 * 4. `--overwrite` empties a table once. A rebuild after that deletes no rows that others have added since.
 */
import { canRebuildFrom, destinationFileName } from '../../connectors/index.ts';
import { isFault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  ALL_ROWS,
  INLINE_QUERY,
  isNewTable,
  isPipe,
  isQuery,
  isReplaceable,
  isUpsert,
  type JobPlan,
  type JobSink,
  type JobSpec,
  namesTable,
  obstacleInLookups,
  ownsRows,
  pipedEndFileName,
  pipedInputFileName,
  type RebuiltJob,
  readRebuilt,
  readWiderTypes,
  rebuiltFileName,
  sinkSpecs,
  sinksOf,
  specFingerprint,
  widerTypesFileName,
  withSinks,
} from '../../job/index.ts';
import type { JobView } from '../../leader/index.ts';
import { readDelivery } from '../../worker/index.ts';
import { outputLength } from '../results/markers.ts';
import { awaitedTypes } from './awaited-types.ts';
import { consumedInput, isRereading } from './consumed-input.ts';

const NEWLINE = 10;
/** The source task of a running job trims its log, rarely while that is being read. */
const READ_ATTEMPTS = 5;

export type Files = Pick<FileSystem, 'stat' | 'read'>;

/** Whether the job has failed because a value did not fit a guessed type. */
export async function needsWiderTypes(
  fs: FileSystem,
  view: JobView,
  planOf: (job: string) => JobPlan,
): Promise<boolean> {
  if (view.state !== 'failed' || (await lengthOf(fs, widerTypesFileName(view.job))) === null)
    return false;
  return (await awaitedTypes(fs, planOf(view.job), view)) !== null;
}

/**
 * What the new job needs to know, or why the job cannot be rebuilt (2).
 * @param rewritesFiles the user has agreed to other results, so the files of a followed job may be replaced
 */
export async function planRebuild(
  fs: FileSystem,
  plan: JobPlan,
  { rewritesFiles = false } = {},
): Promise<RebuiltJob | { readonly obstacle: string }> {
  const obstacle = await knownObstacle(fs, plan, rewritesFiles);
  return obstacle === null ? inheritanceOf(fs, plan) : { obstacle };
}

/** What a job needs to know that reads the input of `plan` again, or which part of that input is gone. */
export async function inheritanceOf(
  fs: FileSystem,
  plan: JobPlan,
): Promise<RebuiltJob | { readonly obstacle: string }> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await readInheritance(fs, plan);
    } catch (error) {
      if (!isFault(error, 'FILE_TRIMMED') || attempt === READ_ATTEMPTS) throw error;
    }
  }
}

async function readInheritance(
  fs: FileSystem,
  plan: JobPlan,
): Promise<RebuiltJob | { readonly obstacle: string }> {
  const isFollowed = plan.spec.sources.some(({ follow }) => follow);
  const input = isFollowed ? await consumedInput(fs, plan) : { sources: [] };
  if ('gone' in input) return { obstacle: lostRows(input.gone) };
  const sinks: RebuiltJob['sinks'][number][] = [];
  for (const output of sinksOf(plan)) {
    const { file, connector, previousOwners } = output.sink;
    const isOwned = namesTable(file) && (ownsRows(output.sink) || previousOwners !== undefined);
    const owned = isOwned && { owners: await ownersOf(fs, output) };
    const earlier = await rowsToDelete(fs, output);
    if (earlier === ALL_ROWS) sinks.push({ file, rows: ALL_ROWS, ...owned });
    else if (connector !== undefined && isUpsert(output.sink)) sinks.push({ file, ...owned });
    else if (isNewTable(output.sink) && isReplaceable(plan.spec, output.sink))
      sinks.push({ file, rows: Math.max(earlier, await deliveredRows(fs, output)), ...owned });
    else if (owned) sinks.push({ file, ...owned });
  }
  const behind = (await isRereading(fs, plan)) && { wasCatchingUp: true as const };
  return { savepoint: await namedSavepoint(fs, plan), ...behind, sources: input.sources, sinks };
}

/** How many earlier rows the job may still delete: none after its first transaction (4). */
async function rowsToDelete(fs: FileSystem, output: JobSink): Promise<number> {
  const { replacesRows = 0 } = output.sink;
  return replacesRows > 0 && (await readDelivery(fs, output)).delivered === 0 ? replacesRows : 0;
}

/** Whether the job has `--overwrite`, and has emptied none of its tables yet (4). */
export async function hasUnusedOverwrite(fs: FileSystem, plan: JobPlan): Promise<boolean> {
  const tables = sinksOf(plan).filter(({ sink }) => sink.replacesRows === ALL_ROWS);
  const rows = await Promise.all(tables.map((output) => rowsToDelete(fs, output)));
  return rows.length > 0 && !rows.includes(0);
}

export function lostRows(file: string): string {
  return `rows that were read from ${file} have been deleted or changed`;
}

/** Until its first transaction, the table may still belong to a job before it. */
async function ownersOf(fs: FileSystem, output: JobSink): Promise<string[]> {
  const { ownedBy = output.id, previousOwners = [] } = output.sink;
  return (await readDelivery(fs, output)).delivered > 0 ? [ownedBy] : [...previousOwners, ownedBy];
}

/** With those of a batch that may have arrived. */
async function deliveredRows(fs: FileSystem, output: JobSink): Promise<number> {
  const { results, delivered, pending } = await readDelivery(fs, output);
  if (pending === null) return results;
  let rows = results;
  for await (const piece of fs.read(destinationFileName(output), { from: delivered, to: pending }))
    for (const byte of piece) if (byte === NEWLINE) rows += 1;
  return rows;
}

/** The id of the savepoint from which the job, or one that it rebuilds, has started. */
export async function namedSavepoint(
  fs: Files,
  { id, spec }: JobPlan,
): Promise<string | undefined> {
  return spec.savepoint?.id ?? (await readRebuilt(fs, id))?.savepoint;
}

export async function knownObstacle(
  fs: Files,
  plan: JobPlan,
  rewritesFiles: boolean,
): Promise<string | null> {
  const { spec } = plan;
  const ofLookups = obstacleInLookups(spec);
  if (ofLookups !== null) return ofLookups;
  const fleeting = spec.sources.find((_, index) => !canRebuildFrom(plan, index));
  if (fleeting !== undefined)
    return `${fleeting.file} may no longer have all that was read from it`;
  for (const output of sinksOf(plan)) {
    const { sink } = output;
    const isRewritten = rewritesFiles && sink.connector === undefined && !spec.savepoint;
    if (!isRewritten && !isReplaceable(spec, sink) && (await hasWritten(fs, output)))
      return `results have already been written to ${isPipe(sink.file) ? 'stdout' : sink.file}`;
  }
  return null;
}

/** The results before a savepoint count too. */
export async function hasWritten(fs: Files, output: JobSink): Promise<boolean> {
  return output.spec.savepoint !== undefined || Boolean(await outputLength(fs, output));
}

/** `spec`, whose tables pass to it from the rebuilt job, and lose the rows that this has inserted. */
export function withReplacedRows(spec: JobSpec, { sinks }: RebuiltJob): JobSpec {
  const replacing = sinkSpecs(spec).map((sink) => {
    const { rows, owners } = sinks.find(({ file }) => file === sink.file) ?? {};
    return {
      ...sink,
      ...(rows !== undefined && { replacesRows: rows }),
      ...(owners && { previousOwners: owners }),
    };
  });
  return withSinks(spec, replacing);
}

/** The stored `spec` of a job, for another one that starts as if it had been submitted. */
export function withoutPredecessors({ replaces: _, ...spec }: JobSpec): JobSpec {
  return withSinks(
    spec,
    sinkSpecs(spec).map(({ previousOwners: __, previousWriters: ___, ...sink }) => sink),
  );
}

/** Gives the new job `id` its files (1). A client that has begun to store stdin for it has read that from the start. */
export async function inheritInput(
  fs: FileSystem,
  id: string,
  { plan, rebuilt }: { readonly plan: JobPlan; readonly rebuilt: RebuiltJob },
): Promise<void> {
  await store(fs, rebuiltFileName(id), [Buffer.from(`${JSON.stringify(rebuilt)}\n`)]);
  const requests = await readWiderTypes(fs, plan.id);
  const text = requests.map((line) => `${JSON.stringify(line)}\n`).join('');
  await store(fs, widerTypesFileName(id), [Buffer.from(text)]);
  const source = plan.spec.sources.findIndex(({ file }) => isPipe(file));
  if (source === -1 || (await lengthOf(fs, pipedInputFileName(id, source))) !== null) return;
  await fs.create(pipedInputFileName(id, source), id);
  await store(fs, pipedInputFileName(id, source), fs.read(pipedInputFileName(plan.id, source)));
  if ((await lengthOf(fs, pipedEndFileName(plan.id, source))) !== null)
    await fs.create(pipedEndFileName(id, source), id);
}

async function store(
  fs: FileSystem,
  name: string,
  pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<void> {
  const writer = await fs.openWriter(name, 'rebuild', 1, { create: true });
  let seq = 0;
  for await (const piece of pieces) await writer.append({ seq: ++seq, parts: [piece] });
}

/** Whether two written jobs differ at most in their `--types`, and in the name that is derived from the command. */
export function differInTypes(one: JobSpec, other: JobSpec): boolean {
  return specFingerprint(withoutTypes(one)) === specFingerprint(withoutTypes(other));
}

/** The `--types` of a job whose query has accepted its arguments, by column. */
export function declaredTypes({ stages }: JobSpec): Readonly<Record<string, string>> {
  const [options = '{}'] = stages.find(({ run }) => isQuery(run))?.args ?? [];
  return JSON.parse(options).types ?? {};
}

export function isNamedByCommand({ name, stages }: JobSpec): boolean {
  return stages.some(({ run }) => run === INLINE_QUERY) && /^sql-[0-9a-f]{10}$/.test(name);
}

function withoutTypes(spec: JobSpec): JobSpec {
  const stages = spec.stages.map((stage) => {
    if (!isQuery(stage.run)) return stage;
    const [options = '{}', ...rest] = stage.args;
    const name = stage.run === INLINE_QUERY ? 'sql' : stage.name;
    return { ...stage, name, args: [optionsWithoutTypes(options), ...rest] };
  });
  return { ...spec, stages, name: isNamedByCommand(spec) ? 'sql' : spec.name };
}

function optionsWithoutTypes(text: string): string {
  try {
    return JSON.stringify({ ...JSON.parse(text), types: undefined });
  } catch {
    return text; // the query reports such an argument when it starts
  }
}
