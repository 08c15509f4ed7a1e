/**
 * The snapshots that `rainstorm verify --source` compares: views at one commit, and the tables that
 * hold their results. Both are closed when their context's signal aborts.
 */
import type { JobSink, StoredView } from '../job/index.ts';
import type { SourcePosition } from './source.ts';

/** All copies of one row. */
export interface CountedRow {
  /** A hash of the columns that must match exactly. Rows are sorted by it. */
  readonly hash: string;
  /** As text, in the order of the view's columns. */
  readonly values: readonly (string | null)[];
  readonly copies: number;
}

/** The settings of a session that decide how it spells values. */
export type TextFormats = Readonly<Record<string, string>>;

/** The columns that list items in any order. A string has the separator between them. */
export type OpenOrders = ReadonlyMap<string, { readonly separator: string }>;

/**
 * A snapshot of a source's database. The running job reads up to its commit, and no further until
 * `release`.
 */
export interface PinnedCommit {
  /** For the user, such as an LSN. */
  readonly commit: string;
  readonly formats: TextFormats;
  openOrders(view: StoredView): OpenOrders;
  /**
   * Whether the source has logged everything up to the commit, and nothing after it.
   * @throws CONNECTOR_UNAVAILABLE if the snapshot has been lost
   */
  isAt(position: SourcePosition | null): boolean;
  release(): Promise<void>;
  /** @throws CONNECTOR_FAILED if the view has another definition by now */
  rows(view: StoredView): AsyncIterable<CountedRow>;
}

/** A view that the server refreshes into the table of `output`. */
export interface ViewToPin {
  readonly view: StoredView;
  readonly output: JobSink;
  /** Why the job reports this table as stale, or null. It throws if the job is not running. */
  problemOf(table: string): string | null;
}

type Sides = Record<'view' | 'table', AsyncIterable<CountedRow>>;

/** Such a view and its table, as of one refresh. */
export interface PinnedView {
  readonly commit: string;
  /** With its present columns. */
  readonly view: StoredView;
  /** What may give the view other rows at the same snapshot, such as `the current time`. */
  readonly hiddenInputs: readonly string[];
  rows(): Sides;
  /** The rows without the order within aggregated values; null if the view lists none. */
  readonly unorderedRows: (() => Sides) | null;
}

/** A snapshot of a sink's table. */
export interface PinnedTable {
  rows(view: StoredView, formats: TextFormats, orders: OpenOrders): AsyncIterable<CountedRow>;
}
