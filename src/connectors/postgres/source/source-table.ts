/** One of the tables that a task reads, and its share of each step. */
import { type FieldTypes, type JobSpec, type JobWarning, recordTypes } from '../../../job/index.ts';
import { LINE_BYTES_MAX } from '../../../tuples/index.ts';
import { failed } from '../../external/errors.ts';
import { type JoinedLines, routeOrReject, routeText } from '../../external/route-lines.ts';
import type { RejectedRecord, SourceOptions, TableRecords } from '../../source.ts';
import { checkAccess, missedByQuery, neededColumns } from './column-access.ts';
import type { ReadColumns } from './column-marks.ts';
import { type Downstream, downstreamOf } from './downstream.ts';
import { PassedDefinitions } from './passed-definitions.ts';
import type { Lsn } from './pgoutput.ts';
import { checkQueriedColumns } from './queried-columns.ts';
import { START_OVER } from './replication-slot.ts';
import { takesCopy } from './snapshot-lines.ts';
import type { CheckedSource, CopiedTables, TablePosition } from './source-options.ts';
import { type CatalogMarks, marksOfTable } from './table-marks.ts';

export interface Share
  extends Pick<TableRecords, 'transaction' | 'isUnordered' | 'snapshotBytes' | 'isComplete'> {
  readonly table: SourceTable;
  readonly joined?: JoinedLines;
  readonly rejected?: readonly Omit<RejectedRecord, 'id'>[];
  /** Of the columns; by default, those that were declared at submission. */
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
  readonly isStrict: boolean;
  /** The columns whose migrations matter. */
  readonly read: ReadColumns;
  readonly passed: PassedDefinitions;
  readonly #task: SourceOptions;
  readonly #warned = new Set<string>();

  constructor(context: CheckedSource, task: SourceOptions) {
    this.downstream = downstreamOf(task.plan, task.index);
    const { mirrors, queriedColumns, heldColumns } = this.downstream;
    // An edited query may read a column that the stored snapshot has left out.
    if (!context.options.envelope) checkAccess(context, task.plan, task.index);
    this.isStrict = task.plan.spec.strict === true;
    const read = Object.keys(queriedColumns ?? {});
    this.read = this.downstream.isQueryTable && read.length > 0 ? read : null;
    const columns = {
      queriedColumns,
      heldColumns,
      neededColumns: neededColumns(task.plan, task.index),
      takesCopy: takesCopy(task.plan.spec, task.index, this.downstream),
    };
    this.context = { ...context, isMirrored: mirrors !== 'none', ...columns };
    this.passed = new PassedDefinitions(this.read);
    this.#task = task;
  }

  get job(): JobSpec {
    return this.#task.plan.spec;
  }

  get oid(): number {
    return this.context.checked.oid;
  }

  /** Whether its snapshot is one transaction. */
  get isLoadedWhole(): boolean {
    return this.downstream.mirrors !== 'none' || this.downstream.isQueried;
  }

  /** Whether a truncation and a new snapshot correct all of its readers. */
  get canCopyAgain(): boolean {
    return this.downstream.mirrors === 'all' && !this.downstream.hasInsertReader;
  }

  /** The kinds of changes that a query needs, among those that a publication omits. */
  missedByQuery(omitted: readonly string[]): readonly string[] {
    return omitted.length === 0 ? [] : missedByQuery(this.#task.plan, this.#task.index, omitted);
  }

  /** Whether a query looks this table up, and takes the inserts of `stream`. */
  enriches(stream: SourceTable): boolean {
    return this.downstream.lookedUpBy.some((one) => stream.downstream.insertReaders.includes(one));
  }

  /** A change as JSON, with the position of its commit if a reader needs that. */
  withCommit(change: string, commit: Lsn): string {
    const isNeeded = this.downstream.needsCommits && this.context.options.envelope;
    return isNeeded ? `${change.slice(0, -1)},"commit":${commit}}` : change;
  }

  /** Why it must be copied again, as of these marks. */
  staleness(marks: CatalogMarks): string | undefined {
    return this.canCopyAgain ? marksOfTable(marks, this.oid)?.stale : undefined;
  }

  isAmong(copied: CopiedTables | undefined): boolean {
    return this.canCopyAgain && copied?.oids.includes(this.oid) === true;
  }

  /** Stores the first warning of each topic. */
  async warn({ topic, message }: JobWarning, url = this.context.url): Promise<void> {
    if (this.#warned.has(topic)) return;
    this.#warned.add(topic);
    await this.#task.warn?.({ topic: `${topic} ${url}`, message: `${url}: ${message}` });
  }

  /** Routes its share of a step, numbered from `first`. @throws CONNECTOR_FAILED */
  async recordsOf(share: Share, first: number): Promise<TableRecords> {
    const { context } = this;
    const {
      table: _,
      joined = { text: Buffer.alloc(0), lines: 0 },
      rejected: known = [],
      types: present,
      transaction,
      ...rest
    } = share;
    if (present !== undefined) checkQueriedColumns(context, present);
    const id = `${context.checked.table}@${first}`;
    const types = present && recordTypes({ ...context.spec, types: present });
    const task = { ...this.#task, types };
    const records =
      joined.text.length <= LINE_BYTES_MAX
        ? await routeText(task, first, joined)
        : await routeOrReject(task, first, {
            lines: split(joined),
            idOf: () => id,
          });
    const rejected = [...known.map((letter) => ({ id, ...letter })), ...(records.rejected ?? [])];
    if (rejected.length > 0 && context.isMirrored) {
      const problem = `a mirror cannot leave out a change, and ${rejected[0].reason.split(';')[0]}`;
      throw failed(context, `${problem}; make the row smaller, and ${START_OVER}`);
    }
    const marked = transaction && { ...transaction, types: this.#addedTypes(present) };
    return { ...records, ...rest, source: this.#task.index, rejected, transaction: marked };
  }

  #addedTypes(present: FieldTypes = {}): FieldTypes | undefined {
    const { spec, isMirrored } = this.context;
    const added = Object.entries(present).filter(([name, type]) => spec.types?.[name] !== type);
    return added.length > 0 && isMirrored ? Object.fromEntries(added) : undefined;
  }
}

/** Without their line feeds. */
function split({ text, lines }: JoinedLines): Buffer[] {
  const bytes = Buffer.from(text.buffer, text.byteOffset, text.length);
  let end = -1;
  return Array.from({ length: lines }, () => {
    const start = end + 1;
    end = bytes.indexOf(0x0a, start);
    return bytes.subarray(start, end);
  });
}
