/** A dry run says what the real command then does, and changes nothing itself. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { EditedQuery, RUN, totals } from './helpers/edited-query.ts';
import type { Place } from './helpers/place.ts';

const REVENUE = totals('country, sum(price) AS revenue');
const COUNTS = totals('country, count(*) AS n');
const copy = (where: string, table: string) =>
  `COPY (SELECT price FROM 'in.csv' WHERE ${where}) TO 'sqlite:shop.db/${table}';\n`;

async function dryRun(place: Place, ...words: string[]) {
  const { code, stdout, stderr } = await place.run([...words, '--dry-run', '--json']);
  if (stdout === '') throw new Error(stderr);
  return { code, ...JSON.parse(stdout) };
}

async function jobs(place: Place) {
  const { stdout } = await place.run(['jobs', '--json']);
  return JSON.parse(stdout).map(({ job, state }: Record<string, string>) => `${job} ${state}`);
}

test.serial('a dry run counts the rows that it would delete, and creates nothing', async (t) => {
  const job = new EditedQuery(t, REVENUE);
  const { place } = job;
  job.database.exec(
    "CREATE TABLE t (country TEXT, revenue INTEGER); INSERT INTO t VALUES ('IT', 1)",
  );
  t.like(await dryRun(place, 'run', 'q.sql', '--replace-rows'), {
    code: 0,
    job: null,
    action: 'start',
    sources: [{ name: 'in.csv', action: 'read' }],
    sinks: [{ kind: 'table', action: 'replace', rowsDeleted: 1, rowsKept: 0 }],
  });
  t.is(job.rows(), 'IT|1');
  t.false(existsSync(place.path('.rainstorm')));
  t.is(job.database.prepare('SELECT count(*) AS n FROM sqlite_master').get()?.n, 1);
});

test.serial('a refusal lists the obstacles of all sinks', async (t) => {
  const text = `${copy('true', 't')}${copy('true', 'u')}COPY (FROM 'in.csv') TO 'out.csv';`;
  const job = new EditedQuery(t, text);
  const { place } = job;
  await place.done(t, ['run', 'q.sql']);
  place.write('out.csv', 'mine\n');
  const refused = await dryRun(place, 'run', 'q.sql');
  t.is(refused.code, 2);
  t.deepEqual(
    refused.obstacles.map(({ code }: { code: string }) => code),
    ['DESTINATION_OCCUPIED', 'TABLE_FILLED', 'TABLE_FILLED'],
  );
  const { code, stderr } = await place.run(['run', 'q.sql']);
  t.is(code, 2);
  t.regex(oneLine(stderr), /out.csv already exists.*\nalso, .*shop.db\/t,.*\nalso, .*shop.db\/u,/);
  t.is(readFileSync(place.path('out.csv'), 'utf8'), 'mine\n');
  await place.done(t, ['run', 'q.sql', '--overwrite', '--replace-rows']);
  t.is(job.rows('u'), '20 35 5');
});

test.serial('a dry run, plan and state show the edit of a running job', async (t) => {
  const job = new EditedQuery(t, REVENUE);
  const { place } = job;
  job.start();
  await job.shows('DE|25 FR|35');
  const before = await jobs(place);
  t.like(await dryRun(place, 'update', 'q'), {
    action: 'update',
    views: [{ action: 'keep-state' }],
    sinks: [{ action: 'continue', rowsKept: 2 }],
  });
  place.write('q.sql', COUNTS);
  t.like(await dryRun(place, 'update', 'q'), {
    job: { state: 'running' },
    action: 'new-version',
    sources: [{ action: 'read-again' }],
    views: [{ action: 'rebuild' }],
    sinks: [{ action: 'replace', rowsDeleted: 2 }],
  });
  const { stdout } = await place.run(['plan', 'q.sql', '--follow']);
  t.regex(stdout, /q is running. `rainstorm update` would build a new version.*delete 2 rows/s);
  t.like(await dryRun(place, ...RUN), { code: 3, obstacles: [{ code: 'JOB_NAME_AT_WORK' }] });
  t.deepEqual(await jobs(place), before);
  appendFileSync(place.path('in.csv'), 'DE,1,1\n');
  await job.shows('DE|26 FR|35');

  const state = await place.run(['state', 'q', 'sql']);
  t.not(state.code, 0);
  t.regex(state.stderr, /undo the change, or apply it with `rainstorm update q`/);
  const underAnotherUrl = COUNTS.replace('shop.db', './shop.db');
  t.regex(await job.update(underAnotherUrl), /^0 .*new version/, 'its own table needs no consent');
  t.is(job.rows(), 'DE|3 FR|1');
  t.is((await place.run(['state', 'q', 'sql'])).code, 0);
});

test.serial('a dry run leaves a suspended job, its code and its savepoint alone', async (t) => {
  const job = new EditedQuery(t, REVENUE);
  const { place } = job;
  job.start();
  await job.shows('DE|25 FR|35');
  await place.done(t, ['savepoint', 'q', 'saved']);
  await job.suspend();
  const before = await jobs(place);
  t.like(await dryRun(place, ...RUN), { action: 'resume', sources: [{ action: 'continue' }] });
  t.like(await dryRun(place, ...RUN, '--restart'), {
    action: 'start',
    discards: [{ name: 'q' }],
  });
  t.like(await dryRun(place, ...RUN, '--restart', '--from', 'saved'), {
    action: 'restore',
    views: [{ action: 'restore-state' }],
  });
  place.write('q.sql', COUNTS);
  t.like(await dryRun(place, ...RUN), { action: 'new-version' });
  t.deepEqual(await jobs(place), before);
  place.write('q.sql', REVENUE);
  appendFileSync(place.path('in.csv'), 'DE,1,1\n');
  const resumed = job.start();
  await job.shows('DE|26 FR|35');
  t.regex(resumed.stderr(), /resumed/);
});

test.serial('a dry run shows the deletion that an interrupted job has yet to make', async (t) => {
  const job = new EditedQuery(t, copy('true', 't'));
  const { place } = job;
  job.database.exec(`CREATE TABLE t (price INTEGER); INSERT INTO t VALUES (1);
    CREATE TRIGGER kept BEFORE DELETE ON t BEGIN SELECT missing(); END`);
  const words = ['run', 'q.sql', '--replace-rows'];
  t.is((await place.run(words)).code, 1);
  job.database.exec('DROP TRIGGER kept');
  t.like(await dryRun(place, ...words), {
    action: 'resume',
    sinks: [{ action: 'replace', rowsDeleted: 1 }],
  });
  await place.done(t, words);
  t.is(job.rows(), '20 35 5');
});

test.serial(
  'the advice to start over replaces a table and a file, as its dry run says',
  async (t) => {
    const job = new EditedQuery(t, `${copy('true', 't')}COPY (FROM 'in.csv') TO 'out.jsonl';`);
    const { place } = job;
    job.start();
    const read = () => readFileSync(place.path('out.jsonl'), 'utf8');
    await until(() => existsSync(place.path('out.jsonl')) && read() !== '', { what: 'results' });
    await job.shows('20 35 5');
    await job.suspend();
    t.regex(
      oneLine((await place.run(['run', 'q.sql'])).stderr),
      /--restart.*also needs --replace-rows, which deletes the rows of sqlite:shop.db\/t/,
    );
    t.like(await dryRun(place, ...RUN, '--restart', '--replace-rows'), {
      sinks: [{ action: 'replace' }, { kind: 'file', action: 'replace' }],
    });
    await place.done(t, ['run', 'q.sql', '--restart', '--replace-rows']);
    t.is(job.rows(), '20 35 5');
  },
);

test.serial('an edited step rebuilds an appended table once the advice is followed', async (t) => {
  const job = new EditedQuery(t, '');
  const { place } = job;
  const write = (factor: number) =>
    place.write(
      'q.py',
      `import rainstorm
prices = rainstorm.csv('in.csv', follow=True)
@prices.transform
def scaled(row):
    return {'price': int(row['price']) * ${factor}}
rows = rainstorm.sql('SELECT DISTINCT price FROM p', p=prices, types={'price': 'BIGINT'})
rows.to('sqlite:shop.db/t')
rainstorm.run()
`,
    );
  write(1);
  job.start(['run', 'q.py']);
  await job.shows('20 35 5');
  write(10);
  const refused = await place.run(['update', 'q', '--dry-run']);
  t.is(refused.code, 2);
  t.regex(refused.stdout + refused.stderr, /old steps made.*unless you pass --replace-rows/s);
  await place.done(t, ['update', 'q', '--replace-rows']);
  t.is(job.rows(), '200 350 50');
});

test.serial('a dry run says that a job whose stop has failed would end', async (t) => {
  const job = new EditedQuery(t, REVENUE);
  const { place } = job;
  job.start();
  await job.shows('DE|25 FR|35');
  await job.suspend();
  place.write('q.sql', COUNTS);
  t.is((await place.run(['stop', 'q'])).code, 1);
  place.write('q.sql', REVENUE);
  t.like(await dryRun(place, ...RUN), { action: 'finish-stop', sources: [{ action: 'stop' }] });
  const { code, stderr } = await place.run(RUN);
  t.is(code, 0);
  t.regex(stderr, /was being stopped, so it reads no more input/);
});
