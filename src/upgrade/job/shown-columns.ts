/**
 * Up to 1.1.0, only the plan said that a query would show a column that its table gains. The source needs to know that
 * too, because no change is logged for the rows that a default fills.
 */
import * as z from 'zod';

const types = z.record(z.string(), z.string());

const earlierQuery = z.object({
  binding: z.string(),
  bindingForm: z.undefined().optional(),
  showsNewColumns: z.undefined().optional(),
  reads: z.record(z.string(), types),
  identities: z.record(z.string(), z.unknown()),
  inserts: z.array(z.string()).default([]),
});

/** A table has `known_fields` only if its new fields would show. */
const earlierBinding = z.object({
  plan: z.object({
    inputs: z.array(
      z.object({
        columns: z.array(z.tuple([z.string(), z.string()])),
        known_fields: types.default({}),
      }),
    ),
  }),
});

/**
 * Adds `showsNewColumns` to a stored query. The plan does not name the source of a table, so this takes each source of
 * which the query reads the same columns. One too many costs only a needless copy after a migration.
 */
export function withShownColumns<Query extends object>(query: Query): Query {
  const { data: stored } = earlierQuery.safeParse(query);
  const changing = Object.keys(stored?.identities ?? {});
  if (stored === undefined || changing.length === 0) return query;
  const plan = earlierBinding.safeParse(decoded(stored.binding)).data?.plan;
  if (plan === undefined) return query;

  const shown = plan.inputs.filter((table) => Object.keys(table.known_fields).length > 0);
  const shownColumns = new Set(shown.map(({ columns }) => listed(Object.fromEntries(columns))));
  const showsNewColumns = changing
    .filter((source) => !stored.inserts.includes(source))
    .filter((source) => shownColumns.has(listed(stored.reads[source] ?? {})));
  return showsNewColumns.length > 0 ? { ...query, showsNewColumns } : query;
}

/** Null if it is damaged. The job must still be listed, and its query reports the damage when it starts. */
function decoded(binding: string): unknown {
  const { inflateSync } = process.getBuiltinModule('node:zlib');
  try {
    return JSON.parse(inflateSync(Buffer.from(binding, 'base64')).toString());
  } catch {
    return null;
  }
}

function listed(columns: object): string {
  return JSON.stringify(Object.keys(columns).sort());
}
