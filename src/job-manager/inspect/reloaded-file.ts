/** Finds a file that a run with `again: new-files` takes for new, although an earlier run has read it. */
import { lookAt, readInputList, readSeen, SeenFiles } from '../../connectors/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { inputsFileName, type JobPlan, readsNewFiles } from '../../job/index.ts';
import { seenBy } from '../accept/seen-by.ts';
import type { PreviousRun } from '../decide/facts.ts';
import { consumedInput, positionOf } from '../runs/consumed-input.ts';
import { hasUnusedOverwrite } from '../runs/rebuild.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

export async function reloadedFile(
  fs: FileSystem,
  job: Job,
  { view, plan, sinks, loaded }: Pick<PreviousRun, 'view' | 'loaded' | 'plan' | 'sinks'>,
): Promise<string | null> {
  const { spec } = job;
  if (!readsNewFiles(spec)) return null;
  const hasEnded = view.state === 'finished' || view.state === 'stopped';
  const history = await readSeen(fs, job.id);
  const hasHistory = history.length > 0;
  const isRecorded = loaded !== null;
  // These files may have rows in the outputs, and yet the new run does not skip them.
  const forgotten = hasHistory
    ? history.filter((file) => file.isInDoubt)
    : await seenBy(fs, plan, loaded);
  // A reload that has failed has reset the history, but has left the old rows.
  const isUnrecorded = isRecorded
    ? !hasEnded && (await hasUnusedOverwrite(fs, plan))
    : !hasHistory || sinks.some((sink) => sink !== null);

  for (const [index, source] of spec.sources.entries()) {
    if (source.pattern !== true || source.isReadWhole) continue;
    const listed = await readInputList(job, index, fs);
    const names = listed.filter(({ isSeen }) => !isSeen).map(({ name }) => name);
    const [unrecorded] = isUnrecorded ? await namesReadBy(fs, plan, source.file, names) : [];
    if (unrecorded !== undefined) return unrecorded;
    if (forgotten.length === 0) continue;
    const seen = new SeenFiles(forgotten);
    const compared = await lookAt({ spec, fs, seen, source: source.file }, names);
    const known = compared.find((file) => file.text?.length && (file.isSeen || file.seen));
    if (known !== undefined) return known.name;
  }
  return null;
}

/**
 * Selects the `names` that an earlier run may have read, if that run has not recorded the content of its
 * files.
 */
async function namesReadBy(
  fs: FileSystem,
  plan: JobPlan,
  source: string,
  names: readonly string[],
): Promise<readonly string[]> {
  const read = new Set<string>();
  for (const [index, { file, pattern }] of plan.spec.sources.entries()) {
    if (pattern !== true) read.add(file);
    else if ((await lengthOf(fs, inputsFileName(plan.id, index))) !== null)
      for (const { name } of await readInputList(plan, index, fs)) read.add(name);
    else if (file === source) return names; // its list was removed with its logs
  }
  const shared = names.filter((name) => read.has(name));
  if (shared.length !== 1 || (await positionOf(fs, plan, 0)) === null) return shared;
  // A daily export has new content under the same name.
  const { gone } = await consumedInput(fs, plan);
  return shared.filter((name) => !gone.includes(name));
}
