/**
 * Writes the one statement that makes a table's rows equal to a view's, and touches no others.
 *
 * Rows are compared by their text, their *image*, so any type will do and 1.0 differs from 1.00.
 * Each row of the view counts +1 and each of the table -1. If the sum for an image is n, then n of
 * the view's rows are inserted, or -n of the table's deleted. A deletion and an insertion with the
 * same row key become an update.
 *
 * A domain's constraints do not hold for all that REFRESH stores, such as the nulls of an outer join.
 * The server checks them only when it converts a value, so each value keeps its exact type throughout.
 *
 * The statement sorts instead of joining. The planner often underestimates a view, and would then
 * choose a join that takes quadratic time.
 */
import { quoteName } from '../session.ts';
import type { Column } from './columns.ts';
import { nameList } from './prepared-view.ts';

export interface Comparison {
  readonly table: string;
  readonly columns: readonly Column[];
  /** The columns of a unique key of the table; empty if no row is to be updated in place. */
  readonly rowKey: readonly Column[];
  /** A SELECT of the view's rows. */
  readonly viewRows: string;
  /** Restricts a SELECT from the table, whose alias is `r`, to the same keys. */
  restrict(select: string): string;
}

/** Its one row has the number of rows that were `due` to be written, and of those `written`. */
export function differencesSql({ table, columns, rowKey, viewRows, restrict }: Comparison): string {
  const aliases = columns.map((_, i) => `c${i}`);
  // Of a stored row, only its key is needed again. A field of a null row has the column's type.
  const storedValues = columns.map((column) => {
    const row = rowKey.includes(column) ? 'r' : `(NULL::${table})`;
    return `${row}.${quoteName(column.name)}`;
  });
  const image = imageOf(columns);
  const stored = restrict(
    `SELECT -1, r.tableoid, r.ctid, ${image}, ${storedValues.join(', ')} FROM ${table} AS r`,
  );
  const keyAliases = rowKey.map((column) => aliases[columns.indexOf(column)]);
  const pairing =
    rowKey.length === 0
      ? 'false AS is_paired, part AS old_part, place AS old_place FROM differing'
      : `count(*) OVER pair = 2 AND sum(weight) OVER pair = 0 AS is_paired,
         min(part) OVER pair AS old_part, min(place) OVER pair AS old_place
         FROM differing WINDOW pair AS (PARTITION BY ${keyAliases.join(', ')})`;
  const assignments = columns.map(({ name }, i) => `${quoteName(name)} = c.${aliases[i]}`);

  // Counting the rows of one step makes the next wait for it, as unique indexes require.
  return `WITH compared (weight, part, place, image, ${aliases.join(', ')}) AS (
      SELECT 1, NULL::oid, NULL::tid, ${image}, r.* FROM (${viewRows} OFFSET 0) AS r
      UNION ALL ${stored}
    ), summed AS (
      SELECT *, weight * sum(weight) OVER (PARTITION BY image) AS surplus FROM compared
    ), numbered AS (
      SELECT *, row_number() OVER (PARTITION BY image) AS number FROM summed WHERE surplus > 0
    ), differing AS (
      SELECT weight, part, place, ${aliases.join(', ')} FROM numbered WHERE number <= surplus
    ), changes AS MATERIALIZED (
      SELECT *, ${pairing}
    ), deleted AS (
      DELETE FROM ${table} AS t USING changes AS c
      WHERE t.ctid = c.place AND t.tableoid = c.part AND NOT c.is_paired RETURNING 1
    ), updated AS (
      UPDATE ${table} AS t SET ${assignments.join(', ')} FROM changes AS c
      WHERE t.ctid = c.old_place AND t.tableoid = c.old_part AND c.is_paired AND c.weight = 1
        AND (SELECT count(*) FROM deleted) >= 0 RETURNING 1
    ), inserted AS (
      INSERT INTO ${table} (${nameList(columns)}) SELECT ${aliases.join(', ')} FROM changes
      WHERE weight = 1 AND NOT is_paired
        AND (SELECT count(*) FROM deleted) + (SELECT count(*) FROM updated) >= 0 RETURNING 1
    )
    SELECT (SELECT count(*) FROM changes WHERE weight = 1 OR NOT is_paired) AS due,
      (SELECT count(*) FROM (TABLE deleted UNION ALL TABLE updated UNION ALL TABLE inserted) AS w) AS written`;
}

/** The text of a float lacks its last digits if `extra_float_digits` is 0, so its bytes are used. */
function imageOf(columns: readonly Column[]): string {
  const values = columns.map(({ name, type }) => {
    const value = `r.${quoteName(name)}`;
    return type === 'real' || type === 'double precision' ? `float8send(${value})` : value;
  });
  return `ROW(${values.join(', ')})::text COLLATE "C"`;
}
