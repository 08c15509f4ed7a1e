/**
 * Keeps drawn views current under concurrent changes. Each refresh is compared with PostgreSQL's
 * result at its own snapshot, and each table again once the writers have paused.
 */
import test from 'ava';
import { Connection } from '../../src/connectors/postgres/client/connection.ts';
import { seededRandom } from '../../src/core/index.ts';
import type { Session } from '../../src/views/index.ts';
import { analyzeView } from '../../src/views/keys/analyze-view.ts';
import { serialTest } from '../connectors/postgres/followed-run.ts';
import { PostgresServer, postgresMissing } from '../connectors/postgres/server.ts';
import { scaled } from '../helpers/soak.ts';
import { drawChange, drawTables, pick, TABLES } from './drawn-changes.ts';
import { ViewDrawer } from './drawn-views.ts';
import { Refreshing } from './refreshing.ts';

const VIEWS = Array.from({ length: 12 }, (_, place) => `v${place}`);
const ROUNDS = 5;
const DRAWS_MAX = 4;
const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

interface Observed {
  readonly view: string;
  readonly isByKey: boolean;
  readonly isEqual: boolean;
}

/** A session that compares a table with its view after each statement that writes differences. */
async function observedSession(tables: Refreshing, observed: Observed[]): Promise<Session> {
  const session: Session = await Connection.open(tables.context());
  const query = session.query.bind(session);
  const rowsOf = (name: string) =>
    `ARRAY(SELECT r::text FROM ${tables.schema}.${name} r ORDER BY 1)`;
  session.query = async <Row>(sql: string, values?: readonly unknown[]) => {
    const rows = await query<Row>(sql, values);
    const view = /DELETE FROM \S+"live_(\w+)"/.exec(sql)?.[1];
    if (view === undefined) return rows;
    const equal = await query(`SELECT WHERE ${rowsOf(view)} = ${rowsOf(`live_${view}`)}`);
    observed.push({ view, isByKey: Boolean(values?.length), isEqual: equal.length === 1 });
    return rows;
  };
  return session;
}

/** A round changes most tables, so a view is drawn again if its key does not cover them all. */
async function createViews(tables: Refreshing, drawer: ViewDrawer): Promise<string[]> {
  const session = await Connection.open(tables.context());
  const queries: string[] = [];
  for (const [place, view] of VIEWS.entries()) {
    for (let draws = 0; draws < DRAWS_MAX; draws++) {
      queries[place] = drawer.view();
      const [oid] = await tables.sql(
        `DROP VIEW IF EXISTS ${view}; CREATE VIEW ${view} AS ${queries[place]}; SELECT '${view}'::regclass::oid`,
      );
      const analysis = await analyzeView(session, Number(oid));
      if (analysis.tables.every(({ keyQuery }) => keyQuery !== null)) break;
    }
  }
  session.close();
  return queries;
}

serialTest('drawn views equal their tables in every cycle, often by key', async (t) => {
  const observed: Observed[] = [];
  for (let seed = 1; seed <= scaled(2, 40); seed++) {
    const random = seededRandom(-seed);
    const schema = `seed_${seed}`;
    const tables = await Refreshing.create(server, schema, drawTables(random));
    const views = await createViews(tables, new ViewDrawer(random));
    const changesOf = (names: string[]) =>
      [1, 2].map(() => drawChange(random, names).sql).join(';');
    t.teardown(() => tables.stop());
    await tables.start(VIEWS, { connect: () => observedSession(tables, observed) });

    for (let round = 0; round < ROUNDS; round++) {
      // One transaction stays open over a cycle, and another commits during it.
      const locked = pick(random, TABLES);
      const others = TABLES.filter((table) => table !== locked);
      const commit = await server.begin(
        `SET LOCAL search_path = ${schema}; ${changesOf([locked])}`,
      );
      await tables.sql(changesOf(others));
      await Promise.all([tables.catchUp(), tables.sql(changesOf(others))]);
      await commit();
      await tables.catchUp();
      for (const [place, view] of VIEWS.entries()) {
        const context = `seed ${seed}, round ${round}: ${views[place]}`;
        t.deepEqual(await tables.differences(view), [], context);
        t.false(
          observed.some((refresh) => refresh.view === view && !refresh.isEqual),
          context,
        );
      }
    }
    tables.stop();
  }
  const byKey = observed.filter(({ isByKey }) => isByKey).length;
  t.log(`${byKey} of ${observed.length} refreshes were by key`);
  t.true(byKey > observed.length / 3);
});
