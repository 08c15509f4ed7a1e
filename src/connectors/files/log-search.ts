/**
 * Finds the file that a reader was in, and the files after it, however they have been renamed.
 *
 * Seven lines of `app.log` had been read when the engine was killed. Then it was rotated twice:
 *
 *   app.log.2   starts with the seven lines   read from line 8
 *   app.log.1   is newer                      read from its start
 *   app.log     is the live file              read from its start, and followed
 */
import { NO_FILE } from '../source-input.ts';
import { hasHead } from './file-head.ts';
import { ContentReplaced, RotatedMeanwhile } from './growing-file.ts';
import {
  afterTime,
  findLogFiles,
  isAbsent,
  type LogFile,
  type LogFiles,
  type LogNeighbours,
  placesOf,
} from './log-folder.ts';
import {
  type GenerationOptions,
  type GenerationPlace,
  LogGeneration,
  type LogRecords,
} from './log-generation.ts';
import { isCompressedName } from './rotated-names.ts';

/** Files that share a prefix of this length are treated as one that was moved or copied. */
const SAME_TEXT_BYTES = 1024;
/** The most searches made when rotations keep interrupting them. */
const SEARCHES_MAX = 10;

export interface FoundFile {
  readonly at: LogFile;
  /** open at the requested position */
  readonly file: LogGeneration;
}

/** A reader's newest position. */
export interface NewestPlace {
  readonly place: GenerationPlace;
  /** its file is open, under whatever name it has now */
  readonly isOpen: boolean;
}

/** What follows a position: later files, or the rest of the same content in another file. */
export type Behind =
  /** `isKept`: a rotated file has the content of the position */
  | { readonly kind: 'files'; readonly files: readonly LogFile[]; readonly isKept: boolean }
  | { readonly kind: 'moved'; readonly file: LogGeneration };

export class LogSearch {
  readonly #path: string;
  readonly #records: LogRecords;
  readonly #neighbours: LogNeighbours | undefined;
  /** caches the last result of `#findCopy`, which reads whole files */
  #copy = { about: '', at: -1 };

  constructor(path: string, records: LogRecords, neighbours?: LogNeighbours) {
    this.#path = path;
    this.#records = records;
    this.#neighbours = neighbours;
  }

