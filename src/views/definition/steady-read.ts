/**
 * Reading a view takes many statements, between which a migration may commit. One snapshot would not
 * help, because functions such as `to_regclass` and `format_type` see the newest catalog. A lock would
 * wait for each REFRESH. So the read is repeated if the definition has changed meanwhile.
 */
import { type Catalog, quoteText, type RelationName } from '../session.ts';
import { definitionOf } from './reader-mark.ts';

/**
 * `own` has the versions of the rules and functions that the relations of a name depend on. `others`
 * covers all that users have created, since a function whose body is a string records no dependencies.
 */
function versionsSql({ table }: RelationName): string {
  return `WITH RECURSIVE used (class, id) AS (
    SELECT tableoid, oid FROM pg_class WHERE relname = ${quoteText(table)}
    UNION
    SELECT next.* FROM used, LATERAL (
      SELECT tableoid, oid FROM pg_rewrite WHERE class = 'pg_class'::regclass AND ev_class = id
      UNION ALL
      SELECT class, ${definitionOf('id')} WHERE class = 'pg_class'::regclass
      UNION ALL
      SELECT refclassid, refobjid FROM pg_depend WHERE classid = class AND objid = id) AS next),
  versions (class, id, version) AS (
    SELECT tableoid, oid, xmin::text::bigint FROM pg_rewrite WHERE oid >= 16384
    UNION ALL
    SELECT tableoid, oid, xmin::text::bigint FROM pg_proc WHERE oid >= 16384)
  SELECT ARRAY(SELECT (id, version) FROM versions JOIN used USING (class, id) ORDER BY 1) AS own,
    (SELECT (count(*), sum(version)) FROM versions) AS others`;
}

/** How often a failure is blamed on changes that may have nothing to do with the view. */
const DOUBTED_FAILURES_MAX = 3;

/** The result or failure of a `read` that no migration of the view has overlapped. Call it outside a transaction. */
export async function readSteadily<T>(
  catalog: Catalog,
  view: RelationName,
  read: () => Promise<T>,
): Promise<T> {
  const readVersions = () => catalog.queryCatalog(versionsSql(view));
  let [before] = await readVersions();
  for (let attempt = 1; ; attempt++) {
    const [outcome] = await Promise.allSettled([read()]);
    const [after] = await readVersions();
    if (after.own === before.own) {
      if (outcome.status === 'fulfilled') return outcome.value;
      if (after.others === before.others || attempt > DOUBTED_FAILURES_MAX) throw outcome.reason;
    }
    before = after;
  }
}
