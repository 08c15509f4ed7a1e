/**
 * Finds the segment of a file's log that holds a byte. Each segment's header has the file's length
 * at its start.
 */
import type { SegmentedLog } from '../storage/index.ts';
import { type Cursor, decodeSnapshot } from './file-entry.ts';

/** A segment may have tens of thousands of entries, so every 256th is remembered as a shortcut. */
const LANDMARK_ENTRIES = 256;

export class SegmentOffsets {
  readonly #log: SegmentedLog;
  /** The file's length at the start of a segment, by the segment's first index. */
  readonly #offsets: Map<number, number>;
  /** Those shortcuts, in order, for the segment that was replayed when the file was opened. */
  readonly #landmarks: Cursor[] = [];

  /**
   * @param offsets The file adds each segment that it begins, because that header may not be on the
   * disk yet.
   */
  constructor(log: SegmentedLog, offsets: Map<number, number>) {
    this.#log = log;
    this.#offsets = offsets;
  }

  /** Call it for each replayed entry, with the file's length before it. */
  noteReplayed(index: number, offset: number): void {
    if (index % LANDMARK_ENTRIES === 0) this.#landmarks.push({ index, offset });
  }

  /** The last start of a segment, or landmark, that is before byte `from`. */
  async cursorBefore(from: number): Promise<Cursor> {
    const starts = this.#log.segmentStarts;
    const index = starts[await this.#lastStart(starts, (offset) => offset < from)];
    const landmark = this.#landmarks.findLast(({ offset }) => offset < from);
    if (landmark !== undefined && landmark.index > index) return { ...landmark };
    return { index, offset: await this.offsetOf(index) };
  }

  /** Frees the segments that end at or before byte `beforeOffset`. */
  async trim(beforeOffset: number): Promise<void> {
    const starts = this.#log.segmentStarts;
    const kept = await this.#lastStart(starts, (offset) => offset <= beforeOffset);
    await this.#log.trim(starts[kept]);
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
