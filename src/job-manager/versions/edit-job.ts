/**
 * Gives a job its edited scripts, for `update` and for a `run` that resumes it.
 *
 * 1. The job is updated in place if its state fits. Otherwise a followed job with queries gets a new version.
 * 2. A request with the scripts of the version that is being built continues that version. Any other discards it.
 * 3. A discarded version may have taken a table. Then even scripts that fit get a new version, which takes it back.
 * 4. So does any edit after a version has switched only some of its tables, and `update --rebuild`.
 */
import type {
  PackageManifest,
  SubmitRequest,
  Submitted,
  Updated,
  UpdateRequest,
} from '../../api/index.ts';
import { isLive } from '../../control/index.ts';
import { type Fault, fault, isFault, randomId } from '../../core/index.ts';
import { type JobPlan, type JobSpec, withSettings } from '../../job/index.ts';
import { discarded, isResting, type JobView, wasReplaced } from '../../leader/index.ts';
import { removePackage } from '../package/job-package.ts';
import { isFollowed } from '../results/open-results.ts';
import { type ResumeOptions, resumeJob } from '../resume/resume-job.ts';
import { isSameJob } from '../runs/known-jobs.ts';
import { currentVersion, editedScripts, recordScripts } from '../runs/script-versions.ts';
import { obstacle as savepointObstacle } from '../savepoints/saved-frames.ts';
import { updateCode } from '../update/code-update.ts';
import { refusalOf } from '../update/old-rows.ts';
import { readWritten } from '../update/written-job.ts';
import { declineVersion } from './new-version.ts';
import { isHalfSwitched, switchProgress } from './switch-progress.ts';
import type { VersionKeeper } from './version-keeper.ts';

export const SUPERSEDED = discarded('the job was edited again');
const RUN_AGAIN = ' run its command again to build a new version,';
const NO_VERSION = 'a new version cannot be built, as';

/** The last is what a query gets that names a column which its table did not have when the job started. */
const MISFITS = ['UPDATE_UNSUPPORTED', 'SOURCE_SETTING_CHANGED', 'GRAPH_UNSUPPORTED'] as const;

/** @throws what `updateCode` and `startVersion` throw */
export async function updateOrReplace(
  options: ResumeOptions,
  keeper: VersionKeeper,
  request: UpdateRequest,
): Promise<Updated> {
  const { control, leader, fs, known } = options;
  const { id, manifest, overwrite = false } = request;
  await keeper.settle();
  const accepted = (job: string): Updated => {
    return { job, revision: known.planOf(job).spec.code?.revision ?? 1, notes: [] };
  };
  if (control.state.jobs.has(id)) return accepted(id); // a repeated request
  const named = known.find(request.job);
  const view = named.isPending || wasReplaced(named) ? known.find(named.name) : named;
  const written = request.spec ?? (await readWritten(fs, view))?.spec;
  const spec = written && withSettings(written, request.settings ?? null);
  const mayContinue = !request.dropState?.length && !request.keepState;
  const same = spec && mayContinue && (await building(options, view, spec, manifest));
  if (same) {
    await removePackage(fs, id);
    if (!isResting(view.state)) await leader.resume(same.job);
    return accepted(same.job);
  }
  const wasAtWork = [view, ...known.pending(view.job)].some(({ state }) => !isResting(state));
  const inPlace = async (): Promise<Updated> => {
    const { spec: stored } = known.planOf(view.job);
    const judged = await currentVersion(fs, view.job, { spec: stored, manifest });
    const edited = await editedScripts(fs, view.job, { spec: stored, manifest, judged });
    const change = { ...request, edited, judged, mayDefer: !wasAtWork };
    const { isDeferred, ...updated } = await updateCode(options, known.record(view.job), change);
    if (!isDeferred)
      await recordScripts(fs, view.job, { spec: known.planOf(view.job).spec, manifest, judged });
    if (wasAtWork && isResting(view.state)) await leader.resume(view.job);
    return updated;
  };
  const version = spec && { id, spec, overwrite, manifest, filesOf: view.job };
  const replace = version && wasAtWork ? () => keeper.start(view, version) : null;
  const decline =
    version &&
    ((advice: Fault) => declineVersion(options, known.planOf(view.job), version, advice));
  const work = request.rebuild
    ? rebuilding(known.planOf(view.job), replace)
    : () => edit(options, view, { inPlace, replace, decline }, request.keepState);
  return keeper.discardFor(view.job, SUPERSEDED, work);
}

/** 4. @throws VERSION_REFUSED, USAGE */
function rebuilding<T>(plan: JobPlan, replace: (() => Promise<T>) | null): () => Promise<T> {
  const { name, queries } = plan.spec;
  if (queries === undefined || !isFollowed(plan))
    throw fault('VERSION_REFUSED', { obstacle: `${name} has no query that follows a source` });
  if (replace !== null) return replace;
  throw fault('USAGE', {
    problem: `--rebuild needs a running job; resume ${name} first, or run it with --restart`,
  });
}

