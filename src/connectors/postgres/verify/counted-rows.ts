/**
 * Reads the distinct rows of a view, or of the table that holds its results, with the number of
 * copies of each. They are sorted by a hash of the columns that must match exactly, so that `verify
 * --source` can compare the two sides as they stream in.
 */
import { type StoredView, toleranceOf } from '../../../job/index.ts';
import type { CountedRow } from '../../pinned-rows.ts';
import { quoteName } from '../../sql/statements.ts';
import type { Connection } from '../client/connection.ts';

const FETCHED_ROWS = 5000;

type Column = StoredView['columns'][number];

/** @param from an item of a FROM clause with the view's columns. Call it inside a transaction. */
export async function* countedRows(
  connection: Connection,
  from: string,
  view: StoredView,
): AsyncGenerator<CountedRow> {
  const { columns } = view;
  const texts = (some: readonly Column[], text: (column: Column) => string): string =>
    `pg_catalog.to_json(ARRAY[${some.map(text)}]::text[])::text COLLATE "C"`;
  const exact = columns.filter((column) => toleranceOf(view, column) === null);
  // The hash is taken of UTF-8, because the two databases may have different encodings.
  await connection.query(
    `DECLARE counted NO SCROLL CURSOR FOR
     SELECT md5(convert_to(${texts(exact, comparable)}, 'UTF8')) COLLATE "C" AS hash,
       ${texts(columns, shown)} AS row, count(*) AS copies
     FROM ${from} GROUP BY 1, 2 ORDER BY 1`,
  );
  for (;;) {
    const rows = await connection.query(`FETCH ${FETCHED_ROWS} FROM counted`);
    for (const { hash, row, copies } of rows)
      yield { hash, values: JSON.parse(row), copies: Number(copies) };
    if (rows.length < FETCHED_ROWS) break;
  }
  await connection.query('CLOSE counted');
}

function shown({ name }: Column): string {
  return `${quoteName(name)}::text COLLATE "C"`;
}

/**
 * Text that is equal for equal values. A table that the user has created may have another scale, or
 * `jsonb` for `json`.
 */
function comparable(column: Column): string {
  const name = quoteName(column.name);
  if (/^numeric(?:\(.*\))?$/.test(column.portableType))
    return `trim_scale(${name}::numeric)::text COLLATE "C"`;
  return column.portableType === 'json' ? `${name}::jsonb::text COLLATE "C"` : shown(column);
}
