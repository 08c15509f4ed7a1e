/**
 * The options of a PostgreSQL source, and the positions from which it can resume.
 *
 * A source goes from `start`, where it copies its tables into a file, to `snapshot`, where it emits
 * that file, to `changes`, where it follows the server's log. It returns to `start` if a migration
 * makes it copy a table again. Positions are stored with the job, so their fields keep their names.
 */
import * as z from 'zod';
import type { FieldTypes, MirroredColumns, SourceSpec } from '../../../job/index.ts';
import type { CopyColumns } from '../../../tuples/index.ts';
import { PLAIN_ROW_OPTIONS, plainRowOptions } from '../../changes/needed-changes.ts';
import type { CheckedContext, ConnectorContext } from '../../connector.ts';
import { NAME_BYTES_MAX } from '../client/address.ts';
import { connectionOptions } from '../client/connection-options.ts';
import type { CatalogMarks } from './table-marks.ts';
import type { FoundTable } from './table-state.ts';

export const sourceOptions = connectionOptions.extend({
  envelope: z.boolean().optional().describe('true or false'),
  decimals: z.enum(['string', 'number']).optional().describe('string or number'),
  publication: z
    .string()
    .regex(/^[^\0\\]+$/)
    .max(NAME_BYTES_MAX)
    .optional()
    .describe('the name of a publication'),
  ...plainRowOptions,
  onGap: z.enum(['fail', 'skip']).optional().describe('fail or skip'),
  generated: z.enum(['fail', 'skip']).optional().describe('fail or skip'),
});

/** The options with which the user accepts that something of a table is missing. A failed job resumes with them. */
export const OMISSION_OPTIONS = [...PLAIN_ROW_OPTIONS, 'onGap', 'generated'];

export type PostgresSourceOptions = z.output<typeof sourceOptions>;

export type SourceContext = ConnectorContext<PostgresSourceOptions, SourceSpec>;
/** A source with what submission has found. `SourceTable` adds the optional fields when it runs. */
export type CheckedSource = CheckedContext<PostgresSourceOptions, SourceSpec, FoundTable> & {
  /** A sink or a query applies the changes to its own copy of the table. */
  readonly isMirrored?: boolean;
  /** The reader accepts the snapshot as the text of COPY (`snapshot-lines.ts`). */
  readonly takesCopy?: boolean;
  /** The columns that queries read. */
  readonly queriedColumns?: FieldTypes | null;
  /** For each query, the types in which it holds those columns. */
  readonly heldColumns?: readonly FieldTypes[];
  /** The columns that the snapshot must have; undefined for all. */
  readonly neededColumns?: readonly string[] | undefined;
  /** A query would show a column that the table gains. */
  readonly showsNewColumns?: boolean;
};

/** The rows of one table in the stored snapshot. */
export interface StoredTable {
  /** The offset in the file after its last row. */
  readonly end: number;
  /** The types of its columns, if they have changed since submission. */
  readonly types?: FieldTypes | undefined;
  /** Set if the rows are in the text of COPY. Otherwise they are JSON Lines. */
  readonly cells?: CopyColumns | undefined;
}

/**
 * Some tables have been copied again, and the changes of the others have not been read that far.
 */
export interface CopiedTables {
  /** The copy has every transaction whose commit record starts before this LSN. */
  readonly lsn: string;
  readonly oids: readonly number[];
  /** The stored copy, if it is emitted only after the changes before it (`migration-gap.ts`). */
  readonly deferred?: SnapshotPosition;
}

/** The unread part of the stored snapshot: the rest of one table, and the tables after it. */
export interface SnapshotPosition extends StoredTable, CatalogMarks {
  readonly kind: 'snapshot';
  readonly offset: number;
  readonly rest?: readonly StoredTable[];
  /** Where the changes after the snapshot start; null if they are not followed. */
  readonly lsn: string | null;
  readonly timeline?: number;
  readonly copied?: CopiedTables;
  /**
   * The SQL types of the mirrored tables in this copy, by OID. Only the step before the rows needs
   * them, so they are not stored.
   */
  readonly sqlTypes?: Readonly<Record<number, MirroredColumns['columns']>>;
}

export interface ChangePosition extends CatalogMarks {
  readonly kind: 'changes';
  /** Every transaction whose commit record starts before this LSN has been read. */
  readonly lsn: string;
  /** The timeline of the server's log, which a failover changes. Absent if never recorded. */
  readonly timeline?: number | undefined;
  /** How many changes of the next transaction have been read. */
  readonly partial: { readonly commit: string; readonly count: number } | null;
  readonly copied?: CopiedTables | undefined;
  /** The source has stopped at this LSN for `verify --source` (`commit-gate.ts`). */
  readonly stop?: string | undefined;
}

export interface StartPosition {
  readonly kind: 'start';
  /** Tables are copied again, because a mirror or a query has missed a change. */
  readonly isRepeated?: true;
  /** Set if only some tables are copied again. The changes of the others continue here. */
  readonly changes?: ChangePosition;
  /**
   * The finished copy, if a lookup may fail before it is emitted. A resumed job reuses it, since a
   * later copy would leave more rows with unknown lookups (`migration-gap.ts`).
   */
  readonly copy?: SnapshotPosition;
}

export type TablePosition = StartPosition | SnapshotPosition | ChangePosition;

/** Whether the source has yet to read some of the job's snapshot file, or to store more of its first copy there. */
export function needsSnapshotFile(at: TablePosition): boolean {
  if (at.kind === 'snapshot' || (at.kind === 'start' ? at.changes : at)?.isFirstCopy) return true;
  return (at.kind === 'start' ? at.copy : at.copied?.deferred) !== undefined;
}
