/** Accepts and submits a new version of a job. A refusal changes nothing but the new version's own files. */
import type { PackageManifest, SubmitRequest } from '../../api/index.ts';
import { boundSink, canRebuildFrom, startsWithSnapshot } from '../../connectors/index.ts';
import { type Fault, failpoint, fault } from '../../core/index.ts';
import {
  isPipe,
  type JobPlan,
  type JobSpec,
  namesTable,
  nextCode,
  ownsRows,
  sinkSpecs,
  sinksOf,
  specFingerprint,
  withPythonApi,
} from '../../job/index.ts';
import { isResting, type JobView } from '../../leader/index.ts';
import { type AcceptedJob, acceptJob } from '../accept/accept-job.ts';
import { confirmLeadership, unlessRefused } from '../accept/unless-refused.ts';
import { copyUploads, requireInputs } from '../accept/uploaded-inputs.ts';
import { withDataFormat } from '../package/client-versions.ts';
import { adoptPackage, copyPackage } from '../package/job-package.ts';
import { connectorHost, inheritDelivered } from '../resolve/external-systems.ts';
import { openJob } from '../resolve/resolve-job.ts';
import type { ResumeOptions } from '../resume/resume-job.ts';
import { prepareSinks } from '../runs/accept-sinks.ts';
import { withoutInheritedOverwrite } from '../runs/existing-tables.ts';
import { destinationTaken } from '../runs/known-jobs.ts';
import { inheritanceOf, inheritInput } from '../runs/rebuild.ts';
import { cannotReadAgain, obstacleInPlan, obstacleInSources } from '../update/obstacles.ts';

export interface VersionRequest {
  readonly id: string;
  /** As it is written. */
  readonly spec: JobSpec;
  readonly overwrite: boolean;
  /** It only widens the types of a job whose `--overwrite` has not taken effect yet. */
  readonly keepsOverwrite?: boolean;
  readonly manifest: PackageManifest | undefined;
  /** The job that has those files of `manifest` that are not stored under `id`. */
  readonly filesOf: string;
}

export interface NewVersion {
  readonly job: string;
  readonly revision: number;
  readonly notes: readonly string[];
}

/** @throws VERSION_REFUSED, CLUSTER_NOT_UPGRADED, and what accepting a job throws */
export async function startVersion(
  options: ResumeOptions,
  old: JobView,
  request: VersionRequest,
): Promise<NewVersion> {
  const { leader, fs, known, operators } = options;
  const { id } = request;
  const plan = known.planOf(old.job);
  if (plan.spec.names === 'hydfs') leader.requireFeature('job-versions', 'build a new version');
  const { resolved, destinations } = await unlessRefused(options, id, async () => {
    const accepted = await accept(options, plan, request);
    await confirmLeadership(options);
    const { state, draining } = known.record(old.job);
    const hasLeft = state !== old.state && state !== 'failed' && isResting(state);
    if (draining || hasLeft)
      throw fault('JOB_STATE_REFUSED', { job: old.name, state, wish: 'updated' });
    return accepted;
  });
  const job = { id, spec: withPythonApi(resolved.spec) };
  operators.startProcesses?.(job);
  await prepareSinks(fs, job, destinations);
  await inheritDelivered(fs, id, plan);
  failpoint('version.checked');
  await leader.submit(job.spec, { id, fingerprint: specFingerprint(request.spec) });
  failpoint('version.submitted');
  const notes = [...resolved.notes, ...notesOnVersion(plan, job)];
  return { job: id, revision: codeAfter(plan, id).revision, notes };
}

/** Checks a version without starting it. @throws what `startVersion` would, or else the user fault `otherwise` */
export function declineVersion(
  options: ResumeOptions,
  old: JobPlan,
  request: VersionRequest,
  otherwise: Fault,
): Promise<never> {
  return unlessRefused(options, request.id, async () => {
    await accept(options, old, request);
    throw otherwise;
  });
}

function codeAfter({ spec: { code } }: JobPlan, id: string): NonNullable<JobSpec['code']> {
  return nextCode(code && { ...code, dropped: undefined }, id);
}

