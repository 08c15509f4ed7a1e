/**
 * A log that is followed across rotations, like `tail -F`, including rotations that happened while
 * the job was not running.
 *
 * The *live* file is the one now at the log's path, such as `app.log`, and *rotated* files are its
 * predecessors, such as `app.log.1`. A *place* is a read position, and a *cut* is a run of whole
 * records that has been read.
 *
 * Invariants
 * R1  Each file is read to its end before the next. The file before the current one stays open,
 *     because its writer may not have switched to the new one yet.
 * R2  A file is identified by its content: it starts with the bytes already read. Names and inodes
 *     only say where to look. So after a copy and truncate, reading continues in the copy at the
 *     same offset, and then from the start of the truncated file.
 * R3  No record spans two files, and no record is made of a partial line that may still be
 *     completed. `last-line.ts` decides that for the newest file.
 * R4  No unread line is passed over, unless the job skips gaps. A file that disappears while it is not
 *     open may have grown first, so the reader does not continue with a later one. Nor does it after
 *     a truncation without a copy, unless it had read all that it had seen of the file.
 */
import { type Clock, fault, type Logger, present } from '../../core/index.ts';
import { gapNote, type JobWarning } from '../../job/index.ts';
import { headOf } from './file-head.ts';
import { ContentReplaced } from './growing-file.ts';
import { isTextLog, LastLine, type Writers } from './last-line.ts';
import { type LogFile, type LogFiles, type LogNeighbours, logFileAt } from './log-folder.ts';
import {
  addChecksums,
  type GenerationPlace,
  type LogCut,
  LogGeneration,
  type LogRecords,
} from './log-generation.ts';
import { type Behind, LogSearch } from './log-search.ts';
import { checkReplacement } from './saved-table.ts';

/** How long a partial line at the end of a rotated file may take to be completed. */
const UNFINISHED_MS = 5000;

export interface FollowedLogOptions {
  readonly path: string;
  readonly records: LogRecords;
  readonly neighbours?: LogNeighbours | undefined;
  readonly writers?: Writers | undefined;
  /** For a single text log: after so many bytes, a line counts only with its line end. */
  readonly awaitsLineEndsFrom?: number | undefined;
  /** Whether the job may continue without a file that is gone (R4). */
  readonly skipsGaps: () => Promise<boolean>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly warn?: (warning: JobWarning) => Promise<void>;
}

/** An attempt's position in a log. */
export interface LogPlace {
  /** the files that the next attempt needs, oldest first; at least one */
  readonly files: readonly GenerationPlace[];
  /** bytes of text in the files before those */
  readonly bytesBefore: number;
  /** the sum of their checksums */
  readonly crcBefore: number;
}

/** The records requested: at most `most`, numbered from `first`. */
interface Wanted {
  readonly first: number;
  readonly most: number;
}

/** The next file of the log, with the first records that were read from it. */
interface Begun {
  readonly file: LogGeneration;
  readonly cut: LogCut;
  /**
   * the previous file, if it was empty: its writer may not have switched to the new one yet (R1)
   */
  readonly empty: LogGeneration | null;
}

export class FollowedLog {
  readonly #options: FollowedLogOptions;
  readonly #search: LogSearch;
  readonly lastLine: LastLine;
  /** The files that have been read from, oldest first. */
  #files: readonly LogGeneration[] = [];
  /** The position in the newest file, if that file is gone or nothing has been read from it yet. */
  #lost: GenerationPlace | null = null;
  /** That file may have had lines after the position (R4). */
  #hasGap = false;
  /** The file last seen at the path, as long as nothing has been read from it. */
  #unread: LogGeneration | null = null;
  /** `begin` has opened that file, and no read has been tried yet. */
  #isBeforeFirstRead = false;
  #bytesBefore = 0;
  #crcBefore = 0;
  #rotatedAt = 0;
  #isMissing = false;

  private constructor(options: FollowedLogOptions) {
    this.#options = options;
    this.lastLine = new LastLine({
      ...options,
      awaitsLineEnd: (file) => this.#awaitsLineEnd(file),
    });
    this.#search = new LogSearch(options.path, options.records, options.neighbours);
  }

  /** Starts with the file now at the path. @throws any error from opening it */
  static async begin(options: FollowedLogOptions): Promise<FollowedLog> {
    const log = new FollowedLog(options);
    log.#unread = await LogGeneration.open({ ...options, isRotated: false });
    const head = await headOf(options.path);
    log.#lost = { ...log.#unread.place, ...(head && { head }) };
    log.#isBeforeFirstRead = true;
    return log;
  }

