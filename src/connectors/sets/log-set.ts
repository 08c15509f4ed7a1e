/**
 * The source that follows all log files of a folder or pattern, including those that appear later.
 * Each log has a `FollowedSource`, and they take turns. Their order depends on timing, so the task
 * stores the records themselves.
 *
 *   S1  When too many logs are open, the longest idle ones are closed. Their *places*, or read
 *       positions, move into a stored list (`log-list.ts`), so the source's position stays small.
 *   S2  A periodic *look* finds new logs, and reopens the closed ones whose files have changed.
 *   S3  For event time, each log is a *split* with its own watermark, and `Splits` chooses which to
 *       read next. A log that waits for its turn may be closed too. A split ends when its log has
 *       been missing for `DELETED_MS`.
 */
import { type Clock, mapConcurrent, present, type Timer } from '../../core/index.ts';
import { FILE_LINES_MAX } from '../../tuples/index.ts';
import { TableLogs } from '../commit-logs/table-formats.ts';
import { FolderIndex } from '../files/folder-index.ts';
import { CountedWarnings, FollowedSource, isPast } from '../files/followed-source.ts';
import { Writers } from '../files/last-line.ts';
import { DELETED_MS, type LogFile, logFileAt } from '../files/log-folder.ts';
import { fileLocation } from '../locations.ts';
import { withPartitionFields } from '../paths/partitions.ts';
import {
  joinRecords,
  type Source,
  type SourceEnd,
  type SourceOptions,
  type SourceRecords,
  type SourceStep,
} from '../source.ts';
import { NO_FILE } from '../source-input.ts';
import { Splits } from '../splits.ts';
import type { RenamedKeys } from '../text/renamed-keys.ts';
import { tableFiles } from './list-files.ts';
import { listedKeys } from './listed-keys.ts';
import {
  type FileLook,
  type ListedLog,
  type LogLine,
  LogList,
  type LogPlace,
  type LogSetPosition,
} from './log-list.ts';
import { isBesideOriginal, namesNow, possibleLogsOf, rotatedFrom } from './log-names.ts';
import { beginningAfter, findRenames, type LookedLog } from './renamed-logs.ts';

/** Idle logs are closed when more than this many logs are open. */
const OPEN_MAX = 128;
/** One step collects records from several logs until it has this many bytes. */
const STEP_BYTES = 64 * 1024;
/** How much is read from one log before it is another's turn. */
const TURN_BYTES = 16 * 1024 * 1024;
/** The shortest pause between two looks (S2). */
const LOOK_MS = 500;
/** Looking takes at most this part of the time, however many files there are. */
const LOOK_SHARE = 0.2;
const LOOKS_AT_ONCE = 32;
/** Length of a record before any has been seen. */
const RECORD_BYTES_GUESS = 128;

interface OpenLog {
  readonly number: number;
  readonly source: FollowedSource;
  records: number;
  /** Whether its JSON keys are known to be those of the other logs. */
  hasKnownKeys?: boolean;
}

