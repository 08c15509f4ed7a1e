/**
 * Finds the segment of a file's log that holds a byte. Each segment's header has the file's length
 * at its start.
 */
import { Landmarks, type SegmentedLog } from '../storage/index.ts';
import { type Cursor, decodeSnapshot } from './file-entry.ts';

export class SegmentOffsets {
  readonly #log: SegmentedLog;
  /** The file's length at the start of a segment, by the segment's first index. */
  readonly #offsets: Map<number, number>;
  /** The file's length before some entries. */
  readonly #landmarks = new Landmarks();

  /**
   * @param offsets The file adds each segment that it begins, because that header may not be on the
   * disk yet.
   */
  constructor(log: SegmentedLog, offsets: Map<number, number>) {
    this.#log = log;
    this.#offsets = offsets;
  }

  /** Call it for each entry that is written or read, with the file's length before it. */
  note(index: number, offset: number): void {
    this.#landmarks.note(index, offset);
  }

  /** The last start of a segment, or landmark, that is before byte `from`. */
  async cursorBefore(from: number): Promise<Cursor> {
    const starts = this.#log.segmentStarts;
    const index = starts[await this.#lastStart(starts, (offset) => offset < from)];
    const landmark = this.#landmarks.last(({ offset }) => offset < from);
    if (landmark !== undefined && landmark.index > index) return { ...landmark };
    return { index, offset: await this.offsetOf(index) };
  }

  /** Frees the segments that end at or before byte `beforeOffset`. */
  async trim(beforeOffset: number): Promise<void> {
    const starts = this.#log.segmentStarts;
    const kept = await this.#lastStart(starts, (offset) => offset <= beforeOffset);
    await this.#log.trim(starts[kept]);
    this.#landmarks.trim(this.#log.firstIndex);
    for (const start of this.#offsets.keys()) {
      if (start < this.#log.firstIndex) this.#offsets.delete(start);
    }
  }

  async offsetOf(firstIndex: number): Promise<number> {
    const known = this.#offsets.get(firstIndex);
    if (known !== undefined) return known;
    const { length } = decodeSnapshot(await this.#log.headerOf(firstIndex));
    this.#offsets.set(firstIndex, length);
    return length;
  }

  /** Binary search for the last of `starts` whose offset satisfies `within`; 0 if none does. */
  async #lastStart(
    starts: readonly number[],
    within: (offset: number) => boolean,
  ): Promise<number> {
    let low = 0;
    let high = starts.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (within(await this.offsetOf(starts[middle]))) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
