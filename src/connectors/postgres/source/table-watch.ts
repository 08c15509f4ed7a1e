/**
 * Notices when a followed table stops reporting its changes. Each check compares the catalog with
 * the *marks*, or fingerprints, that the previous check returned (`table-marks.ts`).
 *
 * 1. If the stream has a gap or has gone silent, the job fails. It keeps its slot, so it resumes if
 *    the cause can be undone.
 * 2. Rows may change in a way that PostgreSQL never reports. If only queries and mirrors (sinks
 *    that keep a copy) read the table, it is marked as *stale* and copied again. Otherwise the job fails
 *    if its results depend on those rows (`SourceTable.checkGap`).
 * 3. Publishing a table without a replica identity makes the application's updates fail. If the
 *    job's own publication keeps doing that, it is dropped, and so is the slot, which needs it. A
 *    job that finds this state when it resumes keeps both and names the remedy, which loses
 *    nothing. A mirrored database only unpublishes that table.
 */
import { isDeepStrictEqual } from 'node:util';
import { isFault, warning } from '../../../core/index.ts';
import type { Claim } from '../../../views/index.ts';
import { checkQueriedColumns, rekeyed } from '../../changes/queried-columns.ts';
import { asErrorOf, failed } from '../../external/errors.ts';
import { quoteTable } from '../client/address.ts';
import type { Connection } from '../client/connection.ts';
import { AddedColumns } from './added-columns.ts';
import { isShownAsNew, readAmong } from './column-access.ts';
import { changedColumns, isDropped, type ReadColumns } from './column-marks.ts';
import { ReleaseWatch } from './release-watch.ts';
import { identityProblem, isLockedExclusively } from './replica-identity.ts';
import { dropSlotAndPublication, START_OVER } from './replication-slot.ts';
import { publicationName } from './slot-names.ts';
import type { CheckedSource } from './source-options.ts';
import type { Sessions } from './source-sessions.ts';
import type { SourceTable } from './source-table.ts';
import { declaredFields } from './source-types.ts';
import {
  type CatalogMarks,
  catalogMarks,
  marksOf,
  marksOfTable,
  optionsSetAgain,
  publicationGap,
  type TableMarks,
  type UnreportedChange,
  unreportedChanges,
} from './table-marks.ts';
import {
  omittedActions,
  type PublicationState,
  readTableState,
  type TableState,
  unpublishedColumns,
  unreportedRows,
  type WatchedTable,
} from './table-state.ts';
import { ViewWatch } from './view-watch.ts';

/**
 * How many checks in a row must find writes broken (3). A migration may replace a key in two steps.
 */
const BROKEN_CHECKS_MAX = 3;

interface WatchOptions {
  readonly version: number;
  readonly isResuming: boolean;
}

export type WatchedSessions = Sessions & { readonly watch: DatabaseWatch };

export class DatabaseWatch {
  readonly #watches: readonly (readonly [oid: number, watch: TableWatch])[];
  readonly #views: ViewWatch;
  readonly #release: ReleaseWatch;

  constructor(tables: readonly SourceTable[], options: WatchOptions) {
    this.#watches = tables.map((table) => [table.oid, new TableWatch(table, options)]);
    this.#views = new ViewWatch(tables);
    this.#release = new ReleaseWatch(tables);
  }

  /** What the publication tells a migration that releases views. */
  get claim(): Claim | null {
    return this.#release.claim;
  }

  /**
   * Compares the catalog with the marks of an earlier check, if there was one, and returns new
   * marks.
   * @throws CONNECTOR_FAILED
   */
  async check(connection: Connection, before: CatalogMarks): Promise<CatalogMarks> {
    // The views come first: a rebuild for a new definition also covers what the migration has done
    // to their tables.
    await this.#checkViews(connection);
    try {
      return await this.#checkTables(connection, before);
    } catch (error) {
      // The migration may have committed between the two checks.
      const hasUnpublished = this.#watches.some(([, watch]) => watch.hasUnpublished);
      if (isFault(error, 'CONNECTOR_FAILED') && !hasUnpublished) await this.#checkViews(connection);
      throw error;
    }
  }

  async #checkViews(connection: Connection): Promise<void> {
    await this.#release.check(connection);
    if (this.#views.isNeeded) await this.#views.check(await this.version(connection));
  }

