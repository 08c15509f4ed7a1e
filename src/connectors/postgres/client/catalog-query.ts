/**
 * Runs one of our own queries of the catalogs, whatever else is on the user's search path. An extension
 * may define an operator or a function there that fits better than the built-in one, or equally well.
 *
 * 1. The query is parsed and planned with only `pg_catalog` on the path.
 * 2. It runs with the user's path again. So `to_regclass` finds a table, and `format_type` spells a type,
 *    as the user would. A cast of a parameter to `regclass` belongs to (1), and needs a schema.
 * 3. Both changes are local to the transaction, and take no round trip of their own. A pooler's next
 *    client gets the session as it was, and later statements of the transaction get the user's path.
 */
import type { Client, Submittable, Connection as Wire } from 'pg';

type Row = Record<string, string | null>;

/** For statements that are a transaction of their own, and resolve no name of the user's. */
export const CATALOG_PATH = 'SET LOCAL search_path = pg_catalog, pg_temp';

/**
 * Fetching its first row pins the path, and fetching its second restores it. It turns JIT compilation off
 * in the same way, since the planner overestimates recursive queries of the catalogs.
 */
const SWITCH = `SELECT pg_catalog.set_config('search_path', path, true), pg_catalog.set_config('jit', jit, true)
  FROM ROWS FROM (
    pg_catalog.unnest(ARRAY['pg_catalog, pg_temp', pg_catalog.current_setting('search_path')]),
    pg_catalog.unnest(ARRAY['off', pg_catalog.current_setting('jit')])) AS settings (path, jit)`;
const SWITCH_PORTAL = 'rainstorm_path';

/** Statements that both are parsed and run with the pinned path, for use within a transaction. They return no rows. */
export function withCatalogPath(statements: string): string {
  return `DECLARE ${SWITCH_PORTAL} NO SCROLL CURSOR FOR ${SWITCH}; FETCH ${SWITCH_PORTAL};
    ${statements}; FETCH ${SWITCH_PORTAL}; CLOSE ${SWITCH_PORTAL}`;
}

/** `sql` is a single SELECT. */
export async function runCatalogQuery(
  client: Client,
  sql: string,
  values: readonly unknown[],
): Promise<Row[]> {
  if (values.length > 0) return client.query(new BoundQuery(sql, values)).rows;
  // A replication connection has only the simple protocol, in which a cursor stands for a portal.
  const declare = withCatalogPath(`DECLARE rainstorm_rows NO SCROLL CURSOR FOR ${sql}`);
  const results = await client.query(`${declare}; FETCH ALL rainstorm_rows; CLOSE rainstorm_rows`);
  const [fetched] = [results].flat().slice(-2);
  return fetched.rows;
}

/** The client library calls the `handle` methods with the server's messages. */
class BoundQuery implements Submittable {
  readonly #sql: string;
  readonly #values: readonly unknown[];
  readonly #result = Promise.withResolvers<Row[]>();
  readonly #rows: Row[] = [];
  #names: readonly string[] = [];
  /** Until then, rows are those of `SWITCH`. */
  #isRestored = false;

  constructor(sql: string, values: readonly unknown[]) {
    this.#sql = sql;
    this.#values = values;
  }

  get rows(): Promise<Row[]> {
    return this.#result.promise;
  }

  submit(wire: Wire): void {
    wire.stream.cork();
    wire.parse({ name: '', text: SWITCH, types: [] }, true);
    wire.bind({ portal: SWITCH_PORTAL }, true);
    wire.execute({ portal: SWITCH_PORTAL, rows: '1' }, true);
    wire.parse({ name: '', text: this.#sql, types: [] }, true);
    wire.bind({ values: this.#values.map(parameterText) }, true);
    wire.execute({ portal: SWITCH_PORTAL }, true);
    wire.close({ type: 'P', name: SWITCH_PORTAL }, true);
    wire.describe({ type: 'P' }, true);
    wire.execute({}, true);
    wire.sync();
    wire.stream.uncork();
  }

  handlePortalSuspended(): void {}

  handleCommandComplete(): void {
    this.#isRestored = true;
  }

  handleRowDescription({ fields }: { fields: readonly { name: string }[] }): void {
    this.#names = fields.map(({ name }) => name);
  }

  handleDataRow({ fields }: { fields: readonly (string | null)[] }): void {
    if (!this.#isRestored) return;
    this.#rows.push(Object.fromEntries(this.#names.map((name, i) => [name, fields[i]])));
  }

  handleError(error: unknown): void {
    this.#result.reject(error);
  }

  handleReadyForQuery(): void {
    this.#result.resolve(this.#rows);
  }
}

function parameterText(value: unknown): string | null {
  if (value === null || value === undefined) return null;
  if (!Array.isArray(value)) return String(value);
  const elements = value.map((element) => `"${String(element).replace(/["\\]/g, '\\$&')}"`);
  return `{${elements.join(',')}}`;
}
