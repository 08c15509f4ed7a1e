/**
 * Finds the file in which somebody was reading, and those behind it, whatever has become of their names.
 *
 * Seven lines of `app.log` were read when the engine was killed. Meanwhile it was rotated twice:
 *
 *   app.log.2   begins with the seven lines   read from line 8
 *   app.log.1   is newer                      read from its beginning
 *   app.log     is what the path leads to     read from its beginning, and followed
 */
import { ContentReplaced, RotatedMeanwhile } from './growing-file.ts';
import {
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

/** Two files that begin with so much of the same text are one that was moved or copied. */
const SAME_TEXT_BYTES = 1024;
/** How often files are looked for again that were rotated in that moment. */
const SEARCHES_MAX = 10;

export interface FoundFile {
  readonly at: LogFile;
  /** open at the place that was looked for */
  readonly file: LogGeneration;
}

/** The newest place of a reader. */
export interface NewestPlace {
  readonly place: GenerationPlace;
  /** its file is open, whatever it is called by now */
  readonly isOpen: boolean;
}

/** What is behind a place: other files, or the rest of the same text in another file. */
export type Behind =
  | { readonly kind: 'files'; readonly files: readonly LogFile[] }
  | { readonly kind: 'moved'; readonly file: LogGeneration };

export class LogSearch {
  readonly #path: string;
  readonly #records: LogRecords;
  readonly #neighbours: LogNeighbours | undefined;
  /** what `#findCopy` has found last: it reads whole files */
  #copy = { about: '', at: -1 };

  constructor(path: string, records: LogRecords, neighbours?: LogNeighbours) {
    this.#path = path;
    this.#records = records;
    this.#neighbours = neighbours;
  }

  /** Lets `use` look at the files of the log, again when one was rotated in that moment. */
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

  /** How a file of the log is opened. */
  optionsOf({ path, inode }: LogFile, { live }: LogFiles): GenerationOptions {
    return { path, inode, records: this.#records, isRotated: path !== live?.path };
  }

  /**
   * Opens the file in which an earlier attempt was; null when there is none that begins with what was read.
   * Where little was read, several may: the oldest that was changed since is the one, because a log that was
   * copied and truncated can begin with the same line as its copy.
   */
  async find(place: GenerationPlace, files: LogFiles): Promise<FoundFile | null> {
    const found = await this.#findAmong(place, files);
    if (found === null && !(await this.#areStill(files))) throw new RotatedMeanwhile();
    return found;
  }

  /** Whether no file has come, gone or been emptied since `files` were looked for. */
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

  /** Finds a file again that had been rotated away already: nobody copies and truncates it any more. */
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
      const isCandidate = place.offset > 0 && at.modifiedMs >= modifiedMs;
      if (at.inode !== inode && !isCandidate) continue;
      const found = await this.#openAt(place, at, files);
      if (found !== null) return found;
    }
    return null;
  }

  /** @param open inodes of files that are read already */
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
    // the time of a packed file may be that of its packing
    const isCompressed = at >= 0 && isCompressedName(rotated[at].path);
    const others = rotated.slice(at + 1).filter((file) => {
      const isNewer =
        at < 0 ? file.modifiedMs > modifiedMs : isCompressed || file.modifiedMs >= modifiedMs;
      // one that is empty may still get lines, however old it is
      return (isNewer || file.size === 0) && !open.includes(file.inode);
    });
    return { kind: 'files', files: live === null ? others : [...others, live] };
  }

  /** Where the text of `place` goes on: its file was replaced by a copy, or put back. */
  async #findMoved(place: GenerationPlace, files: LogFiles): Promise<FoundFile | null> {
    const { rotated, live } = files;
    const isRotated = rotated.some(({ inode }) => inode === place.identity.inode);
    if (live === null || isRotated || place.offset < SAME_TEXT_BYTES) return null;
    return this.#openAt(place, live, files);
  }

  /**
   * The index of the copy of a file that was read to its end and removed then; -1 when there is none. `gzip` gives it the
   * time of the last change, a handler of Python's `logging` that of the rotation.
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
