/**
 * Locks several tables without causing a deadlock: it waits only while it holds none of the locks. PostgreSQL may
 * resolve a deadlock by aborting the application's transaction.
 */
import { quoteText } from '../session.ts';

/**
 * PL/pgSQL that locks the tables in the variable `locked oid[]`. It also needs `wanted oid`.
 * @param command a LOCK statement with `%s` for the table
 */
export function lockLoop(command: string): string {
  return `-- Wait only for the first lock. If another is taken, begin again with that one.
  LOOP
    BEGIN
      FOREACH wanted IN ARRAY locked LOOP
        EXECUTE format('${command} %s', wanted::regclass, CASE WHEN wanted <> locked[1] THEN 'NOWAIT' END);
      END LOOP;
      EXIT;
    EXCEPTION WHEN lock_not_available THEN
      IF wanted = locked[1] THEN RAISE; END IF;
      locked := wanted || array_remove(locked, wanted);
    END;
  END LOOP;`;
}

/** The statement that takes the locks which publishing these tables needs. */
export function publishingLocksSql(oids: readonly number[]): string {
  // LOCK needs a privilege that an owner may have given up, although publishing does not.
  const block = `DECLARE
    locked oid[] := ARRAY(SELECT id FROM pg_catalog.unnest('{${oids.join()}}'::oid[]) AS id
      WHERE has_table_privilege(id, 'UPDATE, DELETE, TRUNCATE'));
    wanted oid;
  BEGIN
    ${lockLoop('LOCK TABLE ONLY %s IN SHARE UPDATE EXCLUSIVE MODE')}
  END`;
  return `DO ${quoteText(block)}`;
}
