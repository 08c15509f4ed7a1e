/** What `rainstorm verify --source` reads: views, and the tables that hold them, at one commit. Aborting closes both. */
import type { StoredView } from '../job/index.ts';
import type { SourcePosition } from './source.ts';

/** All copies of one row. */
export interface CountedRow {
  /** Equal for rows whose exact columns are equal. Rows come in its order. */
  readonly hash: string;
  /** As text, in the order of the view's columns. */
  readonly values: readonly (string | null)[];
  readonly copies: number;
}

/** The settings of a session that decide how it spells values. */
export type TextFormats = Readonly<Record<string, string>>;

/** A snapshot of a source's database. The running job reads up to its commit, and no further until `release`. */
export interface PinnedCommit {
  /** For the user, such as an LSN. */
  readonly commit: string;
  readonly formats: TextFormats;
  /** Whether the source has logged everything up to the commit, and nothing after it. */
  isAt(position: SourcePosition | null): boolean;
  release(): Promise<void>;
  /** @throws CONNECTOR_FAILED if the view has another definition by now */
  rows(view: StoredView): AsyncIterable<CountedRow>;
}

/** A snapshot of a sink's table. */
export interface PinnedTable {
  rows(view: StoredView, formats: TextFormats): AsyncIterable<CountedRow>;
}
