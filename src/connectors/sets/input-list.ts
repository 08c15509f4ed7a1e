/**
 * Creates and reads the list of files that a folder or pattern stands for.
 *
 * The list is made when the job is accepted and is stored in HyDFS, so every attempt reads the same
 * files. It has a line of JSON for each file, with its name and its *identity*: the size, inode and
 * checksums by which a change is detected. A file's index in the list is its number in record ids.
 *
 * With `again: new-files`, each line also says how much of the file earlier runs have *seen*.
 */

import { basename, dirname } from 'node:path';
import { isFault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  type FileLocation,
  gapNote,
  inputsFileName,
  isPipe,
  type JobPlan,
  type JobSpec,
  jobWarningLine,
  type SourceSpec,
  warningsFileName,
} from '../../job/index.ts';
import { sourceFormat } from '../../kernels/index.ts';
import { findLogFiles, logFileAt } from '../files/log-folder.ts';
import { readSmallFile } from '../local-input.ts';
import { fileLocation, isFollowedLog, sourceLocation } from '../locations.ts';
import { openInput } from '../open-input.ts';
import { noteOnOmittedColumn, partitionValues } from '../paths/partitions.ts';
import type { SourceInput } from '../source-input.ts';
import { identify, identifyByEnds } from '../text/text-identity.ts';
import type { SetFile } from '../text/text-source.ts';
import { CompleteLines } from './complete-lines.ts';
import { jsonLines, readJsonLines } from './json-lines.ts';
import {
  type CurrentFile,
  currentFiles,
  followsTable,
  listFiles,
  tableFiles,
  withFieldNames,
} from './list-files.ts';
import { firstLogs, type LogLine } from './log-list.ts';
import { namesNow } from './log-names.ts';
import type { Content, SeenFile, SeenFiles } from './seen-files.ts';

/** How many files are examined at the same time. */
const FILES_AT_ONCE = 32;
/** Up to this size, one read of the whole file costs less than the reads of its parts. */
const SMALL_BYTES = 64 * 1024;
/**
 * The budget for checksums of whole files, a second or less. Of later files, only the ends are
 * read.
 */
const CONTENT_BYTES_MAX = 256 * 1024 * 1024;

/** The position of a source that reads its files one after the other. */
export interface SetPlace {
  readonly file: number;
  /** The number of records in the files before `file`. */
  readonly recordsBefore: number;
}

/**
 * How far one file has been read, if files are read side by side. A finished one has only its
 * number.
 */
export type FilePlace = readonly [
  file: number,
  records?: number,
  offset?: number,
  crc?: number,
  bytesRead?: number,
];

export interface ListedFile extends Omit<SetFile, 'number' | 'content'> {
  /** This and the next two are set only with `again: new-files`; see `ReadBefore`. */
  readonly text?: Content;
  readonly isCut?: true;
  readonly isRewritten?: true;
}

/** What the earlier runs of an incremental load have read. */
export interface EarlierInput {
  readonly seen: SeenFiles;
  /** Returns the list to store, in which other files may count as seen. */
  review(source: SourceSpec, files: readonly ListedFile[]): readonly ListedFile[];
}

export interface ListedInputs {
  readonly spec: JobSpec;
  /** for the user */
  readonly notes: readonly string[];
}

/** The stored list of source number `index`. */
export async function readInputList(
  { id }: Pick<JobPlan, 'id'>,
  index: number,
  fs: Pick<FileSystem, 'read'>,
): Promise<readonly SetFile[]> {
  const files = new Map<string, SetFile>();
  for (const file of await readJsonLines<ListedFile>(fs, inputsFileName(id, index))) {
    // two attempts may have added the same one
    if (!files.has(file.name)) files.set(file.name, { ...file, number: files.size });
  }
  return [...files.values()];
}

/** Adds files to the list of a source that is followed. Gives the whole list. */
export async function addToInputList(
  { id }: Pick<JobPlan, 'id'>,
  index: number,
  { files, fs }: { readonly files: readonly ListedFile[]; readonly fs: FileSystem },
): Promise<readonly SetFile[]> {
  await fs.append(inputsFileName(id, index), jsonLines(files));
  return readInputList({ id }, index, fs);
}

/** Changes the list of a job that has not been submitted yet. */
export async function replaceInputList(
  { id }: Pick<JobPlan, 'id'>,
  index: number,
  { files, fs }: { readonly files: readonly ListedFile[]; readonly fs: FileSystem },
): Promise<void> {
  await fs.remove(inputsFileName(id, index));
  await storeList(fs, inputsFileName(id, index), files);
}