  /** Calls `use` with the files of the log, and retries if one is rotated meanwhile. */
  async among<T>(use: (files: LogFiles) => Promise<T>): Promise<T> {
    for (let search = 1; ; search++) {
      try {
        return await use(await findLogFiles(this.#path, this.#neighbours));
      } catch (error) {
        const isPassing = isAbsent(error) || error instanceof RotatedMeanwhile;
        if (search === SEARCHES_MAX || !isPassing) throw error;
      }
    }
  }

  /** The options for opening one file of the log. */
  optionsOf({ path, inode }: LogFile, { live }: LogFiles): GenerationOptions {
    return { path, inode, records: this.#records, isRotated: path !== live?.path };
  }

  /**
   * Opens the file that an earlier attempt was in; null if none starts with the bytes it read. If
   * it read little, several may match. The oldest one modified since then is chosen, because a log
   * that was copied and truncated can start with the same line as its copy.
   */
  async find(place: GenerationPlace, files: LogFiles): Promise<FoundFile | null> {
    const found = await this.#findAmong(place, files);
    if (found === null && !(await this.#areStill(files))) throw new RotatedMeanwhile();
    return found;
  }

  /** Whether no file has been added, removed or truncated since `files` was listed. */
  async #areStill(files: LogFiles): Promise<boolean> {
    const now = await findLogFiles(this.#path, this.#neighbours);
    return placesOf(now) === placesOf(files) && (now.live?.size ?? 0) >= (files.live?.size ?? 0);
  }

  async #findAmong(place: GenerationPlace, files: LogFiles): Promise<FoundFile | null> {
    const { live } = files;
    const isLong = place.offset >= SAME_TEXT_BYTES;
    const isSameFile = live?.inode === place.identity.inode;
    if (live !== null && isSameFile && isLong) {
      const found = await this.#openAt(place, live, files);
      if (found !== null) return found;
    }
    const copy = await this.findRotated(place, files);
    if (copy !== null || live === null || isLong === isSameFile) return copy;
    return this.#openAt(place, live, files);
  }

  /**
   * For a position before the first record of a file: that position with a time after which `behind`
   * finds the file, wherever it is now. Null if the file is gone.
   */
  async findUnread(place: GenerationPlace, files: LogFiles): Promise<GenerationPlace | null> {
    const { identity, head } = place;
    const { live, rotated } = files;
    if (identity.inode === NO_FILE.inode) return place;
    if (head === undefined || head.bytes === 0) return mayStillExist(place, files) ? place : null;
    const after = (modifiedMs: number): GenerationPlace => ({
      ...place,
      identity: { ...identity, modifiedMs },
    });
    const isLive = live !== null && (await hasHead(live.path, head));
    if (isLive && live.inode === identity.inode) return place;
    for (const at of rotated.filter((file) => isNotOlder(file, identity.modifiedMs))) {
      if (await hasHead(at.path, head)) return after(afterTime(at));
    }
    if (!(await this.#areStill(files))) throw new RotatedMeanwhile();
    // The live file is a copy, as from a backup, so all rotated files precede it whatever their times.
    const times = rotated.map(({ modifiedMs }) => modifiedMs);
    return isLive ? after(Math.max(identity.modifiedMs, ...times)) : null;
  }

  /** Finds a file that had already been rotated, and so is no longer copied and truncated. */
  async findFormer(place: GenerationPlace, files: LogFiles): Promise<FoundFile | null> {
    const { inode, modifiedMs } = place.identity;
    const at = files.rotated.find((file) => file.inode === inode && file.modifiedMs >= modifiedMs);
    const found = at === undefined ? null : await this.#openAt(place, at, files);
    return found ?? this.findRotated(place, files);
  }

  /** Opens the oldest rotated file that begins with what was read. */
  async findRotated(place: GenerationPlace, files: LogFiles): Promise<FoundFile | null> {
    const { inode, modifiedMs } = place.identity;
    for (const at of files.rotated) {
      const isCandidate = place.offset > 0 && isNotOlder(at, modifiedMs);
      if (at.inode !== inode && !isCandidate) continue;
      const found = await this.#openAt(place, at, files);
      if (found !== null) return found;
    }
    return null;
  }

  /** @param open inodes of the files that are already being read */
  async behind(
    { place, isOpen }: NewestPlace,
    files: LogFiles,
    open: readonly number[],
  ): Promise<Behind> {
    const { rotated, live } = files;
    const { inode, modifiedMs } = place.identity;
    const moved = await this.#findMoved(place, files);
    if (moved !== null) return { kind: 'moved', file: moved.file };
    let at = rotated.findIndex((file) => isOpen && file.inode === inode);
    if (at < 0 && isOpen) at = await this.#findCopy(place, files);
    const isKept = at >= 0;
    const isTable = this.#records.source.queriedAs !== undefined;
    if (isTable && !isKept && live !== null && place.offset > 0) {
      const grown = await this.#openAt(place, live, files); // T1 of `saved-table.ts`
      if (grown !== null) return { kind: 'moved', file: grown.file };
    }
    // The mtime of a compressed file may be the time of its compression.
    const isCompressed = at >= 0 && isCompressedName(rotated[at].path);
    const others = rotated.slice(at + 1).filter((file) => {
      const isNewer =
        at < 0 ? file.modifiedMs > modifiedMs : isCompressed || file.modifiedMs >= modifiedMs;
      // An empty file may still get lines, however old it is.
      return (isNewer || file.size === 0) && !open.includes(file.inode);
    });
    return { kind: 'files', files: live === null ? others : [...others, live], isKept };
  }

  /** The file in which `place` continues, if its own was replaced by a copy or renamed back. */
  async #findMoved(place: GenerationPlace, files: LogFiles): Promise<FoundFile | null> {
    const { rotated, live } = files;
    const isRotated = rotated.some(({ inode }) => inode === place.identity.inode);
    if (live === null || isRotated || place.offset < SAME_TEXT_BYTES) return null;
    return this.#openAt(place, live, files);
  }

  /**
   * The index of the copy of a file that was read to its end and then removed; -1 if there is none.
   * `gzip` preserves the mtime; a handler of Python's `logging` sets it to the time of the
   * rotation.
   */
  async #findCopy(place: GenerationPlace, files: LogFiles): Promise<number> {
    const { inode, modifiedMs } = place.identity;
    const about = JSON.stringify([inode, place.offset, files.rotated]);
    if (this.#copy.about === about) return this.#copy.at;
    const isAlike = (at: LogFile): boolean => Math.abs(at.modifiedMs - modifiedMs) < 1000;
    const newestFirst = files.rotated.toReversed();
    const later = newestFirst.filter((at) => !isAlike(at) && at.modifiedMs > modifiedMs);
    for (const at of [...files.rotated.filter(isAlike), ...later]) {
      const found = await this.#openAt(place, at, files);
      if (found === null) continue;
      const isLong = place.offset >= SAME_TEXT_BYTES;
      const isCopy = isLong || isAlike(at) || (await found.file.isAtEnd());
      await found.file.close();
      if (isCopy) return this.#remember(about, files.rotated.indexOf(at));
    }
    return this.#remember(about, -1);
  }

  #remember(about: string, at: number): number {
    this.#copy = { about, at };
    return at;
  }

  async #openAt(place: GenerationPlace, at: LogFile, files: LogFiles): Promise<FoundFile | null> {
    try {
      const file = await LogGeneration.openAt(this.optionsOf(at, files), place);
      return file === null ? null : { at, file };
    } catch (error) {
      throw error instanceof ContentReplaced ? new RotatedMeanwhile() : error;
    }
  }
}

/** For an unread file without a head to compare: whether it is among `files`, or one of them may be its copy. */
function mayStillExist({ identity, head }: GenerationPlace, { live, rotated }: LogFiles): boolean {
  if ([live, ...rotated].some((file) => file?.inode === identity.inode)) return true;
  if (rotated.some(({ modifiedMs }) => modifiedMs > identity.modifiedMs)) return true;
  if (live === null) return false;
  if (head === undefined) return live.size >= identity.size;
  // Only its time tells the copy of an empty file from a successor. The stored time may be from `afterTime`.
  return live.size === 0 && afterTime(live) <= identity.modifiedMs;
}

/** A tool that gives a copy the time of its original may round that down, to milliseconds or to seconds. */
function isNotOlder(file: LogFile, modifiedMs: number): boolean {
  const isRoundedToSeconds = file.modifiedMs === Math.floor(modifiedMs / 1000) * 1000;
  return file.modifiedMs > modifiedMs - 1 || isRoundedToSeconds;
}
