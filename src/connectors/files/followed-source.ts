/**
 * The `Source` for a local log file that is followed, like `tail -F`. `FollowedLog` does the
 * reading and handles rotation. This class stores its position, and wakes the task when the file
 * changes.
 *
 * The file's content may be gone when an attempt restarts, so the source is not replayable, and the
 * task logs the records themselves.
 */
import { type JobWarning, projectionOf, readGapChoice, type SourceSpec } from '../../job/index.ts';
import { sourceFormat } from '../../kernels/index.ts';
import { openLocalInput } from '../local-input.ts';
import type { Source, SourceEnd, SourceOptions, SourceStep } from '../source.ts';
import { checkFileColumns } from '../text/file-columns.ts';
import { readBytesFor } from '../text/text-source.ts';
import { Absence } from './absence.ts';
import { rejectLine } from './broken-lines.ts';
import { hasHead } from './file-head.ts';
import { FileWatch } from './file-watch.ts';
import { FollowedLog, type FollowedLogOptions } from './followed-log.ts';
import { ContentReplaced } from './growing-file.ts';
import { isTextLog, type Writers } from './last-line.ts';
import { afterTime, isAbsent, type LogNeighbours, logFileAt } from './log-folder.ts';
import { type GenerationPlace, LogGeneration, type LogRecords } from './log-generation.ts';

/** This connector's `SourcePosition`. Until the first rotation it is that of a plain file. */
export interface FollowedPosition extends GenerationPlace {
  /** rotated files that may still get lines, oldest first */
  readonly former?: readonly GenerationPlace[];
  /** The total length of the files that were read before those. */
  readonly bytesBefore?: number;
  /** The sum of their checksums. Absent if never recorded. */
  readonly crcBefore?: number;
}

/** Options for one of several logs that are followed as one source. */
export interface LogOfMany {
  /** its number in record ids */
  readonly number: number;
  readonly neighbours: LogNeighbours;
  readonly writers: Writers;
  /** bytes per read, if fewer than the default */
  readonly readBytes?: number | undefined;
}

/** Passes warnings on, and counts them for `Source.warnings`. */
export class CountedWarnings {
  count = 0;
  readonly warn: (warning: JobWarning) => Promise<void>;

  constructor({ warn }: Pick<SourceOptions, 'warn'>) {
    this.warn = async (warning) => {
      await warn?.(warning);
      this.count += 1;
    };
  }
}

