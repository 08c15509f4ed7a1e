/**
 * Expands a source such as `logs/` or `logs/*.csv` into its files, on the local disk or in HyDFS,
 * the engine's own file system. The names keep the spelling of the source, so a relative one stays
 * relative.
 *
 * A *table* here is a folder with a commit log, as Delta Lake writes it. `tableFiles` narrows a
 * listing to the files that such a log has committed.
 */
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { type Fault, fault, present, reasonOf } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  finishedUploads,
  formatLocation,
  isFolderSink,
  type JobSpec,
  type SourceSpec,
  sinkSpecs,
  storedName,
  type Upload,
  uploadFolder,
  uploadOf,
} from '../../job/index.ts';
import {
  isWithinTable,
  TableLogs,
  type TableSearch,
  tableFieldNames,
} from '../commit-logs/table-formats.ts';
import { locate, locateSink } from '../locations.ts';
import { hasOnlyBookkeeping, SUCCESS_MARKER, wholeFolderOf } from '../paths/bookkeeping.ts';
import {
  fixedFolder,
  folderMatcher,
  hasWildcards,
  isPattern,
  matcherOf,
  queryStart,
} from '../paths/file-pattern.ts';
import { isPartitionFolder } from '../paths/partitions.ts';
import type { SetFile } from '../text/text-source.ts';

/** The name of a file that a folder sink has written (`parts/part-writer.ts`). */
const PART = /^part-(?:[\da-f]{32}_k|-schema-)/;

type Job = Pick<JobSpec, 'baseDir' | 'names' | 'sink' | 'sinks' | 'uploads' | 'onGap'>;

type Source = Pick<SourceSpec, 'file' | 'pattern'> &
  Partial<Pick<SourceSpec, 'follow' | 'fieldNames'>>;
/** A caller that only lists local files needs no more than `list`. */
type Files = Pick<FileSystem, 'list'> & Partial<Pick<FileSystem, 'read' | 'stat'>>;

/**
 * The files of a source, sorted by name; null if it is a single file. The job's own output files
 * are never among them. Only a followed table may have none.
 * @throws SOURCE_NO_MATCH, SOURCE_FOLDER_EMPTY, and SOURCE_IS_ARCHIVE or SOURCE_TABLE_FORMAT where
 * that explains why there are none
 */
export async function listFiles(
  job: Job,
  source: Source,
  fs: Files,
): Promise<readonly string[] | null> {
  const { file } = source;
  const found = await findFiles(job, source, fs);
  if (found === null) return null;
  if (found.length > 0) return inNaturalOrder(found);
  if (await followsTable(job, source, fs)) return found;
  const marker = await markerOfEmptyTable(job, file, fs);
  if (marker !== null) return [marker];
  // A log may list files in subfolders, or explain why there are none.
  const named = await withFieldNames(job, { file }, fs);
  const logged = await tableFiles(job, named, found, fs, { onDeleted: () => undefined });
  if (logged.length > 0) return inNaturalOrder(logged);
  if (!(await isLocalFolder(job, file))) throw noMatch(file);
  if (outputFolders(job).includes(`${resolve(job.baseDir, file)}/`))
    throw fault('SOURCE_IS_ARCHIVE', { source: file });
  throw fault('SOURCE_FOLDER_EMPTY', { source: file.replace(/(?<=.)\/+$/, '') });
}

function noMatch(source: string): Fault {
  const orOptions =
    queryStart(source) >= 0
      ? ", or move the options after '?' into csv(), as in csv('FILE', delimiter := ';', header := ['id', 'name']) in SQL, or csv('FILE', delimiter=';') in Python"
      : '';
  return fault('SOURCE_NO_MATCH', { source, orOptions });
}

