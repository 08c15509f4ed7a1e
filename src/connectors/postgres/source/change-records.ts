/**
 * Turns the replicated changes of one table into JSON records.
 *
 *   plain row      {"id":1,"price":5}
 *   with envelope  {"op":"update","before":{"id":1},"after":{"id":1,"price":5}}
 *
 * The server sends old values only for the table's *replica identity*, which is usually its primary
 * key. It also leaves out large values that an update did not change. Both are `UNCHANGED` in a
 * tuple here. If a query or a *mirror* (a sink that keeps a copy of the table) cannot do without
 * what is missing, the job fails or warns.
 */
import type { FieldTypes } from '../../../job/index.ts';
import { failed } from '../../external/errors.ts';
import { portableTypesOf } from '../client/catalog.ts';
import type { ChangeRecord, ChangeStep } from './change-step.ts';
import {
  changeJson,
  type EncodedColumn,
  encodedColumns,
  lostInJson,
  rowJson,
  ValueEncoders,
} from './json-encoder.ts';
import { LargeValues } from './large-values.ts';
import { type Lsn, type Relation, type RowChange, type Tuple, UNCHANGED } from './pgoutput.ts';
import { rekeyed } from './queried-columns.ts';
import { START_OVER } from './replication-slot.ts';
import type { CheckedSource } from './source-options.ts';
import type { ControlSession } from './source-sessions.ts';
import type { SourceTable } from './source-table.ts';
import { fieldTypes } from './source-types.ts';

const LOST_VALUES =
  'an update left out large values that it did not change, and the row has since been deleted or given another key, or the column another name';
const KEEP_VALUES =
  'run ALTER TABLE ... REPLICA IDENTITY FULL to receive such values, unless the table has a generated column on PostgreSQL 18 or later';
/**
 * If a column is converted from one of these SQL types, a mirror can tell from the records' types.
 */
const EVIDENT_TYPE =
  /^(?:smallint|integer|bigint|numeric|real|double|boolean|date\b|timestamp|uuid|bytea|text|character varying)/;

export class ChangeRecords {
  readonly table: SourceTable;
  /** The column types, as the server last described them. */
  #types: FieldTypes | undefined;
  /**
   * The new SQL types that a mirror could not notice otherwise, since the table is not copied
   * again.
   */
  #sqlTypes: readonly (readonly [string, string])[] = [];
  readonly #context: CheckedSource;
  readonly #control: ControlSession;
  readonly #step: ChangeStep;
  readonly #encoders: ValueEncoders;
  readonly #largeValues: LargeValues;
  #columns: readonly EncodedColumn[] = [];
  /** The names of the columns in the table's replica identity. */
  #keys: readonly string[] = [];
  /** The OID of the partition that the next change is from, if it has just been described. */
  #partition: number | null = null;
  /** The identity columns of each partition that lacks some of the table's, by its OID. */
  readonly #partitionKeys = new Map<number, readonly string[]>();

  constructor(table: SourceTable, control: ControlSession, step: ChangeStep) {
    const { context } = table;
    this.table = table;
    this.#context = context;
    this.#control = control;
    this.#step = step;
    this.#encoders = new ValueEncoders(context);
    this.#largeValues = new LargeValues(context, control, this.#encoders);
  }

