/** `rainstorm stop` while the first transaction of a new version is being committed. */
import test from 'ava';
import type { JobView } from '../../../src/leader/index.ts';
import { Cluster } from '../../cluster/cluster.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { followedRun, serialTest } from './followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await server.sql(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      PERFORM pg_advisory_xact_lock(1);
      IF new.n < 0 THEN RAISE check_violation USING MESSAGE = 'too small'; END IF;
      RETURN NULL;
    END $$`);
});
test.after.always(() => server.remove());

/** Starts a job that writes 5 to the table `name`. A commit of any other number waits for `unlock`. */
async function startJob(t, name, reach = []) {
  t.timeout(600_000);
  await server.sql(`CREATE TABLE ${name}_in (id int PRIMARY KEY, n int);
    INSERT INTO ${name}_in VALUES (1, 5), (2, 3);
    CREATE TABLE ${name} (n bigint CONSTRAINT not_two CHECK (n <> 2));
    CREATE CONSTRAINT TRIGGER hold AFTER INSERT OR UPDATE ON ${name} INITIALLY DEFERRED
      FOR EACH ROW WHEN (new.n <> 5) EXECUTE FUNCTION hold()`);
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const url = (table) => `'${server.directUrl(table)}?${secret}'`;
  const write = (value) =>
    place.write(
      `${name}.sql`,
      `COPY (SELECT ${value} AS n FROM ${url(`${name}_in`)}) TO ${url(name)}`,
    );
  const rows = async () => String(await server.sql(`TABLE ${name}`));
  write('max(n)');
  const running = followedRun(t, place, ['run', `${name}.sql`, '--follow', ...reach]);
  await until(async () => (await rows()) === '5', { what: 'the first result' });
  const unlock = await server.begin('SELECT pg_advisory_xact_lock(1)');
  t.teardown(unlock);

  const update = (value) => {
    write(value);
    return place.start(['update', name, ...reach]);
  };
  /** Lets the commit through once the stop has reached the leader. */
  const stopDuringCommit = async (job = name) => {
    await whenCommitWaits();
    const stop = place.start(['stop', job, ...reach]);
    await until(() => stop.stderr() + stop.stdout() !== '', { what: 'the stop to begin' });
    await unlock();
    return stop.ended;
  };
  const slots = () =>
    server.sql(`SELECT slot_name FROM pg_replication_slots WHERE slot_name LIKE '%_${name}_%'`);
  return { place, running, rows, slots, write, update, stopDuringCommit };
}

function whenCommitWaits() {
  const waiting = "SELECT 1 FROM pg_locks WHERE NOT granted AND locktype = 'advisory'";
  return until(async () => (await server.sql(waiting)).length > 0, { what: 'the commit to wait' });
}

/** The exit code and the messages, in one line. */
function outcome({ code, stdout, stderr }) {
  return `${code} ${oneLine(stderr)} ${stdout}`.replace(/\s+/g, ' ');
}

serialTest('a stop completes the switch of a rebuild for wider types', async (t) => {
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const [{ address }] = await cluster.grow(1);
  const job = await startJob(t, 'widened', ['--cluster', address]);
  await server.sql(
    'ALTER TABLE widened_in ALTER n TYPE bigint; UPDATE widened_in SET n = 10000000000',
  );
  await until(() => /continues as|rebuilding/.test(job.running.stderr()), { what: 'the rebuild' });
  t.regex(outcome(await job.stopDuringCommit()), /^0 .*is stopped/);
  t.regex(outcome(await job.running.ended), /^0 /);
  t.is(await job.rows(), '10000000000');
  t.deepEqual(await job.slots(), []);
});

serialTest('a stop by the id of the old job completes the switch of an edit', async (t) => {
  const job = await startJob(t, 'edited');
  const [old] = await job.place.list<JobView[]>('jobs');
  // A version that has failed must not hide the one that is switching.
  t.regex(outcome(await job.update('count(*)').ended), /^1 .*not_two/);
  const update = job.update('sum(n)');
  t.regex(outcome(await job.stopDuringCommit(old.job)), /^0 .*is stopped/);
  t.regex(outcome(await update.ended), /^0 .*revision \d/);
  t.regex(outcome(await job.running.ended), /^0 /);
  t.is(await job.rows(), '8');
  t.deepEqual(await job.slots(), []);
});

serialTest('a stop drains the old job if the database rejects the switch', async (t) => {
  const job = await startJob(t, 'rejected');
  const update = job.update('-sum(n)');
  t.regex(outcome(await job.stopDuringCommit()), /^0 .*is stopped/);
  t.regex(outcome(await update.ended), /^1 .*before it took over.*too small/);
  t.regex(outcome(await job.running.ended), /^0 /);
  t.is(await job.rows(), '5');
  t.deepEqual(await job.slots(), []);
});

serialTest(
  'during a switch, savepoint --stop is refused and stop --now exits with 1',
  async (t) => {
    const job = await startJob(t, 'cancelled');
    const update = job.update('sum(n)');
    await whenCommitWaits();
    t.regex(
      outcome(await job.place.run(['savepoint', 'cancelled', 'saved', '--stop'])),
      /^2 .*a new version is taking over its tables/,
    );
    t.regex(
      outcome(await job.place.run(['stop', 'cancelled', '--now'])),
      /^1 .*cancelled may hold the results of another version/,
    );
    t.regex(outcome(await update.ended), /^1 .*during its switch.*possibly switched: \S+cancelled/);
    t.deepEqual(await job.slots(), []);
  },
);

serialTest('a rebuild takes its table from a version that ended during its switch', async (t) => {
  const job = await startJob(t, 'retaken');
  const update = job.update('sum(n)');
  await whenCommitWaits();
  const [, version] = await job.place.list<JobView[]>('jobs');
  t.regex(outcome(await job.stopDuringCommit(version.job)), /^0 .*is cancelled/);
  await update.ended;
  job.write('max(n)');
  await server.sql(
    'ALTER TABLE retaken_in ALTER n TYPE bigint; UPDATE retaken_in SET n = 10000000000',
  );
  const isOver = async () =>
    (await job.rows()) === '10000000000' || job.running.stderr().includes('rainstorm: ');
  await until(isOver, { what: 'the rebuild' });
  t.is(await job.rows(), '10000000000');
});