/** Resumes the version of a resting job that `request` is the command of, if there is one (2). */
export async function resumeVersion(
  options: ResumeOptions,
  old: JobView,
  request: SubmitRequest,
): Promise<Submitted | null> {
  if (!isResting(old.state) || request.keepState) return null;
  const version = await building(options, old, request.spec, request.manifest);
  return version && resumeJob(options, version, request);
}

/** As `resumeJob`, unless the job gets a new version. */
export async function resumeOrReplace(
  options: ResumeOptions,
  keeper: VersionKeeper,
  view: JobView,
  request: SubmitRequest,
): Promise<Submitted | null> {
  const { fs, known, random } = options;
  const resume = () => resumeJob(options, view, request);
  if (!isResting(view.state)) return resume();
  const { id = randomId(random), spec, overwrite, manifest } = request;
  const replace = async (): Promise<Submitted> => {
    const version = { id, spec, overwrite, manifest, filesOf: view.job };
    const { job, notes } = await keeper.start(view, version);
    return { kind: 'new', job, notes };
  };
  const edited = await editedScripts(fs, view.job, { spec: known.planOf(view.job).spec, manifest });
  return keeper.discardFor(view.job, SUPERSEDED, async () => {
    const mayNeedVersion = edited.length > 0 || (await mayHaveLostTable(options, view));
    return mayNeedVersion
      ? edit(options, view, { inPlace: resume, replace }, request.keepState)
      : resume();
  });
}

/** The live version of `old`, if it has these settings and scripts. */
async function building(
  { fs, known }: ResumeOptions,
  old: JobView,
  written: JobSpec,
  manifest: PackageManifest | undefined,
): Promise<JobView | null> {
  const version = known.pending(old.job).find(({ state }) => isLive(state));
  if (version === undefined || version.state === 'cancelling' || !isSameJob(version, written))
    return null;
  const { spec } = known.planOf(version.job);
  return (await editedScripts(fs, version.job, { spec, manifest })).length === 0 ? version : null;
}

interface Routes<T> {
  readonly inPlace: () => Promise<T>;
  /** Null if no version can start now. */
  readonly replace: (() => Promise<T>) | null;
  /** Without `replace`: throws why a version would be refused later too, or else `advice`. */
  readonly decline?: ((advice: Fault) => Promise<never>) | undefined;
}

/** 1. */
async function edit<T>(
  options: ResumeOptions,
  view: JobView,
  { inPlace, replace, decline = (advice) => Promise.reject(advice) }: Routes<T>,
  keepState = false,
): Promise<T> {
  const plan = options.known.planOf(view.job);
  if (replace !== null && (await mayHaveLostTable(options, view))) return replace(); // (3)
  if (await isHalfSwitched(options.fs, plan)) {
    if (replace !== null) return replace(); // (4)
    const change = 'its last version has switched only some of its tables';
    throw fault('UPDATE_UNSUPPORTED', { name: view.name, change, orMove: RUN_AGAIN });
  }
  try {
    return await inPlace();
  } catch (error) {
    if (isFault(error, 'EDIT_NEEDS_REBUILD') && replace !== null && isFollowed(plan))
      return replace().catch(refusalOf(error));
    if (!isFault(error) || !MISFITS.some((code) => code === error.code)) throw error;
    if (keepState || plan.spec.queries === undefined || !isFollowed(plan))
      throw withAdvice(error, plan);
    const next = replace?.() ?? decline(withAdvice(error, plan, { isResting: true }));
    return next.catch((refusal: unknown) => {
      throw isFault(refusal, 'VERSION_REFUSED') ? withAdvice(error, plan, { refusal }) : refusal;
    });
  }
}

async function mayHaveLostTable({ fs, known }: ResumeOptions, old: JobView): Promise<boolean> {
  for (const { job } of known.pending(old.job)) {
    const progress = await switchProgress(fs, known.planOf(job));
    if (progress !== 'none') return true;
  }
  return false;
}

/** `misfit`, with why there is no new version, and with only the remedies that the job has. */
function withAdvice(
  misfit: Fault,
  plan: JobPlan,
  { refusal, isResting = false }: { refusal?: Fault; isResting?: boolean } = {},
): Fault {
  if (misfit.code === 'GRAPH_UNSUPPORTED') return misfit;
  if (misfit.code === 'SOURCE_SETTING_CHANGED' && refusal === undefined) return misfit;
  const { setting, before, now } = misfit.parameters;
  const { change = `${setting} were ${before} and are now ${now}`, orMove = '' } =
    misfit.parameters;
  const isPossible = savepointObstacle(plan, null, true) === null;
  return fault('UPDATE_UNSUPPORTED', {
    name: plan.spec.name,
    change:
      refusal === undefined
        ? change
        : `${change}, and ${NO_VERSION} ${refusal.parameters.obstacle}`,
    orMove: isResting ? RUN_AGAIN : isPossible ? orMove : '',
  });
}
