/**
 * A replayable source: a local file, a HyDFS file, or the stored copy of a pipe.
 *
 * Invariants
 *   F1  A replay reads the same bytes as the first read. A source that has changed is an error
 *       (`text-identity.ts`).
 *   F2  A job reads what existed when it began. If a log was being written at that moment, its last
 *       line is incomplete, and the stream ends before it.
 */
import { crc32, crc32After, fault, isFault, type Timer, unsetBytes } from '../../core/index.ts';
import {
  type FileLocation,
  projectionOf,
  type SourceSpec,
  sourceReaders,
} from '../../job/index.ts';
import {
  checkedLayout,
  type RecordFormat,
  recordFormatOf,
  sourceFormat,
  takesColumns,
} from '../../kernels/index.ts';
import { BLOCK_BYTES } from '../../tuples/index.ts';
import { fileLocation, sourceLocation } from '../locations.ts';
import { openInput } from '../open-input.ts';
import { checkLateDurations } from '../parquet/late-durations.ts';
import { parquetFile } from '../parquet/read-parquet.ts';
import type { Source, SourceOptions, SourceStep } from '../source.ts';
import { HYDFS_INODE, type SourceIdentity, type SourceInput } from '../source-input.ts';
import { checkFileColumns } from './file-columns.ts';
import { countsRows, specOf } from './file-spec.ts';
import { type LentFile, LentText, type TakenRange } from './lent-text.ts';
import { localFileOf } from './local-ranges.ts';
import { ParquetRecords, withFieldChoice } from './parquet-records.ts';
import { type CutRecords, RecordCutter, type RecordCutterOptions } from './record-cutter.ts';
import type { OpenFile } from './renamed-keys.ts';
import { SourceText, type TextExtent } from './source-text.ts';
import { READ_BYTES } from './text-buffer.ts';
import { extentOf } from './text-extent.ts';
import {
  checkUnchanged,
  crcOfContent,
  hasCrc,
  identify,
  type TextPosition,
} from './text-identity.ts';
import { TotalsCheck } from './totals-check.ts';

/** How often a source that may grow is looked at. */
const GROWTH_MS = 50;

/** Read at a time of a tiny file, or of one of many that are open. */
const SMALL_READ_BYTES = 64 * 1024;
/** Read at a time for a stream, which gets as much in one batch; less of each where there are many sources. */
const TEXT_READ_BYTES = 2 * 1024 * 1024;
const TEXT_READ_BYTES_ALL = 4 * TEXT_READ_BYTES;
/**
 * The same for a single process. Each batch costs a commit and a call of every batch step. A channel's credit holds two
 * of these, which is too few to keep several processes busy. With its header, a block fits a spare buffer of 3.5 MiB.
 */
const SOLE_READ_BYTES = 3.5 * 1024 * 1024 - 4096;
/** Tasks of one stage that `READ_BYTES` are enough for. */
const TASKS_PER_READ = 8;
/** Jobs that end earlier need no checksum of their file, and would take a tenth longer with it. */
const LEARN_AFTER_MS = 20_000;
const LF = 10;

/** The beginning of a file, by its lines or its records. */
export type Beginning =
  | { readonly lines: number }
  /** `withBlanks`: blank CSV rows and repeated headers are counted */
  | { readonly records: number; readonly withBlanks?: boolean | undefined };

/** One file of a source that has many. */
export interface SetFile {
  /** its place in the list */
  readonly number: number;
  readonly name: string;
  /** where it is by now, when it was renamed */
  readonly path?: string;
  /** as it was when the list was made */
  readonly identity: SourceIdentity;
  /** where reading ends, when that is in front of the end */
  readonly end?: number;
  /** another run has read all of it, or a query filters out its partition */
  readonly isSeen?: boolean;
  /** what another run has read of it */
  readonly seen?: Beginning;
  /** the rows that its table has deleted (`parquet/deleted-rows.ts`) */
  readonly deleted?: string;
  /** its bytes, when they were read already or the set opens them itself */
  readonly content?: SourceInput | null;
  /** Compares it with the other files of its source. */
  readonly checkKeys?: (open: OpenFile) => Promise<unknown>;
  /** no other file of its set is open, so it may take as much memory as a single file */
  readonly isAlone?: boolean;
}

interface Parts {
  readonly input: SourceInput;
  readonly text: SourceText;
  readonly extent: TextExtent;
  readonly records: RecordCutter | ParquetRecords;
  /** null unless the source's readers may read parts of the file */
  readonly lent: LentText | null;
  /** cuts the same CSV file, and counts blank rows as `records` does not */
  readonly otherCutter: (withBlanks: boolean) => RecordCutter | null;
  readonly position: TextPosition;
  /** leading lines that are no records */
  readonly skipped: number;
}