/** It takes one append, so that there is a whole list or none. */
async function storeList(fs: FileSystem, name: string, files: readonly object[]): Promise<void> {
  const writer = await fs.openWriter(name, 'list', 1, { create: true });
  await writer.append({ seq: 1, parts: [jsonLines(files)] });
}

/**
 * Stores the list of each source that stands for several files, and sets `pattern` in the returned
 * spec accordingly. A list that is already stored is kept.
 * @param earlier what earlier runs have read; then a source of one file is listed too
 * @throws SOURCE_NO_MATCH, SOURCE_TABLE_FORMAT
 */
export async function resolveInputLists(
  fs: FileSystem,
  id: string,
  spec: JobSpec,
  earlier: EarlierInput | null,
): Promise<ListedInputs> {
  const sources = [];
  const notes: string[] = [];
  for (const [index, given] of spec.sources.entries()) {
    if (given.connector !== undefined) {
      sources.push(given); // its connector lists it, if it has files
      continue;
    }
    const seen = given.isReadWhole === true ? null : (earlier?.seen ?? null);
    const listed = await listFiles(spec, given, fs);
    const source = listed === null ? given : await withFieldNames(spec, given, fs);
    const isAlone = listed === null && (seen === null || isPipe(source.file));
    const name = inputsFileName(id, index);
    const isStored = !isAlone && ((await lengthOf(fs, name)) ?? 0) > 0;
    const hasCommitLog =
      listed !== null &&
      ((isFollowedLog({ id, spec }, index) && areParquet(listed)) ||
        (await followsTable(spec, source, fs))) &&
      // A stored list is one of logs if it recorded no identities.
      (!isStored || 'identity' in (await readInputList({ id }, index, fs))[0]);
    sources.push({ ...source, pattern: !isAlone, ...(hasCommitLog && { hasCommitLog }) });
    if (isAlone || isStored) continue;
    const options = {
      note: (text: string) => notes.push(text),
      onGap: async (gap: string) => void notes.push(await storeGap(fs, id, gap)),
      readsNewFiles: seen !== null,
    };
    const current = listed && (await currentFiles(spec, source, listed, fs, options));
    const committed = current?.map(({ name }) => name) ?? null;
    if (committed !== null) notes.push(...notesOnListing(source, committed));
    const listAgain = async (): Promise<readonly string[]> => {
      const names = await namesNow(spec, source, fs);
      return names.length === 0 ? names : tableFiles(spec, source, names, fs);
    };
    let files: readonly (ListedFile | LogLine)[];
    if (isFollowedLog({ id, spec }, index) && !hasCommitLog) {
      files = await firstLogs(spec, committed ?? [source.file], listAgain);
    } else if (current === null) {
      files = await lookAtLog({ spec, fs, seen }, source.file);
    } else {
      files = await lookAtCurrent({ spec, fs, seen, source: source.file }, current);
    }
    if (seen !== null && earlier !== null) {
      files = earlier.review(source, files as readonly ListedFile[]);
      notes.push(noteOnNewFiles(source.file, files as readonly ListedFile[]));
    }
    await storeList(fs, name, files);
  }
  return { spec: { ...spec, sources }, notes };
}

/**
 * @param committed the files that are left after applying the commit logs of their tables
 */
function notesOnListing({ file }: SourceSpec, committed: readonly string[]): string[] {
  const notes: string[] = [];
  if (committed.length === 0)
    notes.push(`${file} has no committed files yet; the job waits for them`);
  const omitted = noteOnOmittedColumn(file, committed);
  return omitted === null ? notes : [...notes, omitted];
}

/** Stores a gap that the submission has found, for `status`. Returns its line. */
async function storeGap(fs: FileSystem, job: string, gap: string): Promise<string> {
  const [name, note] = [warningsFileName(job), gapNote(gap)];
  if ((await lengthOf(fs, name)) === null) await fs.create(name);
  await fs.append(name, jsonLines([note]));
  return jobWarningLine(note);
}

/** A Parquet file cannot grow, so a folder of them is followed as a table is, and not as logs. */
function areParquet(names: readonly string[]): boolean {
  return names.length > 0 && names.every((name) => name.endsWith('.parquet'));
}

