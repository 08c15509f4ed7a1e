/** Several restores of one savepoint, which has only one replication slot to hand over. */
import test, { type ExecutionContext } from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { followedRun, serialTest } from './followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();
const RUN = ['run', 'q.sql', '--follow'];
const RESTORE = [...RUN, '--from', 'saved'];
const COPY = ['run', 'copy.sql', '--follow', '--from', 'saved', '--data', 'other'];

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

function leftovers(): Promise<string[]> {
  return server.sql(`SELECT slot_name FROM pg_replication_slots
    UNION ALL SELECT pubname FROM pg_publication WHERE pubname <> 'given' ORDER BY 1`);
}

/** Adds a sale, and waits until `table` has counted it. */
async function follows(table: string): Promise<void> {
  const [count] = await server.sql('INSERT INTO sales DEFAULT VALUES RETURNING id');
  const read = () => server.sql(`TABLE ${table}`).catch(String);
  await until(async () => String(await read()) === count, { what: `${count} in ${table}` });
}

async function saved(t: ExecutionContext, option = ''): Promise<Place> {
  t.timeout(600_000);
  await server.sql(`DROP TABLE IF EXISTS sales, q, copy, rainstorm_progress;
    DROP PUBLICATION IF EXISTS given;
    CREATE TABLE sales (id serial PRIMARY KEY); CREATE PUBLICATION given FOR TABLE sales`);
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const url = (table: string) => `${server.directUrl(table)}?${secret}`;
  const query = `SELECT count(*) AS n FROM '${url('sales')}${option}'`;
  for (const name of ['q', 'copy']) place.write(`${name}.sql`, `COPY (${query}) TO '${url(name)}'`);
  const first = followedRun(t, place, RUN);
  await follows('q');
  await follows('q');
  await place.done(t, ['savepoint', 'q', 'saved', '--stop']);
  await first.ended;
  return place;
}

/** A copy is refused unless it is rebuilt, and leaves the server as it was. */
async function tryCopies(t: ExecutionContext, place: Place): Promise<void> {
  const before = await leftovers();
  const { stderr } = await followedRun(t, place, [...COPY, '--keep-state']).ended;
  t.regex(stderr.replace(/\s+/g, ' '), /taken by an earlier restore/);
  const copy = followedRun(t, place, COPY);
  await follows('copy');
  await follows('copy');
  await place.done(t, ['stop', 'copy', '--now', '--data', 'other']);
  await copy.ended;
  t.deepEqual(await leftovers(), before);
}

serialTest('a copy leaves the slot of a running restore, which can hand it on', async (t) => {
  const place = await saved(t);
  const restored = followedRun(t, place, RESTORE);
  await follows('q');
  await tryCopies(t, place);
  await follows('q');
  await place.done(t, ['savepoint', 'q', 'later', '--stop']);
  await restored.ended;
  followedRun(t, place, [...RUN, '--from', 'later']);
  await follows('q');
  await place.done(t, ['stop', 'q']);
  t.deepEqual(await leftovers(), []);
});

serialTest('a copy leaves the slot of a suspended restore with a given publication', async (t) => {
  const place = await saved(t, '&publication=given');
  const restored = followedRun(t, place, RESTORE);
  await follows('q');
  restored.interrupt();
  await restored.ended;
  await tryCopies(t, place);
  followedRun(t, place, RESTORE);
  await follows('q');
  await place.done(t, ['stop', 'q']);
  t.deepEqual(await leftovers(), []);
});

serialTest('a copy leaves a slot that has been read under its saved name', async (t) => {
  const place = await saved(t);
  await server.sql('INSERT INTO sales DEFAULT VALUES');
  const advance = `SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn())
    FROM pg_replication_slots WHERE NOT active`;
  await until(async () => (await server.sql(advance)).length > 0, { what: 'a free slot' });
  await tryCopies(t, place);
});
