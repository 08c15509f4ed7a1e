/**
 * Lets the tasks that consume a source, its *readers*, fetch and decode its backlog. A *range* is a plain JSON value
 * that identifies some records, and the source task logs and sends it in their place.
 *
 *   source                              reader
 *   RangeReaders.read(wanted)     ->    RangeReader.read(wanted) fetches and decodes, and keeps the records
 *                                 <-    their number, their range, and a report
 *   `take` returns `step(first)`  ->    the range, in a block; the reader takes the records that it has kept
 *
 * The source thus knows as much as if it had read them itself. Record numbers, counts, dead letters and positions
 * are the same on both routes.
 *
 * 1. Nothing depends on a `read` until `take` returns its step. If it fails, the source reads those records itself,
 *    and so meets any outage or gap in the usual way.
 * 2. A reader that does not have the records of a range calls `reread`. That returns the same records or none, and
 *    never others in their place.
 * 3. Requests, ranges and reports hold no address and no secret. A reader takes those from its own plan and node.
 */
import type { RoutedBlock } from '../kernels/index.ts';
import type { SourceOptions } from './source.ts';

/** A reply may have to list the offset of each record, and must fit a control frame. */
export const RANGE_RECORDS_MAX = 128 * 1024;

/** Consecutive records of a range. */
export interface RangeRecords {
  readonly kind: 'records';
  readonly count: number;
  /** Ordinary blocks for one consumer, numbered from `first`. */
  blocks(first: number): Promise<readonly RoutedBlock[]>;
}

/** Consecutive records of a range that the source no longer has. */
export interface LostRecords {
  readonly kind: 'lost';
  readonly count: number;
}

export interface FetchedRange {
  readonly records: RangeRecords;
  /** Their size after decoding. */
  readonly bytes: number;
  /** Different records never have equal ranges. */
  readonly range: object;
  /** What else the source needs to know, such as its next position. It is not logged. */
  readonly report: object;
}

/** For a reader: its own connection to the source. It gets one call at a time. */
export interface RangeReader {
  read(wanted: object): Promise<FetchedRange>;
  /**
   * The records of `range` after the first `skip`, in order (2). Records may be lost only where the source itself
   * would pass over them, and the user is warned of it.
   */
  reread(range: object, skip: number): Promise<readonly (RangeRecords | LostRecords)[]>;
  close(): Promise<void>;
}

/** `routes` lead to the reader alone. */
export type RangeReaderOptions = Pick<
  SourceOptions,
  'plan' | 'index' | 'kernels' | 'routes' | 'warn'
>;
