/**
 * Finds a unique key by which a table rejects a row that an incremental load sends a second time.
 *
 * Not every key does. A serial id gives the repeated row a new number, and a null equals no other value.
 */
import { isUpsert, type SinkSpec } from '../../job/index.ts';
import { quoteName } from './statements.ts';
import type { TableFindings } from './table-findings.ts';

interface KeyColumn {
  readonly name: string;
  readonly isNotNull?: boolean;
  /** The database fills it if a row omits it. */
  readonly hasDefault: boolean;
}

interface KeyedTable {
  /** The columns of each unique index that covers all rows and has no expression. */
  uniqueKeys(): Promise<readonly (readonly KeyColumn[])[]>;
  /** Whether a row meets the SQL `condition`. True if the table cannot be read. */
  mayHaveRow(condition: string): Promise<boolean>;
  /** Whether two names mean the same column. */
  isSame(name: string, other: string): boolean;
}

export async function findRepeatGuard(
  sink: SinkSpec,
  table: KeyedTable,
): Promise<Pick<TableFindings, 'repeatGuard'>> {
  if (sink.again !== 'new-files' || isUpsert(sink)) return {};
  // The columns of a Python step are unknown, but only its results can fill one that has no default.
  const written = sink.columns.length > 0 ? sink.columns : sink.resultColumns;
  const comesFromResults = ({ name, hasDefault }: KeyColumn): boolean =>
    written === undefined ? !hasDefault : written.some((column) => table.isSame(column, name));

  for (const key of await table.uniqueKeys()) {
    if (!key.every(comesFromResults)) continue;
    const nullable = key.filter(({ isNotNull }) => !isNotNull);
    const hasNull = nullable.map(({ name }) => `${quoteName(name)} IS NULL`).join(' OR ');
    if (nullable.length > 0 && (await table.mayHaveRow(hasNull))) continue;
    return { repeatGuard: key.map(({ name }) => name) };
  }
  return {};
}
