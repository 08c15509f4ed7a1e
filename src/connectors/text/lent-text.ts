/**
 * Leaves the backlog of a file or an object to the source's readers (`../ranges.ts`). It asks for consecutive spans of
 * bytes at once, and each reader answers with the lines that begin in its span (`file-ranges.ts`).
 *
 *   spans     |-----------|-----------|-----------|
 *   ranges      [--------)  failed       [--------)
 *   source   [-)         [---------------)
 *
 * Invariants
 * L1  A range is taken only if it begins exactly where the previous record ends. One that begins at a line break inside
 *     quotes is therefore dropped, and the records are those of a single read.
 * L2  The source task reads whatever no range covers, but never beyond the start of the next range.
 * L3  The first records of each file are read here. They show whether the text is plain, and how long a record is.
 */
import { isPipe } from '../../job/index.ts';
import type { OfferedRange, RangeReaders, SourceOptions, SourceRecords } from '../source.ts';
import type { SourceInput } from '../source-input.ts';
import {
  type FileRangeReport,
  firstIdOf,
  type RangedFile,
  type WantedLines,
} from './file-ranges.ts';
import type { CutRecords, RecordCutter, RecordCutterOptions } from './record-cutter.ts';
import type { SourceText } from './source-text.ts';

/** In multiples of the smallest range: the largest usual one, and the smallest rest of a file that is worth lending. */
const RANGE_MAX = 32;
const BACKLOG_MIN = 4;
/** Spans are sized by the records so far, so a range may have this many times the records that the task asks for. */
const OVERSHOOT_MAX = 4;
/** How many average records a reader fetches beyond its span, to complete its last line. */
const OVERHANG_RECORDS = 4;
/** The source keeps a file for itself once this many more ranges have been dropped than taken. */
const WASTE_MAX = 8;
/** Each request and each range holds the format, with the names of all columns. */
const FORMAT_BYTES_MAX = 32 * 1024;

/** A range as a step, with what the source would otherwise learn from its text. */
export interface TakenRange extends Pick<FileRangeReport, 'crc' | 'totals'> {
  readonly step: SourceRecords;
}

export interface LentFile {
  readonly input: SourceInput;
  readonly size: number;
  readonly cutter: RecordCutter;
  readonly cutting: RecordCutterOptions;
}

interface Request {
  readonly reply: Promise<OfferedRange | null>;
  readonly abandoned: AbortController;
}

/** A reply, with offsets in the text. */
export interface Reply extends FileRangeReport {
  readonly offered: OfferedRange;
}

export class LentText {
  readonly #readers: RangeReaders;
  readonly #sourceIndex: number;
  readonly #file: RangedFile;
  readonly #input: SourceInput;
  readonly #text: SourceText;
  readonly #cutter: RecordCutter;
  /** In the order of their spans. */
  readonly #requests: Request[] = [];
  /** The offset in the text at which the last span ends. */
  #askedTo = 0;
  /** The size of the file, and the offset in the text that had been reached when that was found. */
  #known: { readonly size: number; readonly at: number };
  #recordBytes: number | null = null;
  #spanBytesMax = Number.POSITIVE_INFINITY;
  #waste = 0;

  /** Null if the source task must read all of the file. */
  static of({ plan, index, readers }: SourceOptions, lent: LentFile): LentText | null {
    const { version } = lent.input;
    const { format, file: name, fileNumber: number } = lent.cutting;
    if (readers === undefined || version === undefined) return null;
    // A pipe's stored text is trimmed once it has been read.
    if (isPipe(plan.spec.sources[index].file)) return null;
    if (format.kind === 'json' || JSON.stringify(format).length > FORMAT_BYTES_MAX) return null;
    return new LentText(readers, { version, name, number, format }, lent);
  }

  private constructor(readers: RangeReaders, file: RangedFile, lent: LentFile) {
    this.#readers = readers;
    this.#file = file;
    this.#sourceIndex = lent.cutting.sourceIndex;
    this.#input = lent.input;
    this.#text = lent.cutting.text;
    this.#cutter = lent.cutter;
    this.#known = { size: lent.size, at: lent.cutter.offset };
  }