export class FollowedSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly #log: FollowedLog;
  readonly #watch: FileWatch;
  /** Null for one of many logs, which may come and go. */
  readonly #absence: Absence | null;
  /** A single log polls its file. For one of many, the set calls `look`. */
  readonly #polls: boolean;
  readonly #hasEnded: boolean;
  readonly #options: SourceOptions;
  /** The log may have changed since it was read to its end. */
  #isDirty = true;
  #isWaiting = false;
  readonly #warnings: CountedWarnings;

  private constructor(
    log: FollowedLog,
    options: SourceOptions,
    { path, isAlone }: { readonly path: string; readonly isAlone: boolean },
    warnings: CountedWarnings,
  ) {
    this.#warnings = warnings;
    this.name = path;
    this.#log = log;
    this.#hasEnded = options.until !== null; // the task's log has all records up to there
    this.#options = { ...options, warn: warnings.warn };
    this.#polls = isAlone;
    this.#absence = isAlone ? new Absence(path, options) : null;
    this.#watch = new FileWatch(options.clock, () => this.look(), isAlone);
  }

  /**
   * @param rereadBytes how much of a single log a rebuild must read, even without a final line end
   * @throws SOURCE_MISSING, SOURCE_UNREADABLE
   */
  static async open(
    path: string,
    options: SourceOptions,
    ofMany: LogOfMany | null = null,
    rereadBytes = 0,
  ): Promise<FollowedSource> {
    const { clock, log } = options;
    const warnings = new CountedWarnings(options);
    const records = recordsOf(options, ofMany);
    const about: FollowedLogOptions = {
      path,
      records,
      awaitsLineEndsFrom: ofMany === null && isTextLog(records.source) ? rereadBytes : undefined,
      neighbours: ofMany?.neighbours,
      writers: ofMany?.writers,
      skipsGaps: async () => (await readGapChoice(options.fs, options.plan)) === 'skip',
      clock,
      log,
      warn: warnings.warn,
    };
    const place = { path, isAlone: ofMany === null };
    const began = ofMany === null ? options.plan.spec.sources[options.index].began : undefined;
    const from = (options.from as FollowedPosition | null) ?? (await placeBefore(path, began));
    if (from === null) {
      await (await openLocalInput(path)).close(); // throws a clear error for a bad path
      return new FollowedSource(await FollowedLog.begin(about), options, place, warnings);
    }
    const { former = [], bytesBefore = 0, crcBefore = 0, ...last } = from;
    const at = { files: [...former, last], bytesBefore, crcBefore };
    return new FollowedSource(await FollowedLog.resume(about, at), options, place, warnings);
  }

  /**
   * Whether the file at `path` starts with what was read of a log; null if it is gone or changes
   * during the check.
   */
  static async hasRead(
    path: string,
    options: SourceOptions,
    { former = [], ...last }: FollowedPosition,
  ): Promise<boolean | null> {
    const about = { path, records: recordsOf(options, null), isRotated: true };
    try {
      for (const place of [...former, last]) {
        const file = place.offset === 0 ? null : await LogGeneration.openAt(about, place);
        await file?.close();
        if (file !== null) return true;
      }
      return false;
    } catch (error) {
      if (isAbsent(error) || error instanceof ContentReplaced) return null;
      throw error;
    }
  }

  get position(): FollowedPosition {
    const { files, bytesBefore, crcBefore } = this.#log.place;
    const former = files.slice(0, -1);
    return {
      ...files[files.length - 1],
      ...(former.length === 0 ? {} : { former }),
      ...(bytesBefore === 0 ? {} : { bytesBefore, crcBefore }),
    };
  }

  positionIn(): FollowedPosition {
    return this.position;
  }

  get warnings(): number {
    return this.#warnings.count;
  }

  get bytesRead(): number {
    return this.#log.bytesRead;
  }

  unreadBytes(): Promise<number> {
    return this.#log.unreadBytes();
  }

  async findEnd(wall: number): Promise<SourceEnd> {
    const file = await logFileAt(this.name);
    this.look(); // otherwise it could answer `waiting` without reading
    return { at: wall, isReached: (hasWaited) => hasWaited || isPast(this.position, file) };
  }

  /** The whole log has been read, and none of its rotated files can still grow. */
  get isReadToEnd(): boolean {
    return this.#log.isReadToEnd;
  }

  get owesLastLine(): boolean {
    return this.#log.lastLine.isWaiting;
  }

  prepareStop(): void {
    this.#log.lastLine.stop();
    if (this.owesLastLine) this.look();
  }

  /** Notes that the log may have grown. */
  look(): void {
    this.#isDirty = true;
    if (!this.#isWaiting) return;
    this.#isWaiting = false;
    this.#options.arrived();
  }

  async take(first: number, most: number): Promise<SourceStep> {
    if (this.#hasEnded) return { kind: 'end' };
    // If a read takes longer than the polling interval, the log is always dirty. So stop after two,
    // and let the next poll wake the task.
    for (let looks = 0; this.#isDirty && (looks < 2 || !this.#polls); looks++) {
      this.#isDirty = false;
      const cut = await this.#log.take(first, most);
      this.#watch.follow(this.name, this.#log.growing);
      // A log that was renamed is still the input, as long as it grows.
      this.#absence?.note(cut === null && this.#log.isMissing);
      if (cut === null) continue;
      // Without polling, nothing else would reveal that the file just read had already been
      // rotated.
      if (!this.#log.isReadToEnd || !this.#polls) this.#isDirty = true;
      if (cut.broken !== undefined) return rejectLine(this.#options, first, cut.broken);
      const { count, blocks, missing, text } = cut;
      return { kind: 'records', count, bytes: text.length, blocks, missing };
    }
    this.#isWaiting = true;
    return { kind: 'waiting' };
  }

  /** Nothing to verify: the records are in the task's log, so the files may change. */
  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    this.#watch.close();
    await this.#log.close();
  }
}

/** Whether `position` has reached the size that the log's live `file` had at some earlier time. */
export function isPast(
  position: FollowedPosition | null,
  file: { readonly inode: number; readonly size: number } | null | undefined,
): boolean {
  if (!position || !file || position.former !== undefined) return false;
  return position.identity.inode === file.inode && position.offset >= file.size;
}

/**
 * If the log has been rotated or replaced since the job was accepted, the start of the file that it `began`
 * with; otherwise null.
 */
async function placeBefore(
  path: string,
  began: SourceSpec['began'],
): Promise<FollowedPosition | null> {
  if (began === undefined) return null;
  const { inode, size, head } = began;
  const live = await logFileAt(path);
  const isSameFile = live?.inode === inode && live.size >= size;
  if (isSameFile && (head === undefined || (await hasHead(path, head)))) return null;
  // The search considers files modified after this time.
  const identity = { inode, size, modifiedMs: afterTime(began) };
  return { identity, offset: 0, crc: 0, ...(head && { head }) };
}

/** The settings by which the files of the log are cut into records. */
export function recordsOf(
  { plan, index, kernels, routes }: Pick<SourceOptions, 'plan' | 'index' | 'kernels' | 'routes'>,
  ofMany: LogOfMany | null,
): LogRecords {
  const { sources } = plan.spec;
  const formatOf = (source: SourceSpec) => sourceFormat(plan.spec, index, source);
  const fileNumber = ofMany?.number;
  // A query that is behind wants large batches, and each block costs a write to the task's log.
  const isForQuery = ofMany === null && plan.spec.queries !== undefined;
  const readBytes = isForQuery
    ? readBytesFor(formatOf(sources[index]), { plan, index })
    : ofMany?.readBytes;
  return {
    source: sources[index],
    formatOf,
    projection: projectionOf(plan.spec, index),
    checkColumns: (name, source) => checkFileColumns(plan.spec, index, { name, source }),
    sourceIndex: index,
    fileNumber,
    readBytes,
    kernels,
    routes,
  };
}
