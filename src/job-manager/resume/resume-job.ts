/** Continues an unfinished job whose command is run again, possibly with edited scripts. */

import type { SubmitRequest, Submitted } from '../../api/index.ts';
import { fault, isFault, randomId } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { JobPlan, JobSpec } from '../../job/index.ts';
import { isResting, type JobView } from '../../leader/index.ts';
import { checkOperators } from '../package/check-operators.ts';
import { adoptPackage, removePackage } from '../package/job-package.ts';
import { changedSetting, mayChange } from '../resolve/changed-settings.ts';
import { checkSources } from '../resolve/checks.ts';
import { hasResults } from '../results/markers.ts';
import type { LetterRetry } from '../retry/letter-retry.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { namedSavepoint } from '../runs/rebuild.ts';
import { resumePoints } from '../runs/resume-points.ts';
import {
  currentVersion,
  editedScripts,
  hasMadeNothing,
  noteOnScripts,
} from '../runs/script-versions.ts';
import { type CodeUpdateOptions, updateCode } from '../update/code-update.ts';
import { reloadChangedTables } from '../update/reload-tables.ts';
import { differingSetting, readWritten } from '../update/written-job.ts';
import { refuseDeletedOutput } from './deleted-output.ts';
import { hasLostSource, notesOnGrowth } from './source-changes.ts';

export interface ResumeOptions extends CodeUpdateOptions {
  readonly known: KnownJobs;
  readonly letters: LetterRetry;
}

/**
 * Null if the job cannot continue but has produced nothing, so that a new one may take its place.
 * @param hasOtherTypes `request` declares other types for a query than the job has
 * @throws SOURCE_SETTING_CHANGED, and what `updateCode` throws
 */
export async function resumeJob(
  options: ResumeOptions,
  view: JobView,
  request: SubmitRequest,
  hasOtherTypes = false,
): Promise<Submitted | null> {
  const { control, leader, fs, known, letters } = options;
  const { job } = view;
  const plan = known.planOf(job);
  await checkSavepoint(fs, plan, request);
  if (plan.spec.savepoint === undefined && (await hasLostSource(fs, view, plan))) return null;
  const atWork = !isResting(view.state);
  if (!atWork) await adoptBrought(options, job, request);
  if (!atWork && (await readsDifferently(options, plan, request)))
    return handBack(fs, job, request);
  const sources = plan.spec.sources.map((source, i) =>
    source.declaredBy === undefined
      ? request.spec.sources[i]
      : { ...source, pattern: 'auto' as const },
  );
  const unlogged = sources.filter((_, i) => plan.spec.sources[i].reload === undefined);
  await checkSources({ ...plan.spec, sources: unlogged }, fs);
  const said = atWork
    ? await keepCode(fs, plan, request)
    : await takeCode(options, view, request, hasOtherTypes);
  if (said === null) return handBack(fs, job, request);
  if (!atWork) await refuseDeletedOutput(fs, plan, known.record(job));
  if (!atWork && !known.record(job).draining)
    said.push(...(await reloadChangedTables(options, known.planOf(job), known.record(job))));
  const from = await resumePoints(fs, plan, control.state.jobs.get(job)?.tasks ?? new Map());
  const notes = [...(await notesOnGrowth(fs, plan)), ...said];
  const resumed = {
    kind: 'resumed',
    job,
    from,
    atWork,
    ...(notes.length > 0 && { notes }),
  } as const;
  if (!atWork && (await letters.complete(job))) return resumed;
  if (view.state === 'stopping') await leader.stop(job, 'drain');
  else await leader.resume(job);
  return resumed;
}

/** @throws SAVEPOINT_MISMATCH if `request` names another savepoint than the job's command did */
export async function checkSavepoint(
  fs: FileSystem,
  plan: JobPlan,
  { savepoint }: SubmitRequest,
): Promise<void> {
  if (savepoint === undefined || savepoint === (await namedSavepoint(fs, plan))) return;
  const problem = `the unfinished job ${plan.id.slice(0, 8)} did not start from it; resume that job without --from, or discard it with --restart`;
  throw fault('SAVEPOINT_MISMATCH', { name: plan.spec.name, problem });
}

