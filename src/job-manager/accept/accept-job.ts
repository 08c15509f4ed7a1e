/** Checks a new job against its files and its earlier runs, and decides what is stored. It changes only the job's own files. */

import type { SubmitRequest } from '../../api/index.ts';
import {
  makePipedFiles,
  refuseSharedTargets,
  resolveInputLists,
  type SeenFile,
  SeenFiles,
  storeSeen,
} from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import {
  isPipe,
  type JobSpec,
  type RebuiltJob,
  readRebuilt,
  readsNewFiles,
} from '../../job/index.ts';
import { checkClient } from '../package/client-versions.ts';
import { checkSpec } from '../resolve/check-spec.ts';
import { checkSources } from '../resolve/checks.ts';
import { deliveredUrls, refuseRedelivery } from '../resolve/external-systems.ts';
import type { ResolvedJob } from '../resolve/passes.ts';
import { type OpenedJob, type ResolveJobOptions, resolveJob } from '../resolve/resolve-job.ts';
import { refuseOccupiedMirrors } from '../resolve/resolve-mirror.ts';
import { type AcceptedSinks, acceptSinks, fitSinks } from '../runs/accept-sinks.ts';
import { withFirstFiles } from '../runs/consumed-input.ts';
import { warningsOfNewFiles } from '../runs/earlier-run.ts';
import {
  refuseMixedRows,
  refuseRetypedKeys,
  warningsOfAddedRows,
  warningsOfViews,
  withFittedTables,
  withHeldQueries,
  withOverwrittenTables,
  withSwitchedSinks,
} from '../runs/existing-tables.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { withReplacedRows } from '../runs/rebuild.ts';
import { storeScripts } from '../runs/script-versions.ts';
import { refuseTakingBack } from '../runs/taken-tables.ts';
import { Restore } from '../savepoints/restore.ts';
import { isQueried } from '../streams/limit-tasks.ts';
import { refusePartialTables } from '../streams/lookup-tables.ts';
import { storedFacts } from '../streams/plan-streams.ts';
import { withCompleteFiles } from '../streams/query-sources.ts';
import { describedVersion } from '../update/loaded-code.ts';
import { storeWritten, writtenOf } from '../update/written-job.ts';
import { seenBy } from './seen-by.ts';

export interface AcceptedJob {
  readonly resolved: ResolvedJob;
  readonly destinations: AcceptedSinks;
}

export interface AcceptJobOptions extends ResolveJobOptions {
  readonly known: KnownJobs;
  readonly specBytesMax?: number;
  /** May refuse a new job before its sinks are compared with earlier results. */
  readonly checkResolved?: (spec: JobSpec) => void;
}

interface Submission {
  readonly id: string;
  readonly request: SubmitRequest;
  readonly job: OpenedJob;
}

/** @throws SOURCE_MISSING, DESTINATION_IS_SOURCE, DESTINATION_EXISTS, STDIN_IN_CLUSTER, ... */
export async function acceptJob(
  options: AcceptJobOptions,
  { id, request, job }: Submission,
): Promise<AcceptedJob> {
  const { fs } = options;
  const { spec } = job;
  if (spec.names === 'hydfs' && spec.sources.some(({ file }) => isPipe(file))) {
    throw fault('STDIN_IN_CLUSTER', {
      create: 'rainstorm fs create NAME',
      append: 'rainstorm fs append NAME',
    });
  }
  if (spec.sources !== request.spec.sources) await checkSources(spec, fs);
  const written = writtenOf(job); // it may throw, so it precedes the steps that must be awaited
  const scripts = describedVersion(job, options.clock).then((judged) =>
    storeScripts(fs, id, { ...request, spec, judged }),
  );
  const accepting =
    request.savepoint === undefined
      ? acceptNew(options, { id, request, job })
      : scripts.then(() => acceptRestored(options, { id, request, job })); // it compares them
  const steps = [accepting, scripts, storeWritten(fs, id, written)] as const;
  await Promise.allSettled(steps); // the files of a refused job are removed, so none may be written later
  const [accepted] = await Promise.all(steps);
  return accepted;
}

