/**
 * Moves a job to new stages when it resumes, if its stored ones may deliver the results of a sink's key out of order
 * (`streams/ordered-sinks.ts`). Stages cannot change in place, so `run` ends the job at a savepoint, and restores that.
 *
 * 1. The job is marked before it ends, and keeps its savepoint. After a crash or a refused restore, the next `run` of its
 *    name continues from there.
 * 2. A job that cannot be saved or restored, or has failed, resumes with its stages.
 */
import { lengthOf } from '../../hydfs/index.ts';
import {
  isUpsert,
  type JobPlan,
  readsNewFiles,
  savepointFileName,
  sinkSpecs,
  traitsOf,
} from '../../job/index.ts';
import { endedAtSavepoint } from '../../leader/index.ts';
import type { Command } from '../decide/command.ts';
import type { Facts } from '../decide/facts.ts';
import { readCut, unlessMoved } from '../runs/cut.ts';
import { obstacle } from '../savepoints/saved-frames.ts';
import { savepointHeader } from '../savepoints/savepoint-file.ts';
import { FINAL, storeBytes, takeSavepoint } from '../savepoints/take-savepoint.ts';
import { removeFile } from '../stored/job-disk.ts';
import { planCode } from '../update/code-update.ts';
import { readWritten } from '../update/written-job.ts';
import type { ExecuteOptions } from './options.ts';

const MARK = 'reordering';

export const REORDERED =
  'the job continues from a savepoint, with stages that keep the results of each key in order';

/** Ends the job that the command would continue unedited, if its stages lack that order. Returns whether it has. */
export async function endUnordered(
  options: ExecuteOptions,
  { earlier, scripts }: Facts,
): Promise<boolean> {
  if (earlier === null || scripts?.edited.length !== 0) return false;
  const { view, plan, building, isDraining } = earlier;
  const isSteady = ['suspended', 'running'].includes(view.state) && !isDraining;
  if (!isSteady || building !== null || view.isPending) return false;
  if (!(await lacksOrder(options, plan)) || !(await canMove(options, plan))) return false;

  const mark = savepointFileName(plan.id, MARK);
  await removeFile(options.fs, mark);
  await storeBytes(options.fs, mark, []);
  await takeSavepoint({ ...options, isSwitching: async () => false }, plan.id, true);
  return true;
}

/** The command as a restore, if `endUnordered` has ended the last job of its name (1). */
export async function asRestore(
  { fs, known }: ExecuteOptions,
  command: Command,
): Promise<Command | null> {
  const last = command.spec && known.named(command.spec.name).at(0);
  if (last === undefined || !endedAtSavepoint(last)) return null;
  const [saved, mark] = [FINAL, MARK].map((which) => savepointFileName(last.job, which));
  if ((await lengthOf(fs, mark)) === null) return null;
  const copy = savepointFileName(command.id, 'from');
  await removeFile(fs, copy);
  await storeBytes(fs, copy, fs.read(saved));
  return { ...command, savepoint: (await savepointHeader(fs.read(copy), copy)).id };
}

async function lacksOrder(options: ExecuteOptions, plan: JobPlan): Promise<boolean> {
  // Planning takes a process, so the stored job first rules out what it can.
  const mayHaveKeys = sinkSpecs(plan.spec).some(
    (sink) => isUpsert(sink) || sink.keyBy.length > 0 || traitsOf(sink).holds === 'messages',
  );
  if (!mayHaveKeys || plan.stages.slice(1).every(({ tasks }) => tasks === 1)) return false;
  const written = await readWritten(options.fs, options.known.find(plan.id));
  if (written === null) return false;
  const code = { code: plan.spec.code, written, hasSameParsing: true, returnsMisfits: true };
  return (await planCode(options, plan, code)).lacksOrder === true;
}

/** Rule 2. */
async function canMove({ fs, known, letters }: ExecuteOptions, plan: JobPlan): Promise<boolean> {
  const retries = await letters.entries(plan.id);
  const cut = await unlessMoved(readCut(fs, plan, known.record(plan.id), retries));
  return obstacle(plan, cut, true) === null && !readsNewFiles(plan.spec);
}
