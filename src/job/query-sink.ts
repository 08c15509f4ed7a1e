/** The members of a `SinkSpec` that say how it holds the results of a query. */
import type { StoredView } from './followed-views.ts';

export interface QuerySink {
  /** It has `keep: last` and takes the results of a query, whose key may be null or have no columns. */
  readonly ofQuery?: boolean | undefined;
  /** With `ofQuery`: a table or topic that holds only those results, so the job begins by emptying it. */
  readonly isMaintained?: boolean | undefined;
  /** With `isMaintained`: a table without a key, in which equal rows may repeat. A deletion removes one of them. */
  readonly isBag?: true | undefined;
  /** The path of the followed view whose rows this table holds. */
  readonly view?: string | undefined;
  /** The server computes that view into the table. The sink only owns the table, and writes nothing to it. */
  readonly isServerView?: true | undefined;
  /** That view, while the job is being accepted. */
  readonly resultView?: StoredView | undefined;
  /** The job that this one rebuilds has created the table, and inserted at most so many rows, or it is `ALL_ROWS`. They are deleted first. */
  readonly replacesRows?: number | undefined;
  /** Of a query's table, while the job is being accepted: the columns of the results. */
  readonly resultColumns?: readonly string[] | undefined;
  /** Their types, and whether they are those of a job's new version. Not stored either. */
  readonly resultTypes?: Readonly<Record<string, string>> | undefined;
  readonly isOfNewVersion?: boolean | undefined;
  /** Likewise, the columns that cannot be null. */
  readonly neverNull?: readonly string[] | undefined;
  /** The table has the key or the columns of other results. The first transaction empties it, and keeps only these columns. */
  readonly reshapedTo?: readonly string[] | undefined;
}
