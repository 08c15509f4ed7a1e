/** What a command does about a job that has failed because a value did not fit a guessed type. */
import {
  awaitedTypes,
  isQueryJob,
  isUpsert,
  type JobPlan,
  type JobSpec,
  MIGRATION_ADVICE,
  readWiderTypes,
  sinksOf,
  type WiderTypes,
} from '../../job/index.ts';
import type { JobView } from '../../leader/index.ts';
import { declaredTypes, type Files, hasWritten, knownObstacle, namedSavepoint } from './rebuild.ts';

/** The types with which submitting a job again will rebuild it, unless its files have changed. */
export async function typesToRebuildWith(
  fs: Files,
  plan: JobPlan,
  { state, reason }: JobView,
): Promise<WiderTypes | null> {
  const wider = state === 'failed' ? await awaitedTypes(fs, plan, reason) : null;
  if (wider === null || wider.columns.length === 0) return null;
  const wanted = ({ step, table, columns }: WiderTypes) => JSON.stringify([step, table, columns]);
  const earlier = (await readWiderTypes(fs, plan.id)).filter(({ job }) => job !== plan.id);
  const tried = wider.step === undefined ? earlier.slice(-1) : earlier; // a migration may be undone and repeated
  if (tried.some((one) => wanted(one) === wanted(wider))) return null; // they have not helped
  return (await knownObstacle(fs, plan, false)) === null ? wider : null;
}

/**
 * If the job needs wider types, its reason also says why it is not rebuilt, and what else starting over takes.
 * @param found the obstacle that a submission has reported
 */
export async function withObstacle(
  fs: Files,
  plan: JobPlan,
  view: JobView,
  found: string | undefined,
): Promise<JobView> {
  const wider = view.state === 'failed' ? await awaitedTypes(fs, plan, view.reason) : null;
  if (wider === null || wider.columns.length === 0 || view.reason === null) return view;
  const obstacle = found ?? (await knownObstacle(fs, plan, false));
  const why = obstacle === null ? '' : `; the query cannot be rebuilt, because ${obstacle}`;
  const { rebuild, undo } = MIGRATION_ADVICE;
  const advice = `${adviceToDeclare(plan.spec, wider)}${undo}`;
  const reason = obstacle === null ? view.reason : view.reason.replace(rebuild, () => advice);
  const parts = [reason.replace(wider.problem, () => wider.problem + why)];
  if (view.reason.endsWith('--restart')) {
    if (plan.spec.savepoint !== undefined) parts.push('with --overwrite'); // its sinks are older than it
    if ((await namedSavepoint(fs, plan)) !== undefined) parts.push('without --from');
    const filled: string[] = [];
    for (const output of sinksOf(plan)) {
      if (output.sink.connector && !isUpsert(output.sink) && (await hasWritten(fs, output)))
        filled.push(output.sink.file);
    }
    const others = filled.length === 1 ? 'a new sink' : 'new sinks';
    if (filled.length > 0) parts.push(`with ${others} instead of ${filled.join(' and ')}`);
  }
  return { ...view, reason: parts.join(', ') };
}

/** A partitioned query cannot convert its state. */
function adviceToDeclare(spec: JobSpec, { declaration }: WiderTypes): string {
  if (declaration === undefined || spec.stages.some(({ part }) => part?.mode === 'keyed'))
    return '';
  const earlier = Object.entries(declaredTypes(spec))
    .filter(([column]) => !`,${declaration}`.includes(`,${column}=`))
    .map((entry) => entry.join('='));
  const all = [...earlier, declaration].join(',');
  const types = isQueryJob(spec) ? `--types '${all}'` : `${declaration} in types=`;
  return `to convert its state and continue, run the same command with ${types}; otherwise `;
}
