/**
 * Finds the files of a source's position again after a savepoint or a project folder has been
 * moved.
 *
 * A position has the *identity* of each file: its inode, modification time, size and checksums. A
 * copy keeps only the content. So these functions compare checksums, and put the copy's identity
 * into the position. A source is one file, a stored list of files (`pattern`), or followed logs.
 */
import { closingAfter, fault, isFault } from '../core/index.ts';
import { inputsFileName } from '../job/index.ts';
import { isExternal } from './endpoints/endpoints.ts';
import { withoutRejections } from './endpoints/external-source.ts';
import { type FollowedPosition, recordsOf } from './files/followed-source.ts';
import { type GenerationPlace, LogGeneration } from './files/log-generation.ts';
import { LogSearch } from './files/log-search.ts';
import { fileLocation, isFollowedLog, sourceLocation } from './locations.ts';
import { openInput } from './open-input.ts';
import { type ListedFile, readInputList, type SetPlace } from './sets/input-list.ts';
import { jsonLines } from './sets/json-lines.ts';
import { currentFiles, listFiles } from './sets/list-files.ts';
import { type LogSetPosition, storedLogs } from './sets/log-list.ts';
import { storedCompactions } from './sets/stored-compactions.ts';
import type { SourceOptions, SourcePosition } from './source.ts';
import type { SourceIdentity, SourceInput } from './source-input.ts';
import { countsRows } from './text/file-spec.ts';
import { SourceText } from './text/source-text.ts';
import {
  crcOfContent,
  crcOfEnds,
  crcOfText,
  identify,
  type TextPosition,
} from './text/text-identity.ts';

export type RelocateOptions = Pick<SourceOptions, 'plan' | 'index' | 'fs' | 'kernels' | 'routes'>;

/**
 * The position of a savepoint, for the source of a new job. The source's list of files, if it has
 * one, is updated.
 * @throws SAVEPOINT_SOURCE_DIFFERS, SOURCE_MISSING
 */
export async function restoredPosition(
  options: RelocateOptions,
  position: SourcePosition,
): Promise<SourcePosition> {
  const { plan, index } = options;
  const source = plan.spec.sources[index];
  if (isExternal(source)) return withoutRejections(position);
  if (isFollowedLog(plan, index)) return relocateLogs(options, position, { isStrict: true });
  if (source.pattern !== true) return relocateFile(options, position as TextPosition);
  const files = await relocateList(options);
  const { file }: Partial<SetPlace> = position;
  return file === undefined ? position : { ...position, identity: files[file].identity };
}

/**
 * The name of a file that the source has read, and that is now missing or changed; null if there is
 * none. It does not apply to followed logs.
 * @param comparesAll compares the whole file, since `position` lags behind even at the end of a job
 */
export async function changedFile(
  options: RelocateOptions,
  position: SourcePosition | null,
  comparesAll = false,
): Promise<string | null> {
  const { plan, index, fs } = options;
  const source = plan.spec.sources[index];
  if (position === null) return null;
  if (source.pattern !== true) {
    const place = position as TextPosition;
    const isSame = comparesAll
      ? openInput(sourceLocation(plan, index), fs).then((input) =>
          beginsWith(input, place.identity),
        )
      : relocateFile(options, place);
    return (await unlessLost<unknown>(isSame)) ? null : source.file;
  }
  const listed = (await unlessLost(listFiles(plan.spec, source, fs))) ?? [];
  const current = await unlessLost(currentFiles(plan.spec, source, listed, fs));
  const deletedIn = new Map(current?.map(({ name, deleted = '' }) => [name, deleted]));
  for (const { name, identity, deleted = '' } of await readInputList(plan, index, fs)) {
    const input =
      deletedIn.get(name) === deleted && (await openInput(fileLocation(plan.spec, name), fs));
    if (!input || !(await beginsWith(input, identity))) return name;
  }
  return null;
}

/** Whether the file still starts with the `known` content. Closes `input`. */
function beginsWith(input: SourceInput, known: SourceIdentity): Promise<boolean> {
  return closingAfter(
    () => input.close(),
    async () => (await input.identity()).size >= known.size && hasContent(input, known),
  );
}

/** Turns the errors that mean a missing or changed file into null. */
function unlessLost<T>(found: Promise<T>): Promise<T | null> {
  const losses = [
    'SOURCE_MISSING',
    'FILE_MISSING',
    'SOURCE_NO_MATCH',
    'SOURCE_TABLE_EMPTY',
    'SAVEPOINT_SOURCE_DIFFERS',
  ] as const;
  return found.catch((error: unknown) => {
    if (losses.some((code) => isFault(error, code))) return null;
    throw error;
  });
}

