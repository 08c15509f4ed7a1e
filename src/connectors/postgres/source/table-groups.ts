/** Decides which tables share a snapshot, a slot and a publication. */
import { canonicalJson, type SourceSpec } from '../../../job/index.ts';
import type { Endpoint } from '../../connector.ts';
import { parseAddress } from '../client/address.ts';
import type { Connection } from '../client/connection.ts';
import { OMISSION_OPTIONS, type PostgresSourceOptions } from './source-options.ts';
import type { FoundTable } from './table-state.ts';

type Table = Endpoint<PostgresSourceOptions, SourceSpec> & { readonly checked: FoundTable };

/** The options in which the tables of a group may differ. */
const TABLE_OPTIONS = ['envelope', 'decimals', 'schema', ...OMISSION_OPTIONS];

/**
 * Tables have the same key if they have the same connection options, and are all followed or all
 * bounded. A publication reports a change under only one name, so a partition is kept apart from
 * its own table. The views that the server computes form a group of their own.
 */
export function groupKeys(tables: readonly Table[]): string[] {
  const keys = tables.map(connectionKey);
  return tables.map(({ checked: { parents = [] } }, i) => {
    const isParent = (other: Table, at: number): boolean =>
      keys[at] === keys[i] && parents.includes(other.checked.oid);
    // A partition has more ancestors among these tables than its parent has, so their keys differ.
    return `${keys[i]} ${new Set(tables.filter(isParent).map(({ checked }) => checked.oid)).size}`;
  });
}

function connectionKey(table: Table): string {
  const { user, host, port, database } = parseAddress(table);
  const shared = Object.entries(table.options).filter(([name]) => !TABLE_OPTIONS.includes(name));
  const options = Object.fromEntries(shared);
  const { follow, isServerView = false } = table.spec;
  return canonicalJson([user, host, port, database, options, follow, isServerView]);
}

export async function parentsOf(
  connection: Connection,
  oid: number,
): Promise<Pick<FoundTable, 'parents'>> {
  const found = await connection.queryCatalog(
    'SELECT relid::oid AS oid FROM pg_partition_ancestors($1::oid) WHERE relid::oid <> $1::oid',
    [oid],
  );
  return found.length === 0 ? {} : { parents: found.map((parent) => Number(parent.oid)) };
}
