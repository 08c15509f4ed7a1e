/**
 * Whether a table still has the rows that it had at a savepoint.
 *
 * 1. A table that another job has taken over is refused, before the restore discards any job.
 * 2. A changing query writes only the differences from its saved state, so it would not correct a later row. If its table
 *    may have such rows, the restored job is rebuilt.
 * 3. A job that cannot be rebuilt is refused if the table is known to have them. Otherwise it gets a warning, because the
 *    saved job may have written nothing more, or the table may come from a backup too.
 * 4. A new or empty table would get only the rows that change, so it is rebuilt too. If that is impossible, it is refused,
 *    unless it is the saved job's own table, which the query itself may have emptied. Another table with rows is taken
 *    for a copy, except with `--overwrite`.
 * 5. Later rows in a topic, or in a table that the job does not own, get only a warning. Released programs rely on the
 *    repeated input to correct them.
 */
import type { SubmitRequest } from '../../api/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  isUpsert,
  type JobPlan,
  type JobSink,
  type JobSpec,
  namesTable,
  ownsRows,
  type SinkSpec,
  sinkSpecs,
  sinksOf,
} from '../../job/index.ts';
import { readDelivery } from '../../worker/index.ts';
import { isFollowed } from '../results/open-results.ts';
import { findingsOf, maintainsRows } from '../runs/existing-tables.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { changingQueryOf } from '../runs/row-holders.ts';
import type { OldRows } from '../update/old-rows.ts';
import { type RebuildOptions, rebuildObstacle } from '../update/rebuild-obstacle.ts';
import type { SavepointHeader } from './savepoint-file.ts';

interface Options
  extends RebuildOptions,
    Pick<SubmitRequest, 'keepState' | 'overwrite' | 'dropState'> {
  readonly known: KnownJobs;
  readonly header: SavepointHeader;
  readonly saved: JobPlan;
}

/** How a sink may differ from the results at the savepoint. */
interface Difference {
  readonly change: string;
  /** What happens without a rebuild. */
  readonly outcome: string;
  /** Only if the restore is then refused. */
  readonly remedy?: string;
}

/** 1. @throws SAVEPOINT_MISMATCH */
export function refuseTakenTables(spec: JobSpec): void {
  for (const sink of sinkSpecs(spec)) {
    const { owner } = findingsOf(sink);
    if (owner === undefined || sink.ownedBy === undefined || owner.id === sink.ownedBy) continue;
    const problem = `the job ${owner.name} (${owner.id.slice(0, 8)}) has taken over ${sink.file}, so its rows no longer fit the savepoint; to return to earlier code, run or update that job with the code, without --from and --restart`;
    throw fault('SAVEPOINT_MISMATCH', { name: spec.name, problem });
  }
}

export function changingTables(plan: JobPlan): SinkSpec[] {
  return isFollowed(plan) ? sinkSpecs(plan.spec).filter(isChangingTable) : [];
}

function isChangingTable(sink: SinkSpec): boolean {
  return sink.ofQuery === true && namesTable(sink.file) && maintainsRows(sink);
}

/** 2 to 5. @throws SAVEPOINT_MISMATCH */
export async function judgeLaterRows(options: Options, plan: JobPlan): Promise<OldRows> {
  const { name } = plan.spec;
  const differences: Difference[] = [];
  for (const output of isFollowed(plan) ? sinksOf(plan) : []) {
    const { sink } = output;
    const isKept = sink.connector !== undefined && isUpsert(sink) && changingQueryOf(output);
    if (!isKept && !isChangingTable(sink)) continue;
    const missing = namesTable(sink.file) ? missingRows(options, output) : null;
    if (missing !== null) differences.push(missing);
    const has = findingsOf(sink).isNew ? null : await laterRows(options, sink);
    if (has === null) continue;
    differences.push({
      change: `${sink.file} ${has} changed since the savepoint`,
      outcome: 'rows that were written since may stay outdated',
      ...(has === 'has' && isChangingTable(sink) && { remedy: 'use a newer savepoint' }),
    });
  }
  if (differences.length === 0) return { kind: 'keep', warnings: [] };
  const obstacle = options.keepState ? '--keep-state is set' : await rebuildObstacle(options, plan);
  if (obstacle === null) {
    const [{ change }] = differences;
    return { kind: 'rebuild', need: fault('EDIT_NEEDS_REBUILD', { name, change }) };
  }
  const warnings = differences.map(({ change, outcome, remedy }) => {
    const cause = `${change}, and is not rebuilt, because ${obstacle}`;
    if (remedy === undefined || options.keepState) return `warning: ${cause}; ${outcome}`;
    const problem = `${cause}; ${remedy}, or pass --keep-state to accept that ${outcome}`;
    throw fault('SAVEPOINT_MISMATCH', { name, problem });
  });
  return { kind: 'keep', warnings };
}