/** The rotated files of a log, oldest first, and then the log itself. */
async function generationsOf(spec: JobSpec, file: string): Promise<readonly string[]> {
  const location = fileLocation(spec, file);
  if (location.kind !== 'local') return [file];
  const { rotated } = await findLogFiles(location.path);
  const folder = file.slice(0, file.length - basename(file).length);
  const beside = rotated.filter(({ path }) => dirname(path) === dirname(location.path));
  return [...beside.map(({ path }) => folder + basename(path)), file];
}

/**
 * Lists a single log with its rotated files, starting at the oldest that an earlier run has read.
 * Files that were rotated before the first run are left out.
 */
async function lookAtLog(options: LookOptions, log: string): Promise<readonly ListedFile[]> {
  const files: ListedFile[] = [];
  let { seen = null } = options;
  for (const name of await generationsOf(options.spec, log)) {
    const found = await lookAt({ ...options, seen }, [name]);
    files.push(...found);
    // A copy of the log may have new lines that the log still has too. Read them only in the copy.
    for (const { identity, text, seen: before } of found) {
      if (text && before) seen = seen?.and({ name: log, identity, ...text }) ?? null;
    }
  }
  const first = files.findIndex((file) => file.isSeen === true || file.seen !== undefined);
  return withoutRepeats(files.slice(first < 0 ? -1 : first));
}

function noteOnNewFiles(source: string, files: readonly ListedFile[]): string {
  const fresh = files.filter(({ isSeen, seen }) => isSeen !== true && seen === undefined);
  const grown = files.filter(({ seen }) => seen !== undefined).length;
  const rest = grown === 0 ? '' : `, and ${grown} have grown since they were read`;
  return `${source}: ${fresh.length} of ${files.length} files are new${rest}`;
}

interface ListedSource {
  readonly plan: Pick<JobPlan, 'id'>;
  readonly index: number;
  readonly fs: Pick<FileSystem, 'read'>;
}

/**
 * The files that a run with `again: new-files` has read.
 * @param at the position at which it was stopped; null if it has read everything
 */
export async function filesRead(
  plan: Pick<JobPlan, 'id' | 'spec'>,
  index: number,
  {
    fs,
    at,
  }: { readonly fs: Pick<FileSystem, 'read'>; readonly at: { readonly line: number } | null },
): Promise<readonly SeenFile[]> {
  if (plan.spec.sources[index].pattern !== true) return [];
  const { line, ...position } = at ?? { line: 0 };
  const { file: current, recordsBefore = 0 } = position as Partial<SetPlace>;
  const last = at === null ? Number.POSITIVE_INFINITY : (current ?? 0);
  const files = (await readInputList(plan, index, fs)) as readonly (SetFile & ListedFile)[];
  const { places }: { readonly places?: readonly FilePlace[] } = position;
  const merged = places && new Map(places.map((place) => [place[0], place]));
  const placeOf = (file: number): FilePlace | undefined => {
    if (merged !== undefined) return merged.get(file);
    if (file === last) return [file, line - recordsBefore];
    return file < last ? [file] : undefined;
  };
  const counting = sourceFormat(plan.spec, index).layout?.csv && { withBlanks: true };
  return files.flatMap(({ name, identity, text, number, isSeen }) => {
    const place = placeOf(number);
    if (text === undefined || isSeen === true || place === undefined) return [];
    const [, records] = place;
    const seen = { name, identity, ...text };
    return records === undefined ? seen : { ...seen, records, ...counting };
  });
}

/** Converts a position to a file name and a record number in that file; null for a single file. */
export async function placeInList(
  { plan, index, fs }: ListedSource,
  { line, ...position }: { readonly line: number },
): Promise<{ readonly file: string; readonly line: number } | null> {
  const { file, recordsBefore = 0 }: Partial<SetPlace> = position;
  if (file === undefined) return null;
  const files = await readInputList(plan, index, fs);
  return { file: files[file].name, line: line - recordsBefore };
}

/**
 * The file from which a source's format is detected: its first that is not empty. Null if it has no
 * file yet. A job that starts from a savepoint may list files that were read and then deleted.
 */
export async function firstLocation(
  plan: Pick<JobPlan, 'id' | 'spec'>,
  index: number,
  fs: FileSystem,
): Promise<FileLocation | null> {
  if (plan.spec.sources[index].pattern !== true) return soleLocation(plan, index);
  const files: readonly (SetFile & Pick<LogLine, 'firstPath'>)[] = await readInputList(
    plan,
    index,
    fs,
  );
  const path = files.find(({ firstPath }) => firstPath)?.firstPath;
  if (path !== undefined && (await logFileAt(path)) !== null) return { kind: 'local', path };
  // the list of followed logs does not say how large they are
  const isEmpty = ({ identity }: Partial<SetFile>): boolean => identity?.size === 0;
  const first = files.find((file) => !isEmpty(file)) ?? files.at(0);
  if (first === undefined) return null;
  const location = fileLocation(plan.spec, first.name);
  if ((await sizeAt(location, fs)) !== null) return location;
  for (const name of await namesNow(plan.spec, plan.spec.sources[index], fs)) {
    const other = fileLocation(plan.spec, name);
    if (await sizeAt(other, fs)) return other;
  }
  return location;
}

