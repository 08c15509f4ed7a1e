/** The kinds of entries in the range table of a query: the values of PostgreSQL's `RTEKind`. */
export const RELATION = 0;
export const SUBQUERY = 1;
export const JOIN = 2;
export const FUNCTION = 3;
export const TABLE_FUNCTION = 4;
export const VALUES = 5;
export const CTE = 6;
/** Since PostgreSQL 18, the expressions of GROUP BY. */
export const GROUP = 9;
