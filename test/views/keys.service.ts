/** The analysis of written and drawn views. A key query that misses a key would leave rows stale. */
import test, { type ExecutionContext } from 'ava';
import { Connection } from '../../src/connectors/postgres/client/connection.ts';
import { seededRandom } from '../../src/core/index.ts';
import type { ViewAnalysis } from '../../src/views/keys/analysis.ts';
import { analyzeView } from '../../src/views/keys/analyze-view.ts';
import type { Session } from '../../src/views/session.ts';
import { serialTest } from '../connectors/postgres/followed-run.ts';
import { PostgresServer, postgresMissing } from '../connectors/postgres/server.ts';
import { scaled } from '../helpers/soak.ts';
import { drawTables } from './drawn-changes.ts';
import { ViewDrawer } from './drawn-views.ts';
import { HIDDEN_INPUTS, KEYS, OBJECTS } from './key-cases.ts';
import { missedRows } from './missed-rows.ts';
import { Refreshing } from './refreshing.ts';

const server = new PostgresServer();
/** In this style India's times end with IST, which is read as Israel's. */
const SETTINGS = `SET search_path = cases, public; SET DateStyle = 'SQL, DMY';
  SET TimeZone = 'Asia/Kolkata'; SET IntervalStyle = sql_standard`;
let cases: Refreshing;

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  cases = await Refreshing.create(server, 'cases', `${drawTables(seededRandom(0))}; ${OBJECTS}`);
});
test.after.always(() => server.remove());

async function sessionFor(t: ExecutionContext): Promise<Session> {
  const session = await Connection.open(cases.context());
  t.teardown(() => session.close());
  await session.query(SETTINGS);
  return session;
}

async function analyze(session: Session, query: string): Promise<ViewAnalysis> {
  const [{ oid }] = await session.query(
    `DROP VIEW IF EXISTS v; CREATE VIEW v AS ${query}; SELECT 'v'::regclass::oid AS oid`,
  );
  return analyzeView(session, Number(oid));
}

function summaryOf({ key, keyObstacle, tables }: ViewAnalysis): string {
  const uncovered = tables.filter(({ keyQuery }) => keyQuery === null).map(({ table }) => table);
  return keyObstacle ?? [key.map(({ name }) => name).join(', '), ...uncovered].join(' without ');
}

serialTest('a view gets the finest key that covers most of its tables', async (t) => {
  const session = await sessionFor(t);
  for (const [expected, query] of KEYS) {
    const analysis = await analyze(session, query);
    t.is(summaryOf(analysis), expected, query);
    t.deepEqual(await missedRows(session, 'v', analysis, seededRandom(query.length)), [], query);
  }
});

serialTest('the key queries of drawn views find every row that changes', async (t) => {
  const session = await sessionFor(t);
  const seeds = scaled(100, 3000);
  let keyed = 0;
  for (let seed = 1; seed <= seeds; seed++) {
    const random = seededRandom(seed);
    const query = new ViewDrawer(random).view();
    const analysis = await analyze(session, query);
    if (analysis.key.length > 0) keyed += 1;
    t.deepEqual(await missedRows(session, 'v', analysis, random), [], `seed ${seed}: ${query}`);
  }
  t.log(`${keyed} of ${seeds} views have a key`);
  t.true(keyed > seeds * 0.4);
});

serialTest('inputs that no slot reports are named', async (t) => {
  const session = await sessionFor(t);
  for (const [input, expression] of HIDDEN_INPUTS) {
    const { hiddenInputs, readsDate, key } = await analyze(
      session,
      `SELECT ${expression} AS value FROM a`,
    );
    const inputs = readsDate ? [...hiddenInputs, 'the date'] : hiddenInputs;
    t.deepEqual(inputs, input === null ? [] : [input], expression);
    if (!readsDate) t.deepEqual(key, [], expression);
  }
});

serialTest('inner materialized views are replaced, and nothing that looks like them', async (t) => {
  const session = await sessionFor(t);
  await session.query(`CREATE VIEW plain AS TABLE sums;
    CREATE MATERIALIZED VIEW "odd "" FROM" (k) AS SELECT x FROM plain WITH NO DATA`);
  const analysis = await analyze(
    session,
    `SELECT cases.sums, ' FROM cases.sums' AS text, NULL::sums AS nothing, to_jsonb(s) AS json,
       k IS DISTINCT FROM cases.sums AS differs, substring('abc' FROM cases.sums), date '2024-03-01'
     FROM (SELECT x AS sums FROM ONLY sums) cases, sums s JOIN "odd "" FROM" ON k = x
     ORDER BY k, cases.sums`,
  );
  t.deepEqual(analysis.hiddenInputs, []);
  t.deepEqual(analysis.innerMaterializedViews, ['cases.sums', 'cases.odd " FROM']);
  const rows = await session.query(analysis.sql);
  await session.query('REFRESH MATERIALIZED VIEW sums; REFRESH MATERIALIZED VIEW "odd "" FROM"');
  t.not(rows.length, 0);
  t.deepEqual(rows, await session.query('TABLE v'));
});

serialTest('the missing indexes are no longer reported once they exist', async (t) => {
  const session = await sessionFor(t);
  const query = 'SELECT lower(a.part), count(*) FROM a JOIN b ON b.x = a.id GROUP BY 1';
  const { missingIndexes } = await analyze(session, query);
  t.is(missingIndexes.length, 2);
  t.is(missingIndexes[1], 'CREATE INDEX ON "cases"."b" ("x")');
  await session.query(missingIndexes.join(';'));
  t.deepEqual((await analyze(session, query)).missingIndexes, []);
});

serialTest('the analysis does not wait for a migration', async (t) => {
  const session = await sessionFor(t);
  const [{ oid }] = await session.query("SELECT 'sums'::regclass::oid AS oid");
  t.teardown(await server.begin('LOCK cases.b'));
  await t.throwsAsync(analyzeView(session, Number(oid)), { message: /lock timeout/ });
  await t.throwsAsync(analyze(session, 'SELECT size_of_b()'), { message: /lock timeout/ });
});

serialTest("a catalog query has built-in names, and leaves the user's search path", async (t) => {
  const session = await sessionFor(t);
  await session.query('CREATE FUNCTION cardinality(oid[]) RETURNS int LANGUAGE sql RETURN -1');
  const sql = (oids: string) =>
    `SELECT cardinality(${oids}::oid[]) AS n, to_regclass('a') AS found`;
  const settings = "SELECT current_setting('search_path') AS path, current_setting('jit') AS jit";
  const before = await session.query(settings);
  t.deepEqual(await session.query(sql("'{7}'")), [{ n: '-1', found: 'a' }]);
  for (const begin of ['SELECT', 'BEGIN']) {
    await session.query(begin);
    t.deepEqual(await session.queryCatalog(sql("'{7}'")), [{ n: '1', found: 'a' }]);
    t.deepEqual(await session.queryCatalog(sql('$1'), [[7]]), [{ n: '1', found: 'a' }]);
    t.deepEqual(await session.query(settings), before);
  }
  await session.query('COMMIT');
  await t.throwsAsync(session.queryCatalog(sql('$1'), ['no array']), { message: /malformed/ });
  await t.throwsAsync(session.queryCatalog('TABLE a'), { message: /"a" does not exist/ });
  t.deepEqual(await session.query(settings), before);
});