/** 4. */
function missingRows(options: Options, output: JobSink): Difference | null {
  const { saved, overwrite } = options;
  const { file } = output.sink;
  const { isNew = false, hasRows = false } = findingsOf(output.sink);
  const isOther = isNew || sinkSpecs(saved.spec).every((sink) => sink.file !== file);
  if (hasRows && !(isOther && overwrite)) return null;
  const hadRows = hasWrittenRows(options, output);
  if (!isOther && !hadRows && saved.spec.savepoint === undefined) return null;
  const isPartial = isOther && hadRows && !hasRows;
  return {
    change: `${file} ${isPartial ? 'lacks' : 'may lack'} the rows from before the savepoint`,
    outcome: 'it gets only the rows that change',
    ...(isPartial && { remedy: 'copy the earlier table there' }),
  };
}

/** Whether the saved job is known to have written results that `output` continues. */
function hasWrittenRows({ header, saved, dropState = [] }: Options, output: JobSink): boolean {
  const query = changingQueryOf(output);
  if (query === undefined || dropState.includes(query.step)) return false;
  const earlier = sinksOf(saved).flatMap((before, i) => {
    const { step, digest } = changingQueryOf(before) ?? {};
    if (step !== query.step && digest !== query.digest) return [];
    const written = header.sinks[i];
    // Emptying a table counts as a result.
    const least = ownsRows(before.sink) && saved.spec.savepoint === undefined ? 1 : 0;
    const hasRows =
      written.kind === 'url'
        ? written.results > least
        : written.kind === 'file' && written.bytes > 0;
    return { file: before.sink.file, hasRows };
  });
  const same = earlier.find(({ file }) => file === output.sink.file);
  if (same !== undefined) return same.hasRows;
  const kept = sinkSpecs(output.spec).map(({ file }) => file);
  const removed = earlier.filter(({ file }) => !kept.includes(file));
  return (removed.length > 0 ? removed : earlier).some(({ hasRows }) => hasRows);
}

async function laterRows(
  { fs, known, header, saved }: Options,
  sink: SinkSpec,
): Promise<'has' | 'may have' | null> {
  const before = sinkSpecs(saved.spec).find(({ file }) => file === sink.file);
  if (before === undefined) return null;
  const generation = ({ spec }: JobPlan): number => spec.savepoint?.generation ?? 0;
  const continues = (job: JobPlan): boolean =>
    generation(job) > generation(saved) &&
    sinkSpecs(job.spec).some(({ ownedBy }) => ownedBy === sink.ownedBy);
  const writers = known.plans().filter((job) => job.id === saved.id || continues(job));
  for (const job of writers) if (await hasSentSince(fs, header, job, sink.file)) return 'has';
  const restores = (one: SinkSpec): number => findingsOf(one).owner?.restores ?? 0;
  const wasRestored = restores(sink) > restores(before) + (before.ownedBy === undefined ? 0 : 1);
  const isAccountedFor = header.isFinal || writers.some(({ id }) => id === saved.id);
  return wasRestored || !isAccountedFor ? 'may have' : null;
}

/** Whether `job` has sent results to `url` that the savepoint does not cover. */
export async function hasSentSince(
  fs: FileSystem,
  header: SavepointHeader,
  job: JobPlan,
  url: string,
): Promise<boolean> {
  for (const [i, output] of sinksOf(job).entries()) {
    if (output.sink.file !== url) continue;
    const saved = job.id === header.job ? header.sinks[i] : null;
    const { results, pending } = await readDelivery(fs, output);
    if (pending !== null || results > (saved?.kind === 'url' ? saved.results : 0)) return true;
  }
  return false;
}
