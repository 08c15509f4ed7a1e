/** Restoring a changing query onto a table that does not have the rows of the savepoint. */
import { appendFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { EditedQuery, RUN, totals } from './helpers/edited-query.ts';

const COLUMNS = 'country, sum(price) AS revenue';
const RESTORE = [...RUN, '--from', 'saved'];
/** An output that keeps the job from being rebuilt. */
const PRICES = "COPY (SELECT price FROM 'in.csv') TO 'prices.jsonl'";

function add({ place }: EditedQuery, lines: string): void {
  appendFileSync(place.path('in.csv'), `${lines}\n`);
}

async function saved(t: ExecutionContext, flags: string[] = [], more = ''): Promise<EditedQuery> {
  t.timeout(600_000);
  const job = new EditedQuery(t, totals(COLUMNS) + more);
  job.start();
  await job.shows('DE|25 FR|35');
  await job.place.done(t, ['savepoint', 'q', 'saved', ...flags]);
  return job;
}

/** Leaves a total in the table that later input takes back, so a restored query sees no change in it. */
async function moveOn(job: EditedQuery): Promise<void> {
  add(job, 'DE,1,5');
  await job.shows('DE|30 FR|35');
  await job.suspend();
  add(job, 'DE,1,-5\nIT,1,1');
}

async function refusal(job: EditedQuery, words: string[]): Promise<string> {
  const { code, stderr } = await job.start(words).ended;
  return `${code} ${stderr}`.replace(/\s+/g, ' ');
}

for (const flags of [['--restart'], ['--data', 'elsewhere']]) {
  test.serial(`--from with ${flags[0]} rebuilds a table that has moved on`, async (t) => {
    const job = await saved(t);
    await moveOn(job);
    job.start([...RESTORE, ...flags]);
    await job.shows('DE|25 FR|35 IT|1');
  });
}

test.serial('only the second restore of a final savepoint rebuilds its table', async (t) => {
  const job = await saved(t, ['--stop']);
  await job.suspend();
  const first = job.start(RESTORE);
  await moveOn(job);
  t.notRegex(first.stderr(), /rebuilt/);
  job.start([...RESTORE, '--data', 'elsewhere']);
  await job.shows('DE|25 FR|35 IT|1');
});

test.serial('such a table is refused if the job cannot be rebuilt', async (t) => {
  const job = await saved(t, [], PRICES);
  await moveOn(job);
  const said = await refusal(job, [...RESTORE, '--restart', '--overwrite']);
  t.regex(said, /^2 .*has changed since the savepoint.*--keep-state/);
});

test.serial('a savepoint from before --restart is refused, and the job stays', async (t) => {
  const job = await saved(t);
  await moveOn(job);
  job.start([...RUN, '--restart']);
  await job.shows('DE|25 FR|35 IT|1');
  await job.suspend();
  t.regex(await refusal(job, [...RESTORE, '--restart']), /^2 .*has taken over/);
  add(job, 'IT,1,1');
  job.start();
  await job.shows('DE|25 FR|35 IT|2');
});

test.serial('a restore fills a new table, but empties no other without --overwrite', async (t) => {
  const job = await saved(t, ['--stop'], totals('channel, count(*) AS n', 'u'));
  await job.suspend();
  job.database.exec('CREATE TABLE mine (channel UNIQUE, n); INSERT INTO mine VALUES (9, 9)');
  job.place.write('q.sql', totals(COLUMNS, 'fresh') + totals('channel, count(*) AS n', 'mine'));
  t.regex(await refusal(job, RESTORE), /^2 .*mine is not empty/);
  job.start([...RESTORE, '--overwrite']);
  await job.shows('DE|25 FR|35', 'fresh');
});

test.serial('a restore fills its own table again if that has been emptied', async (t) => {
  const job = await saved(t, ['--stop']);
  await job.suspend();
  job.database.exec('DELETE FROM t');
  add(job, 'IT,1,1');
  job.start(RESTORE);
  await job.shows('DE|25 FR|35 IT|1');
});

test.serial('a restore with --overwrite replaces the rows of another table', async (t) => {
  const job = await saved(t, ['--stop']);
  await job.suspend();
  job.database.exec('CREATE TABLE mine (country UNIQUE, revenue); INSERT INTO mine VALUES (9, 9)');
  job.place.write('q.sql', totals(COLUMNS, 'mine'));
  job.start([...RESTORE, '--overwrite']);
  await job.shows('DE|25 FR|35', 'mine');
});

test.serial('a new table that cannot be rebuilt needs --keep-state', async (t) => {
  const job = await saved(t, ['--stop'], PRICES);
  await job.suspend();
  for (const table of ['fresh?again=append', 'fresh']) {
    job.place.write('q.sql', totals(COLUMNS, table) + PRICES);
    t.regex(await refusal(job, RESTORE), /^2 .*fresh lacks the rows.*--keep-state/);
  }
  add(job, 'IT,1,1');
  job.start([...RESTORE, '--keep-state']);
  await job.shows('IT|1', 'fresh');
});

test.serial('a result that has had no rows moves to a new table without a rebuild', async (t) => {
  const large = (table: string): string =>
    totals('channel, max(price) AS top', table).replace('ALL', 'ALL HAVING top > 50') + PRICES;
  const job = await saved(t, ['--stop'], large('u'));
  await job.suspend();
  job.place.write('q.sql', totals(COLUMNS) + large('fresh'));
  add(job, 'IT,1,60');
  job.start(RESTORE);
  await job.shows('1|60', 'fresh');
});
