/**
 * Recognizes a file that was renamed within a followed folder, so that its records are not read twice. The log of
 * its new name takes over the place in it, and the log of its old name waits for another file.
 *
 * Both changes are ordinary lines of the list. If a crash undoes them (L2 of `log-list.ts`), the new log has no place
 * again, and the next attempt repeats the search.
 */
import { type FollowedPosition, FollowedSource } from '../files/followed-source.ts';
import type { LogFile } from '../files/log-folder.ts';
import type { GenerationPlace } from '../files/log-generation.ts';
import type { SourceOptions } from '../source.ts';
import { NO_FILE } from '../source-input.ts';
import type { ListedLog } from './log-list.ts';

/** A log with its newest place, and the file that is now at its path. */
export interface LookedLog {
  readonly log: ListedLog;
  readonly place: FollowedPosition | null;
  readonly file: LogFile | null;
}

export interface Rename {
  /** The log of the old name, with the place that it keeps. */
  readonly from: LookedLog;
  /** The log of the new name, with the place that it gets. */
  readonly to: LookedLog;
}

/** The position of a log whose files are read if they were modified after `modifiedMs`. */
export function beginningAfter(modifiedMs: number): FollowedPosition {
  return { identity: { ...NO_FILE, modifiedMs }, offset: 0, crc: 0 };
}

/** Yields each log of `unread` whose file has been read under the name of one of `all`. */
export async function* findRenames(
  unread: readonly LookedLog[],
  all: readonly LookedLog[],
  options: SourceOptions,
): AsyncGenerator<Rename> {
  const left = new Map<number, { readonly log: ListedLog; readonly read: GenerationPlace }>();
  const looked = new Map<ListedLog, LookedLog>();
  for (const each of all) {
    for (const read of placesIn(each.place)) {
      const { inode } = read.identity;
      if (read.offset === 0 || inode === each.file?.inode) continue;
      left.set(inode, { log: each.log, read });
      looked.set(each.log, each);
    }
  }
  for (const to of unread) {
    const match = to.file === null ? undefined : left.get(to.file.inode);
    const old = match && looked.get(match.log);
    if (!to.file || !match || !old?.place) continue;
    // The inode of a deleted file may have been used again.
    if (!(await FollowedSource.hasRead(to.file.path, options, match.read))) continue;
    const from = { ...old, place: without(old.place, to.file) };
    looked.set(old.log, from);
    left.delete(to.file.inode);
    yield { from, to: { ...to, place: match.read } };
  }
}

function placesIn(position: FollowedPosition | null): GenerationPlace[] {
  if (position === null) return [];
  const { former = [], bytesBefore: _, crcBefore: __, ...newest } = position;
  return [...former, newest];
}

function without(position: FollowedPosition, { inode, modifiedMs }: LogFile): FollowedPosition {
  const { bytesBefore, crcBefore } = position;
  const kept = placesIn(position).filter(({ identity }) => identity.inode !== inode);
  if (position.identity.inode === inode) kept.push(beginningAfter(modifiedMs));
  const former = kept.slice(0, -1);
  return {
    ...kept[kept.length - 1],
    ...(former.length > 0 && { former }),
    ...(bytesBefore !== undefined && { bytesBefore, crcBefore }),
  };
}
