/**
 * PostgreSQL stores the body of `CREATE FUNCTION ... AS 'SELECT ...'` as text, and binds it at each call. To have it bound,
 * we create a temporary copy with `BEGIN ATOMIC`, read its tree, and roll back.
 */

import type { Catalog } from '../session.ts';
import { type Item, parseNodeTree } from './node-tree.ts';

const SOURCE = `SELECT prosrc AS body, pg_get_function_arguments(oid) AS parameters,
  pg_get_function_result(oid) AS result, quote_ident(proname) AS name FROM pg_proc WHERE oid = $1`;
const COPY = `SELECT prosqlbody::text AS tree FROM pg_proc
  WHERE pronamespace = pg_my_temp_schema() AND xmin = pg_current_xact_id()::xid`;

/** The connection must not be in a transaction. `settings` are SET LOCAL statements. */
export async function bindBody(
  catalog: Catalog,
  oid: number,
  settings = '',
): Promise<{ readonly tree: Item; readonly obstacle?: string }> {
  const [{ body, parameters, result, name }] = await catalog.queryCatalog(SOURCE, [oid]);
  const statement = body.replace(/[\s;]+$/, '');
  // Without a semicolon, the body cannot end our statement and begin one of its own.
  if (statement.includes(';')) return { tree: null, obstacle: 'has a semicolon within its body' };
  await catalog.query(`BEGIN READ WRITE; ${settings}`);
  try {
    await catalog.query(
      `CREATE FUNCTION pg_temp.${name}(${parameters}) RETURNS ${result} LANGUAGE sql
       BEGIN ATOMIC ${statement}\n; END`,
    );
    const [{ tree }] = await catalog.queryCatalog(COPY);
    return { tree: parseNodeTree(tree) };
  } catch (error) {
    const message = catalog.serverError(error)?.message;
    // Other classes, such as a lack of resources, say nothing about the function.
    const isAboutFunction = /^(?:0A|22|3F|42)/.test(catalog.serverError(error)?.code ?? '');
    if (!isAboutFunction) throw error;
    return { tree: null, obstacle: `cannot be bound (${message}); write it with BEGIN ATOMIC` };
  } finally {
    await catalog.query('ROLLBACK');
  }
}
