/**
 * Notices that a crash or a failover has emptied an unlogged table, whose progress row survives. While its table is
 * unlogged, a job keeps a row in another unlogged table, which PostgreSQL empties at the same moment.
 */
import { failed } from '../../external/errors.ts';
import type { SinkMemory } from '../../sql/sink-memory.ts';
import { CRASH_MARKER_TABLE } from '../../sql/table-settings.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { describeTable, holds, rowsSatisfy } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { createSharedTable } from './own-table.ts';

/** Whether the table, or one of its partitions, is unlogged. */
export function isUnlogged(connection: Connection, table: TableName): Promise<boolean> {
  return holds(
    connection,
    `EXISTS (WITH RECURSIVE tree (oid) AS (
       SELECT to_regclass($1)::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid)
     SELECT FROM tree JOIN pg_class USING (oid) WHERE relpersistence = 'u' AND relkind = 'r')`,
    [quoteTable(table)],
  );
}

/** Whether the user may keep a marker in `schema`. */
export function mayKeepMarker(connection: Connection, schema: string): Promise<boolean> {
  const granted = ['SELECT', 'INSERT'].map(
    (privilege) => `has_table_privilege(to_regclass($2), '${privilege}')`,
  );
  return holds(
    connection,
    `coalesce(${granted.join(' AND ')}, has_schema_privilege($1, 'CREATE'))`,
    [schema, quoteTable({ schema, table: CRASH_MARKER_TABLE })],
  );
}

export class CrashMarker {
  readonly #sink: { readonly url: string; readonly id: string };
  readonly #target: TableName;
  readonly #markers: TableName;
  readonly #memory: SinkMemory;

  constructor(
    sink: { readonly url: string; readonly id: string },
    target: TableName,
    memory: SinkMemory,
  ) {
    this.#sink = sink;
    this.#target = target;
    this.#markers = { schema: target.schema, table: CRASH_MARKER_TABLE };
    this.#memory = memory;
  }

  get isSet(): boolean {
    return this.#memory.facts?.hasCrashMarker === true;
  }

  /** Checks the marker, and sets or retires it as the table requires. @throws CONNECTOR_FAILED */
  async check(connection: Connection, delivered: number, needsMarker: boolean): Promise<void> {
    const isIntact = this.isSet && (await this.#isPresent(connection));
    const insert = `INSERT INTO ${quoteTable(this.#markers)} VALUES ('${this.#sink.id}')`;
    if (this.isSet && !isIntact && delivered > 0) {
      throw failed(
        this.#sink,
        `the table was unlogged, and a crash or a failover has emptied it; start over with --restart, or accept the loss with ${insert} and run the job again`,
      );
    }
    if (!needsMarker) {
      if (this.isSet) await this.#memory.add({ hasCrashMarker: false });
    } else if (!isIntact && (await mayKeepMarker(connection, this.#target.schema))) {
      await createSharedTable(connection, this.#markers, {
        kind: 'UNLOGGED TABLE',
        columns: '(writer text PRIMARY KEY)',
      });
      await connection.query(`${insert} ON CONFLICT DO NOTHING`);
      await this.#memory.add({ hasCrashMarker: true });
    }
  }

  async #isPresent(connection: Connection): Promise<boolean> {
    if ((await describeTable(connection, this.#markers)) === null) return false;
    const marker = `SELECT FROM ${quoteTable(this.#markers)} WHERE writer = $1`;
    return rowsSatisfy(connection, `EXISTS (${marker})`, [this.#sink.id]);
  }
}
