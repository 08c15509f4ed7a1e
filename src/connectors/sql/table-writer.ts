/**
 * What one sink does inside a transaction. It calls `claim` once, and then for each transaction
 * `fence`, `prepare`, `write` and `committed`.
 *
 * The numbers in parentheses refer to the protocol in `table-destination.ts`.
 */
import { isFault } from '../../core/index.ts';
import { ALL_ROWS, type SinkSpec } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import type { DeliveryBatch, Rejection } from '../destination.ts';
import { failed, fenced, temporary } from '../external/errors.ts';
import { changeRejected } from '../external/mirror-errors.ts';
import { RowReader, RowRejected } from '../types/row.ts';
import { advanceEach } from './advance-each.ts';
import { BatchWriter, LOADED_ROWS_MIN, type RowRules, sizeOf } from './batch-writer.ts';
import { copiedColumns } from './copied-columns.ts';
import { Deletions, type NewCopies } from './deletions.ts';
import { markRun } from './load-mark.ts';
import { readAhead } from './read-ahead.ts';
import type { SinkMemory } from './sink-memory.ts';
import { BeginAgain, type ProgressStep, type SqlTable } from './sql-table.ts';
import { markContinued } from './table-contents.ts';
import { declaredRow, referencedProblem } from './table-findings.ts';
import {
  checkFoundOwner,
  checkNotReplaced,
  checkOwner,
  inherit,
  ownerRowToCheck,
  takeOver,
} from './table-owner.ts';
import { keyColumns, PROGRESS_TABLE } from './table-settings.ts';
import { mayMisreadThousands } from './unknown-numbers.ts';
import { withViewMoved } from './unwritable-view.ts';
import { WrittenColumns } from './written-columns.ts';

/** The rejections of a transaction are held in memory until it commits. */
const LARGE_REJECTIONS_MAX = 100_000;

type Context = ConnectorContext<unknown, SinkSpec> & { readonly checked?: unknown };

export interface TableSink {
  readonly context: Context;
  readonly table: SqlTable;
  readonly epoch: number;
  readonly memory: SinkMemory;
}

export interface TableBatch {
  readonly writer: TableWriter;
  readonly batch: DeliveryBatch;
}

export class TableWriter {
  readonly context: Context;
  readonly table: SqlTable;
  /** The progress at the time of the claim. */
  readonly delivered: number;
  /** A rejection fails the job (7). */
  readonly rejectsNothing: boolean;
  readonly keys: readonly string[];
  /** The deletions of the current transaction. */
  deletions: Deletions;
  readonly #epoch: number;
  readonly #memory: SinkMemory;
  readonly #written: WrittenColumns;
  readonly #rules: RowRules;
  /**
   * The offset of a batch that is written with savepoints even if it is small. That is the first batch,
   * which may have to prepare the table, and later the last one that had a rejected row.
   */
  #doubtfulFrom = 0;

