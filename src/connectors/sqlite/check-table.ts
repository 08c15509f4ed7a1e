/** Checks, without writing, that an existing table has the selected columns and a unique key. */
import type { SinkSpec } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed } from '../external/errors.ts';
import { nameList } from '../sql/statements.ts';
import {
  findingsOf,
  isSameSet,
  type NotNullColumn,
  neededTypes,
  type TableFindings,
} from '../sql/table-findings.ts';
import { findOwner } from '../sql/table-owner.ts';
import { keyColumns } from '../sql/table-settings.ts';
import type { SqliteTable } from './sqlite-table.ts';
import { declaredKey, folded } from './table-schema.ts';
import { viewProblems } from './views.ts';

/** @throws CONNECTOR_FAILED */
export async function checkTable(
  context: ConnectorContext<unknown, SinkSpec>,
  table: SqliteTable,
): Promise<TableFindings> {
  await table.describe();
  if (!table.exists) return {};
  const [{ spec }, keys] = [context, keyColumns(context)];
  const columns = await table.query('SELECT * FROM pragma_table_xinfo($1) WHERE hidden <> 1', [
    table.id,
  ]);
  const names = columns.filter(({ hidden }) => hidden === 0).map(({ name }) => String(name));
  const has = (one: string): boolean =>
    columns.some(({ name }) => folded(String(name)) === folded(one));
  const missing = [...keys, ...(table.isOwn ? [] : spec.columns)].find((name) => !has(name));
  let keyProblem: string | null = null;
  if (missing !== undefined) {
    keyProblem = `the table has no column '${missing}'; choose from ${names.join(', ')}`;
  } else if (!(await table.canUpsert())) {
    const index = `a primary key or unique index on (${nameList(keys)})`;
    keyProblem = `\`keep: last\` needs ${index}; create one, or choose a new table`;
  }
  const mayChange = table.isOwn && spec.resultColumns !== undefined;
  // Creating the table again would lose the columns that a user has defined.
  const isOwn = mayChange && columns.every((one) => one.hidden === 0 && one.dflt_value === null);
  if (keyProblem !== null && !isOwn) throw failed(context, keyProblem);
  if (!(spec.apply || spec.isMaintained || context.takesQueryResults)) return {};
  const findings = findingsOf(spec, {
    id: table.id,
    wouldCascade: keys.length === 0 && (await table.isReferredTo('actsOnDelete')),
    isOwn,
    plainColumns: names,
    notNull: notNullColumns(columns),
    hasSameKey: isSameSet(await declaredKey(table), keys.map(folded)),
    keyProblem,
    children: await table.children(),
    parents: await table.parents(),
    has: (name) => table.accepts(name),
    isSame: (one, other) => folded(one) === folded(other),
  });
  const plain = columns.filter((one) => one.hidden === 0 && one.dflt_value === null);
  const namesOf = (some: typeof columns): string[] => some.map(({ name }) => String(name));
  const shape = { all: namesOf(columns), plain: namesOf(plain), results: spec.resultColumns ?? [] };
  const progress = await table.query('SELECT 1 FROM pragma_table_info($1)', [table.progress]);
  // SQLite keeps times as text too, and those still get one spelling.
  const texts = namesOf(
    columns.filter(({ type }) => /char|clob|text|json/i.test(String(type))),
  ).map(folded);
  const copiedType = (name: string, type: string): string | null => {
    if (!texts.includes(folded(name))) return null;
    if (/^(?:struct|list|map)</.test(type)) return 'json';
    return /^(?:int64|integer|double|decimal)/.test(type) ? 'string' : null;
  };
  // A Python file that appends has always written its values in their guessed types.
  const isTyped = spec.apply || spec.isMaintained || context.isOfQuery;
  return {
    ...(progress.length > 0 && (await findOwner(table, table))),
    ...(!table.isOwn && isTyped && neededTypes(spec, copiedType)),
    ...(mayChange && { viewProblems: await viewProblems(table, shape) }),
    hasRows: (await table.query(`SELECT 1 FROM ${table.name} LIMIT 1`)).length > 0,
    ...findings,
  };
}

/** @param columns rows of `pragma_table_xinfo` */
function notNullColumns(columns: readonly Record<string, unknown>[]): NotNullColumn[] {
  const key = columns.filter(({ pk }) => pk !== 0);
  // SQLite numbers the rows in an INTEGER PRIMARY KEY.
  const rowId = key.length === 1 && /^integer$/i.test(String(key[0].type)) ? key[0] : null;
  return columns
    .filter((column) => column.notnull === 1 && column.hidden === 0 && column !== rowId)
    .map((column) => ({ name: String(column.name), hasDefault: column.dflt_value !== null }));
}
