/**
 * Passes the state of a scheduled run to the next one.
 *
 * Such a run logs its state as a followed job does, and the end of its input closes nothing. The next run copies that
 * state into a file of its own, in the format of a savepoint, and seeds its task from there. So if a run is discarded
 * or repeated, and its input counts as new again, the state from before it is still at hand.
 */
import { type Fault, fault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  decodeJobSpec,
  earlierStateFileName,
  type JobPlan,
  type JobSpec,
  keepsState,
  planJob,
  stageSpecOf,
  storedSpec,
  type TaskRef,
  walFileName,
} from '../../job/index.ts';
import { storedState } from '../../worker/index.ts';
import { keepsRows } from '../runs/row-holders.ts';
import { matchSources } from '../savepoints/restore-sources.ts';
import { StateRestore } from '../savepoints/restore-state.ts';
import {
  decodeSavepoint,
  encodeSavepoint,
  type SavepointFrame,
  savepointHeader,
} from '../savepoints/savepoint-file.ts';
import type { StateProcessOptions } from '../savepoints/state-process.ts';
import { storeBytes } from '../savepoints/take-savepoint.ts';
import { removeFile } from '../stored/job-disk.ts';
import { checkDropped, statefulSteps } from '../update/check-state.ts';
import { STATEFUL_STEPS } from './state-needs.ts';

/**
 * Stores the state that the job `id` starts with, if there is any.
 * @param isRead whether `previous` has used up its input. If it kept no state, any earlier one is then out of date.
 */
export async function inheritState(
  fs: FileSystem,
  id: string,
  { previous, isRead }: { readonly previous: JobPlan; readonly isRead: boolean },
): Promise<void> {
  const [from, to] = [previous.id, id].map(earlierStateFileName);
  await removeFile(fs, to); // a submission may be repeated after a lost answer
  if (!isRead) {
    if ((await lengthOf(fs, from)) !== null) await storeBytes(fs, to, fs.read(from));
  } else if (keepsState(previous.spec)) {
    await storeBytes(fs, to, encodeSavepoint(finalFrames(fs, previous)));
  }
}

function statefulTasks(plan: JobPlan): TaskRef[] {
  return plan.tasks.filter(({ stage }) => stage > 0 && stageSpecOf(plan, stage).logsState);
}

async function* finalFrames(fs: FileSystem, plan: JobPlan): AsyncGenerator<SavepointFrame> {
  // The environment of a stage may hold secrets, and the next run has its own.
  const stages = plan.spec.stages.map((stage) => ({ ...stage, env: {} }));
  const job = { id: plan.id, job: plan.id, spec: storedSpec({ ...plan.spec, stages }) };
  const head = { kind: 'job' as const, ...job, isFinal: true, takenAt: '', sources: [], sinks: [] };
  yield { head, data: new Uint8Array(0) };
  for (const task of statefulTasks(plan)) {
    for await (const data of storedState(fs, task))
      yield { head: { kind: 'state', stage: task.stage, task: task.index }, data };
  }
}

/** The run whose state the job `id` has inherited; null if it has none. */
export async function runOfEarlierState(fs: FileSystem, id: string): Promise<JobPlan | null> {
  const name = earlierStateFileName(id);
  if ((await lengthOf(fs, name)) === null) return null;
  const header = await savepointHeader(fs.read(name), name);
  return planJob(header.job, decodeJobSpec(header.spec));
}

/** The run whose state `inheritState` passes on; null if there is none. */
export async function lastRunWithState(
  fs: FileSystem,
  { previous, isRead }: { readonly previous: JobPlan; readonly isRead: boolean },
): Promise<JobSpec | null> {
  if (isRead) return keepsState(previous.spec) ? previous.spec : null;
  return (await runOfEarlierState(fs, previous.id))?.spec ?? null;
}

/** The queries and Python steps of a run that hold rows. A watermark alone is no loss. */
export function stepsWithState(saved: JobSpec): string[] {
  const queries = (saved.queries ?? []).filter(keepsRows).map(({ step }) => step);
  const steps = statefulSteps(saved).filter(({ kind }) => STATEFUL_STEPS.includes(kind));
  return [...new Set([...queries, ...steps.map(({ name }) => name)])];
}

/** For messages: the options that discard the state of these steps. */
export function dropOptions(steps: readonly string[]): string {
  return steps.map((step) => `--drop-state ${step}`).join(' ');
}

/** The error for a run that lacks the state of the earlier ones, or cannot use that of `saved`. */
export function stateMissing(
  { name }: JobSpec,
  problem: string,
  { reload, saved }: { readonly reload: string; readonly saved: JobSpec | null },
): Fault {
  const andDrop =
    saved === null
      ? ''
      : `, and once ${dropOptions(stepsWithState(saved))}, which discards its totals and open windows`;
  return fault('RUN_STATE_MISSING', { name, problem, reload, andDrop });
}

/**
 * Writes the inherited state, if any, to the log of the job's task.
 * @param reload for messages, how to load all input again
 * @throws RUN_STATE_MISSING if it does not fit the job
 */
export async function seedEarlierState(
  options: StateProcessOptions & { readonly fs: FileSystem },
  plan: JobPlan,
  { dropState = [], reload }: { dropState?: readonly string[] | undefined; reload: string },
): Promise<void> {
  const { fs } = options;
  const saved = await runOfEarlierState(fs, plan.id);
  if (saved === null) return;
  const refused = (problem: string): Error =>
    stateMissing(plan.spec, problem, { reload, saved: saved.spec });
  const origins = matchSources(saved.spec, plan.spec);
  if (origins === null) throw refused('its state is that of other sources');
  checkDropped(dropState, saved.spec, plan.spec);
  for (const task of statefulTasks(plan)) await removeFile(fs, walFileName(task));
  const state = new StateRestore({
    ...options,
    saved,
    plan,
    origins,
    dropState,
    refused,
    remedy: `start a step empty with --drop-state ${plan.spec.queries?.at(0)?.step ?? 'STEP'}`,
  });
  try {
    const name = earlierStateFileName(plan.id);
    for await (const { head, data } of decodeSavepoint(fs.read(name), name))
      if (head.kind === 'state') await state.add(head, data);
    await state.finish();
  } finally {
    await state.close();
  }
}
