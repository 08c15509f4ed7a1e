/**
 * PostgreSQL's views: their definitions, their translation for the engine, and their refresh by
 * the server. See README.md.
 *
 *   const { sql, tables } = await translateView(session, oid, tableSql);   // for the engine
 *   const { kind, key } = await planRefresh(session, oid, publication, ...); // for the server
 *   await new Refresher({ views, publication, connect, openFeed, ... }).run();
 */

export { distributedTables, HAS_CITUS } from './definition/distributed-tables.ts';
export {
  definitionNameOf,
  definitionOf,
  findDefinition,
  type NamedView,
} from './definition/reader-mark.ts';
export { rowSecurityRows } from './definition/row-security.ts';
export { readSteadily } from './definition/steady-read.ts';
export { OWN_TABLE_MARK, PROGRESS_TABLE } from './definition/table-mark.ts';
export { publishingLocksSql } from './readers/lock-loop.ts';
export {
  listMaterializedViews,
  liveTableOf,
  type MaterializedView,
} from './readers/materialized-views.ts';
export { releaseReaders } from './readers/reader-views.ts';
export { type DatabaseCode, notesOnRefreshers, readCode } from './readers/refreshers.ts';
export {
  type Claim,
  claimingSql,
  claimPublication,
  claimTable,
  hasReleasedTable,
  PUBLISHING_LOCK,
} from './readers/release-marks.ts';
export { releaseSql } from './readers/release-sql.ts';
export { readSwitchFacts, type SwitchFacts } from './readers/switch-facts.ts';
export {
  commentedOut,
  notesOnSwitch,
  switchSql,
  undoProblem,
  undoSql,
} from './readers/switch-sql.ts';
export { ViewProblem } from './refresh/failures.ts';
export { SERVER_SHARE } from './refresh/load-budget.ts';
export { findPin, requestPin } from './refresh/pins.ts';
export { findView, type PreparedView, prepareView } from './refresh/prepared-view.ts';
export { planRefresh } from './refresh/refresh-method.ts';
export { Refresher } from './refresh/refresher.ts';
export { tableProblem } from './refresh/result-table.ts';
export { beginAt } from './refresh/snapshot.ts';
export type {
  ChangedRow,
  ChangeFeed,
  Publication,
  RefreshMethod,
  RefreshOptions,
  ServerView,
  ViewStatus,
} from './refresh/types.ts';
export { TIMER_MS } from './refresh/view-state.ts';
export type { Catalog, RelationName, Session } from './session.ts';
export { quoteText } from './session.ts';
export { MissingDefinition, ViewRefusal } from './translation/refusal.ts';
export { translateView } from './translation/translate-view.ts';