export class TextSource implements Source {
  readonly name: string;
  readonly isReplayable = true;
  readonly #options: SourceOptions;
  readonly #follow: boolean;
  /** null: the input was given as `content` */
  readonly #location: FileLocation | null;
  readonly #input: SourceInput;
  readonly #text: SourceText;
  readonly #extent: TextExtent;
  readonly #records: RecordCutter | ParquetRecords;
  readonly #lent: LentText | null;
  /** What knows the meaning of an offset. */
  readonly #offsets: Pick<SourceText, 'end' | 'fileOffset'>;
  readonly #otherCutter: Parts['otherCutter'];
  readonly #skipped: number;
  readonly #totals: TotalsCheck;
  #position: TextPosition;
  #timer: Timer | null = null;
  #isClosed = false;
  #learning: Timer | null = null;
  /** Resolves when the file is no longer read for its checksum. */
  #learned: Promise<void> = Promise.resolve();

  private constructor(
    options: SourceOptions,
    location: FileLocation | null,
    { input, text, extent, records, lent, otherCutter, position, skipped }: Parts,
  ) {
    this.name = input.name;
    this.#location = location;
    this.#options = options;
    this.#follow = options.plan.spec.sources[options.index].follow;
    this.#input = input;
    this.#text = text;
    this.#extent = extent;
    this.#records = records;
    this.#lent = lent;
    this.#offsets = records instanceof ParquetRecords ? records : text;
    this.#otherCutter = otherCutter;
    this.#skipped = skipped;
    this.#totals = new TotalsCheck(options.plan.spec.sources[options.index]);
    this.#position = position;
  }

  /** @throws SOURCE_MISSING, SOURCE_UNREADABLE, SOURCE_CHANGED */
  static async open(options: SourceOptions, file: SetFile | null = null): Promise<TextSource> {
    const { plan, index, fs, kernels, routes } = options;
    const from = options.from as TextPosition | null;
    const location = (): FileLocation =>
      file === null ? sourceLocation(plan, index) : locationOf(plan, file);
    const content = file?.content ?? null;
    const input = content ?? (await openInput(location(), fs));
    try {
      const identity = from?.identity ?? file?.identity ?? (await identify(input));
      const position = from ?? { identity, offset: 0, crc: 0 };
      const extent =
        file === null ? extentOf(plan, index, identity, fs) : endAt(file.end ?? identity.size);
      const source = await specOf(plan.spec.sources[index], { input, extent, file });
      const text = new SourceText({ input, source, extent });
      const format = sourceFormat(plan.spec, index, file === null ? undefined : source);
      const cutting = {
        scale: readScale(plan),
        kernels,
        text,
        offset: position.offset,
        format,
        file: file?.name ?? source.file,
        fileNumber: source.reload === undefined ? file?.number : undefined, // a table has no stored list
        readBytes:
          content === null || (file?.isAlone && identity.size > SMALL_READ_BYTES)
            ? readBytesFor(format, options)
            : Math.min(SMALL_READ_BYTES, identity.size + 1),
        sourceIndex: index,
        routes,
      };
      const queried = projectionOf(plan.spec, index);
      const decimals = checkedLayout(source, queried);
      const asColumns = takesColumns(plan.spec, index, queried);
      const isLocal = options.sendsLocalRanges && content === null && location().kind === 'local';
      const localFile = isLocal && decimals === undefined ? await localFileOf(input) : null;
      const records = (await countsRows(source, input))
        ? await ParquetRecords.open({
            ...cutting,
            source: withFieldChoice(source, plan.spec, queried),
            input: parquetFile(input, await extent.findEnd()),
            localFile,
            takesColumns: asColumns,
            deleted: file?.deleted,
            check: (types) => checkLateDurations(options, cutting.file, types),
            isQueried: queried !== undefined,
            readBytes: readBytesFor({ kind: asColumns ? 'text' : 'lines' }, options),
          })
        : new RecordCutter({ ...cutting, decimals, localFile });
      if (file !== null) checkFileColumns(plan.spec, index, { name: file.name, source, records });
      await file?.checkKeys?.({ input, source });
      records.limit = (options.until as TextPosition | null)?.offset ?? null;
      const opened = new TextSource(options, content === null ? location() : null, {
        input,
        text,
        extent,
        records,
        lent: decimals ? null : lentText(options, records, { input, size: identity.size, cutting }),
        otherCutter: (withBlanks) => otherCutter(source, cutting, withBlanks),
        position,
        skipped: source.skip === 'auto' ? 0 : source.skip,
      });
      if (from !== null || file !== null) await opened.#checkUnchanged(input);
      opened.#learnLater();
      return opened;
    } catch (error) {
      await input.close();
      throw error;
    }
  }

