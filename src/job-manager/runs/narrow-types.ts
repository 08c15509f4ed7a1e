/** What a command does about a job that has failed because a value did not fit a guessed type. */
import {
  isQueryJob,
  isUpsert,
  type JobPlan,
  type JobSpec,
  readWiderTypes,
  sinksOf,
  type WiderTypes,
} from '../../job/index.ts';
import type { JobView } from '../../leader/index.ts';
import { awaitedTypes } from './awaited-types.ts';
import { listed, obstaclesToNewRun } from './obstacles.ts';
import { declaredTypes, type Files, hasWritten, namedSavepoint, writtenSinks } from './rebuild.ts';

const UNDO_MIGRATION =
  'undo the migration and run the same command again, or start over with --restart';

/** The types with which submitting a job again will rebuild it, unless its files have changed. */
export async function typesToRebuildWith(
  fs: Files,
  plan: JobPlan,
  view: JobView,
): Promise<WiderTypes | null> {
  const wider = await awaitedTypes(fs, plan, view);
  if (wider === null || wider.columns.length === 0) return null;
  const wanted = ({ step, table, columns }: WiderTypes) => JSON.stringify([step, table, columns]);
  const earlier = (await readWiderTypes(fs, plan.id)).filter(({ job }) => job !== plan.id);
  const tried = wider.step === undefined ? earlier.slice(-1) : earlier; // a migration may be undone and repeated
  if (tried.some((one) => wanted(one) === wanted(wider))) return null; // they have not helped
  return (await knownObstacle(fs, plan)) === null ? wider : null;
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
  const wider = await awaitedTypes(fs, plan, view);
  if (wider === null || wider.columns.length === 0 || view.reason === null) return view;
  // The task has put its advice after the problem. That of another task may be about another value.
  const at = view.reason.indexOf(wider.problem);
  if (at === -1) return view;
  const problem = view.reason.slice(0, at + wider.problem.length);
  const obstacle = found ?? (await knownObstacle(fs, plan));
  const why = obstacle === null ? '' : `; the query cannot be rebuilt, because ${obstacle}`;
  const isMigration = wider.step === undefined;
  const advice =
    isMigration && obstacle !== null
      ? `; ${adviceToDeclare(plan.spec, wider)}${UNDO_MIGRATION}`
      : view.reason.slice(problem.length);
  const restart = await restartOption(fs, plan);
  return { ...view, reason: problem + why + advice.replace('--restart', () => restart) };
}

/** `--restart`, with what else the job needs to start over. */
async function restartOption(fs: Files, plan: JobPlan): Promise<string> {
  const parts = ['--restart'];
  if (plan.spec.savepoint !== undefined) parts.push('with --overwrite'); // its sinks are older than it
  if ((await namedSavepoint(fs, plan)) !== undefined) parts.push('without --from');
  const filled: string[] = [];
  for (const output of sinksOf(plan)) {
    if (output.sink.connector && !isUpsert(output.sink) && (await hasWritten(fs, output)))
      filled.push(output.sink.file);
  }
  const others = filled.length === 1 ? 'a new sink' : 'new sinks';
  if (filled.length > 0) parts.push(`with ${others} instead of ${filled.join(' and ')}`);
  return parts.join(', ');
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

/** Why a new run cannot take the job's place, as far as a client can see; null if it can. */
async function knownObstacle(fs: Files, plan: JobPlan): Promise<string | null> {
  const obstacles = obstaclesToNewRun(plan.spec, {
    gone: [],
    written: await writtenSinks(fs, plan),
  });
  return obstacles.length === 0 ? null : listed(obstacles);
}
