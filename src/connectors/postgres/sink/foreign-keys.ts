/** Reads the foreign keys from and to a table. */
import type { ForeignKey, KeyKind, SelfReference } from '../../sql/sql-table.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { rowsSatisfy } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';

const KINDS: Readonly<Record<KeyKind, string>> = {
  // A deferrable key still acts at once, unless its action is NO ACTION.
  isImmediate: "NOT (condeferrable AND confdeltype = 'a' AND confupdtype = 'a')",
  actsOnDelete: "confdeltype NOT IN ('a', 'r')",
};

export async function foreignKeys(
  connection: Connection,
  name: TableName,
  to: 'parents' | 'children',
): Promise<ForeignKey[]> {
  const [own, other] = to === 'parents' ? ['conrelid', 'confrelid'] : ['confrelid', 'conrelid'];
  const keys = await connection.queryCatalog(
    `SELECT nspname AS schema, relname AS table,
       ${KINDS.isImmediate} AS immediate, ${KINDS.actsOnDelete} AS acts,
       to_json(ARRAY(SELECT attname FROM pg_attribute
                     WHERE attrelid = conrelid AND attnum = ANY (conkey) AND confupdtype NOT IN ('a', 'r'))) AS updated
     FROM pg_constraint JOIN pg_class ON pg_class.oid = ${other} JOIN pg_namespace ON pg_namespace.oid = relnamespace
     WHERE contype = 'f' AND ${own} = to_regclass($1) AND conrelid <> confrelid`,
    [quoteTable(name)],
  );
  return keys.map(({ schema, table, immediate, acts, updated }) => ({
    id: quoteTable({ schema, table }),
    isImmediate: immediate === 't',
    actsOnDelete: acts === 't',
    updatedColumns: JSON.parse(updated),
  }));
}

/** Whether a row of another table refers to the table by such a key. One that the user cannot see counts too. */
export async function isReferredTo(
  connection: Connection,
  name: TableName,
  by: KeyKind,
): Promise<boolean> {
  const children = await connection.queryCatalog(
    `SELECT conrelid::regclass AS child,
       has_table_privilege(conrelid, 'SELECT') AND has_schema_privilege(connamespace, 'USAGE')
         AND NOT row_security_active(conrelid) AS visible,
       (SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute
        WHERE attrelid = conrelid AND attnum = ANY (conkey)) AS columns
     FROM pg_constraint
     WHERE contype = 'f' AND confrelid = to_regclass($1) AND conrelid <> confrelid AND ${KINDS[by]}`,
    [quoteTable(name)],
  );
  for (const { child, visible, columns } of children) {
    const refers = `EXISTS (SELECT FROM ${child} WHERE num_nulls(${columns}) = 0)`;
    if (visible === 'f' || (await rowsSatisfy(connection, refers))) return true;
  }
  return false;
}

export async function selfReferences(
  connection: Connection,
  name: TableName,
): Promise<SelfReference[]> {
  const names = (numbers: string) =>
    `ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (${numbers})
           ORDER BY array_position(${numbers}, attnum))`;
  const keys = await connection.queryCatalog(
    `SELECT json_build_object('columns', ${names('conkey')}, 'referenced', ${names('confkey')}) AS json
     FROM pg_constraint WHERE contype = 'f' AND conrelid = to_regclass($1) AND confrelid = conrelid`,
    [quoteTable(name)],
  );
  return keys.map(({ json }) => JSON.parse(json));
}