  get position(): TextPosition {
    return this.#position;
  }

  get bytesRead(): number {
    return this.#offsets.fileOffset(this.#position.offset);
  }

  async hasTakenAll(): Promise<boolean> {
    await this.#text.probeEnd(this.#position.offset);
    return this.#position.offset === this.#offsets.end;
  }

  /** Only a file that may grow is looked at. */
  async unreadBytes(): Promise<number> {
    const isWhole = this.#extent.end !== null;
    const { size } = isWhole ? this.#position.identity : await this.#input.identity();
    return Math.max(0, size - this.bytesRead);
  }

  async take(first: number, most: number): Promise<SourceStep> {
    const cut = await (this.#lent ?? this.#records).take(first, most);
    if (cut === null) return this.#atEnd(first, most);
    const step = 'step' in cut ? this.#passRange(cut) : this.#passRecords(cut);
    if (this.#totals.isSuspect && (await this.hasTakenAll())) this.#totals.end(this.name);
    return step;
  }

  #passRecords(cut: CutRecords): SourceStep {
    this.#advance(cut);
    if (cut.count > 0) this.#totals.note(cut.text);
    const { count, blocks, missing, bytes } = cut;
    return { kind: 'records', count, bytes, blocks, missing };
  }

  /** From now on, one `take` reads about so much. */
  readAtATime(bytes: number): void {
    this.#records.readAtATime(bytes);
  }

  /** From now on, a range has about so many bytes at most. */
  limitRanges(bytes: number): void {
    this.#lent?.limitSpans(bytes);
  }

  /** Passes what another run has read; gives the number of its records. */
  async pass(beginning: Beginning): Promise<number> {
    const { limit } = this.#records;
    const end = await this.#endOf(beginning);
    this.#records.limit = end ?? limit;
    const most =
      end === null && 'records' in beginning ? beginning.records : Number.MAX_SAFE_INTEGER;
    let records = 0;
    while (records < most) {
      const cut = await this.#records.take(records, most - records);
      if (cut === null) break;
      this.#advance(cut);
      records += cut.count;
    }
    this.#records.limit = limit;
    return records;
  }

  /** The offset after `beginning`; null if it is a number of records as this source counts them. */
  async #endOf(beginning: Beginning): Promise<number | null> {
    if ('lines' in beginning) {
      const hasRows = this.#records instanceof ParquetRecords;
      return hasRows ? beginning.lines : this.#behindLines(beginning.lines);
    }
    const cutter = this.#otherCutter(beginning.withBlanks === true);
    if (cutter === null) return null;
    let [records, offset] = [0, 0];
    while (records < beginning.records) {
      const cut = await cutter.take(records, beginning.records - records);
      if (cut === null) return this.#text.end;
      [records, offset] = [records + cut.count, offset + cut.length];
    }
    return offset;
  }

