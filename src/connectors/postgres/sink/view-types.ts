/** The table of a followed view must hold its values unchanged. PostgreSQL would round or cut them without an error. */
import { quoteName } from '../../sql/statements.ts';
import { quoteTable } from '../client/address.ts';
import { portableTypes, type TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { userOfColumn } from './column-users.ts';

const INTEGER = /^(?:smallint|integer|bigint)$/;
/** `character varying(n)` refuses a value that is too long. */
const TEXT = /^(?:text|character varying(?:\(\d+\))?)$/;
const NUMERIC = /^numeric(?:\(\d+,(-?\d+)\))?$/;

/**
 * For each column that could change a value, the problem with its remedy.
 * @param viewTypes the portable type of each column of the view that the table does not get another type for
 */
export async function viewTypeProblems(
  connection: Connection,
  table: TableDefinition,
  viewTypes: ReadonlyMap<string, string>,
): Promise<string[]> {
  const problems: string[] = [];
  for (const [name, type] of await portableTypes(connection, table)) {
    const wanted = viewTypes.get(name);
    if (wanted === undefined || keepsValues(type, wanted)) continue;
    const user = await userOfColumn(connection, quoteTable(table), name);
    const remedy =
      user === null
        ? `run ALTER TABLE ${quoteTable(table)} ALTER ${quoteName(name)} TYPE ${wanted}`
        : `${user} keeps it from getting that type, so drop that`;
    problems.push(
      `the column '${name}' is ${type}, which would change the view's ${wanted}; ${remedy}`,
    );
  }
  return problems;
}

/** Whether a column stores each value of the type `given` as it is, or else refuses it. */
function keepsValues(column: string, given: string): boolean {
  if (column.endsWith('[]') && given.endsWith('[]'))
    return keepsValues(column.slice(0, -2), given.slice(0, -2));
  const withoutSize = given.replace(/\(\d+\)/, '');
  if (column === given || TEXT.test(column)) return true;
  if (column === withoutSize) return true;
  if (column === 'json') return given === 'jsonb';
  if (column === 'double precision') return ['real', 'smallint', 'integer'].includes(given);
  const [places, needed] = [decimalPlaces(column), decimalPlaces(given)];
  return places !== null && needed !== null && places >= needed;
}

/** Null for a type that is no exact number. */
function decimalPlaces(type: string): number | null {
  if (INTEGER.test(type)) return 0;
  const numeric = NUMERIC.exec(type);
  return numeric && Number(numeric[1] ?? Number.POSITIVE_INFINITY);
}
