/** Turns replication messages into records, and tracks the position after them. */
import { present, sleep } from '../../core/index.ts';
import { failed, unavailable } from '../external/errors.ts';
import { nameList, quoteName } from '../sql/statements.ts';
import { holds } from './catalog.ts';
import type { Connection } from './connection.ts';
import {
  changeJson,
  type EncodedColumn,
  encodedColumns,
  rowJson,
  ValueEncoders,
} from './json-encoder.ts';
import {
  formatLsn,
  type Lsn,
  parseLsn,
  type RelationColumn,
  type RowChange,
  type Tuple,
  UNCHANGED,
  type WalMessage,
} from './pgoutput.ts';
import type { ChangePosition, CheckedSource } from './source-options.ts';

const COMMIT_WAIT_MS_MAX = 2000;

export class ChangeDecoder {
  readonly #context: CheckedSource;
  readonly #control: Connection;
  readonly #encoders: ValueEncoders;
  #columns: readonly (RelationColumn & EncodedColumn)[] = [];
  #lsn: Lsn;
  /** The changes of the next transaction that have been decoded, also by earlier connections. */
  #partial: { readonly commit: Lsn; readonly count: number } | null;
  /** The transaction that the server is sending, and how many of its changes have arrived. */
  #open: { readonly commit: Lsn; readonly xid: number; count: number } | null = null;
  readonly #warn: (message: string) => Promise<void>;
  #hasWarned = false;

  constructor(
    context: CheckedSource,
    control: Connection,
    { lsn, partial }: ChangePosition,
    warn: (message: string) => Promise<void>,
  ) {
    this.#warn = warn;
    this.#context = context;
    this.#control = control;
    this.#encoders = new ValueEncoders(context.options.decimals);
    this.#lsn = parseLsn(lsn);
    this.#partial = partial && { commit: parseLsn(partial.commit), count: partial.count };
  }

  get position(): ChangePosition {
    const partial = this.#partial && { ...this.#partial, commit: formatLsn(this.#partial.commit) };
    return { kind: 'changes', lsn: formatLsn(this.#lsn), partial };
  }

  /** The record for `message`, if it has one. */
  async decode(message: WalMessage): Promise<string | null> {
    const { checked, options } = this.#context;
    switch (message.kind) {
      case 'other':
        return null;
      case 'keepalive':
        // Without this, the slot of a quiet table would retain the log of all other tables.
        if (this.#open === null && message.sent > this.#lsn) this.#lsn = message.sent;
        return null;
      case 'begin':
        if (this.#partial !== null && this.#partial.commit !== message.commit) {
          const problem = 'the server did not repeat a transaction that was partly read';
          throw failed(this.#context, `${problem}; start over with --restart`);
        }
        this.#open = { commit: message.commit, xid: message.xid, count: 0 };
        return null;
      case 'commit':
        [this.#lsn, this.#partial, this.#open] = [message.end, null, null];
        return null;
      case 'relation':
        if (message.relation !== checked.oid) return null;
        this.#columns = await encodedColumns(message.columns, this.#encoders, this.#control);
        return null;
      case 'truncate':
        if (!message.relations.includes(checked.oid) || !this.#countChange()) return null;
        return options.envelope ? changeJson('truncate', 'null', 'null') : this.#skipDeletion();
      default:
        if (message.relation !== checked.oid || !this.#countChange()) return null;
        return options.envelope ? this.#envelope(message) : this.#plainRow(message);
    }
  }

  /** False if the change was read before: the server always repeats a transaction from its start. */
  #countChange(): boolean {
    const open = present(this.#open, 'a change belongs to a transaction');
    open.count += 1;
    if (open.count <= (this.#partial?.count ?? 0)) return false;
    this.#partial = { commit: open.commit, count: open.count };
    return true;
  }

  #envelope(change: RowChange): string {
    const columns = this.#columns;
    const [before, after] = [this.#oldValues(change), this.#newValues(change)];
    const unchanged = columns.filter((_, i) => after?.[i] === UNCHANGED).map(({ name }) => name);
    const json = (values: Tuple | null) => (values === null ? 'null' : rowJson(columns, values));
    return changeJson(change.kind, json(before), json(after), unchanged);
  }

  async #plainRow(change: RowChange): Promise<string | null> {
    const values = this.#newValues(change);
    if (values === null) return this.#skipDeletion();
    const complete = values.includes(UNCHANGED) ? await this.#withCurrentValues(values) : values;
    return rowJson(this.#columns, complete);
  }

  /** Outside the replica identity, the server sends null in place of the old value. */
  #oldValues({ before }: RowChange): Tuple | null {
    return before?.map((value, i) => (this.#columns[i].isKey ? value : UNCHANGED)) ?? null;
  }

  #newValues(change: RowChange): Tuple | null {
    const { after } = change;
    if (after === null || !after.includes(UNCHANGED)) return after;
    const before = this.#oldValues(change);
    return after.map((value, i) => (value === UNCHANGED && before !== null ? before[i] : value));
  }

  /**
   * Reads the large values that an update left out from the table, since a plain row cannot mark
   * them as unchanged. If a value has changed again, a later record repeats it.
   */
  async #withCurrentValues(values: Tuple): Promise<Tuple> {
    await this.#awaitCommit();
    const columns = this.#columns.map((column, i) => ({ ...column, value: values[i] }));
    const keys = columns.filter(({ isKey }) => isKey);
    const wanted = columns.filter(({ value }) => value === UNCHANGED).map(({ name }) => name);
    const [table] = await this.#control.query('SELECT $1::oid::regclass AS name', [
      this.#context.checked.oid,
    ]);
    const [row] = await this.#control.query(
      `SELECT ${nameList(wanted)} FROM ${table.name}
       WHERE ${keys.map(({ name }, i) => `${quoteName(name)} = $${i + 1}`).join(' AND ')}`,
      keys.map(({ value }) => value),
    );
    if (row === undefined) return values;
    return values.map((value, i) => (value === UNCHANGED ? row[columns[i].name] : value));
  }

  /** A commit is replicated before other sessions can see it. Its transaction lock is released after. */
  async #awaitCommit(): Promise<void> {
    const { xid } = present(this.#open, 'a change belongs to a transaction');
    const locked = 'EXISTS (SELECT FROM pg_locks WHERE transactionid = $1::xid)';
    for (let waitMs = 2; await holds(this.#control, locked, [xid]); waitMs *= 2) {
      if (waitMs > COMMIT_WAIT_MS_MAX)
        throw unavailable(this.#context, 'a commit is waiting for a standby');
      await sleep(this.#context.clock, waitMs, this.#context.signal);
    }
  }

  async #skipDeletion(): Promise<null> {
    if (this.#hasWarned) return null;
    this.#hasWarned = true;
    await this.#warn(
      `rows of ${this.#context.url} have been deleted, which plain rows cannot show; to receive deletions, use rainstorm.changes() or the option \`envelope\``,
    );
    return null;
  }
}
