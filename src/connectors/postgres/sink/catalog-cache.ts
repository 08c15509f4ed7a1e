/**
 * Keeps what a sink has read from the catalog about its tables, so that a commit need not read it again.
 *
 * A "fact" is one such result, for example the table's definition or its foreign keys.
 *
 * 1. Before each batch, one statement reads a "stamp" for each table: a hash of the `xmin` of every
 *    catalog row that the facts come from. DDL writes new versions of those rows, so it changes the
 *    stamp, and the table's facts are then dropped.
 * 2. A transaction that rolls back may have read its own DDL, which no stamp shows. It drops all facts.
 * 3. A transaction that does not directly follow the stamps reads the catalog itself, because the
 *    stamps may be old by then.
 */
import type { Connection } from '../client/connection.ts';

/** Objects from this oid on were created by users. */
export const FIRST_USER_OID = 16384;

/**
 * Reads the stamp of each table in $1. Partitions and inheritance children count as part of a table.
 * A foreign key from another table shows in `pg_trigger`. Of an enum's labels only the empty one
 * matters, since it decides whether an empty string is a value of the column.
 */
const STAMPS = `WITH RECURSIVE tree (name, member) AS (
    SELECT name, to_regclass(name)::oid FROM unnest($1::text[]) AS name
    UNION SELECT name, inhrelid FROM tree JOIN pg_inherits ON inhparent = member)
  SELECT name, md5(string_agg(concat(member, ' ', row_security_active(member),
      ARRAY(SELECT xmin FROM pg_class WHERE oid = member),
      ARRAY(SELECT concat(xmin, CASE WHEN atttypid >= ${FIRST_USER_OID} THEN ARRAY(
              SELECT concat(t.xmin, ARRAY(SELECT xmin FROM pg_enum WHERE enumtypid IN (t.oid, typbasetype) AND enumlabel = ''))
              FROM pg_type t WHERE t.oid = atttypid) END)
            FROM pg_attribute WHERE attrelid = member AND attnum > 0),
      ARRAY(SELECT xmin FROM pg_description WHERE objoid = member),
      ARRAY(SELECT xmin FROM pg_constraint WHERE conrelid = member),
      ARRAY(SELECT concat(xmin, ' ', (SELECT xmin FROM pg_proc WHERE oid = tgfoid)) FROM pg_trigger WHERE tgrelid = member),
      ARRAY(SELECT xmin FROM pg_policy WHERE polrelid = member),
      ARRAY(SELECT xmin FROM pg_publication WHERE puballtables UNION ALL SELECT xmin FROM pg_publication_rel WHERE prrelid = member),
      ARRAY(SELECT xmin FROM pg_rewrite WHERE ev_class = member)), ' ' ORDER BY member)) AS stamp
  FROM tree WHERE member IS NOT NULL GROUP BY name`;

interface Entry {
  readonly stamp: string;
  readonly facts: Map<string, unknown>;
}

/** Tables that commit together share one cache, and are identified by their quoted names. */
export class CatalogCache {
  readonly #entries = new Map<string, Entry>();
  #phase: 'committed' | 'stamped' | 'begun' = 'committed';

  /** Drops the facts of those tables that have changed (1). Call it between transactions. */
  async refresh(connection: Connection, tables: readonly string[]): Promise<void> {
    // A transaction that rolled back may have cached its own DDL (2).
    if (this.#phase === 'begun') this.#entries.clear();
    const found = await connection.queryCatalog(STAMPS, [tables]);
    const stamps = new Map(found.map(({ name, stamp }) => [name, stamp]));
    for (const table of tables) {
      const stamp = stamps.get(table);
      if (stamp === undefined) this.forget(table);
      else if (stamp !== this.#entries.get(table)?.stamp)
        this.#entries.set(table, { stamp, facts: new Map() });
    }
    this.#phase = 'stamped';
  }

  begun(): void {
    // Without fresh stamps, the transaction must read the catalog itself (3).
    if (this.#phase !== 'stamped') this.#entries.clear();
    this.#phase = 'begun';
  }

  committed(): void {
    this.#phase = 'committed';
  }

  /** Call it when the transaction alters the table. */
  forget(table: string): void {
    this.#entries.delete(table);
  }

  /** The cached result of `read`, which must be the same function for each `fact`. */
  async get<T>(table: string, fact: string, read: () => Promise<T>): Promise<T> {
    const facts = this.#entries.get(table)?.facts;
    if (facts?.has(fact)) return facts.get(fact) as T;
    const value = await read();
    facts?.set(fact, value);
    return value;
  }
}