/** Null if the file does not exist. */
async function sizeAt(location: FileLocation, fs: FileSystem): Promise<number | null> {
  if (location.kind === 'hydfs') return lengthOf(fs, location.name);
  return location.kind === 'local' ? ((await logFileAt(location.path))?.size ?? null) : 0;
}

/**
 * The location of a single file. For a log, it is the file that the job began with, even if
 * rotated.
 */
async function soleLocation(
  plan: Pick<JobPlan, 'id' | 'spec'>,
  index: number,
): Promise<FileLocation> {
  const location = sourceLocation(plan, index);
  const { began } = plan.spec.sources[index];
  if (began === undefined || location.kind !== 'local') return location;
  const { rotated } = await findLogFiles(location.path);
  const first = rotated.find(({ inode }) => inode === began.inode);
  return first === undefined ? location : { ...location, path: first.path };
}

interface LookOptions {
  readonly spec: JobSpec;
  readonly fs: FileSystem;
  readonly seen?: SeenFiles | null;
  /** The folder or pattern that the files belong to. */
  readonly source?: string;
}

async function lookAtCurrent(
  options: LookOptions,
  current: readonly CurrentFile[],
): Promise<readonly ListedFile[]> {
  const byName = new Map(current.map((file) => [file.name, file]));
  const files = await lookAt(options, [...byName.keys()]);
  return files.map((file) => ({ ...file, ...byName.get(file.name) }));
}

/** Makes the list's entry for each file, and leaves out the files that have vanished meanwhile. */
export async function lookAt(
  { spec, fs, seen = null, source }: LookOptions,
  names: readonly string[],
): Promise<readonly ListedFile[]> {
  const files: ListedFile[] = [];
  const lines = new CompleteLines(fs, { awaitsWriters: seen !== null });
  let next = 0;
  let checksumBudget = CONTENT_BYTES_MAX;
  // Several of these loops run at once, and each takes the next name.
  const look = async (): Promise<void> => {
    for (let i = next++; i < names.length; i = next++) {
      const input = await openListed(fileLocation(spec, names[i]), fs).catch(unlessGone);
      if (input === null) continue;
      try {
        const found = await input.identity();
        const untouched = seen?.untouched(names[i], found);
        if (untouched !== undefined) {
          files[i] = { name: names[i], identity: found, ...untouched };
          continue;
        }
        checksumBudget -= found.size;
        const identity = await (checksumBudget >= 0 ? identify(input) : identifyByEnds(input));
        const end = await lines.endOf(input, identity, fileLocation(spec, names[i]));
        const about = end === identity.size ? {} : { end };
        const { inode } = identity;
        const values = source === undefined ? [] : [...partitionValues(source, names[i])];
        const partition = values.length === 0 ? '' : JSON.stringify(values);
        const before = await seen?.compare(input, names[i], { inode, end, partition });
        files[i] = { name: names[i], identity, ...about, ...before };
      } finally {
        await input.close();
      }
    }
  };
  await Promise.all(Array.from({ length: FILES_AT_ONCE }, look));
  return withoutRepeats(files.filter((file) => file !== undefined));
}

/** Marks a file as seen if an earlier one in the list has the same content. */
function withoutRepeats(files: readonly ListedFile[]): readonly ListedFile[] {
  const digests = new Set<string>();
  return files.map((file) => {
    const { text } = file;
    if (text === undefined || text.length === 0) return file;
    const isRepeat = digests.has(text.digest);
    digests.add(text.digest);
    return isRepeat ? { ...file, isSeen: true } : file;
  });
}

async function openListed(location: FileLocation, fs: FileSystem): Promise<SourceInput> {
  const content =
    location.kind === 'local' ? await readSmallFile(location.path, SMALL_BYTES) : null;
  return content ?? openInput(location, fs);
}

function unlessGone(error: unknown): null {
  if (isFault(error, 'SOURCE_MISSING') || isFault(error, 'FILE_MISSING')) return null;
  throw error;
}