  /** The server describes a table before its first change, and again after it has been altered. */
  async describeTable(table: Relation): Promise<void> {
    this.#keys = keysOf(table);
    this.#partition = null;
    this.#columns = await this.#control.run((connection) =>
      encodedColumns(table.columns, this.#encoders, connection),
    );
    this.#step.described(this.table);
    this.#types = await this.#control.run((connection) => fieldTypes(connection, table.columns));
    if (!this.table.downstream.needsSqlTypes || this.table.canCopyAgain) return;
    const atSubmission = new Map(this.#context.checked.mirror?.columns);
    const now = await this.#control.run((connection) => portableTypesOf(connection, table.columns));
    this.#sqlTypes = now.filter(([name, type]) => {
      const before = atSubmission.get(name) ?? type;
      return before !== type && !EVIDENT_TYPE.test(before);
    });
  }

  /**
   * A partition's changes have the columns of the table, but the old values of its own identity.
   */
  async describePartition(partition: Relation): Promise<void> {
    this.#partition = partition.relation;
    const names = partition.columns.map(({ name }) => name);
    if (!this.#columns.every(({ name }) => names.includes(name))) return;
    const keys = keysOf(partition);
    this.#partitionKeys.delete(partition.relation);
    const coversTableKeys = this.#keys.every((name) => keys.includes(name));
    if (keys.length === 0 || coversTableKeys) return;
    this.#partitionKeys.set(partition.relation, keys);
    if (!this.#context.options.envelope) return;
    await this.table.warn({
      topic: `identity ${partition.relation}`,
      message: `the partition ${partition.name} has another replica identity than the table, so \`before\` has only ${keys.join(', ')} for its rows; run ALTER TABLE ... REPLICA IDENTITY on the partition too`,
    });
  }

  /** Call it instead of adding a change that a new copy of the table already has. */
  skip(): void {
    this.#partition = null;
  }

  async addTruncate(commit: Lsn): Promise<void> {
    if (!this.#context.options.envelope) return this.#skipDeletion();
    const line = this.table.withCommit(changeJson('truncate', 'null', 'null'), commit);
    this.#step.add(this.table, { line }, this.#types);
  }

  async addRow(
    change: RowChange,
    { xid, commit }: { readonly xid: number; readonly commit: Lsn },
  ): Promise<void> {
    if (!this.#context.options.envelope && change.kind === 'delete') return this.#skipDeletion();
    if (this.table.isLoadedWhole) await this.#checkDefinitions(change);
    const record = await this.#recordOf(change, xid);
    const line = this.table.withCommit(record.line, commit);
    this.#step.add(this.table, { line, rejection: record.rejection }, this.#types);
  }

  /**
   * Looks for a partition, column or enum label that the change uses and the catalog no longer has.
   */
  async #checkDefinitions({ after }: RowChange): Promise<void> {
    const { passed, canCopyAgain } = this.table;
    if (this.#partition !== null) passed.checkPartition(this.#partition);
    this.#partition = null;
    if (after !== null) passed.checkRow(this.#columns, after);
    if (passed.found === undefined || canCopyAgain) return;
    const message = `${passed.found}; if the results depend on those rows, ${START_OVER}`;
    await this.table.warn({ topic: 'passed', message });
  }

  async #recordOf(change: RowChange, xid: number): Promise<ChangeRecord> {
    const { envelope } = this.#context.options;
    if (!envelope && change.kind === 'update') {
      await this.#warnOfWrongState('update');
    }
    const columns = this.#columns;
    const old = change.before && this.#oldValues(change.before);
    if (change.kind !== 'insert') this.#checkOldRow(old);
    const before = old === null ? 'null' : rowJson(columns, old);
    const { hasKeylessMirror } = this.table.downstream;
    // Notes give a mirror what JSON cannot express, such as whether a null is SQL's or JSON's.
    const oldNotes = old !== null && hasKeylessMirror ? lostInJson(columns, old) : undefined;
    if (change.after === null)
      return { line: changeJson(change.kind, before, 'null', { old: oldNotes }) };
    // The old row may have a large value that was left out. Such a value is never null.
    const values = change.after.map((value, i) =>
      value === UNCHANGED ? (old?.[i] ?? value) : value,
    );
    const unchanged = columns.filter((_, i) => values[i] === UNCHANGED).map(({ name }) => name);
    const received = { columns, values };
    // The remaining large values are fetched from the table. The result is null if they are gone.
    const completed =
      unchanged.length === 0
        ? received
        : await this.#largeValues.complete({ xid, columns, values, keys: this.#uniqueKeys });
    const row = completed ?? received;
    const after = rowJson(row.columns, row.values);
    const { jsonNulls = [], arrays = [] } = this.#context.isMirrored
      ? lostInJson(row.columns, row.values)
      : {};
    const notes = { unchanged, jsonNulls, arrays, old: oldNotes, sqlTypes: this.#sqlTypes };
    const line = envelope ? changeJson(change.kind, before, after, notes) : after;
    return completed === null ? this.#incomplete(line, unchanged) : { line };
  }

  /**
   * Fails unless each query and mirror can find the row that has changed, which it would otherwise
   * keep. `old` is null for an update that has left the replica identity unchanged.
   */
  #checkOldRow(old: Tuple | null): void {
    const { queriedKeys, queriedColumns, hasKeylessMirror } = this.table.downstream;
    if (!hasKeylessMirror && queriedKeys.length === 0) return;
    const isReported = (name: string): boolean => {
      const index = this.#columns.findIndex((column) => column.name === name);
      if (index === -1) return true; // `queried-columns.ts` reports a missing column
      return old === null ? this.#keys.includes(name) : old[index] !== UNCHANGED;
    };
    const isFound = (key: readonly string[]): boolean => {
      if (key.length > 0) return key.every(isReported);
      // Without a key, a query finds the row by all the columns that it reads.
      return old !== null && Object.keys(queriedColumns ?? {}).every(isReported);
    };
    const problem = `the replica identity is now (${this.#keys.join(', ')})`;
    if (hasKeylessMirror && (old === null || old.includes(UNCHANGED))) {
      const remedy = `drop the mirror, and ${START_OVER}`;
      throw failed(this.#context, `${problem}, and the mirror has no key; ${remedy}`);
    }
    if (queriedKeys.every(isFound)) return;
    throw rekeyed(this.#context, `${problem}, so the query cannot find the rows that change`);
  }

  /** The columns by which a row is looked up to fetch its large values. */
  get #uniqueKeys(): readonly string[] {
    const hasFullIdentity = this.#keys.length === this.#columns.length;
    if (!hasFullIdentity) return this.#keys;
    // A full identity includes all values, so the row is from a partition that has a key instead.
    return this.#partitionKeys.values().next().value ?? this.#keys;
  }

  /**
   * Marks the columns outside the replica identity as `UNCHANGED`. The server sends null for them.
   */
  #oldValues(before: Tuple): Tuple {
    const columns = this.#columns;
    const hasOnly = (keys: readonly string[]) =>
      columns.every(({ name }, i) => before[i] === null || keys.includes(name));
    // A change does not name its partition, so take the first identity that fits its values.
    const keys = [...this.#partitionKeys.values()].find(hasOnly) ?? this.#keys;
    if (keys.length === 0) return before.map((value) => value ?? UNCHANGED);
    return before.map((value, i) => (keys.includes(columns[i].name) ? value : UNCHANGED));
  }

  /**
   * The record of a row whose large values could not be fetched. A mirror keeps the values that it
   * has until a later change supersedes this one. An upsert would store null, so it gets a dead
   * letter.
   */
  async #incomplete(line: string, missing: readonly string[]): Promise<ChangeRecord> {
    const { mirrors, onlyUpserts } = this.table.downstream;
    if (mirrors === 'all') return { line };
    const problem = `${LOST_VALUES}, so its record lacks ${missing.join(', ')}; ${KEEP_VALUES}`;
    if (onlyUpserts && mirrors === 'none') return { line, rejection: problem };
    await this.table.warn({ topic: 'large values', message: problem });
    return { line };
  }

  async #skipDeletion(): Promise<void> {
    await this.#warnOfWrongState('deletion');
    await this.table.warn({
      topic: 'changes',
      message:
        'rows have been deleted, which plain rows cannot show; to receive deletions, use rainstorm.changes() or the option `envelope`',
    });
  }

  /**
   * Plain rows do not say what they replace, so state that was built from them is wrong from here
   * on.
   */
  async #warnOfWrongState(change: 'update' | 'deletion'): Promise<void> {
    const { statefulStep } = this.table.downstream;
    if (statefulStep === null) return;
    const problem =
      change === 'update'
        ? `an updated row reaches the stateful step ${statefulStep} as one more record, so it may count twice`
        : `a deleted row stays in the state of the step ${statefulStep}`;
    const message = `${problem}; to handle updates and deletions, read the table with rainstorm.changes() or the option \`envelope\` (see \`rainstorm help postgres-changes\`)`;
    if (this.table.isStrict) throw failed(this.#context, `the job is strict, and ${message}`);
    await this.table.warn({ topic: `stateful ${change}`, message });
  }
}

function keysOf({ columns }: Relation): string[] {
  return columns.filter(({ isKey }) => isKey).map(({ name }) => name);
}
