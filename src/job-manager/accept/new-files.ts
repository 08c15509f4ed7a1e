/** What a run with `again: new-files` inherits from earlier runs: the files that they have read and their dead letters, but not their state. */
import { SeenFiles, storeSeen } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isUpsert, type JobSpec, readsNewFiles, sinkSpecs } from '../../job/index.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import type { DescribedJob } from '../streams/describe-job.ts';
import { inheritLetters } from './earlier-letters.ts';
import { recordsFiles, seenBy } from './seen-by.ts';

interface NewRun {
  readonly id: string;
  readonly spec: JobSpec;
  /** Without the sinks that its SQL or Python files declare. */
  readonly written: JobSpec;
}

interface Inherited {
  /** What the job skips; null if it reads all input. */
  readonly seen: SeenFiles | null;
  readonly warnings: readonly string[];
}

/** Stores the history for the new job `id`. A run without `again: new-files` only passes it on to the next one. */
export async function inheritHistory(
  { fs, known }: { readonly fs: FileSystem; readonly known: KnownJobs },
  { id, spec, written }: NewRun,
  isReset: boolean,
): Promise<Inherited> {
  // A declared sink that upserts or is replaced has always got all input, and would lose results without it.
  const isDeclared = sinkSpecs(spec).every((sink) => sink.again === 'new-files' && !isUpsert(sink));
  const isIncremental = readsNewFiles(written) || isDeclared;
  const newest = known.named(spec.name).at(0);
  if (newest === undefined || isReset) {
    if (isIncremental) await storeSeen(fs, id, []);
    return { seen: isIncremental ? new SeenFiles([]) : null, warnings: [] };
  }

  const previous = known.planOf(newest.job);
  // The work of an incomplete run is given up, so its input is new again.
  const withOwn = (await recordsFiles(fs, previous)) && (await known.isComplete(newest, previous));
  const files = await seenBy(fs, previous, withOwn ? newest.state : null);
  if (isIncremental || files.length > 0) await storeSeen(fs, id, files);
  const letters = await inheritLetters(fs, id, { previous, withOwn });
  if (!isIncremental) return { seen: null, warnings: [] };
  const records = letters === 1 ? '1 record' : `${letters} records`;
  const warning = `warning: ${records} failed in earlier runs and will not be read again; see \`rainstorm dlq ls ${spec.name} --earlier\``;
  return { seen: new SeenFiles(files), warnings: letters === 0 ? [] : [warning] };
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