  async #checkTables(connection: Connection, before: CatalogMarks): Promise<CatalogMarks> {
    const tables = new Map<number, TableMarks>();
    for (const [oid, watch] of this.#watches) {
      const marks = await watch.check(connection, marksOfTable(before, oid));
      // Each stream that names a table may read other columns. The earliest marks miss no
      // migration.
      const { stale } = marks;
      tables.set(oid, { ...(tables.get(oid) ?? marks), ...(stale !== undefined && { stale }) });
    }
    return catalogMarks([...tables]);
  }

  /**
   * A string that changes with every migration of a table or view. It takes one short query, where
   * `check` takes one for each table.
   */
  async version(connection: Connection): Promise<string> {
    // `xmin` is the transaction that last wrote a row of the catalog.
    const versions = (rows: string): string =>
      `(SELECT count(*) || '/' || coalesce(sum(xmin::text::bigint), 0) FROM ${rows})`;
    const [{ version }] = await connection.queryCatalog(
      `WITH RECURSIVE tree (id) AS (
         SELECT unnest($1::oid[]) UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id)
       SELECT concat_ws(' ', ${versions('pg_class WHERE oid = ANY (ARRAY(TABLE tree))')},
         ${versions('pg_attribute WHERE attrelid = ANY ($1::oid[]) AND attnum > 0')},
         ${['pg_enum', ...this.#views.definitions].map(versions)}) AS version`,
      [`{${this.#watches.map(([oid]) => oid)}}`],
    );
    return version;
  }
}

class TableWatch {
  /** It has dropped the publication itself (3), which is no release. */
  hasUnpublished = false;
  readonly #context: CheckedSource;
  readonly #watched: WatchedTable;
  readonly #table: SourceTable;
  readonly #added: AddedColumns;
  #brokenChecks = 0;
  /** True until the first check of a job that has resumed (3). */
  #isResuming: boolean;

  constructor(table: SourceTable, { version, isResuming }: WatchOptions) {
    const { context } = table;
    this.#isResuming = isResuming;
    this.#table = table;
    this.#added = new AddedColumns(table);
    this.#context = context;
    this.#watched = { table: context.checked, publication: publicationName(context), version };
  }

