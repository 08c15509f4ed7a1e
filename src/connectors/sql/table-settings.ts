/** What the settings that all sinks have mean for a table. */
import { isUpsert, NO_FIELD, type SinkSpec } from '../../job/index.ts';
import { PROGRESS_TABLE } from '../../views/index.ts';
import type { Endpoint } from '../connector.ts';
import { invalid } from '../external/errors.ts';

export { PROGRESS_TABLE };
export const CRASH_MARKER_TABLE = 'rainstorm_crash_markers';
/** Marks a table that a sink has created. A sink never changes the columns of any other table. */
export { OWN_TABLE_MARK } from '../../views/index.ts';

type TableSink = Endpoint<unknown, SinkSpec>;

/** @throws CONNECTOR_INVALID */
export function checkTableSink(sink: TableSink, table: string): void {
  const { format } = sink.spec;
  if ([PROGRESS_TABLE, CRASH_MARKER_TABLE].includes(table.toLowerCase())) {
    throw invalid(sink, `the table name ${table} is reserved; choose another one`);
  }
  if (format !== 'value' && format !== 'json') {
    const remedy = 'remove the format, or use `json` for the columns key and value';
    throw invalid(sink, `a table cannot be written with the format ${format}; ${remedy}`);
  }
}

/** The columns that identify a row in an upsert; none for inserts. @throws CONNECTOR_INVALID */
export function keyColumns(sink: TableSink): readonly string[] {
  const { keyBy, format, columns } = sink.spec;
  if (!isUpsert(sink.spec)) return [];
  if (format === 'json' && keyBy.length === 0) return ['key'];
  const names = keyBy.filter((field) => typeof field === 'string');
  if ((sink.spec.ofQuery || sink.spec.apply) && names[0] === NO_FIELD) return [];
  if (names.length === 0 || names.length < keyBy.length || names.includes(NO_FIELD)) {
    const remedy = 'list their names in `keyBy`, or remove `keep: last` to insert every result';
    throw invalid(sink, `\`keep: last\` needs key columns to update a table; ${remedy}`);
  }
  const dropped = names.find((name) => columns.length > 0 && !columns.includes(name));
  if (dropped !== undefined) {
    throw invalid(sink, `the key '${dropped}' is not among the selected columns; add it`);
  }
  return [...new Set(names)];
}
