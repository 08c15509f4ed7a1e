/** Edits of a running query whose state does not fit, so that a new version is built beside it. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { sqlite } from '../connectors/sqlite/python-client.ts';
import { placesOfVersions } from '../crash/failpoint-plan.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { EditedQuery, RUN, totals } from './helpers/edited-query.ts';
import { sharedQuery } from './helpers/shared-query.ts';

const REVENUE = totals('country, sum(price) AS revenue');
const COUNTS = totals('country, channel, count(*) AS n');

/** Two outputs in another database, which share a transaction of their own. */
function elsewhere(columns: string): string {
  return (totals(columns, 'v') + totals(columns, 'u')).replaceAll('shop.db', 'other.db');
}

function add({ place }: EditedQuery, line: string): void {
  appendFileSync(place.path('in.csv'), `${line}\n`);
}

const suspended = sharedQuery(REVENUE, (_, job) => {
  job.start();
  return job.shows('DE|25 FR|35');
});

test.serial('only an update switches a table to another key and other columns', async (t) => {
  const job = new EditedQuery(t, REVENUE);
  const running = job.start();
  await job.shows('DE|25 FR|35');
  job.place.write('rival.sql', COUNTS);
  const rival = await job.place.run(['run', 'rival.sql', '--follow']);
  t.is(rival.code, 2);
  t.regex(oneLine(rival.stderr).replace(/\s+/g, ' '), /is not empty.*the job q writes it/);

  t.regex(await job.update(COUNTS), /^0 .*a new version .* is running revision 2/);
  t.is(job.rows(), 'DE|1|1 DE|2|1 FR|1|1');
  add(job, 'DE,2,1');
  await job.shows('DE|1|1 DE|2|2 FR|1|1');
  const [old, current] = await job.place.list<JobView[]>('jobs');
  t.like(old, { state: 'cancelled', reason: `replaced by ${current.job.slice(0, 8)}` });
  t.like(current, { state: 'running', replaces: old.job, isPending: undefined });
  await job.place.done(t, ['stop', 'q']);
  const { code, stderr } = await running.ended;
  t.is(code, 0);
  t.notRegex(stderr, /cancel/);
});

test.serial('the old version continues when the new one fails', async (t) => {
  const job = new EditedQuery(t, REVENUE);
  job.start();
  await job.shows('DE|25 FR|35');
  const failing = totals("country, if(count(*) > 1, error('too many'), 0) AS n");
  const said = await job.update(failing);
  t.regex(said, /^1 .*keeps running its old code.*before it took over.*many/);
  t.notRegex(said, /\.;|same command/);
  add(job, 'DE,2,1');
  await job.shows('DE|26 FR|35');
  t.regex(await job.update(COUNTS), /^0 /);
  t.is(job.rows(), 'DE|1|1 DE|2|2 FR|1|1');
});

test.serial('a new version may have no rows, another type and another output', async (t) => {
  const job = new EditedQuery(t, REVENUE);
  job.start();
  await job.shows('DE|25 FR|35');
  t.regex(await job.update(REVENUE.replace('GROUP', 'WHERE price > 90 GROUP')), /^0 /);
  t.is(job.rows(), '');
  const asText = totals("country, '0' || sum(price) AS revenue");
  t.regex(await job.update(asText + totals('channel, count(*) AS n', 'u')), /^0 /);
  t.deepEqual([job.rows(), job.rows('u')], ['DE|025 FR|035', '1|2 2|1']);
  t.regex(await job.update(REVENUE), /^0 .*shop\.db\/u is no longer an output/);
});

test.serial('a version whose second table is refused switches neither', async (t) => {
  const job = new EditedQuery(t, REVENUE + totals('channel, count(*) AS n', 'u'));
  job.database.exec('CREATE TABLE u (channel UNIQUE, n CHECK (n < 10))');
  job.start();
  await job.shows('1|2 2|1', 'u');
  await job.shows('DE|25 FR|35');
  t.regex(await job.update(COUNTS + totals('channel, sum(price) AS n', 'u')), /^1 .*CHECK/);
  add(job, 'DE,2,1');
  await job.shows('DE|26 FR|35');
  await job.shows('1|2 2|2', 'u');
});

