/**
 * Writes one batch within a transaction, and finds the rows that the table rejects by bisection under savepoints.
 * Only consecutive results with the same operation share a statement, since a deletion may free a key or a unique value.
 * A long run of puts is first offered to the table's `load`, which leaves every doubtful row to `write`.
 */
import type { MirroredColumns } from '../../job/index.ts';
import type { Decimals } from '../../kernels/index.ts';
import type { DeliveryBatch, Rejection } from '../destination.ts';
import type { ResultBlock, ResultOperation } from '../result-block.ts';
import { type Field, jsonOf, type Row, type RowReader, RowRejected } from '../types/row.ts';
import { type Deletions, hasKey } from './deletions.ts';
import { parentsFirst } from './parents-first.ts';
import type { SelfReference, SqlTable } from './sql-table.ts';

const EXACT = '$exact';
/** Fewer puts do not pay for preparing a load. */
export const LOADED_ROWS_MIN = 64;
/** If one of its rows is rejected, all are written again. */
const LOADED_ROWS_MAX = 50_000;

export interface RowRules {
  readonly reader: RowReader;
  readonly keys: readonly string[];
  readonly isMirror: boolean;
  /** Set if no step has changed the rows of the mirror, so a field has the type of its source column. */
  readonly mirrored?: MirroredColumns | undefined;
  /** A key may be null, as that of a group. Without `keys`, the table has one row. */
  readonly ofQuery?: boolean;
  /** In place of `ofQuery`: the table has no key and any number of rows, like the mirror of such a table. */
  readonly isBag?: boolean | undefined;
}

interface IndexedRow {
  readonly index: number;
  readonly operation: ResultOperation | 'move';
  /** Only the key, unless it is a put. */
  readonly row: Row;
}

/** Rows that may only be valid together. They are separated last. */
type Group = readonly IndexedRow[];

export class BatchWriter {
  /** Names that the caller wants to find. Each is removed when a record has that field. */
  readonly unseen = new Set<string>();
  readonly #table: SqlTable;
  readonly #batch: DeliveryBatch;
  readonly #rules: RowRules;
  readonly #deletions: Deletions;
  readonly #rejections: { index: number; reason: string }[] = [];
  #checkDeferred: (() => Promise<void>) | null = null;

  constructor(table: SqlTable, batch: DeliveryBatch, rules: RowRules, deletions: Deletions) {
    this.#deletions = deletions;
    this.#table = table;
    this.#batch = batch;
    this.#rules = rules;
  }

  /** Writes the rows in order. */
  async write(): Promise<Rejection[]> {
    const { block } = this.#batch;
    const { ofQuery, keys } = this.#rules;
    let done = 0;
    if (block !== undefined && this.#table.load !== undefined && !(ofQuery && keys.length === 0)) {
      for (const [from, to] of longRunsOfPuts(block)) {
        await this.#writeRange(done, from);
        done = from + (await this.#load(block, from, to));
      }
    }
    await this.#writeRange(done, this.#count);
    return this.#sortedRejections();
  }

  /** Returns only the rejections that need no database. @throws RowRejected; the transaction must then be rolled back */
  async writeAtOnce(): Promise<Rejection[]> {
    await this.#applyAll(this.#parse(0, this.#count) ?? []);
    return this.#sortedRejections();
  }

  /** Writes each row after those that it refers to, only to find rejections. The transaction must be rolled back. */
  async tryParentsFirst(
    references: readonly SelfReference[],
    { checksDeferred }: { readonly checksDeferred: boolean },
  ): Promise<Rejection[]> {
    const rows = this.#parse(0, this.#count) ?? [];
    const mayReorder = rows.every(({ operation }) => operation === 'put');
    const groups = mayReorder ? parentsFirst(rows, references) : rows.map((row) => [row]);
    if (checksDeferred) this.#checkDeferred = await this.#table.watchDeferred();
    await this.#table.query('SAVEPOINT rows');
    await this.#write(groups);
    return this.#sortedRejections();
  }

  #sortedRejections(): Rejection[] {
    return this.#rejections.sort((a, b) => a.index - b.index);
  }

