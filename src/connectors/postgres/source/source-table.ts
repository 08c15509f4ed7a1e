/**
 * One of the tables that a PostgreSQL source reads. It knows what the job does with the table's
 * records (`downstream.ts`), stores its warnings, and turns its lines into records.
 *
 * The source reads in steps, each of which may have rows of several tables. The part that belongs
 * to one table is its *share*. A *mirror* is a sink that keeps a copy of the table.
 */

import {
  type FieldTypes,
  type JobSpec,
  type JobWarning,
  readerOfSource,
  recordTypes,
  sourcesReadBy,
} from '../../../job/index.ts';
import { LINE_BYTES_MAX } from '../../../tuples/index.ts';
import { type Downstream, downstreamOf } from '../../changes/downstream.ts';
import { enriches } from '../../changes/lookup-migration.ts';
import { neededAmong } from '../../changes/needed-changes.ts';
import { checkQueriedColumns } from '../../changes/queried-columns.ts';
import { failed } from '../../external/errors.ts';
import { type JoinedLines, routeOrReject, routeText } from '../../external/route-lines.ts';
import type { RejectedRecord, SourceOptions, TableRecords } from '../../source.ts';
import { checkAccess, neededColumns, omittedChangesProblem } from './column-access.ts';
import type { ReadColumns } from './column-marks.ts';
import { PassedDefinitions } from './passed-definitions.ts';
import type { Lsn } from './pgoutput.ts';
import { START_OVER } from './replication-slot.ts';
import { takesCopy } from './snapshot-lines.ts';
import type { CheckedSource, CopiedTables, TablePosition } from './source-options.ts';
import { type CatalogMarks, marksOfTable, type UnreportedChange } from './table-marks.ts';
import type { FoundTable } from './table-state.ts';

/** The topics of the unreported changes that are certain to leave a query with wrong rows. */
const CERTAIN_TOPICS = ['columns', 'rewrite', 'partitions'];
/** The topics of the migrations that redefine columns without writing any row. */
const COLUMN_TOPICS = ['columns', 'default'];

export interface Share
  extends Pick<TableRecords, 'transaction' | 'isUnordered' | 'snapshotBytes' | 'isComplete'> {
  readonly table: SourceTable;
  /** The rows or changes, one on each line. */
  readonly joined?: JoinedLines;
  readonly rejected?: readonly Omit<RejectedRecord, 'id'>[];
  /** The types of the columns; by default, those that were declared at submission. */
  readonly types?: FieldTypes | undefined;
}

/** What one step has read. A table has at most one share. */
export interface Taken {
  readonly shares: readonly Share[];
  readonly position: TablePosition;
}

export class SourceTable {
  readonly context: CheckedSource;
  readonly downstream: Downstream;
  /** The columns whose migrations matter. */
  readonly read: ReadColumns;
  /** Detects changes that use a column, enum label or partition which the catalog no longer has. */
  readonly passed: PassedDefinitions;
  readonly #task: SourceOptions;
  readonly #warned = new Set<string>();

  constructor(context: CheckedSource, task: SourceOptions) {
    this.downstream = downstreamOf(task.plan, task.index);
    const { mirrors, queriedColumns, heldColumns, showsNewColumns } = this.downstream;
    // An edited query may read a column that the stored snapshot has left out.
    if (!context.options.envelope) checkAccess(context, task.plan, task.index);
    this.read = this.downstream.readColumns;
    const columns = {
      queriedColumns,
      heldColumns,
      showsNewColumns,
      neededColumns: neededColumns(task.plan, task.index),
      takesCopy: takesCopy(task.plan.spec, task.index, this.downstream),
    };
    this.context = { ...context, isMirrored: mirrors !== 'none', ...columns };
    this.passed = new PassedDefinitions(this.read);
    this.#task = task;
  }

  get plan(): SourceOptions['plan'] {
    return this.#task.plan;
  }

  get job(): JobSpec {
    return this.#task.plan.spec;
  }

  /** The number of its source. */
  get index(): number {
    return this.#task.index;
  }

  get oid(): number {
    return this.context.checked.oid;
  }

  /** The OIDs of the tables that were read together with it until an edit removed them. */
  get removedPeers(): number[] {
    const { sources } = this.job;
    return sourcesReadBy(this.job, readerOfSource(this.job, this.#task.index)).flatMap((peer) => {
      const { isRemoved, connector } = sources[peer];
      return isRemoved && connector ? (connector.checked as FoundTable).oid : [];
    });
  }

  /** Whether its snapshot is one transaction. */
  get isLoadedWhole(): boolean {
    const { mirrors, isQueried, isPythonTable } = this.downstream;
    return mirrors !== 'none' || isQueried || isPythonTable;
  }

  /** Whether a truncation and a new snapshot correct all of its readers. */
  get canCopyAgain(): boolean {
    const { mirrors, hasInsertReader, isPythonTable, isQueried } = this.downstream;
    return (mirrors === 'all' && !hasInsertReader) || (isPythonTable && !isQueried);
  }