  /** The offset behind so many lines of the file; those that are no records have no text. */
  async #behindLines(lines: number): Promise<number> {
    const chunk = unsetBytes(SMALL_READ_BYTES);
    let left = lines - this.#skipped;
    for (let at = 0; left > 0;) {
      const got = await this.#text.read(chunk, at);
      if (got === 0) return at;
      for (let end = chunk.indexOf(LF); end >= 0 && end < got; end = chunk.indexOf(LF, end + 1)) {
        left -= 1;
        if (left === 0) return at + end + 1;
      }
      at += got;
    }
    return 0;
  }

  async confirm(): Promise<void> {
    const location = this.#location;
    if (location === null || location.kind === 'hydfs') return this.#checkUnchanged(this.#input);
    // what its path leads to by now, which may be a copy
    const input = await openInput(location, this.#options.fs).catch((error: unknown) => {
      if (!isFault(error, 'SOURCE_MISSING')) throw error;
      throw fault('SOURCE_CHANGED', { source: this.name, how: 'it was deleted' }, error);
    });
    try {
      await this.#checkUnchanged(input);
    } finally {
      await input.close();
    }
  }

  #checkUnchanged(input: SourceInput): Promise<void> {
    const { identity: known, ...read } = this.#position;
    return checkUnchanged({ input, text: this.#text, known, read, follow: this.#follow });
  }

  /** A large file is read for its checksum beside the job, which does not wait for that. */
  #learnLater(): void {
    const { inode, whole } = this.#position.identity;
    if (this.#follow || inode === HYDFS_INODE || whole !== undefined) return;
    if (this.#location === null) return; // thousands of those may be open
    this.#learning = this.#options.clock.timer(LEARN_AFTER_MS, () => {
      this.#learned = this.#learnContent().catch(() => undefined); // `take` fails with the same error
    });
  }

  async #learnContent(): Promise<void> {
    const { size } = this.#position.identity;
    const crc = await crcOfContent(this.#input, size, () => !this.#isClosed);
    if (crc === undefined) return;
    const now = await this.#input.identity();
    const { identity } = this.#position;
    if (now.modifiedMs !== identity.modifiedMs || now.size !== identity.size) return;
    this.#position = { ...this.#position, identity: { ...identity, whole: crc } };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#learning?.cancel();
    this.#lent?.close();
    this.#text.close();
    await this.#learned;
    await this.#input.close();
  }

  #advance({ text, length, crc: own }: Pick<CutRecords, 'text' | 'length' | 'crc'>): void {
    const { identity, offset, crc } = this.#position;
    const next = own === undefined ? crc32(text, crc) : crc32After(own, length, crc);
    this.#position = { identity, offset: offset + length, crc: hasCrc(this.#position) ? next : 0 };
  }

  #passRange({ step, crc, totals }: TakenRange): SourceStep {
    this.#advance({ text: new Uint8Array(0), length: step.bytes, crc });
    this.#totals.noteLabel(totals);
    return step;
  }

  /** There is no whole record behind the position. */
  async #atEnd(first: number, most: number): Promise<SourceStep> {
    const records = this.#records;
    if (records.limit !== null) {
      if (records.limit === this.#offsets.end) this.#totals.end(this.name);
      return { kind: 'end' };
    }
    records.limit = this.#offsets.end;
    if (records.limit === null) {
      await this.#checkGrows();
      this.#timer?.cancel();
      this.#timer = this.#options.clock.timer(GROWTH_MS, this.#options.arrived);
      return { kind: 'waiting' };
    }
    if (await this.#isBeingWritten()) return { kind: 'unfinished' };
    return this.take(first, most); // the last record may have no line end
  }

  /** A last line that was still being written when the job began is left out (F2). */
  async #isBeingWritten(): Promise<boolean> {
    const { identity, offset } = this.#position;
    const isWhole = this.#records.readTo === offset;
    if (isWhole || this.#follow || identity.inode === HYDFS_INODE) return false;
    return (await this.#input.identity()).size > identity.size;
  }

  /** A file that was cut, removed or replaced does not grow: that is told, not waited for. */
  async #checkGrows(): Promise<void> {
    const { size, inode } = await this.#input.identity();
    const read = this.#text.fileOffset(this.#records.readTo);
    const how =
      size < read ? `it shrank from ${read} to ${size} bytes` : 'it was replaced by another file';
    if (size < read || inode !== this.#position.identity.inode) {
      throw fault('SOURCE_CHANGED', { source: this.#input.name, how });
    }
  }
}

function lentText(
  options: SourceOptions,
  cutter: Parts['records'],
  file: Omit<LentFile, 'cutter'>,
): LentText | null {
  return cutter instanceof RecordCutter ? LentText.of(options, { ...file, cutter }) : null;
}

/** Null unless `cutting` is for a CSV file, and counts its blank rows the other way. */
function otherCutter(
  source: SourceSpec,
  cutting: RecordCutterOptions,
  withBlanks: boolean,
): RecordCutter | null {
  const table = recordFormatOf(source);
  if (table.kind !== 'table' || withBlanks === (cutting.format.kind === 'text')) return null;
  const format = withBlanks ? { ...table, kind: 'text' as const } : table;
  return new RecordCutter({ ...cutting, format });
}

/**
 * One read is divided among the tasks of the first stage, and each share again among those of the next. Wide stages
 * get larger reads, because their channels would otherwise carry one message per record.
 */
function readScale({ spec }: SourceOptions['plan']): number {
  return Math.ceil(Math.max(1, ...spec.stages.map(({ tasks }) => tasks)) / TASKS_PER_READ);
}

export function readBytesFor(
  { kind }: Pick<RecordFormat, 'kind'>,
  { plan, index }: Pick<SourceOptions, 'plan' | 'index'>,
): number {
  const { sources, stages } = plan.spec;
  const readers = sourceReaders(stages, index).map((stage) => stages[stage - 1]);
  const isSole = readers.every(
    ({ tasks, tasksMax, processes }) => Math.max(tasks, tasksMax, processes) === 1,
  );
  const text = isSole ? SOLE_READ_BYTES : TEXT_READ_BYTES;
  const wanted = kind === 'text' ? text : Math.max(BLOCK_BYTES, readScale(plan) * READ_BYTES);
  return Math.max(READ_BYTES, Math.min(wanted, TEXT_READ_BYTES_ALL / sources.length));
}

function locationOf({ spec }: SourceOptions['plan'], { name, path }: SetFile): FileLocation {
  return path === undefined ? fileLocation(spec, name) : { kind: 'local', path };
}

function endAt(end: number): TextExtent {
  return { end, findEnd: () => Promise.resolve(end) };
}