/** Takes over the files that a request brings; the job's operators can be started from them. */
export async function adoptBrought(
  { fs, operators }: Pick<CodeUpdateOptions, 'fs' | 'operators'>,
  job: string,
  { spec, id, manifest }: SubmitRequest,
): Promise<void> {
  if (manifest === undefined) return;
  await adoptPackage(fs, job, { from: id ?? job, manifest });
  if (id !== job) await checkOperators(operators, { id: job, spec });
}

/** JOB_UNFINISHED, with the first setting in which `spec` differs from the job of `view`. */
export async function unfinishedFault(
  fs: FileSystem,
  view: JobView,
  spec: JobSpec,
): Promise<Error> {
  const written = await readWritten(fs, view);
  const { retentionMs } = spec;
  const setting = written && differingSetting({ ...written.spec, retentionMs }, spec);
  const difference = setting === null ? '' : ` (${setting})`;
  return fault('JOB_UNFINISHED', { name: view.name, job: view.job.slice(0, 8), difference });
}

/** The new job needs the files that the old one has adopted. */
async function handBack(
  fs: FileSystem,
  job: string,
  { id, manifest }: SubmitRequest,
): Promise<null> {
  if (id !== undefined && manifest !== undefined)
    await adoptPackage(fs, id, { from: job, manifest });
  return null;
}

/** @throws SOURCE_SETTING_CHANGED if so, and the job has results */
async function readsDifferently(
  options: ResumeOptions,
  plan: JobPlan,
  { spec }: SubmitRequest,
): Promise<boolean> {
  const changed = await changedSetting(plan, spec, options);
  if (changed === null) return false;
  if (plan.spec.savepoint === undefined && !(await hasResults(options.fs, plan))) return true;
  throw fault('SOURCE_SETTING_CHANGED', { name: spec.name, job: plan.id.slice(0, 8), ...changed });
}

/** A running job changes its code only by `update`, which switches all of its tasks together. */
async function keepCode(
  fs: FileSystem,
  { id: job, spec }: JobPlan,
  { id, manifest, dropState }: SubmitRequest,
): Promise<string[]> {
  if (id !== undefined && manifest !== undefined) await removePackage(fs, id);
  const command = `rainstorm update ${spec.name}`;
  if (dropState !== undefined) {
    throw fault('USAGE', {
      problem: `${spec.name} is running; pass --drop-state to \`${command}\``,
    });
  }
  const edited = await editedScripts(fs, job, { spec, manifest });
  if (edited.length === 0) return [];
  return [
    `warning: the job keeps running the old version of ${edited.join(', ')}; switch to the new one with \`${command}\``,
  ];
}

/** The notes for the user; null if the new code needs a new job, and the old one has produced nothing. */
async function takeCode(
  options: ResumeOptions,
  view: JobView,
  { id = randomId(options.random), manifest, dropState, keepState, spec }: SubmitRequest,
  hasOtherTypes: boolean,
): Promise<string[] | null> {
  const { fs, known } = options;
  const plan = known.planOf(view.job);
  const judged = await currentVersion(fs, view.job, { spec: plan.spec, manifest });
  const brought = { spec: plan.spec, manifest, judged };
  // Nodes of an earlier release may still run the jobs that they started, so those keep their spec.
  const edited = await editedScripts(fs, view.job, brought);
  const isEdited = edited.length > 0 && (await readWritten(fs, view)) !== null;
  const hasParts = plan.spec.stages.some(({ part }) => part !== undefined);
  const notes: string[] = [];
  if ((isEdited && hasParts) || hasOtherTypes || dropState !== undefined) {
    const hasSameParsing = !plan.spec.sources.some(mayChange);
    const isReplaceable = plan.spec.savepoint === undefined && (await hasMadeNothing(fs, plan));
    try {
      const change = {
        id,
        dropState,
        keepState,
        edited: isReplaceable ? [] : edited, // the old steps have made no rows
        judged,
        hasSameParsing,
        ...(hasOtherTypes && { spec }),
      };
      notes.push(...(await updateCode(options, known.record(view.job), change)).notes);
    } catch (error) {
      if (isFault(error, 'UPDATE_UNSUPPORTED') && isReplaceable) return null;
      throw error;
    }
  }
  const note = await noteOnScripts(fs, plan, brought);
  return note === null ? notes : [...notes, note];
}
