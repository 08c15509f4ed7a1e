import type { Service, Submitted } from '../api/index.ts';
import { isWarningLine, sleep } from '../core/index.ts';
import { planJob, type WiderTypes } from '../job/index.ts';
import { hasOvertakenRequest, typesToRebuildWith } from '../job-manager/index.ts';
import { isResting, type JobView } from '../leader/index.ts';
import { clusterFiles } from './cluster-files.ts';
import { visible, visibleLines } from './format/index.ts';
import { type Io, inform, write } from './io.ts';
import type { Printer } from './printed-results.ts';

/** How long a command waits for a cluster to begin a rebuild, which it may refuse. */
const REBUILD_WAIT_MS = 30_000;
const REBUILD_POLL_MS = 200;

/**
 * Submits a job again that has asked for wider types.
 * @param shownNotes the notes that the command has printed; the new job's warnings are added
 * @returns `isRebuilt` is false if it was only resumed, and will fail again
 */
export async function rebuild(
  submit: () => Promise<Submitted>,
  { job, step, table, problem }: WiderTypes,
  printer: Printer,
  io: Io,
  shownNotes: Set<string>,
): Promise<{ submitted: Submitted; isRebuilt: boolean }> {
  const cause = visible(step === undefined ? `${table}: ${problem}` : problem);
  const submitted = await submit().catch(async (error: unknown) => {
    await write(io.stderr, `${cause}; the job has failed, and rebuilding it failed too\n`);
    throw error;
  });
  const isRebuilt = submitted.kind === 'new' || submitted.job !== job; // a cluster may have begun
  if (!isRebuilt) return { submitted, isRebuilt };
  printer.startOver(cause);
  const action =
    step === undefined ? 'rebuilding the query' : 'reading the input again with wider types';
  await inform(io, `${cause}; ${action}`);
  // The wider types may have warnings of their own, such as that numbers are now sorted as text.
  for (const note of notesOf(submitted)) {
    if (shownNotes.has(note) || !isWarningLine(note)) continue;
    shownNotes.add(note);
    await write(io.stderr, `${visibleLines(note)}\n`);
  }
  return { submitted, isRebuilt };
}

interface Watcher {
  readonly io: Io;
  readonly signal: AbortSignal;
  /** The command has submitted the job, whose settings are still the same. */
  readonly maySubmit: boolean;
  /** The job has just failed, and no rebuild has been refused. */
  readonly mayWait: boolean;
}

/**
 * What follows a cluster's job that has ended: the types with which the command submits it again, or the version
 * with which the cluster rebuilds it. After an update, only the cluster is sure to have the job's code and settings.
 */
export async function rebuildInCluster(
  service: Service,
  ended: JobView,
  { io, signal, maySubmit, mayWait }: Watcher,
): Promise<WiderTypes | JobView | undefined> {
  if (ended.state !== 'failed') return undefined;
  const spec = await service.spec(ended.job);
  const [fs, plan] = [clusterFiles(service), planJob(ended.job, spec)];
  const wider = await typesToRebuildWith(fs, plan, ended);
  if (wider === null && !(await hasOvertakenRequest(fs, plan, ended))) return undefined;
  const isFollowed = spec.sources.some(({ follow }) => follow);
  if (wider !== null && maySubmit && (spec.code === undefined || !isFollowed)) return wider;
  const until = io.clock.now() + REBUILD_WAIT_MS;
  while (isFollowed && mayWait && !signal.aborted && io.clock.now() < until) {
    const version = await nextVersion(service, ended, io);
    if (version !== undefined) return version;
    const now = await service.job(ended.job);
    if (now.endedAt !== ended.endedAt) return now; // the cluster has resumed it
    await sleep(io.clock, REBUILD_POLL_MS, signal);
  }
  return undefined;
}

export function notesOf(submitted: Submitted): readonly string[] {
  return 'notes' in submitted ? (submitted.notes ?? []) : [];
}

/** Why a job that needs wider types was resumed, and not rebuilt. */
export function obstacleOf(submitted: Submitted): string | undefined {
  return submitted.kind === 'resumed' ? submitted.obstacle : undefined;
}

/** The version of a job that a command follows once `ended` has been replaced, has failed or has been discarded. */
export async function successorOf(service: Service, ended: JobView): Promise<JobView | undefined> {
  if (ended.state !== 'cancelled' && ended.state !== 'failed') return undefined;
  const old = ended.isPending && ended.state === 'cancelled' ? ended.replaces : ended.job;
  return (await service.jobs()).findLast(({ job, replaces, state, isPending }) =>
    replaces === old ? !isPending || !isResting(state) : job === old && !isResting(state),
  );
}

/** Announces and returns the successor of a job. */
export async function nextVersion(
  service: Service,
  ended: JobView,
  io: Io,
): Promise<JobView | undefined> {
  const next = await successorOf(service, ended);
  if (next !== undefined) await inform(io, `job ${next.name} continues as ${next.job.slice(0, 8)}`);
  return next;
}