export class LogSet implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly splits: Splits | undefined;
  readonly #options: SourceOptions;
  readonly #warnings: CountedWarnings;
  readonly #clock: Clock;
  readonly #list: LogList;
  readonly #keys: RenamedKeys<ListedLog>;
  readonly #neighbours: FolderIndex;
  readonly #writers: Writers;
  readonly #tables = new TableLogs();
  /** Least recently used first. */
  readonly #open = new Map<number, OpenLog>();
  /**
   * The state of each log's file at the last look. Like the sets below, it is keyed by log number.
   */
  readonly #seen = new Map<number, FileLook>();
  /** Logs whose places are not in the list. */
  readonly #unlisted: Set<number>;
  /** Logs that may have more, in the order of their turns. */
  readonly #ready: Set<number>;
  /** Since when logs have been missing (S3). */
  readonly #missing = new Map<number, number>();
  /** How many logs of the list have been reported as splits. */
  #reported = 0;
  #current: OpenLog | null = null;
  #turnBytes = 0;
  /** The names of the logs that the last step has read from. */
  readonly justRead = new Set<string>();
  #bytes: number;
  #isLookDue = true;
  /** The wall time at which the last look began. */
  #lookedAt: number | null = null;
  #isWaiting = false;
  #isStopping = false;
  #timer: Timer | null = null;

  private constructor(options: SourceOptions, list: LogList, from: LogSetPosition | null) {
    this.name = options.plan.spec.sources[options.index].file;
    this.splits = options.plan.spec.sources[options.index].splits && new Splits();
    this.#warnings = new CountedWarnings(options);
    this.#options = { ...options, warn: this.#warnings.warn };
    this.#clock = options.clock;
    this.#list = list;
    this.#keys = listedKeys(options);
    this.#writers = new Writers(options.clock);
    this.#neighbours = new FolderIndex(options.clock, (path) => list.hasPath(path));
    this.#bytes = from?.offset ?? 0;
    const open = from?.open.map(({ number }) => number) ?? [];
    this.#unlisted = new Set(open);
    this.#ready = new Set(open);
  }

  /** @throws SOURCE_UNREADABLE */
  static async open(options: SourceOptions): Promise<LogSet> {
    const from = options.from as LogSetPosition | null;
    return new LogSet(options, await LogList.open(options, from), from);
  }

  get position(): LogSetPosition {
    const open = [...this.#unlisted].map((number) => ({ number, ...this.#placeOf(number) }));
    return { identity: NO_FILE, offset: this.#bytes, crc: 0, listed: this.#list.length, open };
  }

  positionIn(name: string): LogPlace['place'] {
    const log = this.#list.named(name);
    return log === undefined ? null : this.#placeOf(log.number).place;
  }

  get warnings(): number {
    return this.#warnings.count;
  }

  get checkedAt(): number {
    return this.#lookedAt ?? 0;
  }

  get bytesRead(): number {
    return this.#bytes;
  }

  get owesLastLine(): boolean {
    return [...this.#open.values()].some(({ source }) => source.owesLastLine);
  }

  prepareStop(): void {
    this.#isStopping = true;
    for (const { source } of this.#open.values()) source.prepareStop();
  }

  /** An estimate from the file sizes at the last look. */
  async unreadBytes(): Promise<number> {
    let unread = 0;
    for (const [number, { inode, size }] of this.#seen) {
      const { place } = this.#placeOf(number);
      unread += Math.max(0, size - (place?.identity.inode === inode ? place.offset : 0));
    }
    return unread;
  }

  /**
   * Each log that had more at the last look must have been read to its end, or to the size that it
   * had then.
   */
  async findEnd(): Promise<SourceEnd | null> {
    if (this.#lookedAt === null) return null;
    const unread = [...this.#ready, ...(this.#current === null ? [] : [this.#current.number])];
    const owed = unread.map((number) => ({ number, file: this.#seen.get(number) }));
    const isReached = (): boolean => {
      for (let log = owed.at(-1); log !== undefined; log = owed.at(-1)) {
        const mayHaveMore = this.#ready.has(log.number) || this.#current?.number === log.number;
        if (mayHaveMore && !isPast(this.#placeOf(log.number).place, log.file)) return false;
        owed.pop();
      }
      return true;
    };
    return { at: this.#lookedAt, isReached };
  }

  async take(_first: number, most: number): Promise<SourceStep> {
    // An earlier attempt has ended the stream, and the task has stored all of its records.
    if (this.#options.until !== null) return { kind: 'end' };
    const { splits } = this;
    this.justRead.clear();
    do {
      if (this.#isLookDue) await this.#look();
      const step = await (splits ? this.#takePiece(splits, most) : this.#takeInTurn(most));
      if (step !== null) return step;
    } while (this.#isLookDue); // its timer found the set busy, and will not fire again
    this.#isWaiting = true;
    return { kind: 'waiting' };
  }

  async #takeInTurn(most: number): Promise<SourceRecords | null> {
    const steps: SourceRecords[] = [];
    let count = 0;
    let bytes = 0;
    while (count < most && bytes < STEP_BYTES && (this.#current !== null || this.#ready.size > 0)) {
      const step = await this.#takeNext(most - count);
      if (step === null) continue;
      steps.push(step);
      count += step.count;
      bytes += step.bytes;
    }
    const rejected = steps.flatMap((step) => step.rejected ?? []);
    return steps.length > 0 ? { ...joinRecords(steps), rejected } : null;
  }

  /** Reads the next chunk of the log that `Splits` chooses by event time (S3). */
  async #takePiece(splits: Splits, most: number): Promise<SourceRecords | null> {
    for (let piece = splits.next(); piece !== null; piece = splits.next()) {
      const { split, bytes } = piece;
      const { number } = present(this.#list.named(split), 'a split is a listed log');
      const log = await this.#use(number);
      // `Splits` asks for bytes, but a log is read by records.
      const recordBytes = log.source.bytesRead / log.records;
      const guess = Number.isFinite(recordBytes) ? Math.max(1, recordBytes) : RECORD_BYTES_GUESS;
      const step = await this.#takeFrom(log, Math.min(most, Math.ceil(bytes / guess)));
      if (step !== null) return { ...step, split };
      this.#ready.delete(log.number);
      splits.drain(split);
    }
    return null;
  }

  /** Nothing to verify: the task has stored the records, so the files may change. */
  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    this.#timer?.cancel();
    for (const { source } of this.#open.values()) await source.close();
  }

  /** Records of the log whose turn it is; null when it has none. */
  async #takeNext(most: number): Promise<SourceRecords | null> {
    this.#current ??= await this.#openNext();
    const log = this.#current;
    const step = await this.#takeFrom(log, most);
    if (step === null) {
      this.#current = null;
      return null;
    }
    this.#turnBytes += step.bytes;
    if (this.#turnBytes >= TURN_BYTES) {
      this.#ready.add(log.number);
      this.#current = null;
    }
    return step;
  }

  async #takeFrom(log: OpenLog, most: number): Promise<SourceRecords | null> {
    const first = log.records % FILE_LINES_MAX; // record numbers wrap, as a log may run for years
    const step = await log.source.take(first, Math.min(most, FILE_LINES_MAX - first));
    if (step.kind !== 'records') return null;
    const { logs } = this.#list;
    log.hasKnownKeys ||= await this.#keys.check(logs[log.number], logs);
    log.records += step.count;
    this.justRead.add(this.#list.logs[log.number].name);
    this.#bytes += step.bytes;
    this.#unlisted.add(log.number);
    return step;
  }

  /** The log whose turn comes next. */
  #openNext(): Promise<OpenLog> {
    const [number] = this.#ready;
    this.#ready.delete(number);
    this.#turnBytes = 0;
    return this.#use(number);
  }

  async #use(number: number): Promise<OpenLog> {
    const open = this.#open.get(number);
    const log = open ?? (await this.#openLog(this.#list.logs[number]));
    this.#open.delete(number);
    this.#open.set(number, log); // S1: now the one that was used last
    if (open === undefined && this.#open.size > OPEN_MAX) await this.#closeIdle(number);
    return log;
  }

  async #openLog({ number, name, path, after, ...log }: ListedLog): Promise<OpenLog> {
    const { plan, index } = this.#options;
    const spec = withPartitionFields(plan.spec.sources[index], name);
    const sources = plan.spec.sources.with(index, { ...spec, file: name });
    const options: SourceOptions = {
      ...this.#options,
      plan: { ...plan, spec: { ...plan.spec, sources } },
      from: log.place ?? beginningAfter(after),
      arrived: () => {
        this.#mayHaveMore(number);
        this.#wake();
      },
    };
    const shared = { neighbours: this.#neighbours, writers: this.#writers };
    // with more splits than open logs, each is opened for one small piece
    const readBytes = this.splits && this.#ready.size > OPEN_MAX ? STEP_BYTES / 2 : undefined;
    const source = await FollowedSource.open(path, options, { number, ...shared, readBytes });
    if (this.#isStopping) source.prepareStop();
    return { number, source, records: log.records };
  }

  /** Closes the logs that have been idle longest, and records their places in the list (S1). */
  async #closeIdle(used: number): Promise<void> {
    const idle = [...this.#open.values()]
      .filter(({ number, source }) => {
        const isClosable = this.#ready.has(number) ? this.splits !== undefined : source.isReadToEnd;
        return isClosable && number !== used;
      })
      .slice(0, OPEN_MAX / 2);
    await this.#closeLogs(idle);
  }

  async #closeLogs(logs: readonly OpenLog[]): Promise<void> {
    await this.#list.append(
      logs.map(({ number }) => ({
        name: this.#list.logs[number].name,
        ...this.#placeOf(number),
        seen: this.#ready.has(number) ? null : (this.#seen.get(number) ?? null),
      })),
    );
    for (const { number, source } of logs) {
      this.#open.delete(number);
      this.#unlisted.delete(number);
      await source.close();
    }
  }

  #placeOf(number: number): LogPlace {
    const open = this.#open.get(number);
    if (open !== undefined) return { records: open.records, place: open.source.position };
    const { records, place } = this.#list.logs[number];
    return { records, place };
  }

  /** Checks the closed logs, and reopens those whose files have changed (S2). */
  async #look(): Promise<void> {
    this.#isLookDue = false;
    const started = this.#clock.now();
    const wall = this.#clock.wall();
    await this.#findNew();
    const logs = this.#list.logs.filter(({ isRotated }) => !isRotated);
    const looks = mapConcurrent(each(logs), LOOKS_AT_ONCE, async (log) => {
      return { log, place: this.#placeOf(log.number).place, file: await logFileAt(log.path) };
    });
    const found: LookedLog[] = [];
    for await (const looked of looks) found.push(looked);
    await this.#followRenames(found);
    const added = this.#list.logs.slice(this.#reported).filter(({ isRotated }) => !isRotated);
    this.#reported = this.#list.logs.length;
    for (const { name } of added) this.splits?.open(name);
    for (const { log, file } of found) {
      if (this.splits !== undefined) await this.#updateSplit(this.splits, log, file);
      this.#compare(log, file);
    }
    this.#lookedAt = wall;
    const pause = Math.max(LOOK_MS, (this.#clock.now() - started) / LOOK_SHARE);
    this.#timer = this.#clock.timer(pause, () => {
      this.#isLookDue = true;
      this.#wake();
    });
  }

  /** Moves the place in each renamed file to the log of its new name. */
  async #followRenames(logs: readonly LookedLog[]): Promise<void> {
    const unread = logs.filter(({ log, place, file }) => {
      const isAnotherFile = file !== null && file.inode !== this.#seen.get(log.number)?.inode;
      return isAnotherFile && (place === null || place.offset === 0);
    });
    if (unread.length === 0) return;
    for await (const { from, to } of findRenames(unread, logs, this.#options)) {
      const open = [from, to].flatMap(({ log }) => this.#open.get(log.number) ?? []);
      await this.#closeLogs(open);
      if (open.some((log) => log === this.#current)) this.#current = null;
      const lines = [from, to].map(({ log: { name, number }, place }) => {
        this.#unlisted.delete(number);
        this.#mayHaveMore(number);
        return { name, records: this.#placeOf(number).records, place, seen: null };
      });
      await this.#list.append(lines);
    }
  }

  /** Schedules a log for reading if its file has changed since the last look. */
  #compare({ number, seen: listed }: ListedLog, file: LogFile | null): void {
    const open = this.#open.get(number);
    const seen = this.#seen.get(number) ?? listed;
    const isSame =
      file?.inode === seen?.inode &&
      file?.size === seen?.size &&
      file?.modifiedMs === seen?.modifiedMs;
    if (file !== null) {
      const { inode, size, modifiedMs } = file;
      this.#seen.set(number, { inode, size, modifiedMs });
    }
    if (open !== undefined && (!isSame || !open.source.isReadToEnd)) open.source.look();
    if (open === undefined && file !== null && !isSame) this.#mayHaveMore(number);
  }

  #mayHaveMore(number: number): void {
    this.#ready.add(number);
    this.splits?.open(this.#list.logs[number].name);
  }

  /**
   * Keeps one split for each log, which ends when the log has been missing for `DELETED_MS` (S3).
   */
  async #updateSplit(
    splits: Splits,
    { number, name }: ListedLog,
    file: LogFile | null,
  ): Promise<void> {
    if (file !== null) this.#missing.delete(number);
    else if (!this.#missing.has(number)) {
      this.#missing.set(number, this.#clock.now());
      this.#mayHaveMore(number); // its rotated files may have unread lines
    }
    if (this.#ready.has(number)) return;
    splits.drain(name);
    const since = this.#missing.get(number);
    if (since === undefined || this.#clock.now() - since < DELETED_MS) return;
    const open = this.#open.get(number);
    if (open !== undefined) await this.#closeLogs([open]);
    if (!this.#ready.has(number)) splits.end(name);
  }

  async #findNew(): Promise<void> {
    const { plan, index, fs } = this.#options;
    const isLog = (name: string): boolean => this.#list.named(name)?.isRotated === false;
    const source = plan.spec.sources[index];
    const names = await namesNow(plan.spec, source, fs);
    const all = new Set(names);
    const unknown = names.filter(
      (name) =>
        this.#list.named(name) === undefined &&
        rotatedFrom(name, (log) => all.has(log) || isLog(log)) === undefined,
    );
    const earlier = { logs: this.#tables, known: this.#list.logs.map(({ name }) => name) };
    const lines: LogLine[] = [];
    for (const name of await tableFiles(plan.spec, source, unknown, fs, earlier)) {
      // It takes over the place in its original once that is gone (`renamed-logs.ts`).
      if (await isBesideOriginal(plan.spec, name, all)) continue;
      const isRotated = await this.#isRotated(name);
      if (isRotated !== null) lines.push(isRotated ? { name, isRotated } : { name });
    }
    if (unknown.length > 0) await this.#list.append(lines);
  }

  /**
   * Whether `name` is a rotated file of a known log, judged by its content; null if that cannot be
   * told yet.
   */
  async #isRotated(name: string): Promise<boolean | null> {
    const location = fileLocation(this.#options.plan.spec, name);
    for (const other of possibleLogsOf(name)) {
      const log = this.#list.named(other);
      const place = log === undefined ? null : this.#placeOf(log.number).place;
      if (place === null || location.kind !== 'local') continue;
      const hasRead = await FollowedSource.hasRead(location.path, this.#options, place);
      if (hasRead !== false) return hasRead;
    }
    return false;
  }

  #wake(): void {
    if (!this.#isWaiting) return;
    this.#isWaiting = false;
    this.#options.arrived();
  }
}

async function* each<T>(items: readonly T[]): AsyncGenerator<T> {
  yield* items;
}
