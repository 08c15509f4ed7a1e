/** Picks the changes of the source's tables out of the replication messages, and tracks the position after them. */
import { present } from '../../../core/index.ts';
import { failed } from '../../external/errors.ts';
import type { ChangeRecords } from './change-records.ts';
import { formatLsn, type Lsn, parseLsn, type WalMessage } from './pgoutput.ts';
import type { ChangePosition, CheckedSource, CopiedTables } from './source-options.ts';

export class ChangeDecoder {
  readonly #context: CheckedSource;
  /** By OID. Several streams may name one table, each with its own options. */
  readonly #tables: ReadonlyMap<number, readonly ChangeRecords[]>;
  #lsn: Lsn;
  /** The changes of the next transaction that have been decoded, also by earlier connections. */
  #partial: { readonly commit: Lsn; readonly count: number } | null;
  readonly #copied: CopiedTables | undefined;
  /** The transaction that the server is sending, and how many of its changes have arrived. */
  #open: { readonly commit: Lsn; readonly xid: number; count: number } | null = null;
  /** Before a partition's first change, the server describes the table and then the partition. */
  #justDescribed: readonly ChangeRecords[] = [];

  constructor(
    context: CheckedSource,
    tables: readonly ChangeRecords[],
    { lsn, partial, copied }: ChangePosition,
  ) {
    const withOid = (oid: number) => tables.filter(({ table }) => table.oid === oid);
    this.#context = context;
    this.#tables = new Map(tables.map(({ table: { oid } }) => [oid, withOid(oid)]));
    this.#lsn = parseLsn(lsn);
    this.#copied = copied;
    this.#partial = partial && { commit: parseLsn(partial.commit), count: partial.count };
  }

  get position(): ChangePosition {
    const partial = this.#partial && { ...this.#partial, commit: formatLsn(this.#partial.commit) };
    const copied = this.#isCopyAhead && { copied: this.#copied };
    return { kind: 'changes', lsn: formatLsn(this.#lsn), partial, ...copied };
  }

  /** True if some changes of a transaction have been decoded, and its commit has not, or if a copy is still ahead. */
  get isInTransaction(): boolean {
    return this.#partial !== null || this.#isCopyAhead;
  }

  /** True if a deferred copy must be emitted before any further change. */
  get isCopyDue(): boolean {
    return this.#isCopyAhead && !this.#isCopied(this.#lsn);
  }

  get #isCopyAhead(): boolean {
    return this.#copied?.deferred !== undefined || this.#isCopied(this.#lsn);
  }

  /** Passes `message` on to the tables that it concerns. */
  async decode(message: WalMessage): Promise<void> {
    switch (message.kind) {
      case 'other':
        return;
      case 'keepalive':
        // Without this, the slot of a quiet table would retain the log of all other tables.
        if (this.#open === null && message.sent > this.#lsn) this.#lsn = message.sent;
        return;
      case 'begin':
        if (this.#partial !== null && this.#partial.commit !== message.commit) {
          const problem = 'the server did not repeat a transaction that was partly read';
          throw failed(this.#context, `${problem}; start over with --restart`);
        }
        if (this.#copied && this.#isCopied(this.#lsn) && !this.#isCopied(message.commit))
          this.#lsn = parseLsn(this.#copied.lsn); // no commit before the copy is left
        this.#open = { commit: message.commit, xid: message.xid, count: 0 };
        return;
      case 'commit':
        this.#lsn = message.end;
        this.#partial = null;
        this.#open = null;
        return;
      case 'relation': {
        const tables = this.#tables.get(message.relation) ?? [];
        for (const table of tables) await table.describeTable(message);
        if (tables.length === 0) {
          for (const parent of this.#justDescribed) await parent.describePartition(message);
        }
        this.#justDescribed = tables;
        return;
      }
      case 'truncate':
        for (const table of this.#changed(message.relations))
          await table.addTruncate(this.#transaction.commit);
        return;
      default:
        for (const table of this.#changed([message.relation])) {
          await table.addRow(message, this.#transaction);
        }
    }
  }

  get #transaction() {
    return present(this.#open, 'a change belongs to a transaction');
  }

  /** Counts a change. No table gets it if it was read before: the server always repeats a transaction from its start. */
  #changed(oids: readonly number[]): readonly ChangeRecords[] {
    this.#justDescribed = [];
    const tables: ChangeRecords[] = [];
    for (const oid of oids) tables.push(...(this.#tables.get(oid) ?? []));
    if (tables.length === 0) return tables;
    const open = this.#transaction;
    open.count += 1;
    if (open.count <= (this.#partial?.count ?? 0)) return [];
    this.#partial = { commit: open.commit, count: open.count };
    if (!this.#isCopied(open.commit)) return tables;
    const isSkipped = ({ table }: ChangeRecords): boolean =>
      table.isAmong(this.#copied) &&
      (this.#copied?.deferred === undefined || table.downstream.lookedUpBy.length === 0);
    for (const records of tables.filter(isSkipped)) records.skip();
    return tables.filter((records) => !isSkipped(records));
  }

  /** Whether the tables that were copied again already have a commit at `lsn`. */
  #isCopied(lsn: Lsn): boolean {
    return this.#copied !== undefined && lsn < parseLsn(this.#copied.lsn);
  }
}
