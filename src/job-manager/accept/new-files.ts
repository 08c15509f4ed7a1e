/** What a run with `again: new-files` inherits from earlier runs: the files that they have read and their dead letters, but not their state. */
import { SeenFiles, storeSeen } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  isQueryJob,
  isUpsert,
  type JobSpec,
  readsNewFiles,
  type SinkSpec,
  sinkSpecs,
} from '../../job/index.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { keepsRows } from '../runs/row-holders.ts';
import { unsupported } from '../streams/connect-streams.ts';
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

function appendsNewFiles(sink: SinkSpec): boolean {
  return sink.again === 'new-files' && !isUpsert(sink);
}

/** A sink that a script declares, and that upserts or is replaced, has always got all input and would lose results without it. */
export function skipsSeenFiles(spec: JobSpec, written: JobSpec): boolean {
  return readsNewFiles(written) || sinkSpecs(spec).every(appendsNewFiles);
}

/** All sinks get the same files, so one that needs all of them would make another repeat its results. */
function refuseRepeatedResults(spec: JobSpec): void {
  const appending = sinkSpecs(spec).find(appendsNewFiles);
  const other = sinkSpecs(spec).find((sink) => !appendsNewFiles(sink));
  if (appending === undefined || other === undefined) return;
  const reason = isUpsert(other) ? 'is updated by key' : 'does not have that option';
  throw unsupported(
    spec,
    `${appending.file} has again=new-files, but ${other.file} ${reason} and needs all files in each run; write them in separate jobs, or use again=append if no file stays for a second run`,
  );
}

/** Stores the history for the new job `id`. A run without `again: new-files` only passes it on to the next one. */
export async function inheritHistory(
  { fs, known }: { readonly fs: FileSystem; readonly known: KnownJobs },
  { id, spec, written }: NewRun,
  isReset: boolean,
): Promise<Inherited> {
  const isIncremental = skipsSeenFiles(spec, written);
  if (!isIncremental) refuseRepeatedResults(spec);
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
export function warningsOfNewFiles(
  { spec, streams }: DescribedJob,
  written: JobSpec,
  compiled: JobSpec,
): string[] {
  if (!readsNewFiles(spec)) return [];
  if (!skipsSeenFiles(spec, written)) {
    return [
      'warning: this run reads all files, because again=new-files in COPY or to() does not apply to an output with keep=last; to read only new files, name the output with --to',
    ];
  }
  // The stage of a query has the type `aggregate` even if it only copies rows.
  if (isQueryJob(compiled) && compiled.queries?.some(keepsRows) === false) return [];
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
