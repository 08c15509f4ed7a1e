/** Words a refusal with only the remedies that the job has. Those that lose nothing come first. */
import { type Fault, fault } from '../../core/index.ts';
import { isUpsert, ownsRows, sinksOf } from '../../job/index.ts';
import { isResting, type JobView } from '../../leader/index.ts';
import { listed } from '../runs/obstacles.ts';
import { isAppendedTo, isQueryTable, isReloadable, maintainsRows } from '../runs/row-holders.ts';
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
  const obstacle = listed(obstacles);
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
  const noVersion =
    obstacle === undefined ? '' : `, and a new version cannot be built, as ${obstacle}`;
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
  const needs: string[] = [];
  for (const [index, output] of sinksOf(plan).entries()) {
    const { sink } = output;
    if (sink.connector === undefined || !written[index] || maintainsRows(sink)) continue;
    if (isUpsert(sink) && !ownsRows(sink)) continue;
    if (isAppendedTo(sink) && !isReloadable(plan.spec))
      needs.push(`--overwrite, which repeats the results in ${sink.file}`);
    else if (isQueryTable(output))
      needs.push(`--replace-rows, which deletes the rows of ${sink.file}`);
    else needs.push(`a new sink instead of ${sink.file}`);
  }
  return needs.length === 0 ? '' : ` (that also needs ${listed(needs)})`;
}

/** Whether a local process is running the job. One that is being suspended or cancelled no longer counts. */
export function belongsToItsProcess({ state }: JobView, { sparesWorking }: Facts): boolean {
  return sparesWorking && !isResting(state) && state !== 'suspending' && state !== 'cancelling';
}