  /** Resumes at the position of an earlier attempt. @throws SOURCE_LOG_GONE */
  static async resume(
    options: FollowedLogOptions,
    { files, bytesBefore, crcBefore }: LogPlace,
  ): Promise<FollowedLog> {
    const log = new FollowedLog(options);
    log.#bytesBefore = bytesBefore;
    log.#crcBefore = crcBefore;
    for (const place of files) {
      const isNewest = place === files[files.length - 1];
      const found = await log.#search.among(async (all) => {
        if (isNewest) return place.offset === 0 ? null : log.#search.find(place, all);
        return log.#search.findFormer(place, all);
      });
      if (found !== null) log.#files = [...log.#files, found.file];
      else if (!isNewest) log.#leave(place);
      else if (place.offset === 0 && !place.hasLeft) await log.#findUnread(place);
      else await log.#lose(place, { hasGap: !place.hasLeft });
    }
    return log;
  }

  get place(): LogPlace {
    const files = this.#files.map(({ place }) => place);
    return {
      files: this.#lost === null ? files : [...files, this.#lost],
      bytesBefore: this.#bytesBefore,
      crcBefore: this.#crcBefore,
    };
  }

  get bytesRead(): number {
    const { files, bytesBefore } = this.place;
    return files.reduce((sum, { offset }) => sum + offset, bytesBefore);
  }

  /** Unread bytes in the open files and in the live file. */
  async unreadBytes(): Promise<number> {
    const files = this.#files;
    const unread = await Promise.all(files.map((file) => file.unreadBytes()));
    const live = await logFileAt(this.#options.path);
    const isCounted = files.some(({ place }) => place.identity.inode === live?.inode);
    // A live file that is not open may still have been read in part.
    const { identity, offset = 0 } = this.#lost ?? {};
    const readOfLive = identity?.inode === live?.inode ? offset : 0;
    const restOfLive = live === null || isCounted ? 0 : Math.max(0, live.size - readOfLive);
    return unread.reduce((sum, bytes) => sum + bytes, restOfLive);
  }

  /** The inode of the file that may grow; 0 while there is none. */
  get growing(): number {
    const newest = this.#unread ?? this.#newestOpen;
    return newest?.place.identity.inode ?? 0;
  }

  /** No file was at the path when the open ones were last read to their ends. */
  get isMissing(): boolean {
    return this.#isMissing;
  }

  /** Everything that the log had at the last read has been taken, and only one file is open. */
  get isReadToEnd(): boolean {
    const [file, ...others] = this.#files;
    return this.#lost === null && others.length === 0 && file.isReadToEnd;
  }

  /** The next records, at most `most`, numbered from `first`; null when there are none now. */
  async take(first: number, most: number): Promise<LogCut | null> {
    if (this.#isBeforeFirstRead) await this.#checkFirstFile();
    const cut = await this.#takeAny({ first, most });
    this.lastLine.settle();
    return cut;
  }

  /** The file with the newest position, unless that file is gone or unread. */
  get #newestOpen(): LogGeneration | undefined {
    return this.#lost === null ? this.#files.at(-1) : undefined;
  }

  async #awaitsLineEnd(file: LogGeneration): Promise<boolean> {
    const { path, awaitsLineEndsFrom = Number.POSITIVE_INFINITY } = this.#options;
    if (this.bytesRead < awaitsLineEndsFrom) return false;
    return (await logFileAt(path))?.inode === file.place.identity.inode;
  }

  async #takeAny(wanted: Wanted): Promise<LogCut | null> {
    for (;;) {
      const files = this.#files;
      for (const file of files) {
        const cut = await this.#takeFrom(file, wanted);
        if (cut !== null) return cut;
      }
      if (this.#files !== files) continue; // a file was dropped or replaced
      const cut = await this.#takeFromNext(wanted);
      if (cut !== 'changed') return cut;
    }
  }

  async close(): Promise<void> {
    for (const file of this.#files) await file.close();
    await this.#unread?.close();
  }

  async #takeFrom(file: LogGeneration, wanted: Wanted): Promise<LogCut | null> {
    const isNewest = file === this.#newestOpen;
    try {
      const cut = await file.take(wanted.first, wanted.most);
      if (cut !== null) return cut;
      await file.look();
      if (isNewest) return await this.lastLine.take(file, wanted.first, wanted.most);
      if (!file.isFinished) {
        const isOld = this.#options.clock.now() - this.#rotatedAt > UNFINISHED_MS;
        return file.hasUnfinished && isOld ? await takeAbandonedLine(file, wanted) : null;
      }
    } catch (error) {
      if (!(error instanceof ContentReplaced)) throw error;
      return this.#replace(file, isNewest);
    }
    this.#leave(file.place);
    await this.#drop(file);
    return null;
  }

  /**
   * The content of `file` was replaced. If it was copied first, reading continues in the copy (R2).
   * Otherwise this returns the incomplete line of a text log, which is now nowhere else.
   */
  async #replace(file: LogGeneration, isNewest: boolean): Promise<LogCut | null> {
    const { place } = file;
    const lostLine = isTextLog(this.#options.records.source) ? file.truncatedLine : null;
    await this.#drop(file);
    if (!isNewest) {
      this.#leave(place);
      return lostLine;
    }
    const copy = await this.#search.among((files) => this.#search.findRotated(place, files));
    const hasMore = place.hasMore === true || file.hadUnreadBytes;
    if (copy !== null) this.#files = [...this.#files, copy.file];
    else await this.#lose({ ...place, hasLeft: true }, { hasGap: false, hasMore });
    const { path, log } = this.#options;
    log.info('a followed log was truncated', { path, hasCopy: copy !== null });
    return copy === null ? lostLine : null;
  }

  /** The first read may come long after `begin`. Only a truncation takes the lines from an open file. */
  async #checkFirstFile(): Promise<void> {
    const place = present(this.#lost, 'a log begins before its first file');
    const live = await logFileAt(this.#options.path);
    if (live?.inode === place.identity.inode) await this.#findUnread(place);
    this.#isBeforeFirstRead = false;
  }

  /** Continues at a position before the first record of its file. @throws SOURCE_LOG_GONE */
  async #findUnread(place: GenerationPlace): Promise<void> {
    const found = await this.#search.among((files) => this.#search.findUnread(place, files));
    const hasMore = found === null && (place.head?.bytes ?? 0) > 0;
    await this.#lose(found ?? place, { hasGap: found === null, hasMore });
  }

  /** Notes that the file of the newest position is not open. @throws SOURCE_LOG_GONE if it is known to have had more */
  async #lose(
    place: GenerationPlace,
    { hasGap, hasMore = place.hasMore }: { hasGap: boolean; hasMore?: boolean | undefined },
  ): Promise<void> {
    this.#lost = place;
    this.#hasGap = hasGap && !hasMore;
    if (hasMore) await this.#passGap();
  }

  /** @throws SOURCE_LOG_GONE */
  async #passGap(): Promise<void> {
    const { path, skipsGaps, warn } = this.#options;
    if (!(await skipsGaps())) throw fault('SOURCE_LOG_GONE', { source: path });
    await warn?.(
      gapNote(`lines of ${path} may be missing after byte ${this.bytesRead} of the log`),
    );
  }

  /** Counts a file that the position no longer lists. */
  #leave({ offset, crc }: GenerationPlace): void {
    this.#bytesBefore += offset;
    this.#crcBefore = addChecksums(this.#crcBefore, crc);
  }

  async #drop(file: LogGeneration): Promise<void> {
    this.#files = this.#files.filter((other) => other !== file);
    await file.close();
  }

  /**
   * Moves to the next file that has a record, once the open files have been read to their ends.
   * `changed` means that the files have changed meanwhile, and the caller must try again.
   */
  async #takeFromNext(wanted: Wanted): Promise<LogCut | 'changed' | null> {
    const live = await logFileAt(this.#options.path);
    this.#isMissing = live === null;
    const files = this.#files;
    const newest = this.#newestOpen;
    if (newest !== undefined) {
      if (live?.inode === newest.place.identity.inode) return null;
      const rest = await this.#takeFrom(newest, wanted); // R1: written before it was rotated
      if (rest !== null || this.#files !== files) return rest ?? 'changed';
      newest.noteLeft();
    }
    const begun = await this.#search
      .among((files) => this.#beginNext(files, wanted))
      .catch((error: unknown) => this.#forgetUnread(error));
    if (begun === null || begun === 'changed') return begun;
    const { file, cut, empty } = begun;
    if (this.#lost !== null) this.#leave(this.#lost);
    this.#lost = null;
    this.#files = [...this.#files, ...(empty === null ? [] : [empty]), file];
    this.#rotatedAt = this.#options.clock.now();
    for (const older of this.#files.slice(0, -2)) older.finish(); // only the previous file may still grow (R1)
    return cut;
  }

  /**
   * Tries the later files in order until one has a record. They are looked up again on every call,
   * because only its neighbours can reveal that an unread file was copied and truncated meanwhile.
   */
  async #beginNext(files: LogFiles, wanted: Wanted): Promise<Begun | 'changed' | null> {
    const found = await this.#laterFiles(files);
    if (found === 'moved') return 'changed';
    const removed = await this.#takeFromRemoved(files, wanted);
    if (removed !== null) return removed;
    const opened = new Set<LogGeneration>(); // unused files, to be closed
    try {
      let empty: LogGeneration | null = null;
      for (const at of found.files) {
        const isLive = at === files.live;
        const file = await this.#openUnread(at, files);
        if (file !== this.#unread) opened.add(file);
        let cut = await file.take(wanted.first, wanted.most);
        const isOld = this.#options.clock.wall() - at.modifiedMs > UNFINISHED_MS;
        if (cut === null && !isLive && file.hasUnfinished && isOld) {
          await file.look();
          cut = await takeAbandonedLine(file, wanted);
        }
        if (cut === null && isLive && file.hasUnfinished) {
          await file.look();
          cut = await this.lastLine.take(file, wanted.first, wanted.most);
        }
        // If the log was rotated during the read, another file comes before these records.
        const isNext = cut !== null && (!isLive || (await this.#hasSameLaterFiles(found.files)));
        if (file === this.#unread && (cut !== null || !isLive)) {
          this.#unread = null;
          opened.add(file);
        }
        if (cut !== null && !isNext) return 'changed';
        if (cut !== null) {
          if (isLive && !found.isKept) await this.#checkReplacement(files, cut);
          if (this.#lost !== null && this.#hasGap) await this.#passGap();
          opened.delete(file);
          if (empty !== null) opened.delete(empty);
          return { file, cut, empty };
        }
        if (isLive || file.hasUnfinished) return null;
        empty = file;
      }
      return null;
    } finally {
      for (const file of opened) await file.close();
    }
  }

  /**
   * The files after the newest position, oldest first; `moved` if the file at that position was
   * renamed back or replaced by a copy.
   */
  async #laterFiles(files: LogFiles): Promise<Extract<Behind, { kind: 'files' }> | 'moved'> {
    const newest = this.#files.at(-1);
    const isOpen = this.#lost === null;
    const place = this.#lost ?? present(newest, 'a followed log has a place').place;
    const open = this.#files.map((file) => file.place.identity.inode);
    const behind = await this.#search.behind({ place, isOpen }, files, open);
    if (behind.kind === 'files') return behind;
    if (isOpen && newest !== undefined) await this.#drop(newest);
    this.#lost = null;
    this.#files = [...this.#files, behind.file];
    return 'moved';
  }

  /**
   * The live file is new, and no rotated file has what was read before. If it is a query's table
   * that was saved again, its rows would count twice (`saved-table.ts`).
   * @throws what `checkReplacement` throws
   */
  async #checkReplacement({ rotated }: LogFiles, { text }: LogCut): Promise<void> {
    const { path, records } = this.#options;
    const newest = this.#newestOpen;
    const firstLines = (this.#lost ?? newest?.place)?.firstLines;
    if (firstLines === undefined) return; // it is no table, or none of it was read
    const looksRotated = rotated.length > 0 || (await newest?.isLinked()) === true;
    const skipsGaps = await this.#options.skipsGaps();
    checkReplacement(records.source, { path, firstLines, text, looksRotated, skipsGaps });
  }

  async #hasSameLaterFiles(known: readonly LogFile[]): Promise<boolean> {
    const now = await this.#search.among((files) => this.#laterFiles(files));
    const inodes = (files: readonly LogFile[]): string => files.map(({ inode }) => inode).join();
    return now !== 'moved' && inodes(now.files) === inodes(known);
  }

  /** Reads the records of a file that was removed before any of it was read. */
  async #takeFromRemoved({ rotated, live }: LogFiles, wanted: Wanted): Promise<Begun | null> {
    const file = this.#unread;
    if (file === null) return null;
    const { inode } = file.place.identity;
    if ([...rotated, live].some((other) => other?.inode === inode)) return null;
    const beginning = await file.beginning();
    const copy = await this.#search.findRotated(beginning, { rotated, live });
    await copy?.file.close();
    this.#unread = null;
    const cut = copy === null ? await file.take(wanted.first, wanted.most) : null;
    if (cut !== null) return { file, cut, empty: null };
    await file.close();
    return null;
  }

  /** Discards a file whose content was replaced after only a partial line had been read. */
  async #forgetUnread(error: unknown): Promise<'changed'> {
    if (!(error instanceof ContentReplaced)) throw error;
    await this.#unread?.close();
    this.#unread = null;
    return 'changed';
  }

  async #openUnread(at: LogFile, files: LogFiles): Promise<LogGeneration> {
    if (this.#unread?.place.identity.inode === at.inode) return this.#unread;
    const file = await LogGeneration.open(this.#search.optionsOf(at, files), { isFurther: true });
    if (at !== files.live) return file;
    await this.#unread?.close();
    this.#unread = file;
    return file;
  }
}

/** The partial line at the end of a rotated file (R3). The file stays open, in case it grows after all. */
async function takeAbandonedLine(
  file: LogGeneration,
  { first, most }: Wanted,
): Promise<LogCut | null> {
  const cut = await file.takeLastLine(file.place.identity.size, first, most);
  if (cut !== null) return cut;
  file.finish();
  return file.take(first, most);
}
