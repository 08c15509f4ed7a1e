/** Words a refusal with only the remedies that the job has. Those that lose nothing come first. */
import { type Fault, fault } from '../../core/index.ts';
import { isUpsert, ownsRows, sinksOf } from '../../job/index.ts';
import { isResting, type JobView } from '../../leader/index.ts';
import { isAppendedTo, isQueryTable, isReloadable, maintainsRows } from '../runs/row-holders.ts';
import { mergedClauses, obstacleLines } from '../runs/short-lists.ts';
import type { EarlierJob, Facts } from './facts.ts';

export const RUN_AGAIN = ' run its command again to build a new version,';

/** Why a job computes its results again. */
export type RebuildCause =
  | { readonly kind: 'asked' }
  | { readonly kind: 'misfit'; readonly misfit: Fault }
  | { readonly kind: 'steps'; readonly change: string }
  | { readonly kind: 'rerun'; readonly reason: string };

type Job = Pick<EarlierJob, 'plan' | 'written' | 'canBeSaved'>;

export function refusedRebuild(cause: RebuildCause, job: Job, obstacles: readonly string[]): Fault {
  const obstacle = obstacleLines(obstacles);
  const needs = restartNeeds(job);
  if (cause.kind === 'misfit') return refusedEdit(cause.misfit, job, { obstacle });
  if (cause.kind !== 'steps') return fault('VERSION_REFUSED', { obstacle, needs });
  const { name } = job.plan.spec;
  return fault('EDIT_KEEPS_ROWS', { name, change: cause.change, obstacle, needs });
}

/** The error for an edit that does not fit the job, with the `obstacle` that rules out a new version too. */
export function refusedEdit(
  misfit: Fault,
  job: Job,
  { obstacle, isResting = false }: { obstacle?: string; isResting?: boolean } = {},
): Fault {
  if (misfit.code === 'GRAPH_UNSUPPORTED') return misfit;
  if (misfit.code === 'SOURCE_SETTING_CHANGED' && obstacle === undefined) return misfit;
  const { setting, before, now, orMove = '' } = misfit.parameters;
  const { change = `${setting} were ${before} and are now ${now}` } = misfit.parameters;
  const noVersion = obstacle === undefined ? '' : `\na new version cannot be built, as ${obstacle}`;
  const ofSavepoint = job.canBeSaved ? orMove : '';
  return fault('UPDATE_UNSUPPORTED', {
    name: job.plan.spec.name,
    change: `${change}${noVersion}`,
    orFromNow: '',
    orMove: isResting ? RUN_AGAIN : ofSavepoint,
    needs: restartNeeds(job),
  });
}

/** What `--restart` needs besides, because the job has sent results that a new run would send again. */
export function restartNeeds({ plan, written }: Job): string {
  const filled = sinksOf(plan)
    .filter((_, index) => written[index])
    .map((output) => ({ output, file: output.sink.file }));
  const needs = mergedClauses(filled, ({ output }, name) => {
    const { sink } = output;
    if (sink.connector === undefined || maintainsRows(sink)) return null;
    if (isUpsert(sink) && !ownsRows(sink)) return null;
    if (isAppendedTo(sink) && !isReloadable(plan.spec))
      return `--overwrite, which repeats the results in ${name}`;
    if (isQueryTable(output)) return `--replace-rows, which deletes the rows of ${name}`;
    return `a new sink instead of ${name}`;
  });
  if (needs.length > 1) return [', which also needs:', ...needs].join('\n  - ');
  return needs.length === 0 ? '' : ` (that also needs ${needs[0]})`;
}

/** Whether a local process is running the job. One that is being suspended or cancelled no longer counts. */
export function belongsToItsProcess({ state }: JobView, { sparesWorking }: Facts): boolean {
  return sparesWorking && !isResting(state) && state !== 'suspending' && state !== 'cancelling';
}
