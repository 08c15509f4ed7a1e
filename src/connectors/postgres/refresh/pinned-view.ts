/**
 * Gives `verify --source` a view that the server refreshes and its table, both as of the snapshot of
 * one refresh. `views/refresh/pins.ts` has the protocol with the running job.
 */
import { fault, sleep } from '../../../core/index.ts';
import type { StoredView } from '../../../job/index.ts';
import {
  beginAt,
  findPin,
  findView,
  type PreparedView,
  prepareView,
  requestPin,
} from '../../../views/index.ts';
import { failed } from '../../external/errors.ts';
import type { PinnedView, ViewToPin } from '../../pinned-rows.ts';
import { quoteName } from '../../sql/statements.ts';
import { quoteTable } from '../client/address.ts';
import { holds } from '../client/catalog.ts';
import { Connection } from '../client/connection.ts';
import { lackOfSessions } from '../client/pool-room.ts';
import { tableOf } from '../client/sink-table.ts';
import { whenUnlocked } from '../client/when-unlocked.ts';
import type { SourceContext } from '../source/source-options.ts';
import { serverVersion, withoutTimeouts } from '../source/source-sessions.ts';
import { countedRows } from '../verify/counted-rows.ts';
import { nameOf } from './fenced-tables.ts';

const POLL_MS = 100;
/** For the request, the job's pin, the view and the table. */
const SESSIONS = 4;
const DAY = "to_char(now(), 'YYYY-MM-DD')";
const FLOAT = /^(?:real|double precision)$/;
const LISTING = /^(?:text|character varying|jsonb?|xml|tsvector)|\[\]$/;
const HAS_LISTING_AGGREGATE = `EXISTS (SELECT FROM pg_proc WHERE oid = ANY ($1::oid[]) AND proname IN
  ('array_agg', 'string_agg', 'json_agg', 'jsonb_agg', 'json_object_agg', 'xmlagg'))`;

/** A string is why the table is stale. */
export async function pinView(
  context: SourceContext,
  wanted: ViewToPin,
): Promise<PinnedView | string> {
  const table = tableOf(wanted.output);
  const problem = await lackOfSessions(context, SESSIONS);
  if (problem !== null) throw fault('VERIFY_REFUSED', { name: context.jobName, problem });
  const asking = await Connection.open(context);
  const patient = withoutTimeouts('LOCAL', await serverVersion(asking));
  await asking.query(`BEGIN; ${patient}`);
  const [{ today }] = await asking.query(`SELECT ${DAY} AS today`);
  const request = await requestPin(asking, table);
  let snapshot: string | null = null;
  while (snapshot === null) {
    const problem = wanted.problemOf(nameOf(table));
    if (problem !== null) return problem;
    await sleep(context.clock, POLL_MS, context.signal);
    snapshot = await findPin(asking, request);
  }

  const [ofView, ofTable] = [await Connection.open(context), await Connection.open(context)];
  const name = { schema: wanted.view.schema, table: wanted.view.name };
  const oid = await findView(ofView, name);
  const prepared = await whenUnlocked(context, () => prepareView(ofView, oid));
  // Selecting nothing locks the tables, which a later TRUNCATE would empty for these snapshots too.
  const locking = (from: string): string =>
    `${patient}; ${prepared.searchPath}; SELECT FROM ${from} LIMIT 0`;
  await beginAt(ofView, snapshot);
  await ofView.query(locking(prepared.rows));
  await ofTable.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; ${locking(quoteTable(table))}`);
  if ((await findPin(asking, request)) !== snapshot)
    throw failed(context, 'the job has lost the snapshot for the comparison; try again');
  asking.close();

  const view = withColumns(wanted.view, prepared);
  const sides = (wrap: (from: string) => string): ReturnType<PinnedView['rows']> => ({
    view: countedRows(ofView, wrap(prepared.rows), view),
    table: countedRows(ofTable, wrap(quoteTable(table)), view),
  });
  const hasLists = await holds(ofView, HAS_LISTING_AGGREGATE, [prepared.analysis.routines]);
  const hasPassedMidnight =
    prepared.analysis.readsDate && (await holds(ofView, `(${DAY} <> $1)`, [today]));
  return {
    commit: `snapshot ${snapshot}`,
    view,
    hiddenInputs: hasPassedMidnight
      ? ['the date, which has just changed']
      : prepared.analysis.hiddenInputs,
    rows: () => sides((from) => from),
    unorderedRows: hasLists ? () => sides((from) => withSortedCharacters(from, prepared)) : null,
  };
}

/** Values must have the same text, except floats, whose sums depend on the order of the rows. */
function withColumns(view: StoredView, prepared: PreparedView): StoredView {
  const columns = prepared.columns.map(({ name, type }) => {
    return { name, type: 'string', sqlType: type, portableType: FLOAT.test(type) ? type : 'text' };
  });
  return { ...view, columns, latitudes: ['float'] };
}

/** The same items in another order have the same characters, however they are nested or joined. */
function withSortedCharacters(from: string, { columns }: PreparedView): string {
  const items = columns.map(({ name, type }) => {
    const value = `given.${quoteName(name)}`;
    const sorted = `(SELECT string_agg(c, '' ORDER BY c) FROM unnest(string_to_array(${value}::text COLLATE "C", NULL)) AS c)`;
    return `${LISTING.test(type) ? sorted : value} AS ${quoteName(name)}`;
  });
  return `(SELECT ${items.join(', ')} FROM (SELECT * FROM ${from}) AS given) AS sorted`;
}
