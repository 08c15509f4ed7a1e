import type { Service, Submitted } from '../api/index.ts';
import type { WiderTypes } from '../job/index.ts';
import { isResting, type JobView } from '../leader/index.ts';
import { visible, visibleLines } from './format/index.ts';
import { type Io, inform, write } from './io.ts';
import type { Printer } from './printed-results.ts';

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
    if (shownNotes.has(note) || !note.startsWith('warning: ')) continue;
    shownNotes.add(note);
    await write(io.stderr, `${visibleLines(note)}\n`);
  }
  return { submitted, isRebuilt };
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