async function acceptNew(
  options: AcceptJobOptions,
  { id, request, job: opened }: Submission,
): Promise<AcceptedJob> {
  const { fs, known } = options;
  const job = await withCompleteFiles(opened, fs);
  const rebuilt = await readRebuilt(fs, id);
  const spec =
    rebuilt === null ? job.spec : await withFirstFiles(fs, { id, spec: job.spec }, rebuilt);
  const replaced = rebuilt?.sinks.map(({ file }) => file) ?? [];
  const owned = [...(await deliveredUrls(fs, known.newest(spec.name))), ...replaced];
  const delivered = owned.filter((url) => !replaced.includes(url));
  // Only its plan says whether a query replaces its earlier results.
  if (!isQueried(job)) refuseRedelivery(spec, delivered);
  const accepted = await acceptSinks(fs, known, { id, spec }, request);
  await makePipedFiles(fs, id, spec);
  const seen = await seenBefore(options, request);
  if (seen !== null) await storeSeen(fs, id, seen);
  const listed = await resolveInputLists(fs, id, spec, seen && new SeenFiles(seen));
  if (seen !== null) await refusePartialTables({ id, spec: listed.spec }, job.streams, fs);
  const stdinBytes = request.client?.stdinBytes;
  const resolved = await resolveJob(id, { ...job, stdinBytes }, listed.spec.sources, options);
  checkClient(request.client, resolved.spec);
  const replacing = withReplacingSinks(resolved.spec, rebuilt, request);
  refuseSharedTargets({ id, spec: replacing });
  options.checkResolved?.(replacing);
  if (isQueried(job)) refuseRedelivery(replacing, delivered);
  if (rebuilt === null) await refuseMixedRows(fs, known, replacing);
  else refuseRetypedKeys(replacing, known.newest(spec.name)?.spec ?? replacing);
  if (!request.overwrite) {
    refuseOccupiedMirrors(resolved.spec, owned, (url) => known.writerOf(url));
    refuseTakingBack(replacing, known);
  }
  const held = withHeldQueries(withFittedTables(replacing));
  const fitted = await fitSinks(fs, { id, spec: held }, accepted);
  checkSpec(fitted.spec, options.specBytesMax);
  const notes = [
    ...warningsOfNewFiles(job),
    ...warningsOfAddedRows(held),
    ...warningsOfViews(held),
    ...listed.notes,
    ...resolved.notes,
  ];
  return { resolved: { spec: fitted.spec, notes }, destinations: fitted.destinations };
}

function withReplacingSinks(
  spec: JobSpec,
  rebuilt: RebuiltJob | null,
  { overwrite }: SubmitRequest,
): JobSpec {
  if (rebuilt === null) return overwrite ? withOverwrittenTables(spec) : spec;
  const replacing = withReplacedRows(spec, rebuilt);
  if (spec.replaces === undefined) return replacing;
  return withSwitchedSinks(overwrite ? withOverwrittenTables(replacing) : replacing, rebuilt);
}

/** @throws SAVEPOINT_UNREADABLE, SAVEPOINT_MISMATCH, SAVEPOINT_SOURCE_DIFFERS, ... */
async function acceptRestored(
  options: AcceptJobOptions,
  { id, request, job }: Submission,
): Promise<AcceptedJob> {
  const { fs } = options;
  const restore = await Restore.open(options, { id, spec: job.spec });
  try {
    const accepted = await restore.acceptSinks(request.overwrite);
    const continued = { ...job, spec: await restore.storeSourceFiles() };
    const { spec: read } = await withCompleteFiles(continued, fs, restore.saved.spec);
    const listed = await resolveInputLists(fs, id, read, null);
    const resolved = await resolveJob(
      id,
      { ...job, inherited: { ...storedFacts(restore.saved.spec), replicated: [] } },
      listed.spec.sources,
      options,
    );
    const { spec, destinations } = await fitSinks(
      fs,
      { id, spec: withFittedTables(restore.adapt(resolved.spec)) },
      accepted,
    );
    refuseSharedTargets({ id, spec });
    checkSpec(spec, options.specBytesMax);
    const notes = [...resolved.notes, ...(await restore.seed(spec, request))];
    return { resolved: { spec, notes }, destinations };
  } finally {
    await restore.close();
  }
}

/** What earlier runs have read, when this one is to read only other inputs; null: it reads all. */
async function seenBefore(
  { fs, known }: AcceptJobOptions,
  { spec, overwrite }: SubmitRequest,
): Promise<readonly SeenFile[] | null> {
  if (!readsNewFiles(spec)) return null;
  const newest = known.named(spec.name).at(0);
  if (newest === undefined || overwrite) return [];
  const plan = known.planOf(newest.job);
  const isWhole = await known.isComplete(newest, plan); // otherwise its work is given up
  return seenBy(fs, plan, isWhole ? newest.state : null);
}
