/** The capability of a database whose views a query can follow, and `verify --source` can compare. */
import type { SinkSpec, SourceSpec, StoredView } from '../../job/index.ts';
import type { CheckedContext, ConnectorContext } from '../connector-context.ts';
import type { PinnedCommit, PinnedTable, PinnedView, ViewToPin } from '../pinned-rows.ts';
import type { Login, ViewMethods } from '../view-methods.ts';

export interface SourceViews<Options> {
  /**
   * For a source that a query follows, before `check`: its methods if it is a view, or else null.
   * @param followed the view as the job has followed it so far, in case it is missing now
   */
  find?(
    context: ConnectorContext<Options, SourceSpec>,
    followed?: StoredView,
  ): Promise<ViewMethods | null>;
  /** Takes a snapshot of these views, and stops the source at that commit. */
  pinCommit?(
    context: ConnectorContext<Options, SourceSpec>,
    views: readonly StoredView[],
  ): Promise<PinnedCommit>;
  /** The same for a view that the server refreshes. A string is why its table is stale. */
  pinView?(
    context: ConnectorContext<Options, SourceSpec>,
    wanted: ViewToPin,
  ): Promise<PinnedView | string>;
}

export interface SinkViews<Options, Checked> {
  /** Takes a snapshot of a table that holds the rows of a followed view. */
  pinTable(context: CheckedContext<Options, SinkSpec, Checked>): Promise<PinnedTable>;
  /** For a table into which the server could compute a view. It is called before `check`. */
  login(context: ConnectorContext<Options, SinkSpec>): Promise<Login>;
}