  get #decimals(): Decimals {
    return this.#rules.mirrored ? 'string' : 'number';
  }

  get #count(): number {
    return sizeOf(this.#batch);
  }

  /** The next chunk is parsed while the database writes one. */
  async #writeRange(from: number, to: number): Promise<void> {
    const { chunkRows } = this.#table;
    const chunkAt = (first: number) => this.#parse(first, Math.min(to, first + chunkRows));
    let rows = chunkAt(from);
    for (let next = from + chunkRows; rows !== null; next += chunkRows) {
      await this.#table.query('SAVEPOINT rows');
      const parseNext = async (): Promise<IndexedRow[] | null> => {
        await Promise.resolve(); // lets the write reach the database first
        return chunkAt(next);
      };
      [, rows] = await Promise.all([this.#write(rows.map((row) => [row])), parseNext()]);
    }
  }

  /** Returns how many of these puts the table has loaded. */
  async #load(block: ResultBlock, from: number, to: number): Promise<number> {
    const table = this.#table;
    const rowAt = (index: number): Row | null => {
      try {
        return this.#rowAt(index);
      } catch (error) {
        if (error instanceof RowRejected) return null;
        throw error;
      }
    };
    const first = table.exists && !this.#deletions.hasPending ? rowAt(from) : null;
    if (first === null) return 0;
    const { reader } = this.#rules;
    if (reader.mayFindMore(first)) return 0;
    const typings = new Map(
      [...first.keys()].map((name) => [name, reader.typingOf(name, block.typesAt(from))]),
    );
    let count = 0;
    await table.query('SAVEPOINT rows');
    try {
      count =
        (await table.load?.({ block, from, to, typings, rowAt, decimals: this.#decimals })) ?? 0;
    } catch (error) {
      if (!(error instanceof RowRejected)) throw error;
      await table.query('ROLLBACK TO rows');
    }
    await table.query('RELEASE rows');
    return count;
  }

  /** The valid rows among the records from `first` up to `end`; null if there are no such records. */
  #parse(first: number, end: number): IndexedRow[] | null {
    const batch = this.#batch;
    if (first >= end) return null;
    const rows: IndexedRow[] = [];
    for (let index = first; index < end; index++) {
      try {
        const operation = batch.block?.isMoveAt(index)
          ? 'move'
          : (batch.block?.operationAt(index) ?? 'put');
        rows.push({
          index,
          operation,
          row: operation === 'truncate' ? new Map() : this.#rowAt(index),
        });
      } catch (error) {
        if (!(error instanceof RowRejected)) throw error;
        this.#rejections.push({ index, reason: error.message });
      }
    }
    return rows;
  }

  /** @throws RowRejected */
  #rowAt(index: number): Row {
    const { reader, keys } = this.#rules;
    const { block } = this.#batch;
    const record = block?.at(index, this.#decimals) ?? this.#batch.records[index];
    const fields = reader.read(record, block?.typesAt(index));
    const read = this.#rules.mirrored ? withJsonText(fields) : fields;
    const row = this.#rules.isMirror ? withExactValues(read, record) : read;
    if (this.unseen.size > 0) for (const name of row.keys()) this.unseen.delete(name);
    if (this.#rules.ofQuery && block?.operationAt(index) === 'delete') return row;
    if (row.size === 0) throw new RowRejected('the record has no fields to write');
    for (const key of this.#rules.ofQuery ? [] : keys) {
      const kind = row.get(key)?.kind ?? 'null';
      if (kind === 'null') throw new RowRejected(`the key field '${key}' is missing or null`);
    }
    for (const [name, { kind }] of row) {
      if (!name.isWellFormed()) throw new RowRejected('a field name is not valid UTF-8');
      if (kind === 'null' || this.#table.accepts(name)) continue;
      throw new RowRejected(
        `the table has no column '${name}'; add it, or select the fields to write with \`columns\``,
      );
    }
    return row;
  }

  /** Writes the rows that the table accepts, and notes the others. Releases the savepoint `rows`. */
  async #write(groups: readonly Group[]): Promise<void> {
    const rows = groups.flat();
    const reason = await this.#attempt(rows);
    await this.#table.query('RELEASE rows');
    if (reason === null) return;
    if (rows.length === 1) {
      this.#rejections.push({ index: rows[0].index, reason });
      return;
    }
    const parts = groups.length > 1 ? groups : rows.map((row) => [row]);
    const middle = parts.length >> 1;
    for (const half of [parts.slice(0, middle), parts.slice(middle)]) {
      await this.#table.query('SAVEPOINT rows');
      await this.#write(half);
    }
  }

  /** Writes all of `rows` and returns null, or none of them and returns the reason. */
  async #attempt(rows: readonly IndexedRow[]): Promise<string | null> {
    if (rows.length === 0) return null;
    try {
      await this.#applyAll(rows);
      await this.#checkDeferred?.();
      return null;
    } catch (error) {
      if (!(error instanceof RowRejected)) throw error;
      await this.#table.query('ROLLBACK TO rows');
      await this.#table.describe();
      return error.message;
    }
  }

  async #applyAll(rows: readonly IndexedRow[]): Promise<void> {
    const { isMirror, isBag, ofQuery, keys } = this.#rules;
    const isKeyless = isBag || (isMirror && !ofQuery && keys.length === 0);
    for (const run of runsOf(isKeyless ? insertsFirst(rows) : rows)) await this.#apply(run);
  }

  async #apply(run: readonly IndexedRow[]): Promise<void> {
    const table = this.#table;
    const [{ operation, index }] = run;
    const rows = run.map(({ row }) => row);
    const { ofQuery, keys } = this.#rules;
    const deletions = this.#deletions;
    if (operation === 'put') {
      await (ofQuery ? this.#replace(rows) : table.write(rows));
      return deletions.keep(rows);
    }
    if (!table.exists) return;
    if (operation === 'truncate') return this.#truncate(index);
    if (ofQuery && keys.length === 0) return deletions.truncate({ hasOneRow: true });
    if (operation === 'move') return deletions.move(rows[0], this.#rowAt(index + 1));
    return deletions.delete(rows);
  }

  /** The truncation before a new copy of a table has the columns of that copy. Those of the submission hold for the first. */
  async #truncate(index: number): Promise<void> {
    const { block, from } = this.#batch;
    const { mirrored } = this.#rules;
    const text = block?.at(index).toString() ?? '';
    await this.#deletions.truncate();
    if (mirrored === undefined || (text === '' && from > 0)) return;
    await this.#table.retype?.(text === '' ? mirrored : { columns: JSON.parse(text) });
  }

  /** An upsert finds no row by a null key, or without a key, so those are deleted first. */
  async #replace(rows: readonly Row[]): Promise<void> {
    const [table, { keys }] = [this.#table, this.#rules];
    const { keyed = [], other = [] } = Object.groupBy(rows, (row) =>
      hasKey(row, keys) ? 'keyed' : 'other',
    );
    if (keyed.length > 0) await table.write(keyed);
    for (const row of keys.length === 0 ? other.slice(-1) : other) {
      if (table.exists)
        await (keys.length === 0
          ? this.#deletions.truncate({ hasOneRow: true })
          : table.delete([row]));
      await table.write([row]);
    }
  }
}

