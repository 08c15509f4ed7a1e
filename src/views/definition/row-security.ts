/**
 * Whom the policies of a table restrict. The engine reads all rows, so they must restrict neither the
 * job's user nor the owner of a view or function through which the table is read.
 */

/** Whether the role `r` sees all rows of the table `c`, although it has row-level security. */
const IS_EXEMPT = `(rolsuper OR rolbypassrls
  OR NOT c.relforcerowsecurity AND pg_has_role(r.oid, c.relowner, 'USAGE'))`;

/** Selects `Relation.exemptRoles` for the table `c`. */
export const EXEMPT_ROLES = `CASE WHEN c.relrowsecurity
  THEN ARRAY(SELECT rolname FROM pg_roles r WHERE ${IS_EXEMPT}) END`;

/**
 * Rows whose column `xmin` changes with those roles and with the owners of views. The catalog of roles
 * is not readable, so it has no version of its own.
 * @param tables SQL for an array of OIDs
 */
export function rowSecurityRows(tables: string): string {
  return `(SELECT role AS xmin FROM pg_class c, unnest(
      ARRAY(SELECT r.oid FROM pg_roles r WHERE ${IS_EXEMPT})
      || ARRAY(SELECT relowner FROM pg_class WHERE relkind IN ('v', 'm'))) AS role
    WHERE c.oid = ANY (${tables}) AND c.relrowsecurity) AS roles`;
}
