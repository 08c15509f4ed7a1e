/**
 * Decides what a new job does to each output file that already exists: replace it, append to it, or
 * refuse.
 *
 * That depends on the sink's `again` option, on `--overwrite`, and on whether an earlier run of the same
 * name has written the file. `acceptSinks` and `fitSinks` only decide; `prepareSinks` then changes the
 * files.
 */

import type { SubmitRequest } from '../../api/index.ts';
import { readEarlier } from '../../connectors/index.ts';
import { type Fault, fault, isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  type JobPlan,
  type JobSpec,
  matchesKeysByValue,
  readRebuilt,
  type SinkSpec,
  sinkSpecs,
  sinksOf,
  withSinks,
} from '../../job/index.ts';
import { endedAtSavepoint } from '../../leader/index.ts';
import { hasOnlyRowsOf } from '../results/hydfs-file.ts';
import { isAsLeft, readLeft } from '../results/left-results.ts';
import {
  type AcceptedDestination,
  acceptDestination,
  prepareDestination,
  sinkWithFileOf,
} from './accept-destination.ts';
import { fitToEarlierCsv } from './append-to-csv.ts';
import type { KnownJobs } from './known-jobs.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

type SinkPermissions = Pick<SubmitRequest, 'spec' | 'overwrite' | 'restart' | 'ownOnly'>;

/** In the order of `sinksOf`. */
export type AcceptedSinks = readonly AcceptedDestination[];

/** Changes nothing. A refused sink gets a destination too, so that the job's other checks can run. */
export async function acceptSinks(
  fs: FileSystem,
  known: KnownJobs,
  { id, spec }: Job,
  { spec: written, overwrite, restart, ownOnly = false }: SinkPermissions,
): Promise<{ readonly destinations: AcceptedSinks; readonly refusals: readonly Fault[] }> {
  const newest = known.named(spec.name).at(0);
  const before = newest === undefined ? null : known.planOf(newest.job);
  const leftByEarlierRuns = before === null ? null : await readLeft(fs, before.id);
  const isComplete =
    newest !== undefined && before !== null && (await known.isComplete(newest, before));
  const finished = isComplete ? before : null;
  const isCancelled = newest?.state === 'cancelled' && !endedAtSavepoint(newest);
  const isRebuild = before?.spec.savepoint !== undefined && (await readRebuilt(fs, id)) !== null;
  const destinations: AcceptedDestination[] = [];
  const refusals: Fault[] = [];
  for (const output of sinksOf({ id, spec })) {
    // Like `--to`, a sink that a Python file declares replaces only what earlier runs have written.
    const isDeclared = sinkSpecs(written).every(({ file }) => file !== output.sink.file);
    const replacesOnlyOwn = ownOnly || isDeclared;
    const left = replacesOnlyOwn ? (leftByEarlierRuns ?? []) : leftByEarlierRuns;
    const isForeign = replacesOnlyOwn && !(await isAsLeft(fs, output, left ?? []));
    // A restored job that is rebuilt before it has written anything passes on its right to replace the file.
    const rebuilt = isRebuild ? sinkWithFileOf(before, output) : null;
    const mayReplace = rebuilt !== null && (await readEarlier(fs, rebuilt)).kind === 'replace';
    let { again } = output.sink;
    if (overwrite || mayReplace) again = 'replace';
    else if (isForeign) again = 'fail';

    // The partial results of an incomplete run are discarded if the user permits that. Those of a cancelled
    // run need no permission, as long as the file has nothing else.
    let discardsPrevious = !isComplete && (restart || again !== 'fail');
    const cancelledSink = isCancelled ? sinkWithFileOf(before, output) : null;
    if (!discardsPrevious && cancelledSink !== null)
      discardsPrevious = await hasOnlyRowsOf(fs, cancelledSink);
    const dropped = discardsPrevious ? before : await known.failedRunWithoutResults(output);
    try {
      destinations.push(await acceptDestination({ fs, output, again, dropped, finished, left }));
    } catch (error) {
      if (!isFault(error) || error.domain !== 'user') throw error;
      destinations.push({ earlier: { kind: 'replace' }, table: null, remove: null, left });
      refusals.push(replacesOnlyOwn ? withoutAgain(error) : error);
    }
  }
  return { destinations, refusals };
}

/** DESTINATION_EXISTS recommends the key `again`, which only a job file has. Other jobs get another message. */
function withoutAgain(error: Fault): Fault {
  if (error.code !== 'DESTINATION_EXISTS') return error;
  return fault(
    'DESTINATION_OCCUPIED',
    { destination: String(error.parameters.destination) },
    error,
  );
}

/** Fits each sink to the CSV file that it appends to. @throws DESTINATION_COLUMNS, DESTINATION_UNKNOWN */
export async function fitSinks(
  fs: FileSystem,
  job: Job,
  accepted: AcceptedSinks,
): Promise<{ readonly spec: JobSpec; readonly destinations: AcceptedSinks }> {
  const sinks: SinkSpec[] = [];
  const destinations: AcceptedDestination[] = [];
  for (const [i, output] of sinksOf(job).entries()) {
    const { sink, destination } = await fitToEarlierCsv(fs, output, accepted[i]);
    const hasTextKeys = destination.tableSink?.hasTextKeys && matchesKeysByValue(output);
    sinks.push(hasTextKeys ? { ...sink, hasTextKeys } : sink);
    destinations.push(destination);
  }
  return { spec: withSinks(job.spec, sinks), destinations };
}

/** Carries out what was decided, just before `job` is submitted. */
export async function prepareSinks(
  fs: FileSystem,
  job: Job,
  accepted: AcceptedSinks,
): Promise<void> {
  for (const [i, output] of sinksOf(job).entries())
    await prepareDestination(fs, output, accepted[i]);
}