async function relocateFile(
  { plan, index, fs }: RelocateOptions,
  { identity: known, offset, crc }: TextPosition,
): Promise<TextPosition> {
  const source = plan.spec.sources[index];
  const input = await openInput(sourceLocation(plan, index), fs);
  try {
    const identity = await identify(input);
    if (offset > 0 && (await countsRows(source, input))) {
      // The offset counts rows instead of bytes of text, so the whole file must be the same.
      if (identity.size !== known.size || !(await hasContent(input, known)))
        throw differs(source.file);
      return { identity, offset, crc };
    }
    const extent = { end: identity.size, findEnd: async () => identity.size };
    const text = new SourceText({ input, source, extent });
    const found = await crcOfText(text, offset).finally(() => text.close());
    if (found.length !== offset || found.crc !== crc) throw differs(source.file);
    return { identity, offset, crc };
  } finally {
    await input.close();
  }
}

/**
 * Rewrites the source's stored list of files with their new identities. A file that is missing or
 * differs keeps its old one, so the job fails if it still needs that file.
 */
async function relocateList({ plan, index, fs }: RelocateOptions): Promise<ListedFile[]> {
  const files: ListedFile[] = [];
  for (const { number: _, ...file } of await readInputList(plan, index, fs)) {
    const identity = await identityOfCopy({ plan, fs }, file).catch((error: unknown) => {
      if (isFault(error, 'SOURCE_MISSING') || isFault(error, 'FILE_MISSING')) return null;
      throw error;
    });
    files.push({ ...file, identity: identity ?? file.identity });
  }
  const name = inputsFileName(plan.id, index);
  const compactions = storedCompactions({ plan, index, fs });
  const skipped = await compactions.read();
  await fs.remove(name);
  const writer = await fs.openWriter(name, 'list', 1, { create: true });
  await writer.append({ seq: 1, parts: [jsonLines(files)] });
  if (skipped.length > 0) await compactions.add(skipped);
  return files;
}

/** Null if the file has not been moved, or has other content. */
async function identityOfCopy(
  { plan, fs }: Pick<RelocateOptions, 'plan' | 'fs'>,
  { name, identity: known }: ListedFile,
): Promise<SourceIdentity | null> {
  const input = await openInput(fileLocation(plan.spec, name), fs);
  try {
    const { size, inode, modifiedMs } = await input.identity();
    const isOriginal = inode === known.inode && modifiedMs === known.modifiedMs;
    if (size < known.size || isOriginal) return null;
    return (await hasContent(input, known)) ? { ...known, inode, modifiedMs } : null;
  } finally {
    await input.close();
  }
}

/** Compares the checksum of the whole content, or if there is none, that of its two ends. */
async function hasContent(input: SourceInput, known: SourceIdentity): Promise<boolean> {
  if (known.whole !== undefined) return (await crcOfContent(input, known.size)) === known.whole;
  return known.ends === undefined || (await crcOfEnds(input, known.size)) === known.ends;
}

interface Strictness {
  /**
   * A log that does not begin with what was read is refused, instead of being read as a new file.
   */
  readonly isStrict: boolean;
}

/** The position of a source that follows local logs. @throws SAVEPOINT_SOURCE_DIFFERS */
export async function relocateLogs(
  options: RelocateOptions,
  position: SourcePosition,
  strictness: Strictness,
): Promise<SourcePosition> {
  const { plan, index } = options;
  const { file, pattern } = plan.spec.sources[index];
  if (pattern !== true) return relocateLog(options, file, position as FollowedPosition, strictness);
  const set = position as LogSetPosition;
  const open: LogSetPosition['open'][number][] = [];
  // A place in `open` overrides the one in the stored list, so each moved log is added there.
  const logs = await storedLogs(options, set);
  for (const [number, { name, records, position: stored }] of logs.entries()) {
    const before = stored as FollowedPosition | null;
    const place = before && (await relocateLog(options, name, before, strictness));
    const isMoved = place?.identity.inode !== before?.identity.inode;
    if (isMoved || set.open.some((log) => log.number === number))
      open.push({ number, records, place });
  }
  return { ...set, open };
}

async function relocateLog(
  options: RelocateOptions,
  name: string,
  position: FollowedPosition,
  { isStrict }: Strictness,
): Promise<FollowedPosition> {
  const location = fileLocation(options.plan.spec, name);
  if (location.kind !== 'local' || position.offset === 0) return position;
  const search = new LogSearch(location.path, recordsOf(options, null));
  const { former: _, bytesBefore: __, ...place } = position;
  return search.among(async (files) => {
    let file = (await search.find(place, files))?.file ?? null;
    // If the usual search finds nothing, compare the content of every file of the log.
    const candidates = files.live === null ? files.rotated : [files.live, ...files.rotated];
    for (const at of candidates) {
      file ??= await LogGeneration.openAt(search.optionsOf(at, files), place);
    }
    await file?.close();
    if (file === null && isStrict && (files.live?.size ?? 0) > 0) throw differs(name);
    const found: GenerationPlace = file?.place ?? place;
    return { ...position, identity: found.identity };
  });
}

function differs(source: string): Error {
  return fault('SAVEPOINT_SOURCE_DIFFERS', { source });
}
