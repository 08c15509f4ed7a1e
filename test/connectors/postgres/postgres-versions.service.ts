/** New versions of a query from PostgreSQL to PostgreSQL. `npm run soak -- edits` adds edits and kills. */
import { appendFileSync } from 'node:fs';
import test from 'ava';
import type { JobView } from '../../../src/leader/index.ts';
import { Cluster } from '../../cluster/cluster.ts';
import { Place, type Running } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { rainstormCommand } from '../../helpers/processes.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { runEdits } from './edit-trial.ts';
import { followedRun, serialTest } from './followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

serialTest('a reader sees whole tables through killed edits of types and keys', async (t) => {
  t.timeout(600_000);
  const program = { command: rainstormCommand(), env: {} };
  const trial = { server, schema: 'edits', program, folder: tmpDir(t), seed: 1, kills: true };
  t.true((await runEdits({ ...trial, orders: 400, texts: [1, 0, 3], report: t.log })) > 0);
});

serialTest(
  'a view keeps a column from changing its type, and an empty table switches',
  async (t) => {
    await server.sql(
      'CREATE TABLE sales (id int PRIMARY KEY, price int); INSERT INTO sales VALUES (1, 5)',
    );
    const place = new Place(t);
    const secret = `password.file=${place.write('password', PASSWORD)}`;
    const [from, to] = ['sales', 'prices'].map((table) => `'${server.directUrl(table)}?${secret}'`);
    const write = (price: string) =>
      place.write('q.sql', `COPY (SELECT id, ${price} AS price FROM ${from} GROUP BY 1) TO ${to}`);
    const shows = (rows: string) =>
      until(async () => String(await server.sql('TABLE prices').catch(String)) === rows, {
        what: rows,
      });
    write('max(price)');
    followedRun(t, place, ['run', 'q.sql', '--follow']);
    await shows('1|5');
    await server.sql('CREATE VIEW dear AS SELECT price FROM prices; DELETE FROM sales');
    write("DATE '2024-01-01' + min(price)");
    const { stderr } = await place.run(['update', 'q']);
    t.regex(
      oneLine(stderr).replace(/\s+/g, ' '),
      /old code.*'price' must get the type date, but the view dear uses it/,
    );
    await shows('');
    await server.sql('DROP VIEW dear');
    await place.done(t, ['update', 'q']);
    await server.sql('INSERT INTO sales VALUES (2, 1)');
    await shows('2|2024-01-02');
  },
);

serialTest('a new version of a join of two tables has savepoints', async (t) => {
  await server.sql(`CREATE TABLE rides (id int PRIMARY KEY); INSERT INTO rides VALUES (3), (4);
    CREATE TABLE fares (id int PRIMARY KEY); INSERT INTO fares TABLE rides`);
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const url = (table: string) => `'${server.directUrl(table)}?${secret}'`;
  const joined = `FROM ${url('rides')} JOIN ${url('fares')} USING (id)`;
  const write = (value: string) =>
    place.write('q.sql', `COPY (SELECT ${value} AS n ${joined}) TO ${url('paid')}`);
  const paid = async () => String(await server.sql('TABLE paid').catch(String));
  write('min(id)');
  followedRun(t, place, ['run', 'q.sql', '--follow']);
  await until(async () => (await paid()) === '3', { what: 'the first result' });
  write('sum(id)');
  await place.done(t, ['update', 'q']);
  await server.sql('DELETE FROM fares WHERE id = 3');
  await until(async () => (await paid()) === '4', { what: 'a change after the snapshot' });
  await place.done(t, ['savepoint', 'q', 'saved', '--stop']);
});

serialTest('an edited appending query does not start over beside its old rows', async (t) => {
  await server.sql('CREATE TABLE taps (id int PRIMARY KEY); INSERT INTO taps VALUES (1)');
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const [from, to] = ['taps', 'tapped'].map((table) => `'${server.directUrl(table)}?${secret}'`);
  const write = (id: string) =>
    place.write('q.sql', `COPY (SELECT ${id} AS n FROM source(${from}, inserts := true)) TO ${to}`);
  const tapped = async () => String(await server.sql('TABLE tapped').catch(String));
  write('id + 1');
  const running = followedRun(t, place, ['run', 'q.sql', '--follow']);
  await until(async () => (await tapped()) === '2', { what: 'the first result' });
  await place.done(t, ['stop', 'q']);
  await running.ended;
  write('id + 2');
  const { code, stderr } = await followedRun(t, place, ['run', 'q.sql', '--follow']).ended;
  t.is(code, 2, stderr);
  t.regex(stderr, /again/);
  t.is(await tapped(), '2');
});

