/** What can go wrong while a new version switches to its tables. */
import { appendFileSync } from 'node:fs';
import type { ExecutionContext } from 'ava';
import { EditedQuery, totals } from '../../e2e/helpers/edited-query.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { followedRun, serialTest } from './followed-run.ts';
import { PASSWORD, PostgresServer } from './server.ts';

/** Each test has its own, because an open transaction delays every new slot. */
async function startServer(t: ExecutionContext): Promise<PostgresServer> {
  t.timeout(600_000);
  const server = new PostgresServer();
  t.teardown(() => server.remove());
  await server.start();
  return server;
}

function urlOf(server: PostgresServer, place: Place, table: string): string {
  return `'${server.directUrl(table)}?password.file=${place.write('password', PASSWORD)}'`;
}

function shows(server: PostgresServer, table: string, rows: string): Promise<unknown> {
  const read = () => server.sql(`TABLE ${table}`).catch(String);
  return until(async () => String(await read()) === rows, { what: rows });
}

serialTest(
  'a commit that fails after its rehearsal is reported, and the old text recovers',
  async (t) => {
    const server = await startServer(t);
    // It refuses a negative number, once it has a lock. Only the check with the number 1 passes.
    await server.sql(`CREATE TABLE picky (n bigint); CREATE SEQUENCE checks START 2;
    CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      IF nextval('checks') = 1 THEN RETURN NULL; END IF;
      PERFORM pg_advisory_xact_lock(1);
      RAISE check_violation USING MESSAGE = 'too small';
    END $$;
    CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON picky INITIALLY DEFERRED
      FOR EACH ROW WHEN (new.n < 0) EXECUTE FUNCTION refuse()`);
    const job = new EditedQuery(t, '');
    const text = (columns: string, n: string) =>
      `${totals(columns)}COPY (SELECT ${n} AS n FROM 'in.csv') TO ${urlOf(server, job.place, 'picky')}`;
    const old = text('country, sum(price) AS revenue', 'count(*)');
    const edited = text('channel, count(*) AS n', '-sum(price)');
    job.place.write('q.sql', old);
    const running = job.start();
    await job.shows('DE|25 FR|35');
    await shows(server, 'picky', '3');
    t.regex(await job.update(edited), /^1 .*keeps running its old code.*too small/);
    t.is(job.rows(), 'DE|25 FR|35');

    await server.sql('ALTER SEQUENCE checks RESTART 1');
    const unlock = await server.begin('SELECT pg_advisory_xact_lock(1)');
    t.teardown(unlock);
    const updated = job.update(edited);
    await job.shows('1|2 2|1');
    appendFileSync(job.place.path('in.csv'), 'DE,2,1\n');
    await job.shows('1|2 2|2'); // so the first commit has been logged
    await unlock();
    t.regex(
      await updated,
      /^1 .*too small.*; switched: sqlite:shop\.db\/t; not switched: \S+picky/,
    );
    t.is((await running.ended).code, 1);
    const stopped = await job.place.run(['stop', 'q', '--now']);
    t.is(stopped.code, 1);
    t.regex(stopped.stderr, /picky may hold the results of another version/);
    t.regex(await job.update(old), /^2 .*only some of its tables.*run its command again/);
    job.start();
    await job.shows('DE|26 FR|35');
    await shows(server, 'picky', '4');
  },
);

serialTest('an update succeeds if the query is rebuilt meanwhile', async (t) => {
  const server = await startServer(t);
  await server.sql(
    'CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (1, 5)',
  );
  const place = new Place(t);
  const [from, to] = ['stock', 'total'].map((table) => urlOf(server, place, table));
  const write = (value: string) =>
    place.write('q.sql', `COPY (SELECT ${value} AS n FROM ${from}) TO ${to}`);
  write('max(n)');
  const running = followedRun(t, place, ['run', 'q.sql', '--follow']);
  await shows(server, 'total', '5');
  const commit = await server.begin('SELECT txid_current()');
  t.teardown(commit);
  write('sum(n)');
  const update = place.start(['update', 'q']);
  await until(() => update.stderr().includes('a new version ('), { what: 'a new version' });
  const waiting = "SELECT 1 FROM pg_locks WHERE NOT granted AND locktype = 'transactionid'";
  await until(async () => (await server.sql(waiting)).length > 0, { what: 'its slot to wait' });
  await server.sql(
    'ALTER TABLE stock ALTER n TYPE bigint; INSERT INTO stock VALUES (2, 10000000000)',
  );
  t.teardown(() => {
    if (!t.passed) t.log(update.stderr());
  });
  await until(() => running.stderr().includes('continues as'), { what: 'the old job to fail' });
  t.notRegex(running.stderr(), /: failed,/);
  await commit();
  const { code, stderr } = await update.ended;
  t.is(code, 0, stderr);
  await shows(server, 'total', '10000000005');
});
