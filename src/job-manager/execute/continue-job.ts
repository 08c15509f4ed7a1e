/** Carries out a plan that keeps the earlier job: it gets the command's code, and resumes if the command is a run. */
import type { Submitted } from '../../api/index.ts';
import { present } from '../../core/index.ts';
import { isResting } from '../../leader/index.ts';
import type { Context } from '../decide/command.ts';
import type { Facts } from '../decide/facts.ts';
import type { ContinuePlan } from '../decide/plan.ts';
import { adoptPackage, removePackage } from '../package/job-package.ts';
import { notesOnGrowth } from '../resume/source-changes.ts';
import { resumePoints } from '../runs/resume-points.ts';
import { isOutdated, noteOnScripts, recordScripts } from '../runs/script-versions.ts';
import { storeFreshness } from '../stored/job-freshness.ts';
import { applyUpdate } from '../update/code-update.ts';
import { admitCode } from '../update/loaded-code.ts';
import { reloadChangedTables } from '../update/reload-tables.ts';
import type { ExecuteOptions } from './options.ts';
import { forgetOthers } from './start-job.ts';

export async function continueJob(
  options: ExecuteOptions,
  plan: ContinuePlan,
  { command, facts }: Context,
): Promise<Submitted> {
  const { fs, known, leader } = options;
  const { view, plan: stored, atWork } = present(facts.earlier, 'a continued job exists');
  const { judged } = present(facts.scripts, 'its scripts have been compared');
  const { verb, id, manifest } = command;
  const { job } = view;
  const isAtRest = isResting(view.state);
  const brought = { spec: stored.spec, manifest, judged };
  if (manifest !== undefined && verb !== 'update') {
    if (isAtRest || verb === 'retry') await adoptPackage(fs, job, { from: id, manifest });
    else await removePackage(fs, id);
  }
  await storeFreshness(fs, job, command.freshnessMs);
  if (plan.code !== null)
    await applyUpdate(options, known.record(job), plan.code, plan.isRebuiltNext ? null : judged);
  const outputs = (plan.parts ?? []).filter(({ kind }) => kind === 'output');
  const ofOutputs = outputs.map(({ name, detail }) => `${name}: ${detail}`);
  const notes = [...ofOutputs, ...(plan.code?.notes ?? []), ...plan.notes];

  if (verb === 'run') {
    const note = isAtRest ? await noteOnScripts(fs, stored, brought) : null;
    const resumed = await resume(options, facts, note === null ? notes : [...notes, note]);
    return { ...resumed, ...(plan.obstacle !== undefined && { obstacle: plan.obstacle }) };
  }
  if (verb === 'retry') {
    await admitCode(fs, stored, judged);
    // Otherwise the next run would rebuild the rows that the user has chosen to keep.
    if (command.keepState) await recordScripts(fs, job, brought);
  } else {
    const awaitsRebuild = plan.code === null ? await isOutdated(fs, job) : plan.isRebuiltNext;
    if (!awaitsRebuild) await recordScripts(fs, job, { ...brought, spec: known.planOf(job).spec });
    if (atWork !== null && isAtRest) await leader.resume(job); // only its version was running
  }
  return { kind: 'resumed', job, from: [], atWork: !isAtRest, notes };
}

async function resume(
  options: ExecuteOptions,
  { earlier }: Facts,
  ofCode: readonly string[],
): Promise<Extract<Submitted, { kind: 'resumed' }>> {
  const { fs, known, leader, letters } = options;
  const { view, plan } = present(earlier, 'a resumed job exists');
  const { job, name } = view;
  const atWork = !isResting(view.state);
  const notes = [...(await notesOnGrowth(fs, plan)), ...ofCode];
  if (!atWork && known.record(job).draining)
    notes.push(`warning: ${name} was being stopped, so it reads no more input, and then ends`);
  else if (!atWork)
    notes.push(...(await reloadChangedTables(options, known.planOf(job), known.record(job))));
  const from = await resumePoints(fs, plan, known.record(job).tasks);
  const hasResumedForRetry = !atWork && (await letters.complete(job));
  if (view.state === 'stopping') await leader.stop(job, 'drain');
  else if (!hasResumedForRetry) await leader.resume(job);
  // A crash just after its submission has left the run before it, possibly with a replication slot.
  const left = view.isPending ? [] : await forgetOthers(options, name, job);
  notes.unshift(...left.map((text) => `warning: ${text}`));
  return { kind: 'resumed', job, from, atWork, ...(notes.length > 0 && { notes }) };
}
