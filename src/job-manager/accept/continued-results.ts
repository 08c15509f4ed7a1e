/**
 * Refuses a scheduled run whose results would not continue those of the earlier runs. No later run reads their input
 * again, so what they have written must still be there, and must not be replaced by a part of it.
 */
import {
  boundSink,
  type ConnectorHost,
  compareSink,
  type ListedFile,
  readInputList,
  replaceInputList,
  type SeenFiles,
} from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  earlierLettersFileName,
  isTable,
  isUpsert,
  type JobPlan,
  type JobSpec,
  readsNewFiles,
  sinkSpecs,
  sinksOf,
  writersOf,
} from '../../job/index.ts';
import { deliveredUrls } from '../resolve/external-systems.ts';
import { outputLength } from '../results/markers.ts';
import { sinkWithFileOf } from '../runs/accept-destination.ts';
import type { AcceptedSinks } from '../runs/accept-sinks.ts';
import { reloadOption, withoutOptions } from '../runs/row-holders.ts';
import { removeFile } from '../stored/job-disk.ts';
import { stateMissing } from './earlier-state.ts';
import { unread } from './input-review.ts';
import type { StateNeed } from './state-needs.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

/** For messages: how a scheduled job reads all input again. */
export function reloadAdvice(spec: JobSpec): string {
  if (readsNewFiles(spec)) return `pass ${reloadOption(spec, sinkSpecs(spec)[0])}`;
  return "reset the group's offsets, empty the output, and pass --overwrite once";
}

/** For messages: how a job discards all of its state, and still reads only new input. */
function dropAdvice({ steps }: StateNeed): string {
  return `to start with empty state, pass ${steps.map((step) => `--drop-state ${step}`).join(' ')} once`;
}

/** An export of a topic's new messages must not replace the previous one. @throws EXPORT_EXISTS */
export async function checkExports(
  fs: FileSystem,
  job: Job,
  { previous, destinations }: { readonly previous: JobPlan; readonly destinations: AcceptedSinks },
): Promise<void> {
  for (const [index, output] of sinksOf(job).entries()) {
    if (output.sink.connector || destinations[index].earlier.kind !== 'replace') continue;
    const before = sinkWithFileOf(previous, output);
    // Only the file of the previous run is known to be empty.
    if (before === null || (await outputLength(fs, before)) !== 0)
      throw fault('EXPORT_EXISTS', { file: output.sink.file });
  }
}

/** Each run leaves a progress row beside its table, which a deleted or restored database lacks. @throws LOADED_ROWS_GONE */
export async function checkTables(
  { fs, host }: { readonly fs: FileSystem; readonly host: ConnectorHost },
  job: Job,
  previous: JobPlan,
): Promise<void> {
  const delivered = await deliveredUrls(fs, previous);
  for (const output of sinksOf(job)) {
    const { sink } = output;
    const before = sinksOf(previous).find((each) => each.sink.file === sink.file);
    const isKnown = before !== undefined && delivered.includes(sink.file);
    if (!isKnown || !isTable(sink) || sink.connector?.plugin !== undefined) continue;
    const writer = boundSink(writersOf(before)[0])?.id ?? '';
    const saved = { savepoint: previous.id, takenAt: 0, writer, fingerprint: undefined };
    if ((await compareSink(output, saved, host))?.knowsWriter === false)
      throw fault('LOADED_ROWS_GONE', { url: sink.file, reload: reloadAdvice(job.spec) });
  }
}

/** A run with state writes only the results that change, so its upserts need the rows of `saved`. @throws RUN_STATE_MISSING */
export function checkUpserts(spec: JobSpec, saved: JobSpec, destinations: AcceptedSinks): void {
  const written = sinkSpecs(saved).map(({ file }) => withoutOptions(file));
  const lacking = sinkSpecs(spec).find((sink, index) => {
    const isKept = sink.connector !== undefined || destinations[index].earlier.kind === 'append';
    return isUpsert(sink) && !(isKept && written.includes(withoutOptions(sink.file)));
  });
  if (lacking !== undefined)
    throw stateMissing(spec, `${lacking.file} lacks their results`, reloadAdvice(spec));
}

/**
 * For a job that needs state, after runs that kept none. If it only upserts and all of their files are still there,
 * it reads those again. Otherwise it starts empty, unless that would replace totals or miss the matches of a join.
 * Returns notes.
 * @throws RUN_STATE_MISSING
 */
export async function startWithoutState(
  fs: FileSystem,
  job: Job,
  { need, seen }: { readonly need: StateNeed; readonly seen: SeenFiles | null },
): Promise<string[]> {
  const { spec } = job;
  const sinks = sinkSpecs(spec);
  const steps = need.steps.join(', ');
  if (seen !== null && sinks.every(isUpsert) && (await readAllAgain(fs, job, seen)))
    return [`earlier runs kept no state for ${steps}, so this one reads all files again`];
  if (!need.hasJoin && !sinks.some(isUpsert))
    return [`earlier runs kept no state for ${steps}, so it starts empty`];
  const problem = `they kept no state for ${steps}; ${dropAdvice(need)}`;
  throw stateMissing(spec, problem, reloadAdvice(spec));
}

/** Makes the job read each content that was loaded once more. False if one of them is gone. */
async function readAllAgain(fs: FileSystem, job: Job, seen: SeenFiles): Promise<boolean> {
  const lists = new Map<number, readonly ListedFile[]>();
  for (const [index, { pattern, connector, isReadWhole }] of job.spec.sources.entries()) {
    if (pattern && !connector && !isReadWhole)
      lists.set(index, await readInputList(job, index, fs));
  }
  if (!seen.areAllAmong([...lists.values()].flat())) return false;
  const counts = ({ name, text, isSeen }: ListedFile): boolean =>
    isSeen !== true || seen.hasRead(name, text?.digest ?? '');
  for (const [index, files] of lists) {
    const taken = new Set(files.filter(counts).map(({ text }) => text?.digest));
    // Any other file was renamed, or is a copy that was skipped.
    const listed = files.map((file) => {
      if (!counts(file) && taken.has(file.text?.digest)) return file;
      taken.add(file.text?.digest);
      return unread(file);
    });
    await replaceInputList(job, index, { files: listed, fs });
  }
  await removeFile(fs, earlierLettersFileName(job.id)); // their records are read again
  return true;
}
