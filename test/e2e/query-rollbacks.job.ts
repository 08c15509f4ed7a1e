/** Restoring a changing query onto a table that does not have the rows of the savepoint. */
import { appendFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { scaled } from '../helpers/soak.ts';
import { dropFingerprints } from './helpers/earlier-savepoint.ts';
import { EditedQuery, RUN, totals } from './helpers/edited-query.ts';
import { sharedQuery } from './helpers/shared-query.ts';

const COLUMNS = 'country, sum(price) AS revenue';
const RESTORE = [...RUN, '--from', 'saved'];
/** An output that keeps the job from being rebuilt. */
const PRICES = "COPY (SELECT price FROM 'in.csv') TO 'prices.jsonl'";

function add({ place }: EditedQuery, lines: string): void {
  appendFileSync(place.path('in.csv'), `${lines}\n`);
}

async function runAndSave(
  t: ExecutionContext,
  job: EditedQuery,
  flags: string[] = [],
): Promise<void> {
  job.start();
  await job.shows('DE|25 FR|35');
  await job.place.done(t, ['savepoint', 'q', 'saved', ...flags]);
}

/** A job with the output `more` beside its totals. */
async function saved(t: ExecutionContext, flags: string[], more: string): Promise<EditedQuery> {
  const job = new EditedQuery(t, totals(COLUMNS) + more);
  await runAndSave(t, job, flags);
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
  return `${code} ${oneLine(stderr)}`.replace(/\s+/g, ' ');
}

const saveAndStop = (t: ExecutionContext, job: EditedQuery) => runAndSave(t, job, ['--stop']);
const stopped = sharedQuery(totals(COLUMNS), saveAndStop);
const stoppedWithPrices = sharedQuery(totals(COLUMNS) + PRICES, saveAndStop);
const stoppedOnSharedTable = sharedQuery(totals(COLUMNS, 't?again=append'), saveAndStop);

test.serial('only the second restore of a final savepoint rebuilds its table', async (t) => {
  const job = await stopped(t);
  const first = job.start(RESTORE);
  await moveOn(job);
  t.notRegex(first.stderr(), /rebuilt/);
  job.start([...RESTORE, '--data', 'elsewhere']);
  await job.shows('DE|25 FR|35 IT|1');
});

test.serial('a savepoint from before --restart is refused, and the job stays', async (t) => {
  const job = await saved(t, [], '');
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
  const job = await stopped(t);
  job.database.exec('DELETE FROM t');
  add(job, 'IT,1,1');
  job.start(RESTORE);
  await t.notThrowsAsync(job.shows('DE|25 FR|35 IT|1'));
});

test.serial('a restore with --overwrite replaces the rows of another table', async (t) => {
  const job = await stopped(t);
  job.database.exec('CREATE TABLE mine (country UNIQUE, revenue); INSERT INTO mine VALUES (9, 9)');
  job.place.write('q.sql', totals(COLUMNS, 'mine'));
  job.start([...RESTORE, '--overwrite']);
  await t.notThrowsAsync(job.shows('DE|25 FR|35', 'mine'));
});

test.serial('a new table that cannot be rebuilt needs --keep-state', async (t) => {
  const job = await stoppedWithPrices(t);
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

const ELSEWHERE = [...RESTORE, '--data', 'elsewhere'];
const COPY =
  'CREATE TABLE copy (revenue, country UNIQUE); INSERT INTO copy SELECT revenue, country FROM t ORDER BY 1 DESC';

for (const isEarlier of [false, true]) {
  const savepoint = isEarlier ? 'a savepoint without fingerprints' : 'a savepoint';

  test.serial(`${savepoint} tells a copy from another table, and from an empty one`, async (t) => {
    const job = await stoppedWithPrices(t);
    if (isEarlier) await dropFingerprints(job.place.path('saved'));
    job.database.exec(`${COPY}; DELETE FROM t`);
    t.regex(await refusal(job, RESTORE), /^2 .*t lacks the rows.*--keep-state/);
    job.database.exec('INSERT INTO t SELECT country, revenue FROM copy');
    job.place.write('q.sql', totals(COLUMNS, 'copy') + PRICES);
    job.database.exec('UPDATE copy SET revenue = revenue + 1');
    t.regex(await refusal(job, RESTORE), /^2 .*copy is not known to have.*--keep-state/);
    job.database.exec('UPDATE copy SET revenue = revenue - 1');
    add(job, 'IT,1,1');
    job.start(RESTORE);
    await job.shows('1|IT 25|DE 35|FR', 'copy');
  });

  test.serial(`${savepoint} continues a shared table only once`, async (t) => {
    const job = await stoppedOnSharedTable(t);
    if (isEarlier) await dropFingerprints(job.place.path('saved'));
    job.database.exec("INSERT INTO t VALUES ('US', 7)");
    add(job, 'DE,1,5');
    job.start(ELSEWHERE);
    await job.shows('DE|30 FR|35 US|7');
    await job.suspend();
    t.regex(await refusal(job, RESTORE), /^2 .*has changed since.*--keep-state/);
  });
}

test.serial('without a rebuild, a changed table is refused, but its backup is not', async (t) => {
  const job = await saved(t, [], PRICES);
  await moveOn(job);
  const words = [...ELSEWHERE, '--overwrite'];
  for (const refused of [[...RESTORE, '--restart', '--overwrite'], words])
    t.regex(await refusal(job, refused), /^2 .*has changed since the savepoint.*--keep-state/);
  job.database.exec("UPDATE t SET revenue = 25 WHERE country = 'DE'");
  job.start(words);
  await job.shows('DE|25 FR|35 IT|1');
});

test.serial(
  'a restore takes its table from the saved job, and from an earlier restore',
  async (t) => {
    const job = await saved(t, [], PRICES);
    await job.suspend();
    const restoreIn = async (data: string, line: string, rows: string) => {
      job.place.write('q.sql', totals(COLUMNS) + PRICES.replace('prices.', `${data}.`));
      add(job, line);
      job.start([...RESTORE, '--data', data, '--keep-state']);
      await job.shows(rows);
      await job.suspend();
    };
    await restoreIn('one', 'DE,1,5', 'DE|30 FR|35');
    job.place.write('q.sql', totals(COLUMNS) + PRICES);
    t.regex(await refusal(job, RUN), /^[1-9] .*has taken over this table/);
    await restoreIn('two', 'DE,1,5', 'DE|35 FR|35');
    job.place.write('q.sql', totals(COLUMNS) + PRICES.replace('prices.', 'one.'));
    t.regex(await refusal(job, [...RUN, '--data', 'one']), /^[1-9] .*has taken over this table/);
  },
);

const RESTART = [...RUN, '--restart'];

for (const [name, command] of Object.entries({ q: RESTART, moved: RUN })) {
  test.serial(`a new run needs --overwrite for the table of its restore ${name}`, async (t) => {
    const job = await stopped(t);
    add(job, 'DE,1,5');
    job.start([...RESTORE, '--name', name, '--data', 'other']);
    await job.shows('DE|30 FR|35');
    await job.suspend();
    for (const words of scaled([command], [RUN, RESTART]))
      t.regex(await refusal(job, words), new RegExp(`^2 .*--overwrite.*job ${name} .*taken over`));
    add(job, 'DE,1,5');
    job.start([...RUN, '--overwrite']);
    await job.shows('DE|35 FR|35');
  });
}

test.serial('a restore rebuilds a table that has lost one row', async (t) => {
  const job = await stopped(t);
  job.database.exec("DELETE FROM t WHERE country = 'FR'");
  job.start(RESTORE);
  await t.notThrowsAsync(job.shows('DE|25 FR|35'));
});
