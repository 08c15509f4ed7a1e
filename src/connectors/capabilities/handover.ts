/** The capability of a source that keeps something for its job in the external system, such as a replication slot. */
import type { SourceSpec } from '../../job/index.ts';
import type { CheckedContext, NamedSource } from '../connector-context.ts';
import type { SourcePosition } from '../source.ts';

export interface Handover<Options, Checked> {
  /** What `release` would remove, if keeping it costs the system something, and how to remove it. */
  retains(context: NamedSource<Options>): string | null;
  /** What a savepoint involves, if the position alone is not enough for another job to continue. */
  savepoint(context: NamedSource<Options>, position: SourcePosition | null): SavepointTerms;
  /** Why a restored job cannot get what the savepoint hands over, and what to do; null if it can. */
  problem(context: CheckedContext<Options, SourceSpec, Checked>): Promise<string | null>;
}

export interface SavepointTerms {
  /** Why no savepoint can be taken at this position, and what to do. */
  readonly problem?: string;
  /**
   * What the job keeps in the external system and can only hand over by stopping, and a note on its
   * cost.
   */
  readonly handsOver?: { readonly what: string; readonly note: string; readonly position?: string };
}
