/**
 * Stands in a query for a view that the server computes. It has no rows, so the query only gives each
 * table of the view an empty first result, with which the sink takes that table over.
 */
import type { DeclaredFields } from '../../connector.ts';
import { quoteName } from '../../sql/statements.ts';
import type { FoundView } from '../../view-methods.ts';
import type { TableName } from '../client/address.ts';
import { baseTable } from '../source/followed-view.ts';
import type { SourceContext } from '../source/source-options.ts';

/** The columns of the source, whatever those of the view are. */
export const PLACEHOLDER_FIELDS: DeclaredFields = {
  types: { id: 'int32', cell: 'int32' },
  key: ['id'],
};

const TYPES = { type: 'int32', sqlType: 'integer', portableType: 'integer' };

interface ViewOutline extends TableName {
  readonly columns: readonly { readonly name: string }[];
}

export function placeholderOf(
  context: SourceContext,
  view: ViewOutline,
  database: string,
): FoundView {
  const source = baseTable(context, view);
  const names = columnNames(view);
  const selected = names.map((name) => `cell AS ${quoteName(name)}`);
  return {
    schema: view.schema,
    name: view.table,
    sql: `SELECT ${selected.join(', ')} FROM '${source.name.replaceAll("'", "''")}'`,
    digest: '',
    tables: [source],
    columns: names.map((name) => ({ name, ...TYPES })),
    meanings: {},
    latitudes: [],
    database,
    server: { reason: null },
  };
}

/**
 * The view's names, which `ORDER BY` and a sink's key may use. A query needs at least one, ignores
 * their case, and reserves those that begin with two underscores.
 */
function columnNames({ columns }: ViewOutline): string[] {
  const allowed = columns.map(({ name }) => name).filter((name) => !name.startsWith('__'));
  const distinct = new Map(allowed.map((name) => [name.toLowerCase(), name]));
  return distinct.size === 0 ? ['cell'] : [...distinct.values()];
}
