/**
 * Guards a job that starts over after scheduled runs. Their files may have been archived, and then only their results
 * and their state still account for those rows.
 */
import {
  findFiles,
  type ListedFile,
  lookAt,
  readInputList,
  type SeenFile,
  SeenFiles,
} from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  isPipe,
  isUpsert,
  type JobPlan,
  type JobSpec,
  ownsRows,
  type SinkSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { findingsOf, withoutOptions } from '../runs/row-holders.ts';
import { isScheduledLoad } from './continued-sources.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

/** What the scheduled runs of a name have left. */
export interface EarlierLoad {
  readonly files: readonly SeenFile[];
  /** The latest run whose state counts; null if they have kept none. */
  readonly saved: JobSpec | null;
}

interface Listing {
  readonly source: string;
  readonly files: readonly ListedFile[];
}

/** The files of a job with their digests. @param isListed its input lists already have those */
async function listings(
  fs: FileSystem,
  job: Job,
  { loaded, isListed }: { readonly loaded: readonly SeenFile[]; readonly isListed: boolean },
): Promise<Listing[]> {
  const { spec } = job;
  const seen = new SeenFiles(loaded);
  const found: Listing[] = [];
  for (const [index, source] of spec.sources.entries()) {
    if (source.connector !== undefined || source.isReadWhole || isPipe(source.file)) continue;
    const look = async (): Promise<readonly ListedFile[]> => {
      const names = (await findFiles(spec, source, fs)) ?? [source.file];
      return lookAt({ spec, fs, seen, source: source.file }, names);
    };
    const files = isListed ? await readInputList(job, index, fs) : await look();
    found.push({ source: source.file, files });
  }
  return found;
}

/** The names under which files were loaded, and whose last content is neither there nor under another name. */
function missingNames(loaded: readonly SeenFile[], present: readonly Listing[]): string[] {
  const files = present.flatMap((listing) => listing.files);
  const names = new Set(files.map(({ name }) => name));
  const digests = new Set(files.map(({ text }) => text?.digest));
  const newest = new Map(loaded.map((file) => [file.name, file]));
  return [...newest.values()]
    .filter(({ name, digest, length }) => length > 0 && !names.has(name) && !digests.has(digest))
    .map(({ name }) => name);
}

/** For messages: the loaded files that a reload would lack. Null if there are none. */
export async function missingFiles(
  fs: FileSystem,
  job: Job,
  { loaded, isListed }: { readonly loaded: readonly SeenFile[]; readonly isListed: boolean },
): Promise<string | null> {
  if (loaded.length === 0) return null;
  return describe(missingNames(loaded, await listings(fs, job, { loaded, isListed })));
}

function describe(names: readonly string[]): string | null {
  if (names.length === 0) return null;
  if (names.length === 1) return `the loaded file ${names[0]} is gone`;
  return `${names.length} loaded files are gone, such as ${names[0]}`;
}

/** For messages: loaded rows that the files of `job` lack, also because a file was replaced. Null if they have all. */
async function lostRows(
  fs: FileSystem,
  job: Job,
  loaded: readonly SeenFile[],
): Promise<string | null> {
  const present = await listings(fs, job, { loaded, isListed: false });
  const missing = describe(missingNames(loaded, present));
  if (missing !== null) return missing;
  const digests = new Set(present.flatMap(({ files }) => files.map(({ text }) => text?.digest)));
  // A file that has only grown still starts with the first content that was loaded under its name.
  const outgrown = loaded.filter(({ digest }) => !digests.has(digest)).toReversed();
  const oldest = new Map(outgrown.map((file) => [file.name, file]));
  const seen = new SeenFiles([...oldest.values()]);
  for (const { source, files } of present) {
    const names = files.map(({ name }) => name).filter((name) => oldest.has(name));
    const compared = await lookAt({ spec: job.spec, fs, seen, source }, names);
    const replaced = compared.find(({ isRewritten }) => isRewritten);
    if (replaced !== undefined) return `${replaced.name} has changed since it was loaded`;
  }
  return null;
}

/** The sinks of `spec` that write where one of `earlier` has written. */
export function sharedSinks(spec: JobSpec, earlier: readonly SinkSpec[]): SinkSpec[] {
  const places = earlier.map(({ file }) => withoutOptions(file));
  return sinkSpecs(spec).filter(({ file }) => places.includes(withoutOptions(file)));
}

/**
 * Refuses a job that reads its input from the start, if it would replace running totals by partial ones.
 * @param overwrite the user allows that for a file or a topic. A table would keep the old totals of other keys.
 * @throws LOADED_INPUT_GONE
 */
export async function checkTotals(
  fs: FileSystem,
  job: Job,
  { files, saved }: EarlierLoad,
  overwrite: boolean,
): Promise<void> {
  if (saved === null) return;
  const replaced = sinkSpecs(saved).filter((sink) => isUpsert(sink) || ownsRows(sink));
  const sink = sharedSinks(job.spec, replaced).find(
    (each) => !isPipe(each.file) && (findingsOf(each).hasRows ?? !overwrite),
  );
  if (sink === undefined) return;
  const gone = isScheduledLoad({ id: '', spec: saved })
    ? 'earlier runs have consumed messages that this one may not get'
    : await lostRows(fs, job, files);
  if (gone !== null) throw fault('LOADED_INPUT_GONE', { gone, url: sink.file });
}
