/** Reads logs that are not open, and changes nothing: a torn tail is passed over, not cut. */
import type { Disk, DiskFile } from './disk.ts';
import { acknowledgedBehind, damage, readHeader } from './recover.ts';
import { type Segment, segmentsOf, snapshotOf } from './segment.ts';
import { type ScannedEntry, SegmentScan } from './segment-scan.ts';

/** Enough for the snapshot and the entries of a small log. */
const FIRST_CHUNK_BYTES = 4096;

/** The newest segment of a log, while its file is open. */
export interface PeekedLog {
  /** The owner's snapshot at its start. */
  readonly header: Uint8Array;
  /** Each entry after it; read them once. @throws LOG_CORRUPT */
  entries(): AsyncIterable<Uint8Array>;
  /** The owner's snapshot in the oldest segment; null when it does not read back. */
  oldestHeader(): Promise<Uint8Array | null>;
}

/** What `read` makes of the log in `dir`; null when there is none with a readable snapshot. */
export async function peekLog<T>(
  disk: Disk,
  dir: string,
  read: (log: PeekedLog) => Promise<T>,
): Promise<T | null> {
  const segments = segmentsOf(dir, await disk.list(dir));
  // the header of the newest segment may be torn: then the log ends with the one before
  for (const segment of segments.slice(-2).reverse()) {
    const file = await disk.open(segment.path, 'read');
    try {
      const size = await file.size();
      const options = { salt: segment.salt, position: 0, chunkBytes: FIRST_CHUNK_BYTES };
      const scan = new SegmentScan(file, options);
      const { entries: first } = await scan.next(size);
      const header = first.length === 0 ? null : snapshotOf(segment, first[0].payload);
      if (header === null) continue;
      const oldest = segments[0];
      return await read({
        header,
        entries: () => entriesOf(disk, { segment, file, size, scan, first }),
        oldestHeader: async () => (oldest === segment ? header : readHeader(disk, oldest)),
      });
    } finally {
      await file.close();
    }
  }
  return null;
}

interface Opened {
  readonly segment: Segment;
  readonly file: DiskFile;
  readonly size: number;
  readonly scan: SegmentScan;
  /** What the first chunk held, the header entry among it. */
  readonly first: readonly ScannedEntry[];
}

async function* entriesOf(disk: Disk, opened: Opened): AsyncGenerator<Uint8Array> {
  const { segment, file, size, first } = opened;
  for (const { payload } of first.slice(1)) yield payload;
  const { position, invalid } = opened.scan;
  const scan = invalid ? opened.scan : new SegmentScan(file, { salt: segment.salt, position });
  for (;;) {
    const { entries } = await scan.next(size);
    if (entries.length === 0) break;
    for (const { payload } of entries) yield payload;
  }
  const { position: end } = scan;
  if (end < size && (await acknowledgedBehind(disk, segment, end))) {
    throw damage(segment, end, 'later entries show that it was once intact');
  }
}
