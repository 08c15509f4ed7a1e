/**
 * Resolves the names of a job's sources and sinks to where their bytes are: a local path, a file in
 * HyDFS (the engine's own file system), a pipe or a URL.
 *
 * On one machine, `orders.csv` is a path below the job's `baseDir`. On a cluster, where `names` is
 * `hydfs`, it is a HyDFS file, or the copy that the client has uploaded.
 */
import { isAbsolute, join } from 'node:path';
import { assert } from '../core/index.ts';
import {
  type FileLocation,
  isFolderSink,
  isUpsert,
  isWrittenWhole,
  type JobPlan,
  type JobSink,
  type JobSpec,
  type Location,
  outputFileName,
  parseLocation,
  pipedInputFileName,
  type SinkSpec,
  storedName,
  type Upload,
  uploadedName,
  uploadOf,
} from '../job/index.ts';
import { SUCCESS_MARKER } from './paths/bookkeeping.ts';
import { matcherOf } from './paths/file-pattern.ts';

/** What decides where the files of a job are. */
type Places = Pick<JobSpec, 'baseDir' | 'names' | 'uploads'>;

/**
 * The HyDFS file to which a sink's results are appended. Usually that is the job's output log, from
 * which the real output is derived. A new HyDFS file that needs no conversion is written directly.
 */
export function destinationFileName(output: JobSink): string {
  const location = locateSink(output);
  const { again, columns, header, spreadsheet } = output.sink;
  const isPlain =
    !isUpsert(output.sink) &&
    columns.length === 0 &&
    header === undefined &&
    !spreadsheet &&
    !isWrittenWhole(output.sink);
  const isDirect = location.kind === 'hydfs' && isPlain && again === 'fail';
  return isDirect ? location.name : outputFileName(output);
}

/** The token with which that file is created: the id of the job that first wrote it. */
export function creationOf({ id, sink }: JobSink): string {
  return sink.createdBy ?? id;
}

/** Where the file of a sink is. A local folder counts as a URL, since a connector writes it. */
export function locateSink({
  spec,
  sink,
}: {
  readonly spec: Pick<JobSpec, 'baseDir' | 'names'>;
  readonly sink: SinkSpec;
}): Location {
  if (isFolderSink(sink)) return { kind: 'url', url: sink.file };
  return locate({ baseDir: spec.baseDir, names: spec.names }, sink.file); // never an upload
}

/**
 * Where source number `source` is read. Piped or downloaded input has been stored in HyDFS before.
 */
export function sourceLocation(
  { id, spec }: Pick<JobPlan, 'id' | 'spec'>,
  source: number,
): FileLocation {
  const location = locate(spec, spec.sources[source].file);
  if (location.kind !== 'pipe' && location.kind !== 'url') return location;
  return { kind: 'hydfs', name: pipedInputFileName(id, source) };
}

/**
 * Whether a source follows local log files. Other programs may rotate those, so they cannot be read
 * again.
 */
export function isFollowedLog(plan: Pick<JobPlan, 'id' | 'spec'>, index: number): boolean {
  const { file, follow, hasCommitLog = false } = plan.spec.sources[index];
  return follow && !hasCommitLog && locate(plan.spec, file).kind === 'local';
}

/** Where one file of a folder or pattern is. */
export function fileLocation(spec: Places, name: string): FileLocation {
  const location = locate(spec, name);
  assert(location.kind !== 'pipe' && location.kind !== 'url', 'a listed file has a name');
  return location;
}

/** Where `text` (a source or destination of `spec`) is; local paths become absolute. */
export function locate(spec: Places, text: string): Location {
  const location = parseLocation(text);
  if (location.kind === 'pipe' || location.kind === 'url') return location;
  if (spec.names === 'hydfs') {
    const upload = uploadOf(spec, text) ?? spec.uploads?.find((set) => isInSet(set, text));
    return { kind: 'hydfs', name: upload ? uploadedName(upload, text) : storedName(text) };
  }
  if (location.kind !== 'local' || isAbsolute(location.path)) return location;
  return { kind: 'local', path: join(spec.baseDir, location.path) };
}

/**
 * Whether `text` is a file of an uploaded folder or pattern. Such a set is uploaded only if HyDFS
 * has none of its files, so every path that matches is an upload.
 */
function isInSet({ path, root, isSet }: Upload, text: string): boolean {
  if (!isSet || !text.startsWith(root) || storedName(text) !== text) return false;
  const isFolder = root === path.replace(/\/?$/, '/');
  return isFolder || text === root + SUCCESS_MARKER || matcherOf(path)(text);
}
