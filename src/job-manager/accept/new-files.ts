/**
 * Prepares an incremental load: a job whose sinks have `again: new-files`, so that each run reads only the
 * files that no earlier run of the same name has read.
 *
 * A run inherits a *history* from the run before it: the list of files read so far, their JSON keys and their dead
 * letters. `earlier-state.ts` and `own-variables.ts` pass on its state.
 */
import { inheritKnownKeys, SeenFiles, storeSeen } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobSpec, readsNewFiles, type SinkSpec, sinkSpecs } from '../../job/index.ts';
import { unsupported } from '../../job-compiler/index.ts';
import { inheritLetters } from '../runs/earlier-letters.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { type JoinedTables, tablesAfter } from './changed-tables.ts';
import { isAcknowledged, isScheduledLoad } from './continued-sources.ts';
import { inheritState, lastRunWithState } from './earlier-state.ts';
import { type EarlierLoad, sharedSinks } from './loaded-input.ts';
import { inheritVariables } from './own-variables.ts';
import { countsAsRead, loadedBy, seenBy } from './seen-by.ts';

interface NewRun {
  readonly id: string;
  readonly spec: JobSpec;
  /** The job as the command or job file defines it, without the sinks that its scripts declare. */
  readonly written: JobSpec;
  readonly requireUnchanged: boolean;
}

interface Inherited {
  /** What the job skips; null if it reads all input. */
  readonly seen: SeenFiles | null;
  /** The previous run has used up its input. */
  readonly isRead: boolean;
  readonly notes: readonly string[];
  /** What earlier runs have left, even if the job does not inherit it. */
  readonly earlier: EarlierLoad;
  readonly tables: JoinedTables;
}

function takesNewFiles(sink: SinkSpec): boolean {
  return sink.again === 'new-files';
}

/**
 * Whether the run skips the files that earlier runs have read. It always does if the command or job file
 * asks for that. If only a script asks, every sink must: one that is replaced would lose results.
 */
export function skipsSeenFiles(spec: JobSpec, written: JobSpec): boolean {
  return readsNewFiles(written) || sinkSpecs(spec).every(takesNewFiles);
}

/** All sinks get the same files, so one that needs all of them would make another repeat or lose results. */
function refuseMixedSinks(spec: JobSpec): void {
  const incremental = sinkSpecs(spec).find(takesNewFiles);
  const other = sinkSpecs(spec).find((sink) => !takesNewFiles(sink));
  if (incremental === undefined || other === undefined) return;
  throw unsupported(
    spec,
    `${incremental.file} has again=new-files, but ${other.file} does not have that option and needs all files in each run; write them in separate jobs, or use again=append if no file stays for a second run`,
  );
}

/** Stores the history for the new job `id`. A run without `again: new-files` only passes it on to the next one. */
export async function inheritHistory(
  { fs, known }: { readonly fs: FileSystem; readonly known: KnownJobs },
  { id, spec, written, requireUnchanged }: NewRun,
  isReset: boolean,
): Promise<Inherited> {
  const isIncremental = skipsSeenFiles(spec, written);
  if (!isIncremental) refuseMixedSinks(spec);
  if (!isIncremental && requireUnchanged) {
    const problem =
      '--require-unchanged needs a job that reads only new files; add again=new-files to its output, or leave the option out';
    throw fault('USAGE', { problem });
  }
  const notes: string[] = [];
  const newest = known.named(spec.name).at(0);
  const startOver = async (earlier: EarlierLoad): Promise<Inherited> => {
    if (isIncremental) await storeSeen(fs, id, []);
    return {
      seen: isIncremental ? new SeenFiles([]) : null,
      isRead: false,
      notes,
      earlier,
      tables: [],
    };
  };
  if (newest === undefined) return startOver({ files: [], saved: null });

  const previous = known.planOf(newest.job);
  const loaded = await loadedBy(fs, known, previous);
  const files = await seenBy(fs, previous, loaded);
  const hasReadInput =
    countsAsRead(loaded) || (isScheduledLoad(previous) && (await isAcknowledged(fs, previous.id)));
  const saved = await lastRunWithState(fs, { previous, isRead: hasReadInput });
  const earlier = { files, saved };
  const isScheduled = isScheduledLoad({ id, spec });
  // A trial that overwrites an output of its own must not cost the load its totals.
  const isElsewhere = saved !== null && sharedSinks(spec, sinkSpecs(saved)).length === 0;
  const isTrial = isElsewhere && !isIncremental && !isScheduled;
  if (isReset && !isTrial) return startOver(earlier);

  if (isIncremental || files.length > 0) await storeSeen(fs, id, files);
  const isRead = countsAsRead(loaded) || (isScheduled && (await isAcknowledged(fs, previous.id)));
  if (isIncremental) await inheritKnownKeys(fs, id, previous.id);
  await inheritLetters(fs, id, { previous, withOwn: hasReadInput });
  await inheritState(fs, id, { previous, isRead: hasReadInput });
  await inheritVariables({ fs, known }, id, { previous, isRead: hasReadInput });
  const tables = tablesAfter(known, previous, hasReadInput);
  if (!isIncremental && !isScheduled) return { seen: null, isRead, notes, earlier, tables };

  if (newest.state === 'failed' && isRead)
    notes.push(
      `the previous run failed after it had delivered its results, so its ${isIncremental ? 'files' : 'records'} count as read`,
    );
  if (!isIncremental) return { seen: null, isRead, notes, earlier, tables };
  const certain = files.filter((file) => !file.isInDoubt);
  return { seen: new SeenFiles(certain), isRead, notes, earlier, tables };
}
