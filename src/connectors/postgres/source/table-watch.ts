/**
 * Notices when a followed table stops reporting its changes. Each check compares the catalog with
 * the *marks*, or fingerprints, that the previous check returned (`table-marks.ts`).
 *
 * 1. If the stream has a gap or has gone silent, the job fails. It keeps its slot, so it resumes if
 *    the cause can be undone.
 * 2. Rows may change in a way that PostgreSQL never reports. If only queries and mirrors (sinks
 *    that keep a copy) read the table, it is marked as *stale* and copied again. Otherwise the job fails
 *    if a query would keep wrong rows, and warns if not.
 * 3. Publishing a table without a replica identity makes the application's updates fail. If the
 *    job's own publication keeps doing that, it is dropped, and so is the slot, which needs it. A
 *    job that finds this state when it resumes keeps both and names the remedy, which loses
 *    nothing.
 */
import { isDeepStrictEqual } from 'node:util';
import { isFault } from '../../../core/index.ts';
import type { JobWarning } from '../../../job/index.ts';
import type { Claim } from '../../../views/index.ts';
import { failed } from '../../external/errors.ts';
import type { Connection } from '../client/connection.ts';
import { omittedChangesProblem, readAmong } from './column-access.ts';
import { changedColumns, type ReadColumns } from './column-marks.ts';
import type { PassedDefinitions } from './passed-definitions.ts';
import { checkQueriedColumns, rekeyed } from './queried-columns.ts';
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
  unreportedChange,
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
/** The topics of the unreported changes that are certain to leave a query with wrong rows. */
const HARMFUL_TOPICS = ['columns', 'rewrite', 'partitions'];

type Warn = (warning: JobWarning) => Promise<void>;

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
  readonly #warn: Warn;
  readonly #isStrict: boolean;
  readonly #queriedKeys: readonly (readonly string[])[];
  readonly #canCopyAgain: boolean;
  /** A query holds the table's rows in its state. */
  readonly #keepsRows: boolean;
  readonly #read: ReadColumns;
  readonly #passed: PassedDefinitions;
  readonly #missedByQuery: SourceTable['missedByQuery'];
  #brokenChecks = 0;
  /** True until the first check of a job that has resumed (3). */
  #isResuming: boolean;

  constructor(table: SourceTable, { version, isResuming }: WatchOptions) {
    const { context, canCopyAgain } = table;
    this.#isResuming = isResuming;
    this.#isStrict = table.isStrict;
    this.#canCopyAgain = canCopyAgain;
    this.#keepsRows = context.queriedColumns != null && !table.downstream.hasOnlyInsertReaders;
    this.#queriedKeys = table.downstream.queriedKeys;
    this.#read = table.read;
    this.#missedByQuery = (omitted) => table.missedByQuery(omitted);
    this.#passed = table.passed;
    this.#context = context;
    this.#watched = { table: context.checked, publication: publicationName(context), version };
    this.#warn = (warning) => table.warn(warning);
  }

  async check(connection: Connection, before: TableMarks | undefined): Promise<TableMarks> {
    const state = await readTableState(connection, this.#watched);
    this.#passed.update(state);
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
    const setAgain = optionsSetAgain(before.publication, publication);
    const change =
      unreportedChange(before, state, this.#read) ??
      changedColumns(before.fields, state, this.#read) ??
      setAgain;
    const stale = before.stale ?? change?.message;
    if (stale !== undefined && this.#canCopyAgain) return { ...marks, stale };
    if (change !== null) await this.#warn(this.#warningOrFailure(change, setAgain !== null));
    return marks;
  }

  /**
   * The warning about an unreported change that no new copy can repair (2).
   * @throws CONNECTOR_FAILED if the job must not continue
   */
  #warningOrFailure(change: JobWarning, wasPublicationAltered: boolean): JobWarning {
    if (this.#keepsRows && HARMFUL_TOPICS.includes(change.topic)) {
      const problem = `${change.message}, so a query would keep outdated rows`;
      throw failed(this.#context, `${problem}; ${START_OVER}`);
    }
    const message = `${change.message}; if the results depend on those rows, ${START_OVER}`;
    if (wasPublicationAltered && this.#isStrict)
      throw failed(this.#context, `the job is strict, and ${message}`);
    return { ...change, message };
  }

  /**
   * Without the primary key that a query was compiled for, rows that share it would replace each
   * other.
   */
  #checkQueriedKey({ key }: TableState): void {
    const known = (this.#context.spec.key ?? []).toSorted();
    const isKnown = (other: readonly string[]) => isDeepStrictEqual(other.toSorted(), known);
    if (known.length === 0 || isKnown(key) || !this.#queriedKeys.some(isKnown)) return;
    const problem = `the query finds rows by (${known.join(', ')}), which is no longer the primary key`;
    throw rekeyed(this.#context, problem);
  }

  /** Rows that differ only in a new part of the key would replace each other. */
  #checkMirrorKey({ key }: TableState): void {
    const known = this.#context.spec.key ?? [];
    const isKept = isDeepStrictEqual(key.toSorted(), known.toSorted());
    if (isKept || known.length === 0 || key.length === 0) return;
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
    if (named === null || named.kind === 'v') {
      return this.#warn({ topic: 'renamed', message: `${renamed}, and the job follows it there` });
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
    const missing = omittedActions(now);
    const missed = this.#missedByQuery(missing);
    if (missed.length > 0) {
      const problem = omittedChangesProblem(this.#watched.publication, missed);
      throw failed(this.#context, `${problem}, and ${START_OVER}`);
    }
    if (missing.length > 0) {
      const message = `${name} does not publish ${missing.join(', ')}, so the job misses these changes; to receive them, use a publication without the option \`publish\``;
      await this.#warn({ topic: 'actions', message });
    }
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
    if (this.#isResuming) throw failed(this.#context, `${found.problem}; then run the job again`);
    this.#brokenChecks += 1;
    if (this.#brokenChecks < BROKEN_CHECKS_MAX) return;
    await dropSlotAndPublication(this.#context, connection);
    this.hasUnpublished = true;
    throw failed(this.#context, `stopped following, because ${found.problem}; then ${START_OVER}`);
  }
}
