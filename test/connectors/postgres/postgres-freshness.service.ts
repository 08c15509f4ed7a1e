/** `--freshness` and the lag, with a source that knows the time of each commit. */
import test, { type ExecutionContext } from 'ava';
import { jobView, untilCurrent, untilLag, untilResting } from '../../e2e/helpers/freshness.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { whyNoBrowser } from '../../helpers/browser.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { answers, openRun } from '../../page/open-page.ts';
import { followedRun, serialTest } from './followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';
import { ViewShop } from './view-shop.ts';

process.env.PGPASSWORD = PASSWORD;

const server = new PostgresServer();

test.before(async () => {
  if (postgresMissing === null) await server.start();
});
test.after.always(() => server.remove());

/** Follows the sum of the new table `name` into `name_total`, and returns once the job is current. */
async function followTotal(t: ExecutionContext, name: string, freshness: string) {
  const place = new Place(t);
  await server.sql(`CREATE TABLE ${name} (id serial PRIMARY KEY, k int NOT NULL DEFAULT 1, n int); INSERT INTO ${name} (n) VALUES (1);
    CREATE TABLE ${name}_total (k int PRIMARY KEY, total int)`);
  place.write(
    'total.sql',
    `SELECT k, sum(n)::INT AS total FROM '${server.directUrl(name)}' GROUP BY 1`,
  );
  const to = server.url(`${name}_total`);
  const start = () =>
    followedRun(t, place, ['run', 'total.sql', '--follow', '--to', to, '--freshness', freshness]);
  const shown = async () => Number((await server.sql(`SELECT total FROM ${name}_total`))[0]);
  const reaches = (total: number) =>
    until(async () => (await shown()) === total, { what: `the total ${total}` });
  const add = (n: number, rows = 1) =>
    server.sql(`INSERT INTO ${name} (n) SELECT ${n} FROM generate_series(1, ${rows})`);
  const running = start();
  const failed = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  await Promise.race([reaches(1), failed]);
  await untilCurrent(place);
  return { place, running, start, shown, reaches, add };
}

/** Adds rows until one of them waits, and returns the total with it. */
async function addUntilOneWaits(job: Awaited<ReturnType<typeof followTotal>>): Promise<number> {
  for (let total = (await job.shown()) + 1; ; total++) {
    await job.add(1);
    const isDecided = async () =>
      (await job.shown()) === total || ((await jobView(job.place))?.lagMs ?? 0) > 1500;
    await until(isDecided, { what: 'a result or a rest' });
    if ((await job.shown()) !== total) return total;
  }
}

serialTest('transactions wait together during a rest, and a stop delivers them', async (t) => {
  const job = await followTotal(t, 'trickle', '1h');
  const total = await addUntilOneWaits(job);
  await server.sql(`CREATE TABLE written (total int);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO written VALUES (NEW.total); RETURN NULL; END';
    CREATE TRIGGER note AFTER INSERT OR UPDATE ON trickle_total FOR EACH ROW EXECUTE FUNCTION note()`);
  for (const n of [10, 100, 1000]) await job.add(n);
  await untilSent();
  t.is(await job.shown(), total - 1);
  t.like(await job.place.run(['stop', 'total']), { code: 0 });
  t.deepEqual(await server.sql('TABLE written'), [String(total + 1110)]);
});

async function untilSent(): Promise<void> {
  const [end] = await server.sql('SELECT pg_current_wal_flush_lsn()');
  const sent = `SELECT 1 FROM pg_stat_replication WHERE sent_lsn >= '${end}'`;
  await until(async () => (await server.sql(sent)).length > 0, { what: 'the changes to be sent' });
}

serialTest(
  'a large transaction and a savepoint end a rest, and a new version keeps the freshness',
  async (t) => {
    const job = await followTotal(t, 'bulk', '1h');
    const before = await addUntilOneWaits(job);
    await job.add(1, 20_000);
    await job.reaches(before + 20_000);
    await job.place.done(t, ['update', 'total', '--rebuild']);
    const version = await untilCurrent(job.place);
    t.truthy(version.replaces);
    t.is(version.freshnessMs, 3_600_000);
    const total = await addUntilOneWaits(job);
    await job.place.done(t, ['savepoint', 'total', 'saved', '--stop']);
    await job.reaches(total);
  },
);

serialTest(
  'the lag counts from the commit, through a restart and until the sink has the result',
  async (t) => {
    const job = await followTotal(t, 'lagging', '0');
    const commit = await server.begin('LOCK TABLE lagging_total IN EXCLUSIVE MODE');
    await job.add(1);
    await untilResting(job.place);
    await commit();
    await untilCurrent(job.place);
    t.is(await job.shown(), 2);
    job.running.interrupt();
    await job.running.ended;

    await job.add(1);
    const committedAt = Date.now();
    await server.sql('SELECT pg_sleep(3)'); // the change must be older than the process that reads it
    await server.sql(`CREATE FUNCTION waits() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
    CREATE TRIGGER waits AFTER INSERT OR UPDATE ON lagging_total FOR EACH ROW EXECUTE FUNCTION waits()`);
    const unlock = await server.begin('SELECT pg_advisory_xact_lock(1)');
    const startedAt = Date.now();
    job.start();
    await untilLag(
      job.place,
      'a lag from before the start',
      (lagMs) => lagMs > Date.now() - startedAt + 500,
    );
    const { lagMs = Number.NaN } = await untilResting(job.place);
    t.true(lagMs < Date.now() - committedAt + 60_000);
    await unlock();
    await job.reaches(3);
    await untilCurrent(job.place);
  },
);

serialTest('verify --source ends a rest', async (t) => {
  const shop = await ViewShop.create(t, server, 'verified');
  const running = shop.start(shop.copying(['sales'], '--freshness', '1h'));
  await shop.untilEqual(running, 'live_sales', 'TABLE sales');
  const stopWriting = await shop.write();
  await untilResting(shop.place);
  t.like(await shop.verify(), { code: 0 });
  await untilResting(shop.place);
  await stopWriting();
  t.like(await shop.verify(), { code: 0 });
});

testUnless(
  postgresMissing ?? whyNoBrowser(),
  'the web UI shows the lag of a mirror, and its tables',
  async (t) => {
    const place = new Place(t);
    await server.sql('CREATE TABLE shown (id int PRIMARY KEY); INSERT INTO shown VALUES (1)');
    const changes = `rainstorm.changes('${server.directUrl('shown')}', follow=True)`;
    const mirror = `${changes}.to('${server.url('shown_copy')}', apply=True)`;
    place.write('job.py', `import rainstorm\n${mirror}\nrainstorm.run()\n`);
    followedRun(t, place, ['run', 'job.py']);
    const page = await openRun(t, place);
    const tables = page.getByRole('region', { name: 'Mirrored tables' });
    await tables.getByRole('row', { name: /^shown\S* following 0 s/ }).waitFor();

    const commit = await server.begin('LOCK TABLE shown_copy IN EXCLUSIVE MODE');
    await server.sql('INSERT INTO shown VALUES (2)');
    await tables.getByRole('row', { name: /^shown\S* \w+ [1-9]\d* s/ }).waitFor();
    t.is(await page.getByText('All input so far is processed').count(), 0);
    await commit();
    await answers(page, 'Is it keeping up', /Yes\s*All input so far is processed/);
  },
  { isSerial: true },
);
