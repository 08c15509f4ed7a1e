/** Fills the default search path with names that compete with the built-in ones. */
import type { PostgresServer } from './server.ts';

/** A language may be listed although its library is missing. */
const CONTRIB = `DO $$ DECLARE wanted name; BEGIN
  FOR wanted IN SELECT name FROM pg_available_extensions WHERE name !~ 'pl(perl|python|tcl|pgsql)' LOOP
    EXECUTE format('CREATE EXTENSION IF NOT EXISTS %I CASCADE', wanted);
  END LOOP; END $$`;

/** Each fits the catalogs' types better than the built-in one does, and fails if it is called. */
const RIVALS = [
  'unnest(oid[]) RETURNS SETOF oid',
  'format(text, name, name) RETURNS text',
  'to_json(name[]) RETURNS json',
  'to_jsonb(pg_proc) RETURNS jsonb',
  'oid_equals(oid, int) RETURNS bool',
  'class_equals(oid, regclass) RETURNS bool',
].map(
  (signature) => `CREATE FUNCTION public.${signature} LANGUAGE plpgsql
    AS $$ BEGIN RAISE 'the search path has led to %', '${signature}'; END $$`,
);

/** Installs every extension that comes with the server, and functions and operators like a user's. */
export async function installExtensions(server: PostgresServer): Promise<void> {
  await server.sql(`${CONTRIB}; SELECT 'public.query_int'::regtype; ${RIVALS.join('; ')};
    CREATE OPERATOR public.= (LEFTARG = oid, RIGHTARG = int, FUNCTION = public.oid_equals);
    CREATE OPERATOR public.= (LEFTARG = oid, RIGHTARG = regclass, FUNCTION = public.class_equals)`);
}
