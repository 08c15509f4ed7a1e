/** The options and positions of a PostgreSQL source. */
import { z } from 'zod';
import type { FieldTypes, MirroredColumns, SourceSpec } from '../../../job/index.ts';
import type { CopyColumns } from '../../../tuples/index.ts';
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
});

export type PostgresSourceOptions = z.output<typeof sourceOptions>;

export type SourceContext = ConnectorContext<PostgresSourceOptions, SourceSpec>;
export type CheckedSource = CheckedContext<PostgresSourceOptions, SourceSpec, FoundTable> & {
  /** Set by the task if a sink applies the changes. */
  readonly isMirrored?: boolean;
  /** Set by the task, as in `snapshot-lines.ts`. */
  readonly takesCopy?: boolean;
  /** Set by the task: the columns that queries read. */
  readonly queriedColumns?: FieldTypes | null;
  /** Set by the task, as in `Downstream`. */
  readonly heldColumns?: readonly FieldTypes[];
  /** Set by the task if only queries read the table: the columns of its snapshot. */
  readonly neededColumns?: readonly string[] | undefined;
};

/** The rows of one table in the stored snapshot. */
export interface StoredTable {
  /** The offset in the file after its last row. */
  readonly end: number;
  /** Of its columns, if they are no longer those of the submission. */
  readonly types?: FieldTypes | undefined;
  /** Set if the rows are in the text of COPY. Otherwise they are JSON Lines. */
  readonly cells?: CopyColumns | undefined;
}

/** Some tables have been copied again, and the changes of the others have not been read that far. */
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
  /** The SQL types of the mirrored tables in this copy, by OID. Only the step before the rows needs them, so they are not stored. */
  readonly sqlTypes?: Readonly<Record<number, MirroredColumns['columns']>>;
}

export interface ChangePosition extends CatalogMarks {
  readonly kind: 'changes';
  /** Every transaction whose commit record starts before this LSN has been read. */
  readonly lsn: string;
  /** That of the server's log; earlier releases stored none. */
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
  /** If only the stale ones are: where the changes of the others continue. */
  readonly changes?: ChangePosition;
  /** Their stored copy, if a lookup may fail before it is emitted. Copying again on a resume would widen the gap. */
  readonly copy?: SnapshotPosition;
}

export type TablePosition = StartPosition | SnapshotPosition | ChangePosition;

/** Whether the source has yet to read some of the job's snapshot file. */
export function needsSnapshotFile(at: TablePosition): boolean {
  if (at.kind === 'snapshot') return true;
  return (at.kind === 'start' ? at.copy : at.copied?.deferred) !== undefined;
}