serialTest('a cluster rebuilds a query for wider types, attached or not', async (t) => {
  t.timeout(600_000);
  await server.sql(
    'CREATE TABLE stock (id int PRIMARY KEY, n smallint); INSERT INTO stock VALUES (1, 5)',
  );
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const [{ address }] = await cluster.grow(1);
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const [from, to] = ['stock', 'most'].map((table) => `'${server.directUrl(table)}?${secret}'`);
  place.write('most.sql', `COPY (SELECT max(n) AS n FROM ${from}) TO ${to}`);
  const shows = (rows: string) =>
    until(async () => String(await server.sql('TABLE most').catch(String)) === rows, {
      what: rows,
    });
  const widen = async (type: string, n: string): Promise<void> => {
    await server.sql(`ALTER TABLE stock ALTER n TYPE ${type}; UPDATE stock SET n = ${n}`);
    await shows(n);
  };
  const run = ['run', 'most.sql', '--follow', '--cluster', address];
  await place.done(t, [...run, '--detach']);
  await shows('5');
  await widen('int', '100000');
  const attached = place.start(run);
  await until(() => /resumed|running/.test(attached.stderr()), { what: 'the run to attach' });
  await widen('bigint', '10000000000');
  await until(() => /continues as|rebuilding/.test(attached.stderr()), {
    what: 'the run to follow',
  });
  // The attached command knows neither the updated job's code nor its variables.
  await place.done(t, ['update', 'most', '--env', 'REGION=eu', '--cluster', address]);
  await widen('numeric(20)', '20000000000');
  await place.done(t, ['stop', 'most', '--cluster', address]);
  const { code, stderr } = await attached.ended;
  t.is(code, 0, stderr);
  t.deepEqual(
    await server.sql("SELECT 1 FROM pg_replication_slots WHERE slot_name LIKE '%_most_%'"),
    [],
  );
});

serialTest('the old version writes until an edit or a stop discards the new one', async (t) => {
  t.timeout(600_000);
  // An open transaction delays every new slot of its server.
  const own = new PostgresServer();
  t.teardown(() => own.remove());
  await own.start();
  await own.sql('CREATE TABLE visits (id int PRIMARY KEY); INSERT INTO visits VALUES (3)');
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const [from, to] = ['visits', 'total'].map((table) => `'${own.directUrl(table)}?${secret}'`);
  const write = (value: string) =>
    place.write('q.sql', `COPY (SELECT ${value} AS n FROM ${from}) TO ${to}`);
  const shows = (rows: string) =>
    until(async () => String(await own.sql('TABLE total').catch(String)) === rows, {
      what: rows,
    });
  const edit = async (value: string): Promise<Running> => {
    write(value);
    const update = place.start(['update', 'q']);
    await until(() => update.stderr().includes('a new version ('), { what: 'a new version' });
    return update;
  };
  write('count(*)');
  const running = followedRun(t, place, ['run', 'q.sql', '--follow']);
  await shows('1');
  const commit = await own.begin('SELECT txid_current()');
  t.teardown(commit);
  const first = await edit('sum(id)');
  await own.sql('INSERT INTO visits VALUES (4)');
  await shows('2');
  t.like(await place.list<JobView[]>('jobs'), [{ isPending: undefined }, { isPending: true }]);
  const second = await edit('max(id)');
  t.regex(
    oneLine((await first.ended).stderr).replace(/\s+/g, ' '),
    /was cancelled .* edited again/,
  );
  await place.done(t, ['stop', 'q']);
  t.regex(
    oneLine((await second.ended).stderr).replace(/\s+/g, ' '),
    /was cancelled .* was stopped/,
  );
  t.is((await running.ended).code, 0);
  t.deepEqual(await own.sql('TABLE total'), ['2']);
  t.deepEqual(await own.sql('SELECT slot_name FROM pg_replication_slots'), []);
});

serialTest(
  'steps before a query get a new snapshot, unless their results need the history',
  async (t) => {
    t.timeout(600_000);
    await server.sql(
      'CREATE TABLE parcels (id int PRIMARY KEY, kilos int); INSERT INTO parcels VALUES (1, 5), (2, 7)',
    );
    const place = new Place(t);
    const secret = `password.file=${place.write('password', PASSWORD)}`;
    const [from, to] = ['parcels', 'weight'].map((one) => `'${server.directUrl(one)}?${secret}'`);
    const write = (
      total: string,
      { options = ", changes=['p'], keys={'p': 'id'}", more = '' } = {},
    ) =>
      place.write(
        'q.py',
        `import rainstorm
p = rainstorm.changes(${from}, follow=True)
@p.transform
def weighed(change):
    if change['after']:
        change['after']['grams'] = change['after']['kilos'] * 1000
    return change
${more}
types = {'id': 'BIGINT', 'grams': 'BIGINT'}
rainstorm.sql('SELECT ${total} AS n FROM p', p=p, types=types${options}).to(${to}, apply=True)
rainstorm.run()`,
      );
    const shows = (rows: string) =>
      until(async () => String(await server.sql('TABLE weight').catch(String)) === rows, {
        what: rows,
      });
    const update = async (): Promise<string> => {
      const { code, stderr } = await place.run(['update', 'q']);
      return `${code} ${oneLine(stderr)}`.replace(/\s+/g, ' ');
    };
    write('max(grams)');
    followedRun(t, place, ['run', 'q.py']);
    await shows('7000');
    await server.sql('UPDATE parcels SET kilos = 9 WHERE id = 2');
    await shows('9000');
    write('sum(grams)', { options: '', more: "@p.transform\ndef row(c): return c['after']" });
    t.regex(await update(), /^2 .*lacks its earlier changes.*the step row as rows/);
    write('sum(grams)');
    t.regex(await update(), /^0 .*a new version.*as a snapshot, not the earlier changes/);
    t.deepEqual(await server.sql('TABLE weight'), ['14000']);
    await server.sql('DELETE FROM parcels WHERE id = 1');
    await shows('9000');
  },
);

