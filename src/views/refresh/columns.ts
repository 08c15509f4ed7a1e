/** The columns of a view or of its result table. */
import type { Catalog } from '../session.ts';

export interface Column {
  readonly name: string;
  /** As SQL, with its modifier. */
  readonly type: string;
  /** Such as ` COLLATE "C"`; empty for the default collation and for a type without one. */
  readonly collate: string;
  readonly isDomain: boolean;
  readonly isNotNull: boolean;
  /** It has a default or is generated. */
  readonly fillsItself: boolean;
  /** A B-tree takes no long value, so an index of ours holds its hash if the type has one. */
  readonly indexedBy: 'value' | 'hash' | null;
}

const COLUMNS = `SELECT json_build_object('name', attname, 'type', format_type(atttypid, atttypmod),
    'collate', coalesce((SELECT format(' COLLATE %s.%I', collnamespace::regnamespace, collname)
      FROM pg_collation WHERE oid = attcollation AND collprovider <> 'd'), ''),
    'isDomain', typtype = 'd', 'isNotNull', attnotnull, 'fillsItself', atthasdef OR attidentity <> '',
    'indexedBy', CASE WHEN typlen > 0 THEN 'value'
      WHEN typcategory IN ('S', 'N', 'I') OR typoutput IN ('byteaout'::regproc, 'jsonb_out'::regproc) THEN 'hash' END
  ) AS json
  FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
  WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attnum`;

export async function readColumns(catalog: Catalog, relation: number): Promise<Column[]> {
  const rows = await catalog.queryCatalog(COLUMNS, [relation]);
  return rows.map(({ json }) => JSON.parse(json));
}

/** Its type and collation, as in CREATE TABLE. */
export function declarationOf({ type, collate }: Column): string {
  return type + collate;
}