/** The number of results in a batch that has no `parts`. */
export function sizeOf(batch: DeliveryBatch): number {
  return batch.block?.count ?? batch.records.length;
}

/** The first member of a mirror's row may name the fields whose null is JSON's, and give the exact text of arrays and new SQL types. */
function withExactValues(row: Row, record: Buffer): Row {
  const start = `{"${EXACT}":`;
  if (record.toString('latin1', 0, start.length) !== start) return row;
  const exact: {
    jsonNulls: string[];
    arrays: Record<string, string>;
    sqlTypes?: [string, string][];
  } = JSON.parse(record.toString())[EXACT];
  const marked = new Map(row);
  marked.delete(EXACT);
  for (const name of exact.jsonNulls) {
    if (row.get(name)?.kind === 'null') marked.set(name, { kind: 'nested', text: 'null' });
  }
  for (const [name, arrayText] of Object.entries(exact.arrays)) {
    const field = row.get(name);
    if (field !== undefined) marked.set(name, { ...field, arrayText });
  }
  for (const [name, sqlType] of exact.sqlTypes ?? []) {
    const field = marked.get(name);
    if (field !== undefined) marked.set(name, { ...field, sqlType });
  }
  return marked;
}

/** A JSON column keeps its JSON text, so that the string "null" differs from null where it is stored as text. */
function withJsonText(row: Row): Row {
  let changed: Map<string, Field> | undefined;
  for (const [name, field] of row) {
    if (field.type?.kind !== 'json' || field.kind === 'null' || field.kind === 'nested') continue;
    changed ??= new Map(row);
    changed.set(name, { ...field, kind: 'nested', text: jsonOf(field) });
  }
  return changed ?? row;
}

/** Each run of deletions scans a table without a key. Up to a truncation, their order does not change its rows. */
function insertsFirst(rows: readonly IndexedRow[]): IndexedRow[] {
  const start = rows.findLastIndex(({ operation }) => operation === 'truncate');
  const kept = rows.slice(Math.max(0, start));
  const isDelete = ({ operation }: IndexedRow): boolean => operation === 'delete';
  return [...kept.filter((row) => !isDelete(row)), ...kept.filter(isDelete)];
}

/** The ranges of consecutive puts with the same types that are worth a load, up to its limit. */
function* longRunsOfPuts(block: ResultBlock): Generator<[number, number]> {
  for (const run of block.typeRuns) {
    for (let from = run.from; from < run.to; ) {
      const end = Math.min(run.to, from + LOADED_ROWS_MAX);
      let to = block.hasOnlyPuts ? end : from;
      while (to < end && block.operationAt(to) === 'put') to++;
      if (to - from >= LOADED_ROWS_MIN) yield [from, to];
      from = Math.max(to, from + 1);
    }
  }
}

function runsOf(rows: readonly IndexedRow[]): IndexedRow[][] {
  const runs: IndexedRow[][] = [];
  for (const row of rows) {
    const last = runs.at(-1);
    if (last?.[0].operation === row.operation && row.operation !== 'move') last.push(row);
    else runs.push([row]);
  }
  return runs;
}