/** Gives the new version its files, its environment, and what a rebuild needs to know. */
async function inherit(
  { fs, known, operators }: ResumeOptions,
  old: JobPlan,
  { id, manifest, filesOf }: VersionRequest,
): Promise<void> {
  const piped = old.spec.sources.find(({ file }) => isPipe(file));
  if (piped !== undefined) throw refused(cannotReadAgain(piped));
  const found = await inheritanceOf(fs, old);
  if ('obstacle' in found) throw refused(found.obstacle);
  // A discarded version may have taken a table just before, or have asked for wider types.
  const discarded = known.pending(old.id).map(({ job }) => known.planOf(job));
  const sinks = found.sinks.map(({ owners, ...sink }) => {
    const later = discarded.flatMap(({ id: job, spec }) => [
      ...(sinkSpecs(spec).find(({ file }) => file === sink.file)?.previousOwners ?? []),
      job,
    ]);
    return owners === undefined ? sink : { ...sink, owners: [...new Set([...owners, ...later])] };
  });
  const rebuilt = { ...found, sinks, writers: addingWriters(old) };
  await inheritInput(fs, id, { plan: discarded.at(-1) ?? old, rebuilt });
  const environment = operators.environmentOf?.(old.id);
  if (environment !== undefined) await operators.runIn?.(id, environment);
  if (manifest === undefined) return;
  await copyPackage(fs, id, { from: filesOf, manifest });
  await adoptPackage(fs, id, { from: id, manifest });
}

/** The sinks that may still add rows to a table, and that a change of its owner would not stop. */
function addingWriters(plan: JobPlan): string[] {
  const adding = sinksOf(plan).filter(({ sink }) => namesTable(sink.file) && !ownsRows(sink));
  return adding.flatMap((output) => boundSink(output)?.id ?? []);
}

async function accept(
  options: ResumeOptions,
  old: JobPlan,
  version: VersionRequest,
): Promise<AcceptedJob> {
  const { fs, leader, known } = options;
  const { id, spec: given, overwrite, keepsOverwrite, manifest } = version;
  await inherit(options, old, version);
  const [{ uploads }, code] = [old.spec, codeAfter(old, id)];
  const written = { ...given, ...(uploads && { uploads }), code, replaces: old.id };
  const opened = await openJob(id, await copyUploads(fs, written, id), options);
  const host = connectorHost(options, old.id);
  refuseIf(await obstacleInSources({ fs, host }, old, opened.spec));
  await requireInputs(fs, opened.spec, undefined);
  const [rival] = known.rivals(opened.spec);
  if (rival !== undefined) throw destinationTaken(rival);
  const job = { ...opened, spec: withDataFormat(opened.spec, leader.nodes(), undefined) };
  const request: SubmitRequest = { spec: given, overwrite, manifest, restart: true };
  const checkResolved = (spec: JobSpec): void => {
    const allowed = overwrite || keepsOverwrite ? spec : withoutInheritedOverwrite(spec, old.spec);
    refuseIf(obstacleInPlan({ id, spec: allowed }));
  };
  return acceptJob({ ...options, checkResolved }, { id, job, request });
}

function notesOnVersion(old: JobPlan, { id, spec }: Pick<JobPlan, 'id' | 'spec'>): string[] {
  const kept = sinkSpecs(spec).map(({ file }) => file);
  const removed = sinkSpecs(old.spec).filter(({ file }) => !kept.includes(file) && !isPipe(file));
  const tables = spec.sources.filter(
    (source, index) => startsWithSnapshot(source) && !canRebuildFrom({ id, spec }, index),
  );
  return [
    `a new version (${id.slice(0, 8)}) reads the input again, and replaces the results once it has caught up`,
    ...tables.map(
      ({ file }) =>
        `its steps get the current rows of ${file} as a snapshot, not the earlier changes`,
    ),
    ...removed.map(({ file }) => `${file} is no longer an output, and keeps its last results`),
  ];
}

function refuseIf(obstacle: string | null): void {
  if (obstacle !== null) throw refused(obstacle);
}

function refused(obstacle: string): Error {
  return fault('VERSION_REFUSED', { obstacle });
}