/** Like `listFiles`, but unsorted, and an empty result is no error. */
export async function findFiles(
  job: Job,
  { file, pattern }: Source,
  fs: Files,
): Promise<readonly string[] | null> {
  const location = locate(job, file);
  if (pattern === false || location.kind === 'pipe' || location.kind === 'url') return null;
  const upload = uploadOf(job, file);
  if (upload !== undefined) return upload.isSet ? uploadedFiles(upload, fs) : null;
  const isOutput = outputMatcher(job);
  const inputs = (names: readonly string[]): readonly string[] =>
    names.filter((name) => !isOutput(name));
  // With `pattern: 'auto'`, an existing file is taken literally even if its name has wildcards.
  if (location.kind === 'hydfs') {
    const { name } = location;
    const isName = (await fs.list(name)).includes(name);
    if (isPattern(name))
      return isName && pattern === 'auto' ? null : inputs(await storedFiles(file, fs));
    if (isName) return null;
    const inside = inputs(await storedFiles(`${file}/`, fs));
    return inside.length > 0 || (await markerOfEmptyTable(job, file, fs)) !== null ? inside : null;
  }
  const there = await stat(location.path).catch(() => null); // reported by the caller, or when it is opened
  if (there?.isDirectory()) return inputs(await folderFiles(job, withFinalSlash(file)));
  if (!isPattern(file) || (there !== null && pattern === 'auto')) return null;
  return inputs(await patternFiles(job, file));
}

function withFinalSlash(folder: string): string {
  return folder.endsWith('/') ? folder : `${folder}/`;
}

/**
 * Whether the source is a folder or pattern without files. A missing folder does not count: it may
 * be an unmounted disk.
 */
export async function isEmptyLocalSet(job: Job, source: Source, fs: Files): Promise<boolean> {
  const folder = isPattern(source.file) ? fixedFolder(source.file) || '.' : source.file;
  if (job.names === 'hydfs' || !(await isLocalFolder(job, folder))) return false;
  return (await findFiles(job, source, fs))?.length === 0;
}

/**
 * Matches the output files of a job, and the parts that RainStorm has written to its output
 * folders.
 */
export function outputMatcher(job: Job): (name: string) => boolean {
  const sinks = sinkSpecs(job);
  const files = sinks.map((sink) => formatLocation(locateSink({ spec: job, sink })));
  const folders = outputFolders(job);
  return (name) => {
    const path = formatLocation(locate(job, name));
    if (files.includes(path)) return true;
    return folders.some((folder) => resolve(path).startsWith(folder) && PART.test(basename(path)));
  };
}

function outputFolders(job: Job): string[] {
  const sinks = sinkSpecs(job).filter(isFolderSink);
  return sinks.map(({ file }) => `${resolve(job.baseDir, file)}/`);
}

/** What a followed source has found at its earlier listings. */
export interface EarlierListings {
  readonly logs: TableLogs;
  readonly known: readonly string[];
}

/**
 * Corrects the listed `files` of a source by the commit logs of the tables that they are in, if any.
 * @throws SOURCE_NO_MATCH, and what `TableLogs` throws
 */
export async function tableFiles(
  job: Job,
  { file, follow = false, fieldNames }: Omit<Source, 'pattern'>,
  files: readonly string[],
  fs: Files,
  {
    logs = new TableLogs(),
    known,
    onDeleted,
    ...rest
  }: Partial<EarlierListings> &
    Pick<TableSearch, 'note' | 'onDeleted' | 'onGap' | 'readsNewFiles'> = {},
): Promise<readonly string[]> {
  if (uploadOf(job, file) !== undefined) return files; // the client has chosen them
  const { pathOf, ...search } = await searchIn(job, file, fs);
  const paths = files.map(pathOf);
  const names = new Map(paths.map((path, i) => [path, files[i]]));
  // Only a folder gets files that were not listed.
  const nameOf = (path: string): string =>
    names.get(path) ?? withFinalSlash(file) + path.slice(search.root.length);
  const committed = await logs.committed({
    ...search,
    ...rest,
    source: file,
    isFollowed: follow,
    fieldNames,
    skipsGaps: job.onGap === 'skip',
    files: paths,
    known: known?.map(pathOf),
    onDeleted: onDeleted && ((path, rows) => onDeleted(nameOf(path), rows)),
  });
  if (!follow && committed.length === 0 && files.length > 0) throw noMatch(file);
  return committed.map(nameOf);
}

/** A folder or pattern, with the names by which it reads the files of its table. */
export async function withFieldNames<T extends Pick<Source, 'file' | 'fieldNames'>>(
  job: Job,
  source: T,
  fs: Files,
): Promise<T> {
  if (uploadOf(job, source.file) !== undefined) return source;
  const fieldNames = await tableFieldNames(await searchIn(job, source.file, fs));
  return fieldNames === undefined ? source : { ...source, fieldNames };
}

