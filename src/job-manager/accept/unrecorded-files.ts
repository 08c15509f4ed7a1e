/** Guards the totals of a load whose previous run has read all files, and recorded neither a history nor state. */
import { readInputList } from '../../connectors/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { inputsFileName, type JobPlan, readsNewFiles, seenFileName } from '../../job/index.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

/** A file that such a run has read, and that `job` lacks. Null if there is none, or if it was another kind of run. */
export async function lostFile(fs: FileSystem, previous: Job, job: Job): Promise<string | null> {
  const hasHistory = (await lengthOf(fs, seenFileName(previous.id))) !== null;
  if (hasHistory || !readsNewFiles(previous.spec)) return null;
  const present = new Set(await listedNames(fs, job));
  return (await listedNames(fs, previous)).find((name) => !present.has(name)) ?? null;
}

async function listedNames(fs: FileSystem, job: Job): Promise<string[]> {
  const names: string[] = [];
  for (const index of job.spec.sources.keys()) {
    if ((await lengthOf(fs, inputsFileName(job.id, index))) === null) continue;
    for (const { name } of await readInputList(job, index, fs)) names.push(name);
  }
  return names;
}