serialTest('a cluster rebuilds for an edited step, and leaves no slot', async (t) => {
  t.timeout(600_000);
  await server.sql(
    'CREATE TABLE crates (id int PRIMARY KEY, n int); INSERT INTO crates VALUES (1, 5), (2, 7)',
  );
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const [{ address }] = await cluster.grow(1);
  const place = new Place(t);
  const done = (...words: string[]) => place.done(t, [...words, '--cluster', address]);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const [from, to] = ['crates', 'cargo'].map((one) => `'${server.directUrl(one)}?${secret}'`);
  const write = (value: string) =>
    place.write(
      'cargo.py',
      `import rainstorm
c = rainstorm.changes(${from}, follow=True)
@c.transform
def scaled(change):
    n = change['after']['n']
    change['after']['n'] = ${value}
    return change
table = dict(c=c, types={'id': 'BIGINT', 'n': 'BIGINT'}, changes=['c'], keys={'c': 'id'})
rainstorm.sql('SELECT sum(n) AS n FROM c', **table).to(${to}, apply=True)
rainstorm.run()`,
    );
  const shows = (rows: string) =>
    until(async () => String(await server.sql('TABLE cargo').catch(String)) === rows, {
      what: rows,
    });
  write('2 // (7 - n)');
  await done('run', 'cargo.py', '--detach');
  await shows('1');
  const letters = ['dlq', 'ls', 'cargo', '--cluster', address];
  await until(async () => (await place.run(letters)).stdout !== '', { what: 'a dead letter' });
  write('n');
  await done('dlq', 'retry', 'cargo');
  t.deepEqual(await server.sql('TABLE cargo'), ['12']);
  write('n * 10');
  await done('update', 'cargo');
  t.deepEqual(await server.sql('TABLE cargo'), ['120']);
  await done('savepoint', 'cargo', 'saved', '--stop');
  write('n * 100');
  await done('run', 'cargo.py', '--from', 'saved', '--detach');
  await shows('1200');
  const slots = async () =>
    (await server.sql("SELECT 1 FROM pg_replication_slots WHERE slot_name LIKE '%_cargo_%'"))
      .length;
  await until(async () => (await slots()) === 1, { what: 'the saved slot to be dropped' });
  await done('stop', 'cargo');
  await until(async () => (await slots()) === 0, { what: 'the last slot to be dropped' });
});

serialTest('a savepoint continues only an exact copy of its table', async (t) => {
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const write = (table: string) =>
    place.write(
      'q.sql',
      `COPY (SELECT k, sum(n) AS n FROM 'in.csv' GROUP BY 1) TO '${server.directUrl(table)}?${secret}';
       COPY (FROM 'in.csv') TO 'all.jsonl'`,
    );
  const shows = (table: string, rows: string) => {
    const read = () => server.sql(`SELECT k, n FROM ${table} ORDER BY 1`).catch(String);
    return until(async () => String(await read()) === rows, { what: rows });
  };
  const run = ['run', 'q.sql', '--follow'];
  place.write('in.csv', 'k,n\na,1\nb,2\n');
  write('sums');
  const first = followedRun(t, place, run);
  await shows('sums', 'a|1,b|2');
  await place.done(t, ['savepoint', 'q', 'saved', '--stop']);
  await first.ended;
  await server.sql(`CREATE TABLE copied (k text PRIMARY KEY, n bigint, at timestamptz DEFAULT now());
    INSERT INTO copied VALUES ('b', 2), ('a', 9); DROP TABLE sums`);
  write('copied');
  const { stderr } = await place.run([...run, '--from', 'saved']);
  t.regex(oneLine(stderr).replace(/\s+/g, ' '), /is not known to have the rows.*--keep-state/);
  await server.sql("UPDATE copied SET n = 1 WHERE k = 'a'");
  appendFileSync(place.path('in.csv'), 'a,4\n');
  followedRun(t, place, [...run, '--from', 'saved']);
  await shows('copied', 'a|5,b|2');
});