  /** As `RecordCutter.take`, but the records may be a range. */
  async take(first: number, most: number): Promise<CutRecords | TakenRange | null> {
    if (this.#recordBytes === null) return this.#takeFew(first, most);
    for (;;) {
      await this.#ask(most, this.#recordBytes);
      const next = await this.#nextReply(most);
      if (next !== null && this.continues(next)) return this.#takeRange(next, first);
      if (next === null) {
        const wantsFew = most * this.#recordBytes < this.#readers.rangeBytesMin;
        return wantsFew ? this.#takeFew(first, most) : this.#takeBefore(null, first, most);
      }
      const cut = await this.#takeBefore(next.from, first, most);
      if (cut !== null) return cut;
      this.#drop(); // it begins inside a record (L1)
    }
  }

  /** Whether the range begins where the last record ended (L1). */
  continues({ from }: Reply): boolean {
    return from === this.#cutter.offset;
  }

  limitSpans(bytes: number): void {
    this.#spanBytesMax = bytes;
  }

  close(): void {
    while (this.#requests.length > 0) this.#drop();
  }

  /** Reads little of a large file, since its readers may soon get the rest (L3). */
  async #takeFew(first: number, most: number): Promise<CutRecords | null> {
    const { rangeBytesMin } = this.#readers;
    const { readTo } = this.#cutter;
    const isLarge = this.#known.size - readTo >= BACKLOG_MIN * rangeBytesMin;
    const cut = isLarge ? await this.#takeBefore(readTo + rangeBytesMin, first, most) : null;
    return cut ?? this.#takeBefore(null, first, most);
  }

  async #takeBefore(end: number | null, first: number, most: number): Promise<CutRecords | null> {
    this.#cutter.pauseAt = end;
    const cut = await this.#cutter.take(first, most);
    this.#cutter.pauseAt = null;
    if (cut !== null && cut.count > 0) this.#recordBytes = cut.length / cut.count;
    return cut;
  }

  #takeRange({ offered, from, to, count, crc, totals }: Reply, first: number): TakenRange {
    this.#requests.shift();
    this.#waste -= 1;
    this.#cutter.skipTo(to);
    this.#recordBytes = (to - from) / count;
    const id = firstIdOf(this.#file, this.#sourceIndex, first);
    return { step: offered.step(id.first, id.source), crc, totals };
  }

  /** The first range that is of use. */
  async #nextReply(most: number): Promise<Reply | null> {
    const start = this.#text.fileOffset(0);
    for (; this.#requests.length > 0; this.#drop()) {
      const offered = await this.#requests[0].reply;
      if (offered === null) {
        this.#waste -= 1; // the fault of the reader, and not of the file
        continue;
      }
      const report = offered.report as FileRangeReport;
      if (report.count === 0 || report.count > OVERSHOOT_MAX * most) continue;
      return { ...report, from: report.from - start, to: report.to - start, offered };
    }
    return null;
  }

  #drop(): void {
    this.#requests.shift()?.abandoned.abort();
    this.#waste += 1;
  }

  /** Asks for as many spans as the readers have room for. */
  async #ask(most: number, recordBytes: number): Promise<void> {
    const { rangeBytesMin } = this.#readers;
    const fitting = Math.min(Math.ceil(most * recordBytes), this.#spanBytesMax);
    const isCutExactly = this.#text.isPlain && this.#cutter.limit === null;
    if (!isCutExactly || fitting < rangeBytesMin || this.#waste > WASTE_MAX) return;
    const start = this.#text.fileOffset(0);
    const end = await this.#findEnd(start);
    const overhang = Math.ceil(Math.max(rangeBytesMin / 4, OVERHANG_RECORDS * recordBytes));
    while (this.#requests.length < this.#readers.capacity) {
      const from = Math.max(this.#askedTo, this.#cutter.readTo);
      if (end - from < rangeBytesMin) return;
      const spanBytes = Math.min(fitting, this.#usefulBytes(end - from));
      const to = end - from < spanBytes + rangeBytesMin ? end : from + spanBytes;
      const limit = Math.min(end, to + overhang);
      this.#request({ file: this.#file, from: start + from, to: start + to, limit: start + limit });
      this.#askedTo = to;
    }
  }

  /** Large ranges shrink towards the end of the file, so that all readers get a part of what is `left`. */
  #usefulBytes(left: number): number {
    const { rangeBytesMin, largeRangeBytes = 0, capacity } = this.#readers;
    const share = Math.ceil(left / capacity);
    return Math.max(RANGE_MAX * rangeBytesMin, Math.min(largeRangeBytes, share));
  }

  #request(wanted: WantedLines): void {
    const abandoned = new AbortController();
    const reply = this.#readers.read(wanted, abandoned.signal);
    reply.catch(() => undefined); // `#nextReply` gets the error
    this.#requests.push({ reply, abandoned });
  }

  /** Where the text ends. A file that grows is looked at only after much of it was read, so a trickle costs nothing. */
  async #findEnd(start: number): Promise<number> {
    if (this.#text.end !== null) return this.#text.end;
    const at = this.#cutter.offset;
    if (at - this.#known.at >= BACKLOG_MIN * this.#readers.rangeBytesMin)
      this.#known = { size: (await this.#input.identity()).size, at };
    return this.#known.size - start;
  }
}
