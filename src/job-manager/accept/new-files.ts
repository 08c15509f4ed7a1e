/** What a run with `again: new-files` inherits from earlier runs: the files that they have read, but not their state. */
import type { SeenFile } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isUpsert, type JobSpec, readsNewFiles, sinkSpecs } from '../../job/index.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import type { DescribedJob } from '../streams/describe-job.ts';
import { seenBy } from './seen-by.ts';

/** What earlier runs have read, when this one is to read only other inputs; null if it reads all. */
export async function seenBefore(
  { fs, known }: { readonly fs: FileSystem; readonly known: KnownJobs },
  spec: JobSpec,
  overwrite: boolean,
): Promise<readonly SeenFile[] | null> {
  if (!readsNewFiles(spec)) return null;
  const newest = known.named(spec.name).at(0);
  if (newest === undefined || overwrite) return [];
  const plan = known.planOf(newest.job);
  const isWhole = await known.isComplete(newest, plan); // otherwise its work is given up
  return seenBy(fs, plan, isWhole ? newest.state : null);
}

/** A total per run is what such a job is usually for, unless each replaces the one before. */
export function warningsOfNewFiles({ spec, streams }: DescribedJob): string[] {
  if (!readsNewFiles(spec)) return [];
  const windows = streams.flatMap((stream) => stream?.steps ?? []).find(({ window }) => window);
  const name = windows?.name ?? spec.stages.find(({ type }) => type === 'aggregate')?.name;
  const table = sinkSpecs(spec).find(isUpsert);
  if (name === undefined || (windows === undefined && table === undefined)) return [];
  const what = windows === undefined ? 'a key' : 'a window';
  const effect =
    table === undefined
      ? 'gets one partial result from each of them'
      : `is replaced in ${table.file} by the result of the latest run alone`;
  return [
    `warning: with \`again: new-files\`, ${name} starts empty in each run, so ${what} that has records in several runs ${effect}; to keep state between runs, use \`follow: true\` instead and suspend the job with Ctrl-C or SIGTERM`,
  ];
}
