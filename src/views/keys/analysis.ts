/** What the server needs to keep a view current: its SQL, its inputs and its refresh key. */
import type { RelationName } from '../session.ts';

export interface ViewAnalysis {
  /**
   * One SELECT with the view's columns in their order, in which each materialized view stands for
   * its definition. Like the key queries, it runs in the user's search path plus `operatorSchemas`.
   */
  readonly sql: string;
  /** The schemas of its operators, which `USING`, `NULLIF` and the like cannot qualify. */
  readonly operatorSchemas: readonly string[];
  /** The OIDs of everything that it refers to, including the view itself. */
  readonly relations: readonly number[];
  readonly routines: readonly number[];
  readonly innerMaterializedViews: readonly string[];
  /** Why `sql` would show rows that row-level security hides from a view's owner; null if not. */
  readonly restriction: string | null;
  /** The ordinary and partitioned tables that it is known to read. */
  readonly tables: readonly InputTable[];
  /** What else can change its result, such as `the current time`. With any, it has no key. */
  readonly hiddenInputs: readonly string[];
  /** It depends on the current date, but not on the time of day. Its key holds within a day. */
  readonly readsDate: boolean;
  /** The output columns that only hold the time at which it is computed. */
  readonly stamps: readonly string[];
  /** The output columns by which it can be computed piece by piece; empty if none are proved. */
  readonly key: readonly KeyColumn[];
  /** Why it has no key, such as `it has a LIMIT`. */
  readonly keyObstacle: string | null;
  /** A CREATE INDEX statement for each lookup by key that has to scan a table. */
  readonly missingIndexes: readonly string[];
}

export interface InputTable extends RelationName {
  readonly oid: number;
  /** Null if a change of this table may affect all keys. */
  readonly keyQuery: KeyQuery | null;
}

/** Maps changed rows of a table to the refresh keys that they can affect, for all its occurrences. */
export interface KeyQuery {
  /** The columns by which it finds changed rows. They belong to the table's replica identity. */
  readonly rowColumns: readonly string[];
  /**
   * Takes a `text[]` without nulls for each of `rowColumns`. Returns the distinct keys in the text
   * columns `k0`, `k1` and so on, which may be null, and cast back to the key's types exactly.
   */
  readonly sql: string;
}

/** A column of a scalar type, for which `SELECT DISTINCT` agrees with `equals`. */
export interface KeyColumn {
  readonly name: string;
  /** Its base type as SQL, without a modifier, so that a cast neither cuts nor rejects a value. */
  readonly type: string;
  /** Such as `OPERATOR(public.=)`. */
  readonly equals: string;
}
