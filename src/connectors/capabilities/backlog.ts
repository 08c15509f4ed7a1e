/** The capability of a followed source that keeps its records for some time, such as a topic. */
import type { SourceSpec } from '../../job/index.ts';
import type { CheckedContext } from '../connector-context.ts';
import type { RangeReader, RangeReaderOptions } from '../ranges.ts';
import type { SourceOptions, SourcePosition } from '../source.ts';

export interface Backlog<Options, Checked> {
  /** True if it has a present end, up to which a query can hold its results (`reread-source.ts`). */
  readonly hasPresentEnd: boolean;
  /** Which of its records a new job would miss; null if none. */
  lost?(
    context: CheckedContext<Options, SourceSpec, Checked>,
    history: SourceHistory,
  ): Promise<string | null>;
  /** For a source that can leave its backlog to its readers: opens it in one of them. */
  openRanges?(
    context: CheckedContext<Options, SourceSpec, Checked>,
    task: RangeReaderOptions,
  ): Promise<RangeReader>;
}

/** What source number `index` of a job has read. */
export interface SourceHistory extends Pick<SourceOptions, 'plan' | 'index' | 'fs'> {
  readonly position: SourcePosition | null;
}
