/** The PostgreSQL views that a job's queries follow through their base tables, or have the server compute. */
import * as z from 'zod';

/** Who computes a followed view. With `auto`, the engine does if it can. */
export const REFRESH_MODES = ['auto', 'engine', 'server'] as const;

export type RefreshMode = (typeof REFRESH_MODES)[number];

/** A view as it was defined when the job was accepted. Every process of the job gets this, and asks no database. */
export const storedView = z.strictObject({
  /** The source as the query has it, with its options. */
  path: z.string(),
  schema: z.string(),
  name: z.string(),
  /** Its definition in our SQL. */
  sql: z.string(),
  /** Changes with anything that changes its result for the same rows. */
  digest: z.string(),
  /** Each with its `name` in `sql`, and its source. */
  tables: z.array(z.strictObject({ name: z.string(), table: z.string(), path: z.string() })),
  columns: z.array(
    z.strictObject({
      name: z.string(),
      /** As in `FieldTypes`. */
      type: z.string(),
      /** The type of such a column in the view's database, with any COLLATE clause, and in any other. */
      sqlType: z.string(),
      portableType: z.string(),
    }),
  ),
  /** The `ColumnMeanings` of its result. */
  meanings: z.record(z.string(), z.unknown()),
  /** Why its result may differ from one that PostgreSQL returns, although both are right. */
  latitudes: z.array(z.enum(['quotient', 'float', 'order'])).readonly(),
  /** The materialized views within it, which stand for their definitions. */
  innerMaterializedViews: z.array(z.string()).optional(),
  /** Equal for all addresses of its database. */
  database: z.string(),
  /**
   * Set if the server computes it. The definition is then a placeholder without rows, and its only
   * table is the view itself. `reason` is why the engine does not; null if the user has chosen this.
   */
  server: z.strictObject({ reason: z.string().nullable() }).optional(),
});

export type StoredView = z.output<typeof storedView>;

/** The digits to which an inexact number agrees with PostgreSQL's. They leave room for the errors of further arithmetic. */
const QUOTIENT_DIGITS = 12;
const DOUBLE_DIGITS = 9;
const REAL_DIGITS = 4;

/** The digits to which the numbers of a column agree with PostgreSQL's; null if their text does. */
export function toleranceOf(
  { latitudes }: StoredView,
  { type, portableType }: StoredView['columns'][number],
): number | null {
  const hasFloats = latitudes.includes('float');
  const isInexact = hasFloats || latitudes.includes('quotient');
  if (isInexact && portableType.startsWith('real')) return REAL_DIGITS;
  if (isInexact && portableType.startsWith('double')) return DOUBLE_DIGITS;
  const hasAnyScale = /^numeric(?:\[\])?$/.test(portableType) && !/decimal\(\d+,\d\)/.test(type);
  if (isInexact && hasAnyScale) return hasFloats ? DOUBLE_DIGITS : QUOTIENT_DIGITS;
  return portableType === 'numeric[]' ? Number.POSITIVE_INFINITY : null; // its elements may have trailing zeros
}

/** Each view once, although several queries may follow it. */
export function viewsOf(
  queries: readonly { readonly views?: readonly StoredView[] | undefined }[] = [],
): StoredView[] {
  const views = queries.flatMap((query) => query.views ?? []);
  return [...new Map(views.map((view) => [view.path, view])).values()];
}

/** Those of the views that have the base table with this URL. */
export function viewsOver(views: readonly StoredView[], url: string): StoredView[] {
  return views.filter(({ tables }) => tables.some(({ path }) => path.split('?')[0] === url));
}

/** Whether views read the table at this URL with different options, and so from different sources. */
export function isReadInTwoWays(views: readonly StoredView[], url: string): boolean {
  const tables = views.flatMap((view) => view.tables);
  const named = tables.filter(({ path }) => path.split('?')[0] === url);
  return named.some(({ name }) => name !== named[0].name);
}
