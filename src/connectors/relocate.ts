/**
 * Positions name files by inode and modification time, which a copy does not keep. These functions find the files of a
 * position again by their content, after a savepoint or a project folder has been moved.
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
import { listFiles, tableFiles } from './sets/list-files.ts';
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
 * The position of a savepoint, for the source of a new job. The source's list of files, if it has one, is updated.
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
 * A file that the source has read, and that a new job would miss or find changed. The source is not a followed log.
 * @param comparesAll also compares what lies beyond `position`, which trails the reading even at the end of a job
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
  const names = new Set(listed.length === 0 ? [] : await tableFiles(plan.spec, source, listed, fs));
  for (const { name, identity } of await readInputList(plan, index, fs)) {
    const input = names.has(name) && (await openInput(fileLocation(plan.spec, name), fs));
    if (!input || !(await beginsWith(input, identity))) return name;
  }
  return null;
}

/** Closes `input`. */
function beginsWith(input: SourceInput, known: SourceIdentity): Promise<boolean> {
  return closingAfter(
    () => input.close(),
    async () => (await input.identity()).size >= known.size && hasContent(input, known),
  );
}

function unlessLost<T>(found: Promise<T>): Promise<T | null> {
  const losses = [
    'SOURCE_MISSING',
    'FILE_MISSING',
    'SOURCE_NO_MATCH',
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

/** A file that is missing or differs keeps its old identity, so the job fails if it still needs that file. */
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

async function identityOfCopy(
  { plan, fs }: Pick<RelocateOptions, 'plan' | 'fs'>,
  { name, identity: known }: ListedFile,
): Promise<SourceIdentity | null> {
  const input = await openInput(fileLocation(plan.spec, name), fs);
  try {
    const { size, inode, modifiedMs } = await input.identity();
    if (size < known.size || (inode === known.inode && modifiedMs === known.modifiedMs))
      return null;
    return (await hasContent(input, known)) ? { ...known, inode, modifiedMs } : null;
  } finally {
    await input.close();
  }
}

async function hasContent(input: SourceInput, known: SourceIdentity): Promise<boolean> {
  if (known.whole !== undefined) return (await crcOfContent(input, known.size)) === known.whole;
  return known.ends === undefined || (await crcOfEnds(input, known.size)) === known.ends;
}

interface Strictness {
  /** A log that does not begin with what was read is refused, instead of being read as a new file. */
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
  for (const [number, { name, records, position }] of (await storedLogs(options, set)).entries()) {
    const before = position as FollowedPosition | null;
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
    for (const at of [...(files.live === null ? [] : [files.live]), ...files.rotated]) {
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