test.serial('no table switches if a constraint in another database refuses', async (t) => {
  const job = new EditedQuery(t, REVENUE + elsewhere('channel, count(*) AS n'));
  const other = new DatabaseSync(job.place.path('other.db'));
  other.exec(`CREATE TABLE small (n INTEGER PRIMARY KEY); INSERT INTO small VALUES (1), (2);
    CREATE TABLE u (channel UNIQUE, n CHECK (n < 10) REFERENCES small DEFERRABLE INITIALLY DEFERRED)`);
  other.close();
  job.start();
  await job.shows('DE|25 FR|35');
  const file =
    "COPY (SELECT country, max(price) AS most FROM 'in.csv' GROUP BY 1) TO 'most.csv' (keep 'last', key (country));\n";
  const update = (n: string) => job.update(COUNTS + elsewhere(`channel, ${n} AS n`) + file);
  for (const [constraint, n, line, rows] of [
    ['CHECK', '10 * sum(price)', 'DE,2,1', 'DE|26 FR|35'],
    ['FOREIGN KEY', 'count(*) + 5', 'IT,3,1', 'DE|26 FR|35 IT|1'],
  ]) {
    const said = await update(n);
    t.regex(said, RegExp(`^1 .*keeps running its old code.*before it took over.*${constraint}`));
    t.regex(said, /accept it; run `rainstorm update` again to retry/);
    add(job, line);
    await job.shows(rows);
  }
  t.regex(await update('count(price)'), /^0 /);
  t.is(job.rows(), 'DE|1|1 DE|2|2 FR|1|1 IT|3|1');
});

test.serial(
  'a file keeps its results if a table refuses the version of a resumed job',
  async (t) => {
    const text = (n: string, value: string) =>
      `${totals(`country, ${n} AS n`)}COPY (SELECT country, ${value} AS price FROM 'in.csv' GROUP BY 1)
     TO 'prices.csv' (keep 'last', key (country))`;
    const job = new EditedQuery(t, text('count(*)', 'max(price)'));
    const path = job.place.path('prices.csv');
    const holds = (row: string) => existsSync(path) && readFileSync(path, 'utf8').includes(row);
    job.database.exec('CREATE TABLE t (country UNIQUE, n CHECK (n < 10))');
    job.start();
    await job.shows('DE|2 FR|1');
    await until(() => holds('DE,20'), { what: 'the old file' });
    await job.suspend();
    job.place.write('q.sql', text('sum(price)', 'sum(price)'));
    t.regex((await job.start().ended).stderr, /CHECK/);
    t.true(holds('DE,20'));
    job.place.write('q.sql', text('sum(channel)', 'sum(price)'));
    job.start();
    await job.shows('DE|3 FR|1');
    await until(() => holds('DE,25'), { what: 'the new file' });
  },
);

test.serial('--replace-rows lets an edit replace a table to which the job only adds', async (t) => {
  const rows = (where: string) =>
    `COPY (SELECT price FROM 'in.csv' WHERE ${where}) TO 'sqlite:shop.db/t'`;
  const job = new EditedQuery(t, rows("country = 'DE'"));
  job.start();
  await job.shows('20 5');
  t.regex(await job.update(rows('price > 10')), /^2 .*unless you pass --replace-rows/);
  t.regex(await job.update(rows('price > 10'), '--replace-rows'), /^0 /);
  t.is(job.rows(), '20 35');
  add(job, 'DE,1,1\nIT,1,40');
  await job.shows('20 35 40');
  t.regex(await job.update(rows('price > 90')), /^2 .*unless you pass --replace-rows/);
  t.is(job.rows(), '20 35 40');
  t.regex(await job.update(rows('price > 90'), '--replace-rows'), /^0 /);
  t.is(job.rows(), '');
});

test.serial('a savepoint from before a new version is refused, and the job stays', async (t) => {
  const job = new EditedQuery(t, REVENUE);
  job.start();
  await job.shows('DE|25 FR|35');
  await job.place.done(t, ['savepoint', 'q', 'saved']);
  t.regex(await job.update(COUNTS), /^0 /);
  await job.suspend();
  job.place.write('q.sql', REVENUE);
  add(job, 'DE,2,1');
  const { code, stderr } = await job.place.run([...RUN, '--from', 'saved', '--restart']);
  t.is(code, 2);
  t.regex(oneLine(stderr).replace(/\s+/g, ' '), /has taken over .*without --from and --restart/);
  job.start();
  await job.shows('DE|26 FR|35');
});

test.serial('update does not advise a new version that a resting job cannot get', async (t) => {
  const joined = (total: string) =>
    `COPY (SELECT name, ${total} AS n FROM 'in.csv' JOIN lookup('names.csv') USING (country) GROUP BY ALL) TO 'sqlite:shop.db/t'`;
  const job = new EditedQuery(t, joined('sum(price)'));
  job.place.write('names.csv', 'country,name\nDE,Germany\n');
  job.start();
  await job.shows('Germany|25');
  await job.suspend();
  const said = await job.update(joined('max(price)'));
  t.regex(said, /^2 .*a new version cannot be built/);
  t.notRegex(said, /run its command again/);
});