  async check(connection: Connection, before: TableMarks | undefined): Promise<TableMarks> {
    const state = await readTableState(connection, this.#watched);
    const checking = this.#compare(connection, state, before);
    // A missing publication concerns all tables.
    return state.publication === null ? checking : checking.catch(asErrorOf(this.#context));
  }

  async #compare(
    connection: Connection,
    state: TableState,
    before: TableMarks | undefined,
  ): Promise<TableMarks> {
    this.#table.passed.update(state);
    await this.#checkName(state);
    const unreported = unreportedRows(state, this.#watched.table);
    if (unreported !== null) throw failed(this.#context, unreported);
    const publication = await this.#checkPublication(connection, state, before?.publication);
    if (this.#context.options.publication === undefined) await this.#checkIdentity(connection);
    this.#isResuming = false;
    const marks = marksOf(state, publication);
    this.#checkQueriedKey(state);
    if (this.#context.isMirrored) this.#checkMirrorKey(state);
    if (before === undefined) return marks;
    if (this.#context.queriedColumns && state.columns !== before.columns) {
      const { types } = await declaredFields(connection, this.#watched.table.oid);
      checkQueriedColumns(this.#context, types);
    }
    const changes = this.#changesSince(before, state, publication);
    const stale = before.stale ?? changes.at(0)?.message;
    if (stale !== undefined && this.#table.canCopyAgain) return { ...marks, stale };
    for (const change of changes) await this.#table.checkGap(change);
    return { ...marks, ...(await this.#added.marks(connection, before, state)) };
  }

  /** In a mirrored database, a failure only pauses the table, or gets it a new copy. */
  get #isOfDatabase(): boolean {
    return this.#table.job.mirror !== undefined;
  }

  #changesSince(
    before: TableMarks,
    state: TableState,
    publication: PublicationState,
  ): UnreportedChange[] {
    const read = this.#readColumns(state);
    const changes = unreportedChanges(before, state, read);
    const columns = changedColumns(before.fields, state, read);
    if (columns !== null) changes.push({ ...columns, actions: ['update'] });
    const setAgain = optionsSetAgain(before.publication, publication);
    return setAgain === null ? changes : [...changes, setAgain];
  }

  /** Once the table has a new column that a query would show, any migration may give that column values. */
  #readColumns({ fields }: TableState): ReadColumns {
    const hasNew = fields.some(({ name }) => !isDropped(name) && isShownAsNew(this.#context, name));
    return hasNew ? null : this.#table.read;
  }

  /**
   * Without the primary key that a query was compiled for, rows that share it would replace each
   * other.
   */
  #checkQueriedKey({ key }: TableState): void {
    const known = (this.#context.spec.key ?? []).toSorted();
    const isKnown = (other: readonly string[]) => isDeepStrictEqual(other.toSorted(), known);
    const { queriedKeys } = this.#table.downstream;
    if (known.length === 0 || isKnown(key) || !queriedKeys.some(isKnown)) return;
    const problem = `the query finds rows by (${known.join(', ')}), which is no longer the primary key`;
    throw rekeyed(this.#context, problem);
  }

  /** Rows that differ only in a new part of the key would replace each other. */
  #checkMirrorKey({ key }: TableState): void {
    const known = this.#context.spec.key ?? [];
    const isKept = isDeepStrictEqual(key.toSorted(), known.toSorted());
    const mayLoseKey = !this.#isOfDatabase && (known.length === 0 || key.length === 0);
    if (isKept || mayLoseKey) return;
    throw failed(
      this.#context,
      `the primary key is now (${key.join(', ')}), and the mirror has (${known.join(', ')}); drop the mirror, and ${START_OVER}`,
    );
  }

  async #checkName({ members, named }: TableState): Promise<void> {
    const table = members.find(({ oid }) => oid === this.#watched.table.oid);
    if (table === undefined)
      throw failed(this.#context, `the table has been dropped; ${START_OVER}`);
    if (named?.oid === table.oid) return;
    const renamed = `the table has been renamed to ${table.name}`;
    // A view with the old name is the usual way to rename a table without downtime.
    if (this.#isOfDatabase) throw failed(this.#context, renamed);
    if (named === null || named.kind === 'v') {
      return this.#table.warn({
        topic: 'renamed',
        message: warning('TABLE_RENAMED', { url: this.#table.context.url, name: table.name }),
      });
    }
    throw failed(
      this.#context,
      `${renamed}, and another table has taken its name; to follow the new table, ${START_OVER}`,
    );
  }

  async #checkPublication(
    connection: Connection,
    { publication: now }: TableState,
    before: PublicationState | undefined,
  ): Promise<PublicationState> {
    const name = `the publication ${this.#watched.publication}`;
    const lose = (cause: string) =>
      failed(this.#context, `${name} ${cause}, so changes would be missed; ${START_OVER}`);
    if (now === null) throw lose('no longer exists');
    const gap = before && publicationGap(before, now);
    if (gap) throw lose(gap);
    if (!isDeepStrictEqual(before, now)) {
      const unpublished = await unpublishedColumns(connection, this.#watched);
      if (unpublished === null || readAmong(unpublished, this.#context.neededColumns).length > 0)
        throw lose('no longer publishes the whole table');
    }
    const problem = this.#table.omittedChangesProblem(omittedActions(now));
    if (problem !== null) throw failed(this.#context, `${problem}, and ${START_OVER}`);
    return now;
  }

  /** Stops following if the job's own publication keeps breaking the application's writes (3). */
  async #checkIdentity(connection: Connection): Promise<void> {
    const { table, version } = this.#watched;
    const found = await identityProblem(connection, table.oid, version);
    if (found?.breaksWrites === false) throw failed(this.#context, found.problem);
    if (found === null || (await isLockedExclusively(connection, table.oid))) {
      this.#brokenChecks = 0;
      return;
    }
    if (this.#isOfDatabase) {
      const unpublish = `ALTER PUBLICATION ${this.#watched.publication} DROP TABLE ONLY ${quoteTable(table)}`;
      await connection.query(`SET LOCAL lock_timeout = '5s'; ${unpublish}`);
      throw failed(this.#context, found.problem);
    }
    if (this.#isResuming) throw failed(this.#context, `${found.problem}; then run the job again`);
    this.#brokenChecks += 1;
    if (this.#brokenChecks < BROKEN_CHECKS_MAX) return;
    await dropSlotAndPublication(this.#context, connection);
    this.hasUnpublished = true;
    throw failed(this.#context, `stopped following, because ${found.problem}; then ${START_OVER}`);
  }
}
