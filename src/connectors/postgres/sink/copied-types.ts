/** The type in which a query should read a column of a file that it copies into a user's table. */
import type { TableColumn, TableDefinition } from '../client/catalog.ts';

/** A double holds any number with so many digits. */
const DOUBLE_DIGITS = 15;
const NUMBER_TYPES = ['int2', 'int4', 'int8', 'numeric', 'float4', 'float8', 'money'];

export function isNumeric({ typeName }: TableColumn): boolean {
  return NUMBER_TYPES.includes(typeName);
}

/** As in `TableFindings.sinkTypes`. Null if a guessed type loses nothing that the column could hold. */
export function copiedType(table: TableDefinition, name: string): string | null {
  const column = table.columns.find((candidate) => candidate.name === name);
  if (column === undefined) return null;
  const { typeName, sqlType } = column;
  if (['text', 'varchar', 'bpchar', 'citext'].includes(typeName)) return 'string';
  if (typeName === 'json' || typeName === 'jsonb') return 'json';
  const fitsDouble = Number(/^numeric\((\d+)/.exec(sqlType)?.[1]) <= DOUBLE_DIGITS;
  return typeName === 'numeric' && !fitsDouble ? 'digits' : null;
}