/** A file, with the rows that its table has deleted. */
export type CurrentFile = Pick<SetFile, 'name' | 'deleted'>;

/** Like `tableFiles`, for a caller that skips deleted rows. */
export async function currentFiles(
  job: Job,
  source: Omit<Source, 'pattern'>,
  files: readonly string[],
  fs: Files,
  options: Pick<TableSearch, 'note' | 'onGap' | 'readsNewFiles'> = {},
): Promise<readonly CurrentFile[]> {
  const marks = new Map<string, { readonly deleted: string }>();
  const onDeleted = (name: string, deleted: string): void => void marks.set(name, { deleted });
  const names = await tableFiles(job, source, files, fs, { ...options, onDeleted });
  return names.map((name) => ({ name, ...marks.get(name) }));
}

/** Whether a folder or pattern is followed, and lies within a table. */
export async function followsTable(job: Job, source: Source, fs: Files): Promise<boolean> {
  return source.follow === true && isWithinTable(await searchIn(job, source.file, fs));
}

type Folders = Pick<TableSearch, 'namesIn' | 'open'> & { pathOf(name: string): string };

/** Where to look for the commit logs of a source, and the functions that read its folders. */
export async function searchIn(
  job: Job,
  file: string,
  fs: Files,
): Promise<Folders & Pick<TableSearch, 'root' | 'isPattern'>> {
  const isFolder = !hasWildcards(file) || (await isLocalFolder(job, file));
  const fixed = isFolder ? file : folderBeforeWildcards(file);
  const folders = locate(job, file).kind === 'hydfs' ? storedFolders(fs) : localFolders(job);
  const path = folders.pathOf(fixed);
  const root = path === '' ? '' : withFinalSlash(path);
  return { ...folders, root, isPattern: !isFolder };
}

function folderBeforeWildcards(pattern: string): string {
  const folder = fixedFolder(pattern);
  return folder === '' && pattern.startsWith('/') ? '/' : folder;
}

function localFolders(job: Job): Folders {
  const namesIn = (folder: string, absent: readonly string[]): Promise<string[] | null> =>
    readdir(folder).catch((error: NodeJS.ErrnoException) => {
      if (absent.includes(error.code ?? '')) return null;
      throw fault('SOURCE_UNREADABLE', { source: folder, reason: reasonOf(error) }, error);
    });
  return {
    pathOf(name) {
      const location = locate(job, name || '.');
      return location.kind === 'local' ? resolve(location.path) : name;
    },
    namesIn: (folder) => namesIn(folder, ['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP']),
    open: async (folder) => ({
      names: (await namesIn(folder, ['ENOENT'])) ?? [],
      localPath: folder,
      sizeOf: async (name) => (await stat(folder + name)).size,
      read: (name) => readFile(folder + name),
    }),
  };
}

function storedFolders(fs: Files): Folders {
  const namesIn = async (folder: string): Promise<string[] | null> => {
    const names = await fs.list(folder);
    return names.length === 0 ? null : names.map((name) => name.slice(folder.length));
  };
  const why = 'a job that reads HyDFS has it';
  return {
    pathOf: storedName,
    namesIn,
    open: async (folder) => ({
      names: ((await namesIn(folder)) ?? []).filter((name) => !name.includes('/')),
      sizeOf: async (name) => (await present(fs.stat, why).call(fs, folder + name))?.length ?? 0,
      read: (name) => buffer(present(fs.read, why).call(fs, folder + name)),
    }),
  };
}

/**
 * A folder with an empty `_SUCCESS` and no data files is a result without rows. Returns the name of
 * that marker, which is then read as the only file.
 */
async function markerOfEmptyTable(job: Job, file: string, fs: Files): Promise<string | null> {
  const folder = (await isLocalFolder(job, file)) ? withFinalSlash(file) : wholeFolderOf(file);
  if (folder === null) return null;
  const marker = folder + SUCCESS_MARKER;
  const location = locate(job, marker);
  if (location.kind === 'hydfs') {
    const names = await storedFolders(fs).namesIn(storedName(folder));
    if (!hasOnlyBookkeeping(names ?? [])) return null;
    return (await fs.stat?.(location.name))?.length === 0 ? marker : null;
  }
  if (location.kind !== 'local') return null;
  const isEmpty = (await stat(location.path).catch(() => null))?.size === 0;
  return isEmpty && hasOnlyBookkeeping(await readdir(dirname(location.path))) ? marker : null;
}

