/**
 * Keeps the dead letters of the runs that a new job replaces, unless it reads their input again.
 *
 * A file that has changed may have been corrected, or may hold other records. It counts as the same input only if the
 * new job also replaces the results that lack the failed records.
 */
import { resolve } from 'node:path';
import { readInputList, readSeen } from '../../connectors/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  cleanedFileName,
  countLetters,
  earlierLettersFileName,
  inputsFileName,
  isPipe,
  isRepeatable,
  type JobPlan,
  type JobSpec,
  readsNewFiles,
  type SinkSpec,
  type SourceSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { consumedInput } from '../runs/consumed-input.ts';
import { hasOpenLetters, inheritLetters } from '../runs/earlier-letters.ts';
import { isAcknowledged, isScheduledLoad } from './continued-sources.ts';

interface Successor extends Pick<JobPlan, 'id' | 'spec'> {
  /** It computes the results of the job with its name again, from input that was found to be complete. */
  readonly isRebuild: boolean;
  /** It does not continue the history of a load. */
  readonly isReset: boolean;
}

/** @param replaced the previous run with the job's name, and the jobs whose outputs it takes */
export async function keepLetters(
  fs: FileSystem,
  job: Successor,
  replaced: readonly JobPlan[],
): Promise<void> {
  const isRestored = job.spec.savepoint !== undefined; // it has only the letters of its savepoint
  const hasInherited = !isRestored && (await lengthOf(fs, earlierLettersFileName(job.id))) !== null;
  for (const previous of replaced) {
    const isOwnRun = previous.spec.name === job.spec.name;
    if (isOwnRun && job.isReset && !hasInherited) await keepAtReset(fs, job, previous);
    // The history of a load says which of its records are read again (`new-files.ts`).
    if (isOwnRun && isLoad(previous)) continue;
    // What a trial could not print is not missing from a load.
    if (isOwnRun && isTrial(previous) && isLoad(job)) continue;
    const { own } = await countLetters(fs, previous.id);
    const isRebuilt = isOwnRun && job.isRebuild;
    const withOwn = own > 0 && !isRebuilt && !(await readsAgain(fs, job, previous));
    const isReplaced = withOwn && replacesResults(job.spec, previous.spec);
    const reread = isReplaced ? await listedFiles(fs, job) : new Set<string>();
    const withEarlier = !(isOwnRun && hasInherited);
    await inheritLetters(fs, job.id, { previous, withOwn, withEarlier, reread });
  }
}

async function keepAtReset(fs: FileSystem, job: Successor, previous: JobPlan): Promise<void> {
  if (readsNewFiles(previous.spec)) return keepAtReload(fs, job, previous);
  // No reset moves a consumer group back.
  const isOfGroup = isScheduledLoad(previous);
  if (!isOfGroup && !(isScheduledLoad(job) && isTrial(previous))) return;
  const withOwn = isOfGroup && (await isAcknowledged(fs, previous.id));
  await inheritLetters(fs, job.id, { previous, withOwn });
}

/** A reload reads the files that are still there. The dead letters of the others stay. */
async function keepAtReload(fs: FileSystem, job: Successor, previous: JobPlan): Promise<void> {
  if (!(await hasOpenLetters(fs, previous))) return;
  const reread = await listedFiles(fs, job);
  const seen = (await readSeen(fs, previous.id)).map(({ name }) => name);
  const loaded = [...seen, ...(await listedFiles(fs, previous))];
  if (loaded.every((name) => reread.has(name))) return;
  await inheritLetters(fs, job.id, { previous, withOwn: true, reread });
}

/** The files of a job's folders and patterns, unless their list has been cleaned up. */
async function listedFiles(
  fs: FileSystem,
  job: Pick<JobPlan, 'id' | 'spec'>,
): Promise<Set<string>> {
  const names = new Set<string>();
  for (const [index, { pattern, follow }] of job.spec.sources.entries()) {
    if (!pattern || follow || (await lengthOf(fs, inputsFileName(job.id, index))) === null)
      continue;
    for (const { name } of await readInputList(job, index, fs)) names.add(name);
  }
  return names;
}

function isTrial({ spec }: JobPlan): boolean {
  return sinkSpecs(spec).every(({ file }) => isPipe(file));
}

function isLoad(job: Pick<JobPlan, 'id' | 'spec'>): boolean {
  return readsNewFiles(job.spec) || isScheduledLoad(job);
}

async function readsAgain(fs: FileSystem, job: Successor, previous: JobPlan): Promise<boolean> {
  const { spec } = job;
  if (spec.savepoint !== undefined) return false;
  const inputs = spec.sources.map((source) => locationOf(spec, source));
  const isReadAgain = (source: SourceSpec): boolean =>
    isRepeatable(source) &&
    !isPipe(source.file) &&
    inputs.includes(locationOf(previous.spec, source));
  if (!previous.spec.sources.every(isReadAgain)) return false;
  // A load accounts for each of these files itself, whichever of its runs has read it.
  if (readsNewFiles(spec)) return true;
  if (replacesResults(spec, previous.spec)) {
    const reread = await listedFiles(fs, job);
    return [...(await listedFiles(fs, previous))].every((name) => reread.has(name));
  }
  // Only its logs say what the run has read.
  if ((await lengthOf(fs, cleanedFileName(previous.id))) !== null) return false;
  const { gone } = await consumedInput(fs, previous, { comparesAll: true });
  return gone.length === 0;
}

function replacesResults(spec: JobSpec, previous: JobSpec): boolean {
  const isRewritten = ({ connector, again }: SinkSpec): boolean =>
    connector === undefined && again !== 'append' && again !== 'new-files';
  const rewritten = sinkSpecs(spec).filter(isRewritten);
  const outputs = rewritten.map((sink) => locationOf(spec, sink));
  return sinkSpecs(previous).every((sink) => outputs.includes(locationOf(previous, sink)));
}

function locationOf(
  { names, baseDir }: JobSpec,
  { file, connector }: SourceSpec | SinkSpec,
): string {
  const isLocalPath = names === 'local' && connector === undefined && !isPipe(file);
  return isLocalPath ? resolve(baseDir, file) : file;
}