  private constructor({ context, table, epoch, memory }: TableSink, delivered: number) {
    const { apply, isMaintained, isBag, ofQuery, mirrored } = context.spec;
    this.context = context;
    this.table = table;
    this.delivered = delivered;
    this.rejectsNothing = apply === true || isMaintained === true;
    this.keys = keyColumns(context);
    this.#written = new WrittenColumns(context, table);
    this.deletions = this.#newDeletions({ keepsRows: 'never' });
    this.#epoch = epoch;
    this.#memory = memory;
    this.#rules = {
      reader: new RowReader(context.spec),
      keys: this.keys,
      ofQuery: ofQuery === true && !isBag,
      isBag,
      isMirror: apply === true,
      mirrored,
      copiedColumns: (text) => copiedColumns(context.spec, text),
      mayHaveThousands: context.job && mayMisreadThousands(context.job.spec, context.spec),
    };
  }

  /** Fences lower epochs and reads the progress (1). @throws FENCED */
  static async claim(sink: TableSink): Promise<TableWriter> {
    const { context, table, epoch, memory } = sink;
    const { id, jobName } = context;
    await table.begin();
    const isFirstClaim = memory.facts === null;
    if (isFirstClaim) {
      const inserted = await table.query(
        `INSERT INTO ${table.progress} (writer, job, epoch, delivered) VALUES ($1, $2, $3, 0)
         ON CONFLICT (writer) DO NOTHING RETURNING writer`,
        [id, jobName, epoch],
      );
      if (inserted.length > 0) {
        await takeOver(context, table);
        await markRun(context, table);
      }
    }
    const [row] = await table.query(
      `UPDATE ${table.progress} SET epoch = CASE WHEN epoch > $2 THEN epoch ELSE $2 END
       WHERE writer = $1 RETURNING epoch, delivered`,
      [id, epoch],
    );
    if (row === undefined) {
      const problem = `this job's row in ${PROGRESS_TABLE} is missing, so the database has been replaced or the row deleted`;
      throw failed(context, `${problem}; restore it, or start over with --restart`);
    }
    const newest = Number(row.epoch);
    const delivered = Number(row.delivered);
    if (newest > epoch) throw fenced(context, { epoch, newest });
    checkNotReplaced(context, delivered);
    await checkOwner(context, table, { mayInherit: delivered === 0 });
    // If the table has rows that must not be replaced, this fails before the query has run.
    if (isFirstClaim) await hasReplacedRows(context, table);
    await table.query('COMMIT');
    if (isFirstClaim) await memory.add({});
    await table.checkStorage(delivered);
    return new TableWriter(sink, delivered);
  }

  /**
   * The guard against zombies and repeats (2), for all tables of a transaction. Call it first. It may wait for another job,
   * so no table may be locked yet.
   */
  static async fence(tables: readonly TableBatch[]): Promise<void> {
    // Each schema has its own progress table.
    for (const sharing of Map.groupBy(tables, ({ writer }) => writer.table.progress).values()) {
      const steps = sharing.map(({ writer, batch }) => writer.#stepOf(batch));
      const { table } = sharing[0].writer;
      const advanced = await (table.advance?.(steps) ?? advanceEach(table, steps));
      for (const { writer, batch } of sharing) {
        const row = advanced.find((found) => found.writer === writer.context.id);
        if (row === undefined) throw await writer.#whyNotAdvanced();
        if (row.owner !== null) await checkFoundOwner(writer.context, writer.table, row.owner);
        if (batch.from === 0) await writer.#inherit(batch);
      }
    }
  }

  /** Reads and checks the table's definition. Call it before the transaction's first `write`. */
  async prepare(
    { from, parts }: Pick<DeliveryBatch, 'from' | 'parts'>,
    copies: NewCopies,
  ): Promise<void> {
    const { table, context } = this;
    this.deletions = this.#newDeletions(copies);
    if (context.spec.isServerView) return; // the server writes this table (12)
    const declared = from === 0 ? declaredRow(context.checked) : null;
    const readers = (declared && (await table.releaseReaders?.([...declared.keys()]))) ?? [];
    await table.alterations?.apply();
    await table.describe();
    if (!table.exists && this.#memory.facts?.hasTable) {
      const problem =
        'the table has been dropped or renamed, with the results delivered so far; restore it, create it again to continue without them, or start over with --restart';
      throw withViewMoved(failed(context, problem), context, from);
    }
    await table.inspect?.();
    await this.#written.begin({ isFirst: from === 0 });
    const { apply, mirrored } = context.spec;
    if (!table.exists && mirrored !== undefined)
      await table.create(mirrored, { isLarge: parts !== undefined });
    // A mirror's constraints are deferred, as those of its source may be (7).
    if (apply) await table.deferConstraints();
    if (from === 0 && table.exists) await this.#preparing(() => this.#prepareRows());
    if (declared === null || readers.length === 0) return;
    await this.#preparing(() => table.addColumns(declared));
    for (const statement of readers) await table.query(statement);
  }

  /** Writes the rows that the table accepts. @throws TransactionRejected, or BeginAgain */
  async write(batch: DeliveryBatch): Promise<Rejection[]> {
    if (this.context.spec.isServerView) return [];
    const isSmall = batch.parts === undefined && sizeOf(batch) < LOADED_ROWS_MIN;
    const needsSavepoints = !this.table.exists || batch.from === this.#doubtfulFrom;
    if (isSmall && !needsSavepoints) return this.#writeWithoutSavepoints(batch);

    const rejections = await this.#inParts(batch, (writer) => writer.write());
    if (rejections.length > 0) return rejections;
    await this.table.addLateKey?.();
    const declared = batch.from === 0 ? declaredRow(this.context.checked) : null;
    // The first transaction ends by adding the columns that no result has brought (10).
    if (declared !== null) await this.#preparing(() => this.table.addColumns(declared));
    return [];
  }

  /** The rows that violate such a constraint even after their parents have been written. Roll back afterwards. */
  async search(batch: DeliveryBatch, constraints: 'immediate' | 'deferred'): Promise<Rejection[]> {
    const references = await this.table.selfReferences();
    const checksDeferred = constraints === 'deferred';
    return this.#inParts(batch, (writer) => writer.tryParentsFirst(references, { checksDeferred }));
  }

  /** The error with which a sink that `rejectsNothing` fails the job. */
  failureOf(batch: DeliveryBatch, rejections: readonly Rejection[]): Error {
    return withViewMoved(changeRejected(this.context, batch, rejections), this.context, batch.from);
  }

  /** Runs statements over this table alone, so that a permanent error is blamed on it. */
  async blaming<T>({ from }: Pick<DeliveryBatch, 'from'>, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      const own = blamedOn(this.context, error);
      const isDenial = isFault(own, 'CONNECTOR_FAILED') && this.table.isDenial?.(own);
      throw isDenial ? withViewMoved(own, this.context, from) : own;
    }
  }

  /** Call it after each commit. */
  async committed(): Promise<void> {
    if (this.table.exists && !this.#memory.facts?.hasTable)
      await this.#memory.add({ hasTable: true });
    this.#written.committed();
  }

  #newDeletions(copies: NewCopies): Deletions {
    const { table, keys, rejectsNothing } = this;
    return new Deletions(table, { keys, isExact: rejectsNothing, copies, written: this.#written });
  }

  /** Savepoints would triple the round trips of a small batch, and rejections are rare. @throws BeginAgain */
  async #writeWithoutSavepoints(batch: DeliveryBatch): Promise<Rejection[]> {
    try {
      return await new BatchWriter(this.table, batch, this.#rules, this.deletions).writeAtOnce();
    } catch (error) {
      if (!(error instanceof RowRejected)) throw error;
      this.#doubtfulFrom = batch.from;
      await this.table.query('ROLLBACK');
      throw new BeginAgain();
    }
  }

  /** Prepares an existing table for the first results: (8) and (10). */
  async #prepareRows(): Promise<void> {
    const { table, context } = this;
    const { reshapedTo, mirrored } = context.spec;
    if (mirrored !== undefined) await table.widen?.(mirrored);
    const isReplaced = await hasReplacedRows(context, table);
    if (reshapedTo === undefined) {
      if (isReplaced) await this.deletions.truncate();
      return;
    }
    const [child] = await table.children(); // it is newer than the submission
    if (child !== undefined) throw failed(context, referencedProblem(child.id));
    await table.reshape(reshapedTo);
  }

  /** For the first batch. A rejection during `work` fails the job, since no single row has caused it. */
  async #preparing(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof RowRejected)) throw error;
      const problem = `cannot prepare the table for the results: ${error.message}`;
      throw withViewMoved(failed(this.context, problem), this.context, 0);
    }
  }

  /** Calls `write` for each part, and numbers the rejections from the start of the whole batch. */
  async #inParts(
    batch: DeliveryBatch,
    write: (writer: BatchWriter) => Promise<Rejection[]>,
  ): Promise<Rejection[]> {
    if (batch.parts === undefined)
      return write(new BatchWriter(this.table, batch, this.#rules, this.deletions));
    const rejections: Rejection[] = [];
    let first = 0;
    for await (const block of readAhead(batch.parts())) {
      const part = { from: batch.from, to: batch.to, block, records: [] };
      const rejected = await write(new BatchWriter(this.table, part, this.#rules, this.deletions));
      if (rejected.length > 0 && this.rejectsNothing)
        throw this.failureOf({ ...part, records: block.records() }, rejected);
      for (const { index, reason } of rejected)
        rejections.push({ index: first + Number(index), reason });
      if (rejections.length > LARGE_REJECTIONS_MAX)
        throw largeRejected(this.context, rejections[0].reason);
      first += block.count;
    }
    return rejections;
  }

  #stepOf({ from, to }: DeliveryBatch): ProgressStep {
    // The first transaction may become the owner, and checks that afterwards.
    const ownerRow = from === 0 ? null : ownerRowToCheck(this.context, this.table);
    return { writer: this.context.id, epoch: this.#epoch, from, to, ownerRow };
  }

  /** Continues the work of the job before, in the first transaction. */
  async #inherit({ to }: DeliveryBatch): Promise<void> {
    const { table, context } = this;
    await inherit(context, table);
    await checkOwner(context, table);
    if (to > 0) await markContinued(context, table);
  }

  /** Rolls back, and returns the error for a progress row that `fence` could not advance. */
  async #whyNotAdvanced(): Promise<Error> {
    const { table, context } = this;
    const epoch = this.#epoch;
    const sql = `SELECT epoch FROM ${table.progress} WHERE writer = $1`;
    const [row] = await table.query(sql, [context.id]);
    const newest = Number(row?.epoch ?? 0);
    await table.query('ROLLBACK');
    if (newest > epoch) return fenced(context, { epoch, newest });
    return temporary(context, `the job's row in ${PROGRESS_TABLE} has changed`);
  }
}

/** `error` with the URL of `table`, if it is permanent. A connection that several tables share has that of the first. */
export function blamedOn(table: Pick<Context, 'url'>, error: unknown): unknown {
  if (!isFault(error, 'CONNECTOR_FAILED') || error.parameters.url === table.url) return error;
  return failed(table, String(error.parameters.problem), error.cause);
}

/** For a transaction that has too many results to make all of them dead letters. */
export function largeRejected(context: Pick<Context, 'url'>, reason: string): Error {
  const problem = `a large transaction was rejected: ${reason}`;
  return failed(context, `${problem}; make the table accept it, and run the job again`);
}

/** Whether the table has rows that this job replaces (8). @throws CONNECTOR_FAILED if it has others too */
async function hasReplacedRows(context: Context, table: SqlTable): Promise<boolean> {
  const { replacesRows } = context.spec;
  if (replacesRows === undefined) return false;
  await table.describe();
  if (!table.exists) return false;
  if (replacesRows === ALL_ROWS) return true;
  const [{ count }] = await table.query(`SELECT count(*) AS count FROM ${table.name}`);
  if (Number(count) <= replacesRows) return true;
  const problem =
    'the query must write its rows again with wider types, but the table has other rows too';
  throw failed(
    context,
    `${problem}; save those and empty the table, and run the same command again`,
  );
}