test.serial('nor does it if the obstacle is a sink or deleted input', async (t) => {
  const stream = "COPY (SELECT price FROM 'in.csv') TO 'prices.jsonl';";
  const job = new EditedQuery(t, REVENUE + stream);
  job.start();
  await job.shows('DE|25 FR|35');
  await job.suspend();
  t.regex(await job.update(COUNTS + stream), /^2 .*cannot be built.*only added to \S*prices/);
  t.regex(await job.update(COUNTS), /^2 .*run its command again to build a new version/);
  job.place.write('in.csv', 'country,channel,price\n');
  t.regex(await job.update(COUNTS), /^2 .*cannot be built.*have been deleted/);
});

test.serial('a job that only adds rows commits nothing after the switch', async (t) => {
  const text = "COPY (SELECT country, price FROM 'in.csv') TO 'sqlite:shop.db/t'";
  const job = new EditedQuery(t, text);
  const env = { RAINSTORM_FAILPOINT: 'version.switched' };
  const killed = startRainstorm(t, [...RUN, '--quiet'], { cwd: job.place.dir, env });
  await job.shows('DE|20 DE|5 FR|35');
  const [old] = await job.place.list<JobView[]>('jobs');
  await job.update(REVENUE);
  await killed.ended;
  t.is(job.rows(), 'DE|25 FR|35');
  const progress = job.database.prepare(
    'SELECT delivered FROM rainstorm_progress WHERE writer = ?',
  );
  t.is(progress.get(`${old.job}_k0`)?.delivered, -1);

  const fenced = new EditedQuery(t, text);
  const running = fenced.start();
  await fenced.shows('DE|20 DE|5 FR|35');
  await sqlite(fenced.place.path('shop.db'), 'UPDATE rainstorm_progress SET delivered = -1');
  add(fenced, 'IT,1,1');
  t.regex(
    oneLine((await running.ended).stderr).replace(/\s+/g, ' '),
    /a new version .* has taken over/,
  );
  t.is(fenced.rows(), 'DE|20 DE|5 FR|35');
});

for (const failpoint of placesOfVersions) {
  test.serial(`an edit completes when the engine is killed at ${failpoint}`, async (t) => {
    const second = failpoint === 'version.rehearsed' ? elsewhere('channel, count(*) AS n') : '';
    const job = new EditedQuery(t, REVENUE + second);
    const env = { RAINSTORM_FAILPOINT: failpoint };
    const killed = startRainstorm(t, [...RUN, '--quiet'], { cwd: job.place.dir, env });
    await job.shows('DE|25 FR|35');
    const updated = await job.update(COUNTS + second);
    t.is((await killed.ended).signal, 'SIGKILL', updated);
    t.true(['DE|25 FR|35', 'DE|1|1 DE|2|1 FR|1|1'].includes(job.rows()), job.rows());
    add(job, 'DE,2,1');
    const running = job.start();
    await job.shows('DE|1|1 DE|2|2 FR|1|1');
    await job.place.done(t, ['stop', 'q']);
    t.is((await running.ended).code, 0);
  });
}

for (const failpoint of ['delivery.before-append', 'delivery.appended-not-logged']) {
  test.serial(`a stop completes a switch that was killed at ${failpoint}`, async (t) => {
    const job = await suspended(t);
    job.place.write('q.sql', COUNTS);
    const env = { RAINSTORM_FAILPOINT: failpoint };
    const killed = startRainstorm(t, [...RUN, '--quiet'], { cwd: job.place.dir, env });
    t.is((await killed.ended).signal, 'SIGKILL');
    const { code, stdout, stderr } = await job.place.run(['stop', 'q']);
    t.is(code, 0, stderr);
    t.regex(stdout, /is stopped/);
    t.is(job.rows(), 'DE|1|1 DE|2|1 FR|1|1');
  });
}

test.serial('a refused edit names each table that does not fit', async (t) => {
  const both = (name: string): string =>
    totals(`country, count(*) AS ${name}`) + totals(`channel, count(*) AS ${name}`, 'u');
  const job = new EditedQuery(t, both('n'));
  job.start();
  await job.shows('1|2 2|1', 'u');
  await job.suspend();
  job.database.exec('CREATE VIEW of_t AS SELECT n FROM t; CREATE VIEW of_u AS SELECT n FROM u');
  appendFileSync(job.place.path('in.csv'), 'IT,2,1\n');
  job.start();
  await job.shows('1|2 2|2', 'u');
  t.regex(await job.update(both('m')), /^2 .*shop.db\/t .*view of_t.*shop.db\/u .*view of_u/);
});