  /** Why the job cannot follow a publication that omits these kinds of changes; null if it can. */
  omittedChangesProblem(omitted: readonly string[]): string | null {
    return omittedChangesProblem(this.context, this.#task.plan, this.#task.index, omitted);
  }

  /**
   * Responds to changes that PostgreSQL has not reported, and that no new copy repairs.
   * @throws CONNECTOR_FAILED if the results depend on them, unless the source has `onGap=skip`
   */
  async checkGap({ topic, message, actions }: UnreportedChange): Promise<void> {
    const { context, downstream } = this;
    // A job that only passes rows on has given each one as it was at that time.
    if (COLUMN_TOPICS.includes(topic) && !downstream.holdsRows) return;
    if (neededAmong(this.plan, this.#task.index, context.options, actions).length === 0) return;
    const queryHoldsRows = downstream.queriedColumns !== null && !downstream.hasOnlyInsertReaders;
    if (queryHoldsRows && CERTAIN_TOPICS.includes(topic))
      throw failed(context, `${message}, so a query would keep outdated rows; ${START_OVER}`);
    if (context.options.onGap === 'skip')
      return this.warn({ topic, message: `${context.url}: ${message}`, isNote: true, isGap: true });
    const remedy = `to continue without those changes, add onGap=skip to the URL, or else ${START_OVER}`;
    throw failed(context, `${message}; ${remedy}`);
  }

  /** Whether a query looks this table up, and takes the inserts of `stream`. */
  enriches(stream: SourceTable): boolean {
    return enriches(this.downstream, stream.downstream);
  }

  /** A change as JSON, with the position of its commit if a reader needs that. */
  withCommit(change: string, commit: Lsn): string {
    const isNeeded = this.downstream.needsCommits && this.context.options.envelope;
    return isNeeded ? `${change.slice(0, -1)},"commit":${commit}}` : change;
  }

  /**
   * Why the table must be copied again, according to the marks of a position; otherwise undefined.
   */
  staleness(marks: CatalogMarks): string | undefined {
    if (this.isJoining(marks)) return 'it is new in the job';
    return this.canCopyAgain ? marksOfTable(marks, this.oid)?.stale : undefined;
  }

  /** Whether an edit has added it since the position with these marks (`joining-tables.ts`). */
  isJoining({ members }: CatalogMarks): boolean {
    if (members === undefined) return false;
    const { index } = this.#task;
    return sourcesReadBy(this.job, readerOfSource(this.job, index)).indexOf(index) >= members;
  }

  /** Whether it is one of the tables that have been copied again. */
  isAmong(copied: CopiedTables | undefined): boolean {
    return this.canCopyAgain && copied?.oids.includes(this.oid) === true;
  }

  /** Stores the first warning of each topic. */
  async warn(warning: JobWarning, url = this.context.url): Promise<void> {
    const { topic } = warning;
    if (this.#warned.has(topic)) return;
    this.#warned.add(topic);
    await this.#task.warn?.({ ...warning, topic: `${topic} ${url}` });
  }

  /**
   * Turns a share into records for the next stage, numbered from `first`. Oversized lines are
   * rejected.
   * @throws CONNECTOR_FAILED
   */
  async recordsOf(share: Share, first: number): Promise<TableRecords> {
    const { context } = this;
    const {
      table: _,
      joined = { text: Buffer.alloc(0), lines: 0 },
      rejected: alreadyRejected = [],
      types: currentTypes,
      transaction,
      ...rest
    } = share;
    if (currentTypes !== undefined) checkQueriedColumns(context, currentTypes);
    const id = `${context.checked.table}@${first}`;
    const types = currentTypes && recordTypes({ ...context.spec, types: currentTypes });
    const task = { ...this.#task, types };
    const records =
      joined.text.length <= LINE_BYTES_MAX
        ? await routeText(task, first, joined)
        : await routeOrReject(task, first, {
            lines: split(joined),
            idOf: () => id,
          });
    const rejected = [
      ...alreadyRejected.map((letter) => ({ id, ...letter })),
      ...(records.rejected ?? []),
    ];
    if (rejected.length > 0 && context.isMirrored) {
      const [cause] = rejected[0].reason.split(';'); // without the remedy
      const problem = `a mirror cannot leave out a change, and ${cause}`;
      throw failed(context, `${problem}; make the row smaller, and ${START_OVER}`);
    }
    const marked = transaction && { types: this.#addedTypes(currentTypes), ...transaction };
    return { ...records, ...rest, source: this.#task.index, rejected, transaction: marked };
  }

  /** For a mirror, the columns that are new or have another type than at submission. */
  #addedTypes(currentTypes: FieldTypes = {}): FieldTypes | undefined {
    const { spec, isMirrored } = this.context;
    const added = Object.entries(currentTypes).filter(
      ([name, type]) => spec.types?.[name] !== type,
    );
    return added.length > 0 && isMirrored ? Object.fromEntries(added) : undefined;
  }
}

/** The separate lines, without their line feeds. */
function split({ text, lines }: JoinedLines): Buffer[] {
  const bytes = Buffer.from(text.buffer, text.byteOffset, text.length);
  let end = -1;
  return Array.from({ length: lines }, () => {
    const start = end + 1;
    end = bytes.indexOf(0x0a, start);
    return bytes.subarray(start, end);
  });
}
