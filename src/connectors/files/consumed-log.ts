/** Proves by checksums that the files of a log still have all that was read from them. */
import { NO_FILE } from '../source-input.ts';
import type { FollowedPosition } from './followed-source.ts';
import { ContentReplaced } from './growing-file.ts';
import { afterTime, type LogFile, type LogFiles } from './log-folder.ts';
import { addChecksums, type GenerationPlace, LogGeneration } from './log-generation.ts';
import type { LogSearch } from './log-search.ts';

/** The bytes of text before `position`, in all files of its log. */
export function bytesUpTo({ former = [], bytesBefore = 0, offset }: FollowedPosition): number {
  return former.reduce((sum, place) => sum + place.offset, bytesBefore + offset);
}

/**
 * The file in which reading began. A reader that starts there, as `afterTime` says, gets all that precedes `position`.
 * Null if some of that is gone or has changed, or if the files' modification times would mislead the reader.
 */
export function firstConsumedFile(
  search: LogSearch,
  position: FollowedPosition,
): Promise<LogFile | null> {
  return search.among(async (files) => {
    const first = await firstIndex(search, files, position).catch(unlessReplaced);
    if (first === null || files.live === null) return null;
    const file = files.rotated.at(first) ?? files.live;
    const isInOrder = files.rotated.every(({ size, modifiedMs }, i) => {
      if (i < first) return size === 0 || modifiedMs <= afterTime(file);
      return i === first || modifiedMs >= files.rotated[i - 1].modifiedMs;
    });
    return isInOrder ? file : null;
  });
}

/** Whether the live file begins with what was read of the newest file of `position`. */
export function endsInLiveFile(search: LogSearch, position: FollowedPosition): Promise<boolean> {
  const { former: _, bytesBefore: __, crcBefore: ___, ...newest } = position;
  return search.among(async (files) => {
    if (files.live === null || newest.offset === 0) return false;
    return (await beginsWith(search, files, files.live, newest).catch(unlessReplaced)) === true;
  });
}

/** Whether the log still has all that precedes `position`, apart from the files that a reader at `at` has finished. */
export function hasUnreadFiles(
  search: LogSearch,
  position: FollowedPosition,
  at: FollowedPosition | null,
): Promise<boolean> {
  let { bytesBefore = 0, crcBefore = 0 } = position;
  const summed = { offset: at?.bytesBefore ?? 0, crc: at?.crcBefore ?? 0 };
  for (const { offset, crc } of [summed, ...(at?.former ?? [])])
    [bytesBefore, crcBefore] = [bytesBefore - offset, addChecksums(crcBefore, -crc)];
  const rest = bytesBefore < 0 ? { bytesBefore: 0, crcBefore: 0 } : { bytesBefore, crcBefore };
  return search.among(async (files) => {
    const has = async (part: FollowedPosition): Promise<boolean> =>
      (await firstIndex(search, files, part).catch(unlessReplaced)) !== null;
    // The sums of the rest are wrong while the reader waits for the end of a rotated file's last line.
    return (await has({ ...position, ...rest })) || has(position);
  });
}

function unlessReplaced(error: unknown): null {
  if (error instanceof ContentReplaced) return null;
  throw error;
}

/** Counts the rotated files from the oldest, and then the live one. */
async function firstIndex(
  search: LogSearch,
  files: LogFiles,
  { former = [], bytesBefore = 0, crcBefore = 0, ...newest }: FollowedPosition,
): Promise<number | null> {
  const all = files.live === null ? files.rotated : [...files.rotated, files.live];
  let first = all.length;
  for (const place of [...former, newest].reverse().filter(({ offset }) => offset > 0)) {
    const found = await (place === newest
      ? search.find(place, files)
      : search.findFormer(place, files));
    await found?.file.close();
    const at = found === null ? -1 : all.indexOf(found.at);
    if (at < 0 || at >= first || !(await beginsWith(search, files, all[at], place))) return null;
    first = at;
  }
  // Of the files before those, the position has only the sums.
  let [bytes, crc] = [0, 0];
  while (bytes < bytesBefore && first > 0) {
    first -= 1;
    const file = await LogGeneration.open(search.optionsOf(all[first], files), { isFurther: true });
    const whole = await file.beginning(Number.POSITIVE_INFINITY).finally(() => file.close());
    [bytes, crc] = [bytes + whole.offset, addChecksums(crc, whole.crc)];
  }
  return bytes === bytesBefore && crc === crcBefore ? first : null;
}

/** Reads the file even if it looks untouched: a position notes its size and time after any change. */
async function beginsWith(
  search: LogSearch,
  files: LogFiles,
  at: LogFile,
  place: GenerationPlace,
): Promise<boolean> {
  const unknown = { ...place, identity: NO_FILE };
  const file = await LogGeneration.openAt(search.optionsOf(at, files), unknown);
  await file?.close();
  return file !== null;
}
