/** The interfaces between the refresh cycle and the connector that runs it. */
import type { Clock } from '../../core/index.ts';
import type { RelationName, Session } from '../session.ts';

/** A view that the server computes into a table of the same database. */
export interface ServerView {
  readonly view: RelationName;
  readonly table: RelationName;
  /**
   * Runs first in each transaction that writes the table, at REPEATABLE READ, and locks the rows
   * that fence other writers. False if the job has yet to take the table over. It throws if the
   * attempt or the job has lost the table.
   */
  mayWrite(session: Session): Promise<boolean>;
}

/** How the server refreshes a view. */
export interface RefreshMethod {
  /** By key or whole after each change, or whole on a timer too. */
  readonly kind: 'key' | 'whole' | 'timer';
  readonly key: readonly string[];
  /** Why it is refreshed whole, always or after changes of some tables. */
  readonly reason: string | null;
  readonly missingIndexes: readonly string[];
  readonly innerMaterializedViews: readonly string[];
}

/** How the job notices the changes of one table. */
export interface Tracking {
  /** Why the slot does not report them; null if it does. */
  readonly obstacle: string | null;
  readonly isPolled: boolean;
}

export interface ViewStatus {
  /** Null until the definition has been read. */
  readonly method: RefreshMethod | null;
  /** The duration of the last refresh; null before the first. */
  readonly costMs: number | null;
  /** For how long the table may have differed from the view. */
  readonly lagMs: number;
  readonly refreshes: number;
  readonly writtenRows: number;
  /** Why the table is stale; null if the last refresh has succeeded. */
  readonly problem: string | null;
}

/** A row before or after a change. */
export interface ChangedRow {
  readonly table: number;
  /** The low 32 bits of its transaction's id. */
  readonly xid: number;
  /** Null for a null, for a value that the server has left out, and after TRUNCATE. */
  textOf(column: string): string | null;
}

/** A temporary replication slot. */
export interface ChangeFeed {
  /** Resolves once all transactions that committed before this LSN have been reported. */
  reach(lsn: string): Promise<void>;
  /** Lets the server discard the log that has been read. A transaction serves for only one call. */
  confirm(session: Session): Promise<void>;
  close(): void;
}

export interface Publication {
  readonly name: string;
  /** False for one that the user has named, which the job never changes. */
  readonly isOwn: boolean;
}

export interface RefreshOptions {
  readonly views: readonly ServerView[];
  readonly publication: Publication;
  readonly clock: Clock;
  /** The freshness that the user has named, which lifts the limit on the server's load. */
  freshnessMs(): number | null;
  connect(): Promise<Session>;
  /** Why no replication connection can be had, as behind some poolers; null if one can. */
  replicationObstacle(): Promise<string | null>;
  /** Reports each change that commits after it has resolved. A string is why the server refuses. */
  openFeed(onChange: (row: ChangedRow) => void): Promise<ChangeFeed | string>;
  /** Called when a view gets another method or problem. */
  onStatus(view: ServerView, status: ViewStatus): Promise<void>;
}
