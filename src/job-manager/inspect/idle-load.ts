/**
 * Recognizes the runs of a scheduled load that have nothing to do, and for which no job starts.
 *
 * - The loaded files have all been removed. The run could not start either, because formats and columns come from the
 *   files. In a first run, an empty folder is still a mistake.
 * - No file or message is new, and the previous run has dead letters. Only those of the latest run can be retried.
 */

import { hasOnlyAcknowledged, isEmptyLocalSet, readInputList } from '../../connectors/index.ts';
import { warning, warningLine } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  countLetters,
  inputsFileName,
  isSameJob,
  type JobPlan,
  type JobSpec,
} from '../../job/index.ts';
import { openJob } from '../../job-compiler/index.ts';
import { isAcknowledged, isScheduledLoad, loadsNewInput } from '../accept/continued-sources.ts';
import { skipsSeenFiles } from '../accept/new-files.ts';
import { countsAsRead, loadedBy } from '../accept/seen-by.ts';
import { resetsHistory } from '../decide/command.ts';
import type { IdlePlan } from '../decide/plan.ts';
import type { NewJob } from './new-job.ts';
import type { InspectOptions } from './options.ts';

type Idle = Omit<IdlePlan, 'kind'>;

/** The previous run of the same load, if the command continues it and its input counts as read. */
async function continuedRun(
  { fs, known }: InspectOptions,
  { command, facts, role }: NewJob,
): Promise<JobPlan | null> {
  const { definition, earlier } = facts;
  if (definition === null || earlier !== null) return null;
  if (command.savepoint !== undefined || resetsHistory(command, role)) return null;
  const newest = known.named(definition.name).at(0);
  if (newest === undefined || !isSameJob(newest, definition)) return null;
  const previous = known.planOf(newest.job);
  if (countsAsRead(await loadedBy(fs, known, previous))) return previous;
  return isScheduledLoad(previous) && (await isAcknowledged(fs, previous.id)) ? previous : null;
}

export async function findEmptiedLoad(options: InspectOptions, next: NewJob): Promise<Idle | null> {
  const { fs } = options;
  const { command, facts } = next;
  const { definition } = facts;
  const previous = await continuedRun(options, next);
  if (previous === null || definition === null) return null;
  const emptied = await emptiedSources(previous.spec, fs);
  if (emptied === null) return null;

  // An edit of the script may have changed its sources or sinks.
  const { spec } = await openJob(command.id, definition, options);
  if (!skipsSeenFiles(spec, definition)) return null;
  if ((await emptiedSources(spec, fs)) !== emptied) return null;
  const notes = [warningLine(warning('NO_INPUT_FILES', { sources: emptied }))];
  return { job: previous.id, notes };
}

/** Lists the sources other than lookup tables, if none of them has a file. */
async function emptiedSources(spec: JobSpec, fs: FileSystem): Promise<string | null> {
  const loaded = spec.sources.filter((source) => source.isReadWhole !== true);
  for (const source of loaded) {
    if (!(await isEmptyLocalSet(spec, source, fs))) return null;
  }
  return loaded.length === 0 ? null : loaded.map(({ file }) => file).join(', ');
}

/** @param spec that of the accepted job, whose input has been listed */
export async function findRepeatedLoad(
  options: InspectOptions,
  next: NewJob,
  spec: JobSpec,
): Promise<Idle | null> {
  const { fs, known } = options;
  const { id, restart, dropState } = next.command;
  // These change what later runs inherit, even without input.
  if (restart || dropState !== undefined) return null;
  const previous = await continuedRun(options, next);
  if (previous === null || known.find(previous.id).state !== 'finished') return null;
  if ((await countLetters(fs, previous.id)).own === 0) return null;
  if (isScheduledLoad(previous) && !loadsNewInput({ id, spec })) return null;
  for (const [index, { isReadWhole }] of spec.sources.entries()) {
    if (isReadWhole || hasOnlyAcknowledged({ id, spec }, index)) continue;
    if (!(await listsNothingNew(fs, { id, previous }, index))) return null;
  }
  return { job: previous.id, notes: [] };
}

/** A file under another name is new here, because a run records whether it is a copy (`accept/input-review.ts`). */
async function listsNothingNew(
  fs: FileSystem,
  { id, previous }: { readonly id: string; readonly previous: JobPlan },
  index: number,
): Promise<boolean> {
  for (const job of [id, previous.id]) {
    if ((await lengthOf(fs, inputsFileName(job, index))) === null) return false;
  }
  const earlier = new Set((await readInputList(previous, index, fs)).map(({ name }) => name));
  const files = await readInputList({ id }, index, fs);
  return files.every(({ name, isSeen }) => isSeen === true && earlier.has(name));
}
