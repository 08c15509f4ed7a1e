/** Continues a job that has failed for a guessed type, when its command is run again, possibly with other `--types`. */
import type { SubmitRequest, Submitted } from '../../api/index.ts';
import { startsWithSnapshot } from '../../connectors/index.ts';
import { fault, isFault, randomId } from '../../core/index.ts';
import { INLINE_QUERY, type JobSpec, type RebuiltJob } from '../../job/index.ts';
import { isResting, type JobView } from '../../leader/index.ts';
import { checkClient } from '../package/client-versions.ts';
import { isSameJob } from '../runs/known-jobs.ts';
import {
  declaredTypes,
  differInTypes,
  inheritInput,
  isNamedByCommand,
  needsWiderTypes,
  planRebuild,
} from '../runs/rebuild.ts';
import { readWritten } from '../update/written-job.ts';
import { checkSavepoint, type ResumeOptions, resumeJob } from './resume-job.ts';

type Options = Pick<ResumeOptions, 'fs' | 'known' | 'leader'>;

/** The stage of `rainstorm sql` is named after its command too. With other types, it keeps the name that its job has. */
export async function withStoredStageName({ fs, known }: Options, spec: JobSpec): Promise<JobSpec> {
  const before = spec.stages[0]?.run === INLINE_QUERY ? known.unfinished(spec) : null;
  const written = before && (await readWritten(fs, before));
  if (written === null || !differInTypes(written.spec, spec)) return spec;
  const stages = spec.stages.map((stage, i) => ({ ...stage, name: written.spec.stages[i].name }));
  return { ...spec, stages };
}

/** The job that needs wider types, and that `spec` continues. `rainstorm sql` gives it another name with other types. */
export async function narrowJob(options: Options, spec: JobSpec): Promise<JobView | null> {
  const { fs, known, leader } = options;
  const own = known.named(spec.name).at(0);
  const isOwnUnfinished = known.unfinished(spec) !== null;
  for (const view of own !== undefined && isOwnUnfinished ? [own] : leader.jobs()) {
    if (!(await needsWiderTypes(fs, view, (job) => known.planOf(job)))) continue;
    const written = await readWritten(fs, view);
    if (isSameJob(view, spec) || (written !== null && differInTypes(written.spec, spec)))
      return view;
  }
  return null;
}

/** The resting job for whose database tables `spec` declares more types, after a migration that it has not seen yet. */
async function migratedJob(
  { fs, known }: Options,
  { spec, overwrite }: SubmitRequest,
): Promise<JobView | null> {
  const view = known.unfinished(spec);
  if (view === null || overwrite || !isResting(view.state) || isSameJob(view, spec)) return null;
  const { queries, sources } = known.planOf(view.job).spec;
  if (!queries || !sources.some(startsWithSnapshot) || (await known.leftNothing(view))) return null;
  const written = await readWritten(fs, view);
  if (written === null || !differInTypes(written.spec, spec)) return null;
  const [before, now] = [written.spec, spec].map(declaredTypes);
  return Object.keys(before).every((column) => Object.hasOwn(now, column)) ? view : null;
}

/** A new job that takes the place of another as with `--restart`, although that may have another name. */
interface Replacement {
  readonly replaces: string;
  readonly request: SubmitRequest & { readonly id: string };
}

/**
 * Resumes the job that needs wider types, or prepares the one that replaces it. Null if `request` is an ordinary one.
 * @throws UPDATE_UNSUPPORTED, JOB_UNDER_OTHER_NAME
 */
export async function continueNarrowJob(
  options: ResumeOptions,
  request: SubmitRequest,
): Promise<Submitted | Replacement | null> {
  const { spec, restart } = request;
  if (!restart) refuseSecondName(options, spec);
  const view = (await narrowJob(options, spec)) ?? (await migratedJob(options, request));
  if (view === null || (restart && view.name === spec.name)) return null;
  const { id = randomId(options.random) } = request;
  if (restart) return { replaces: view.job, request: { ...request, id } };
  const next = await resumeNarrowJob(options, view, request);
  if ('kind' in next) return next;
  await inheritInput(options.fs, id, { plan: options.known.planOf(view.job), rebuilt: next });
  const { savepoint: _, ...restarted } = request;
  return { replaces: view.job, request: { ...restarted, id, restart: true } };
}

/** A job that was resumed with other types has kept its name, which the same command does not give it. @throws JOB_UNDER_OTHER_NAME */
function refuseSecondName({ known, leader }: Options, spec: JobSpec): void {
  if (!isNamedByCommand(spec) || known.unfinished(spec) !== null) return;
  for (const { name, state } of leader.jobs()) {
    if (state === 'finished') continue;
    const stages = spec.stages.map((stage) => ({ ...stage, name }));
    const renamed = { ...spec, name, stages };
    const view = isNamedByCommand(renamed) ? known.unfinished(renamed) : null;
    if (view !== null && isSameJob(view, renamed)) throw fault('JOB_UNDER_OTHER_NAME', { name });
  }
}

/**
 * Resumes the job with converted state, unless a new job is to rebuild it.
 * @throws UPDATE_UNSUPPORTED, JOB_UNDER_OTHER_NAME
 */
async function resumeNarrowJob(
  options: ResumeOptions,
  view: JobView,
  request: SubmitRequest,
): Promise<Submitted | RebuiltJob> {
  const { fs, known } = options;
  const plan = known.planOf(view.job);
  await checkSavepoint(fs, plan, request);
  const unasked = await planRebuild(fs, plan);
  if (!('obstacle' in unasked)) return unasked;
  const hasOtherTypes = !isSameJob(view, request.spec);
  const asked = hasOtherTypes ? await planRebuild(fs, plan, { rewritesFiles: true }) : unasked;
  if (view.name !== request.spec.name) {
    if ('obstacle' in asked) throw fault('JOB_UNDER_OTHER_NAME', { name: view.name });
    return asked;
  }
  checkClient(request.client, plan.spec);
  try {
    const resumed = await resumeJob(options, view, request, hasOtherTypes);
    if (resumed === null) return { sources: [], sinks: [] }; // it has no results to keep
    return resumed.kind === 'resumed' && !hasOtherTypes ? { ...resumed, ...unasked } : resumed;
  } catch (error) {
    if (!('obstacle' in asked) && isFault(error, 'UPDATE_UNSUPPORTED')) return asked;
    throw error;
  }
}