async function isLocalFolder(job: Job, file: string): Promise<boolean> {
  const location = locate(job, file);
  if (location.kind !== 'local') return false;
  return (await stat(location.path).catch(() => null))?.isDirectory() === true;
}

/** `part-2` comes before `part-10`. */
export function inNaturalOrder(names: readonly string[]): readonly string[] {
  const byName = new Intl.Collator('en', { numeric: true });
  return names.toSorted((a, b) => byName.compare(a, b) || (a < b ? -1 : 1));
}

async function uploadedFiles(upload: Upload, fs: Files): Promise<readonly string[]> {
  const folder = uploadFolder(upload);
  return (await fs.list(folder)).map((name) => upload.root + name.slice(folder.length));
}

async function storedFiles(text: string, fs: Pick<FileSystem, 'list'>): Promise<readonly string[]> {
  const pattern = storedName(text);
  const isInFolder = folderMatcher();
  const selects = hasWildcards(pattern)
    ? matcherOf(pattern)
    : (name: string) => name.startsWith(pattern) && isInFolder(name.slice(pattern.length));
  const names = await fs.list(fixedFolder(pattern));
  const prefix = text.slice(0, text.length - pattern.length);
  return (await finishedUploads(fs, names.filter(selects))).map((name) => `${prefix}${name}`);
}

/** Files that Windows Explorer leaves in folders. */
const WINDOWS_METADATA = /^(?:desktop\.ini|thumbs\.db)$/i;

interface Walk {
  readonly selects: (name: string) => boolean;
  readonly enters: (folder: string, isLink: boolean) => boolean;
  /** Handles the error of a folder that cannot be listed. */
  readonly unreadable: (folder: string, error: NodeJS.ErrnoException) => void;
}

/** @param folder ends with a slash */
function folderFiles(job: Job, folder: string): Promise<readonly string[]> {
  const isInFolder = folderMatcher();
  return localFiles(job, folder === '/' ? folder : folder.slice(0, -1), {
    selects: (name) => isInFolder(name.slice(folder.length)),
    enters(name, isLink) {
      const path = name.slice(folder.length);
      // A link to a parent would never end, but a table may be assembled from links to its
      // partitions.
      const parts = path.split('/');
      const mayRepeat = !parts.every(isPartitionFolder) || new Set(parts).size < parts.length;
      return isInFolder(`${path}/file`) && !(isLink && mayRepeat);
    },
    unreadable(source, error) {
      if (error.code === 'ENOENT') return; // it was just deleted
      throw fault('SOURCE_UNREADABLE', { source, reason: reasonOf(error) }, error);
    },
  });
}

function patternFiles(job: Job, pattern: string): Promise<readonly string[]> {
  const isDeep = pattern.split('/').includes('**');
  const depth = pattern.split('/').length;
  return localFiles(job, folderBeforeWildcards(pattern), {
    selects: matcherOf(pattern),
    enters: (name, isLink) => name.split('/').length < depth || (isDeep && !isLink),
    unreadable: () => undefined, // as in a shell, nothing in it matches
  });
}

async function localFiles(job: Job, root: string, walk: Walk): Promise<readonly string[]> {
  const names: string[] = [];
  const visit = async (folder: string): Promise<void> => {
    const location = locate(job, folder === '' ? '.' : folder);
    if (location.kind !== 'local') return;
    const entries = await readdir(location.path, { withFileTypes: true }).catch((error) => {
      walk.unreadable(folder, error);
      return [];
    });
    for (const entry of entries) {
      const name =
        folder === '' || folder === '/' ? folder + entry.name : `${folder}/${entry.name}`;
      const isLink = entry.isSymbolicLink();
      const at = join(location.path, entry.name);
      const target = isLink ? await stat(at).catch(() => null) : entry; // null for a broken link
      if (target?.isFile() && walk.selects(name) && !WINDOWS_METADATA.test(entry.name))
        names.push(name);
      if (target?.isDirectory() && walk.enters(name, isLink)) await visit(name);
    }
  };
  await visit(root);
  return names;
}
