/**
 * Completes a replicated update. The server leaves out the large (TOAST) values that an update did
 * not change, so they are selected from the table by the row's key.
 *
 * The table may have changed since. A newer value only arrives early, because a later change will
 * bring the same one. Columns may also have been renamed, dropped or given another type.
 */
import { present, sleep } from '../../../core/index.ts';
import { temporary, unavailable } from '../../external/errors.ts';
import { quoteName } from '../../sql/statements.ts';
import { type Connection, serverError } from '../client/connection.ts';
import type { EncodedColumn, ValueEncoders } from './json-encoder.ts';
import { type Tuple, UNCHANGED } from './pgoutput.ts';
import type { CheckedSource } from './source-options.ts';
import { type ControlSession, SET_OUTPUT_FORMATS } from './source-sessions.ts';

const COMMIT_WAIT_MS_MAX = 2000;
/** The SQLSTATE class of invalid values. */
const DATA_EXCEPTION = '22';
/** The SQLSTATEs for an undefined table, column and operator. */
const ALTERED_STATES = ['42P01', '42703', '42883'];

export interface PartialRow {
  /** The transaction that changed it. */
  readonly xid: number;
  readonly columns: readonly EncodedColumn[];
  readonly values: Tuple;
  /** The names of the columns that identify it. */
  readonly keys: readonly string[];
}

type Row = Pick<PartialRow, 'columns' | 'values'>;

/** The table as it is now, which may differ from how the change describes it. */
interface CurrentTable {
  readonly name: string;
  /** The column names in order. Generated columns come last, since changes usually lack them. */
  readonly columns: readonly string[];
  readonly hasDroppedColumns: boolean;
  /**
   * For each column of a user-defined type, the schema of its `=`, which may be outside the search
   * path.
   */
  readonly operators: ReadonlyMap<string, string>;
}

export class LargeValues {
  readonly #context: CheckedSource;
  readonly #control: ControlSession;
  readonly #encoders: ValueEncoders;
  /** The table is looked up once for each transaction. */
  #known: { readonly xid: number; readonly table: CurrentTable } | null = null;

  constructor(context: CheckedSource, control: ControlSession, encoders: ValueEncoders) {
    this.#context = context;
    this.#control = control;
    this.#encoders = encoders;
  }

  /**
   * Fills in the `UNCHANGED` values, except in columns that have been dropped or that the job does
   * not read. Null if the row is gone, or if a missing column may have been renamed.
   */
  complete(row: PartialRow): Promise<Row | null> {
    return this.#control.run(async (connection) => {
      const { xid } = row;
      if (this.#known?.xid !== xid)
        this.#known = { xid, table: await this.#tableAfter(connection, xid) };
      try {
        return await this.#read(connection, this.#known.table, row);
      } catch (error) {
        const { code = '', message = '' } = serverError(error) ?? {};
        if (code.startsWith(DATA_EXCEPTION)) return null; // the key does not fit its column's new type
        if (!ALTERED_STATES.includes(code)) throw error;
        throw temporary(this.#context, `the table is being altered: ${message}`, { cause: error });
      }
    });
  }

  async #read(connection: Connection, table: CurrentTable, row: PartialRow): Promise<Row | null> {
    const columns = [...row.columns];
    const values = [...row.values];
    const before = columns.map(({ name }) => name);
    const now = currentNames(before, table);
    // The user may have no privilege on the other columns.
    const isNeeded = (i: number) => this.#context.neededColumns?.includes(before[i]) ?? true;
    const unchanged = [...columns.keys()].filter((i) => values[i] === UNCHANGED && isNeeded(i));
    const wanted = unchanged.filter((i) => now.has(i));
    // If the table has a column that the change lacks, a missing column may live on under that
    // name.
    const mayBeRenamed = table.columns.some((name) => ![...now.values()].includes(name));
    if (wanted.length < unchanged.length && mayBeRenamed) return null;
    if (wanted.length === 0) return row;

    const keyIndexes = row.keys.map((name) => before.indexOf(name));
    const key = keyIndexes.map((i) => values[i]);
    const hasWholeKey =
      key.length > 0 && !key.includes(UNCHANGED) && keyIndexes.every((i) => now.has(i));
    if (!hasWholeKey) return null;

    const nameAt = (i: number): string => quoteName(present(now.get(i), 'the column exists'));
    const equals = (i: number): string =>
      `OPERATOR(${table.operators.get(now.get(i) ?? '') ?? 'pg_catalog'}.=)`;
    const selected = wanted.map(
      (i) => `${nameAt(i)} AS value${i}, pg_typeof(${nameAt(i)})::oid AS type${i}`,
    );
    const conditions = keyIndexes.map(
      (column, i) => `${nameAt(column)} ${equals(column)} $${i + 1}`,
    );
    const [found] = await connection.query(
      `SELECT ${SET_OUTPUT_FORMATS}, ${selected.join(', ')} FROM ${table.name}
       WHERE ${conditions.join(' AND ')} LIMIT 1`,
      key,
    );
    if (found === undefined) return null;
    for (const i of wanted) {
      const encode = await this.#encoders.of(Number(found[`type${i}`]), connection);
      columns[i] = { ...columns[i], encode };
      values[i] = found[`value${i}`];
    }
    return { columns, values };
  }

  /**
   * Describes the table once the transaction `xid` is visible. A commit is replicated before other
   * sessions can see it, so the query returns no row while the transaction still holds its lock.
   */
  async #tableAfter(connection: Connection, xid: number): Promise<CurrentTable> {
    const context = this.#context;
    for (let waitMs = 2; waitMs <= COMMIT_WAIT_MS_MAX; waitMs *= 2) {
      const [found] = await connection.queryCatalog(
        `SELECT $1::oid::regclass AS name, to_json(ARRAY(
           SELECT attname FROM pg_attribute
           WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attgenerated <> '', attnum)) AS columns,
           EXISTS (SELECT FROM pg_attribute WHERE attrelid = $1 AND attisdropped) AS dropped,
           to_json(ARRAY(
             SELECT json_build_array(attname, oprnamespace::regnamespace::text)
             FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
               JOIN pg_operator ON oprname = '=' AND oprleft IN (t.oid, typbasetype) AND oprright = oprleft
             WHERE attrelid = $1 AND attnum > 0 AND t.oid >= 16384)) AS operators
         WHERE NOT EXISTS (SELECT FROM pg_locks WHERE transactionid = $2::xid)`,
        [context.checked.oid, xid],
      );
      if (found !== undefined) {
        const hasDroppedColumns = found.dropped === 't';
        const operators = new Map<string, string>(JSON.parse(found.operators));
        return {
          name: found.name,
          columns: JSON.parse(found.columns),
          hasDroppedColumns,
          operators,
        };
      }
      await sleep(context.clock, waitMs, context.signal);
    }
    throw unavailable(context, 'a commit is waiting for a standby');
  }
}

/** Maps the index of each column in a change to its present name, if that can be found. */
function currentNames(before: readonly string[], table: CurrentTable): Map<number, string> {
  const names = new Map<number, string>();
  for (const [i, name] of before.entries()) {
    if (table.columns.includes(name)) {
      names.set(i, name);
      continue;
    }
    // As long as no column has been dropped, a renamed column keeps its place.
    const atSamePlace = table.columns.at(i);
    if (atSamePlace === undefined || table.hasDroppedColumns) continue;
    if (!before.includes(atSamePlace)) names.set(i, atSamePlace);
  }
  return names;
}
