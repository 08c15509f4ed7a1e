/** The capability of a system that keeps its own record of what a consumer has processed. */
import type { SourceSpec } from '../../job/index.ts';
import type { CheckContext, CheckedContext, NamedSource } from '../connector-context.ts';
import type { SourcePosition } from '../source.ts';

/** How a system learns the delivered position. While the job runs, `Source.delivered` gets it. */
export interface Acknowledgements<Options, Checked> {
  /** False spares the job the tracking. */
  areWanted(source: NamedSource<Options>): boolean;
  /** Whether a new job starts at the acknowledged position, so that a missing one repeats records. */
  areStart(source: NamedSource<Options>): boolean;
  /** Whether a job with what `check` has returned would read nothing. */
  isAtEnd(checked: Checked): boolean;
  /**
   * Acknowledges `position` for a job that has ended or is suspended. It may be called more than once.
   * @param position null for the start of the job
   */
  send(
    context: CheckedContext<Options, SourceSpec, Checked>,
    position: SourcePosition | null,
  ): Promise<void>;
  /**
   * If `areStart`: what `check` has returned, corrected for what the system has forgotten since the previous run.
   * @param earlier a source of that run, which may read something else
   */
  continued(
    context: CheckContext<Options, SourceSpec> & { readonly checked: Checked },
    earlier: EarlierSource<Options, Checked>,
  ): Promise<Checked>;
}

export interface EarlierSource<Options, Checked> extends NamedSource<Options> {
  readonly checked: Checked;
  /** What it has acknowledged; null if nothing. */
  readonly position: SourcePosition | null;
}
