/**
 * Decides what `lookup()` shows to the rows in a *gap*: those that were committed after the job stopped reading a
 * migrated table, and before its new copy.
 *
 * PostgreSQL reports neither the position of a migration nor the values that it wrote, so the table as of such a commit
 * is unknown. If the gap has rows, the job fails until the query declares `migration` for the table:
 *
 *   old  The table's changes are read up to the copy, which takes effect there.
 *   new  The copy takes effect at the start of the gap.
 */
import { present } from '../../../core/index.ts';
import { failed } from '../../external/errors.ts';
import type { Connection } from '../client/connection.ts';
import { parseLsn } from './pgoutput.ts';
import { publicationLiteral, whenSlotIsFree } from './replication-slot.ts';
import { slotName } from './slot-names.ts';
import type { ChangePosition, CopiedTables, SnapshotPosition } from './source-options.ts';
import { ACCEPT_ANY_BYTES } from './source-sessions.ts';
import type { SourceTable } from './source-table.ts';
import { catalogMarks, marksOfTable } from './table-marks.ts';

const CHOICES =
  "With 'old', those rows see the table without the migration, which is exact if it changed no values or came after them. " +
  "With 'new', they see the new copy, which is exact if they came after the migration and the table's last change";

export class MigrationGap {
  readonly #tables: readonly SourceTable[];
  readonly #from: ChangePosition;
  /** The stale tables in `lookup()`, and the tables of this source whose rows they enrich. */
  readonly #lookedUp: readonly SourceTable[];
  readonly #streams: readonly SourceTable[];

  /** @param from where the gap starts */
  constructor(tables: readonly SourceTable[], from: ChangePosition) {
    const stale = tables.filter((table) => table.staleness(from) !== undefined);
    this.#tables = tables;
    this.#from = from;
    this.#lookedUp = stale.filter((table) => tables.some((stream) => table.enriches(stream)));
    this.#streams = tables.filter((stream) => stale.some((table) => table.enriches(stream)));
  }

  get mayHaveRows(): boolean {
    return this.#streams.length > 0;
  }

  /** Where to continue: at `copy`, or at the changes before it. @throws CONNECTOR_FAILED */
  async next(
    connection: Connection,
    copy: SnapshotPosition,
  ): Promise<SnapshotPosition | ChangePosition> {
    const copied = present(copy.copied, 'the streams are not copied again');
    const count = await this.#countRows(connection, copied);
    if (count === 0) return copy;
    const [first] = this.#lookedUp;
    const rows = `${count} ${count === 1 ? 'row' : 'rows'} of ${namesOf(this.#streams)} from around the migration`;
    const choices = new Set(this.#lookedUp.flatMap(({ downstream }) => downstream.migrations));
    const [choice] = choices;
    if (choice === undefined || choices.size > 1) {
      const problem = `${first.staleness(this.#from)}, so lookup() cannot tell which values were valid for ${rows}`;
      const alike = choices.size > 1 ? ', the same for each' : '';
      const remedy = `Read ${namesOf(this.#lookedUp)} with lookup(source(..., migration := 'old')) or 'new'${alike}, and resume the job`;
      throw failed(first.context, `${problem}. ${remedy}. ${CHOICES}`);
    }
    const message = `as declared, lookup() shows the ${choice} values to ${rows}`;
    for (const table of this.#lookedUp) await table.warn({ topic: `gap ${copied.lsn}`, message });
    return choice === 'new' ? copy : { ...this.#from, copied: { ...copied, deferred: copy } };
  }

  /** Leaves the slot where it is. In pgoutput, `B` precedes the position of a commit, and `I` the OID of an insert's table. */
  async #countRows(connection: Connection, copied: CopiedTables): Promise<number> {
    const [{ context }] = this.#tables;
    const number = (bytes: number): string =>
      `('x' || lpad(encode(substr(data, 2, ${bytes}), 'hex'), 16, '0'))::bit(64)::bigint`;
    const sql = `SELECT count(*) FROM (
        SELECT CASE WHEN substr(data, 1, 1) = 'I' THEN ${number(4)} END AS inserted,
          max(CASE WHEN substr(data, 1, 1) = 'B' THEN ${number(8)} END) OVER (ORDER BY ordinality) AS committed
        FROM pg_logical_slot_peek_binary_changes('${slotName(context)}', '${copied.lsn}', NULL,
          'proto_version', '1', 'publication_names', ${publicationLiteral(context)}) WITH ORDINALITY) AS messages
      WHERE inserted IN (${this.#streams.map(({ oid }) => oid)})
        AND committed >= ${parseLsn(this.#from.lsn)} AND committed < ${parseLsn(copied.lsn)}`;
    await connection.query(ACCEPT_ANY_BYTES);
    const [{ count }] = await whenSlotIsFree(context, () => connection.query(sql));
    return Number(count);
  }
}

/** The deferred copy, once all changes before it have been read; otherwise null. */
export function dueCopy(
  tables: readonly SourceTable[],
  at: ChangePosition,
): SnapshotPosition | null {
  if (at.copied?.deferred === undefined || parseLsn(at.lsn) < parseLsn(at.copied.lsn)) return null;
  const { deferred, oids } = at.copied;
  const marks = tables.map(({ oid }) => {
    const newest = marksOfTable(oids.includes(oid) ? deferred : at, oid);
    return [oid, present(newest, 'each table has been checked')] as const;
  });
  return { ...deferred, lsn: at.lsn, ...catalogMarks(marks) };
}

function namesOf(tables: readonly SourceTable[]): string {
  return [...new Set(tables.map(({ context }) => context.checked.table))].join(' and ');
}
