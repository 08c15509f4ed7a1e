/**
 * What a *rebuild* inherits. That is a new job which computes the results of an earlier one again, after an edit
 * or because a column needs a wider type. The last functions recognize a command that differs only in its types.
 *
 * 1. It inherits the requested types, and what was stored of stdin. Its logs begin with the same files, also if those have
 *    been rotated, and it ignores a savepoint.
 * 2. It takes over the tables of that job, and deletes the rows that the job has written.
 * 3. `--replace-rows` empties a table once. A rebuild after that deletes no rows that others have added since.
 */
import { destinationFileName } from '../../connectors/index.ts';
import { isFault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  ALL_ROWS,
  INLINE_QUERY,
  inheritedOutliersFileName,
  isNewTable,
  isPipe,
  isQuery,
  isReplaceable,
  isTable,
  isUpsert,
  type JobPlan,
  type JobSink,
  type JobSpec,
  outliersToInherit,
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
import { outputLength } from '../../output-files/index.ts';
import { readDelivery } from '../../worker/index.ts';
import { consumedInput, isRereading } from './consumed-input.ts';
import { findingsOf } from './row-holders.ts';

const NEWLINE = 10;
/** A running job may trim a source log while it is being read. That is rare, so a few attempts suffice. */
const READ_ATTEMPTS = 5;
const NO_INPUT = { sources: [], gone: [] };

export type Files = Pick<FileSystem, 'stat' | 'read'>;

/**
 * Collects what a rebuild of `plan` inherits, and the files that have lost part of its input (`gone`).
 * @param checksFiles false for a bounded job that may as well read its files as they are now
 */
export async function inheritanceOf(
  fs: FileSystem,
  plan: JobPlan,
  checksFiles: boolean,
): Promise<{ readonly rebuilt: RebuiltJob; readonly gone: readonly string[] }> {
  for (let attempt = 1; ; attempt++) {
    try {
      const { sources, gone } = checksFiles ? await consumedInput(fs, plan) : NO_INPUT;
      const savepoint = await namedSavepoint(fs, plan);
      const behind = (await isRereading(fs, plan)) && { wasCatchingUp: true as const };
      const sinks = await replacedSinks(fs, plan);
      return { rebuilt: { savepoint, ...behind, sources, sinks }, gone };
    } catch (error) {
      if (!isFault(error, 'FILE_TRIMMED') || attempt === READ_ATTEMPTS) throw error;
    }
  }
}

/** The sinks that a rebuild takes over, with the number of `rows` to delete and the possible `owners` (2). */
async function replacedSinks(fs: FileSystem, plan: JobPlan): Promise<RebuiltJob['sinks']> {
  const sinks: RebuiltJob['sinks'][number][] = [];
  for (const output of sinksOf(plan)) {
    const { file, connector, previousOwners } = output.sink;
    const isOwned = isTable(output.sink) && (ownsRows(output.sink) || previousOwners !== undefined);
    const owned = isOwned && { owners: await ownersOf(fs, output) };
    const earlier = await rowsToDelete(fs, output);
    if (earlier === ALL_ROWS) sinks.push({ file, rows: ALL_ROWS, ...owned });
    else if (connector !== undefined && isUpsert(output.sink)) sinks.push({ file, ...owned });
    else if (isNewTable(output.sink) && isReplaceable(plan.spec, output.sink))
      sinks.push({ file, rows: Math.max(earlier, await deliveredRows(fs, output)), ...owned });
    else if (owned) sinks.push({ file, ...owned });
  }
  return sinks;
}

/** For each sink, whether the job itself has written results. */
export function writtenSinks(fs: Files, plan: JobPlan): Promise<boolean[]> {
  return Promise.all(sinksOf(plan).map(async (output) => Boolean(await outputLength(fs, output))));
}

/** How many earlier rows the job may still delete: none after its first transaction (3). */
async function rowsToDelete(fs: FileSystem, output: JobSink): Promise<number> {
  const { replacesRows = 0 } = output.sink;
  return replacesRows > 0 && (await readDelivery(fs, output)).delivered === 0 ? replacesRows : 0;
}

/** Whether the job may replace all rows, and has emptied none of its tables yet (3). */
export async function hasUnusedOverwrite(fs: FileSystem, plan: JobPlan): Promise<boolean> {
  const tables = sinksOf(plan).filter(({ sink }) => sink.replacesRows === ALL_ROWS);
  const rows = await Promise.all(tables.map((output) => rowsToDelete(fs, output)));
  return rows.length > 0 && !rows.includes(0);
}

/** The jobs that may own the table. Until this job's first transaction, that includes its predecessors. */
async function ownersOf(fs: FileSystem, output: JobSink): Promise<string[]> {
  const { ownedBy = output.id, previousOwners, connector } = output.sink;
  if ((await readDelivery(fs, output)).delivered > 0) return [ownedBy];
  // A plug-in takes a table with its first batch, not when it connects.
  const found = connector?.plugin === undefined ? undefined : findingsOf(output.sink).owner;
  return [...(previousOwners ?? (found === undefined ? [] : [found.id])), ownedBy];
}

/** How many rows the job may have written, including a batch whose delivery is unconfirmed. */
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

/** Removes the references to earlier jobs from a stored spec, so that a new job can start from it. */
export function withoutPredecessors({ replaces: _, ...spec }: JobSpec): JobSpec {
  return withSinks(
    spec,
    sinkSpecs(spec).map(({ previousOwners: __, previousWriters: ___, ...sink }) => sink),
  );
}

/** Stores the inheritance, the requested types and stdin among the files of the new job `id` (1). */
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
  // If the client has already begun to store stdin for the new job, it has read it from the start.
  if (source === -1 || (await lengthOf(fs, pipedInputFileName(id, source))) !== null) return;
  await fs.create(pipedInputFileName(id, source), id);
  await store(fs, pipedInputFileName(id, source), fs.read(pipedInputFileName(plan.id, source)));
  if ((await lengthOf(fs, pipedEndFileName(plan.id, source))) !== null)
    await fs.create(pipedEndFileName(id, source), id);
}

/** Lets the new job `id` repeat the decisions of the job `earlier` about wrong clocks. */
export async function inheritOutliers(fs: FileSystem, id: string, earlier: string): Promise<void> {
  const lines = (await outliersToInherit(fs, earlier)).map((run) => `${JSON.stringify(run)}\n`);
  if (lines.length > 0)
    await store(fs, inheritedOutliersFileName(id), [Buffer.from(lines.join(''))]);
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
export function differInTypes(spec: JobSpec, other: JobSpec): boolean {
  return specFingerprint(withoutTypes(spec)) === specFingerprint(withoutTypes(other));
}

/** The `--types` of a job whose query has accepted its arguments, by column. */
export function declaredTypes({ stages }: JobSpec): Readonly<Record<string, string>> {
  const [options = '{}'] = stages.find(({ run }) => isQuery(run))?.args ?? [];
  return JSON.parse(options).types ?? {};
}

/** Whether this is a `rainstorm sql` job whose name was generated from a digest of its command line. */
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

/** Whether the sink has results of the job. A restored job counts those from before its savepoint. */
export async function hasWritten(fs: Files, output: JobSink): Promise<boolean> {
  return output.spec.savepoint !== undefined || Boolean(await outputLength(fs, output));
}
