/** With `again=new-files`, a table gets each row once, and no failed row is forgotten. */
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstorm } from '../helpers/processes.ts';
import { holdSources } from './helpers/held-sources.ts';
import { Place, same } from './helpers/place.ts';

const QUERY = "SELECT day, CAST(amount AS INTEGER) AS amount FROM 'in'";
const PLAIN = ['run', 'load.sql', '--to', 'sqlite:shop.db/days'];
const NIGHTLY = ['run', 'load.sql', '--to', 'sqlite:shop.db/days?again=new-files'];

async function afterFirstNight(t: ExecutionContext): Promise<Place> {
  const place = new Place(t);
  place.write('load.sql', QUERY);
  place.write('in/1.csv', 'day,amount\nmon,1\n');
  await place.done(t, NIGHTLY);
  return place;
}

function days(place: Place, statement = 'SELECT day FROM days ORDER BY amount'): unknown[] {
  const database = new DatabaseSync(place.path('shop.db'));
  const rows = database.prepare(statement).all();
  database.close();
  return rows.map(({ day }) => day);
}

async function checkRefused(t: ExecutionContext, place: Place, words: string[]): Promise<void> {
  const { code, stderr } = await place.run(words);
  t.is(code, 2, stderr);
  t.regex(oneLine(stderr), /a second time; .*--replace-rows/);
  t.notRegex(stderr, /--overwrite/);
}

test.serial('a replaced file and a lost history are reported', async (t) => {
  const place = await afterFirstNight(t);
  const noHistory = /has rows, but no earlier run of load is known/;
  place.write('in/1.csv', 'day,amount\nmon,22\n');
  await checkRefused(t, place, NIGHTLY);
  const said = await place.done(t, [...NIGHTLY, '--load-changed']);
  t.notRegex(said, noHistory);
  const elsewhere = await place.run([...NIGHTLY, '--data', 'second']);
  t.is(elsewhere.code, 2);
  t.regex(elsewhere.stderr, noHistory);
  t.notRegex(await place.done(t, [...NIGHTLY, '--data', 'third', '--replace-rows']), noHistory);
  t.deepEqual(days(place), ['mon']);
});

test.serial('--overwrite is refused only if it would duplicate rows', async (t) => {
  const place = await afterFirstNight(t);
  const overwrite = [...NIGHTLY, '--overwrite'];
  renameSync(place.path('in/1.csv'), place.path('in/renamed.csv'));
  await checkRefused(t, place, overwrite);
  rmSync(place.path('in/renamed.csv'));
  place.write('in/1.csv', 'day,amount\ntue,2\n');
  await place.done(t, overwrite);
  t.deepEqual(days(place), ['mon', 'tue']);
  days(place, 'DELETE FROM days');
  await place.done(t, overwrite);
  t.deepEqual(days(place), ['tue']);
});

test.serial('no load duplicates the rows after --replace-rows', async (t) => {
  const place = await afterFirstNight(t);
  await place.done(t, [...PLAIN, '--replace-rows']);
  await checkRefused(t, place, NIGHTLY);
  await place.done(t, [...NIGHTLY, '--replace-rows']);
  place.write('in/2.csv', 'day,amount\ntue,2\n');
  await place.done(t, NIGHTLY);
  t.deepEqual(days(place), ['mon', 'tue']);

  place.write('load.sql', QUERY.replace('CAST(amount', 'CAST(day'));
  t.is((await place.run([...NIGHTLY, '--replace-rows'])).code, 1);
  place.write('load.sql', QUERY);
  await checkRefused(t, place, NIGHTLY);
  t.deepEqual(days(place), ['mon', 'tue']);
});

test.serial('dead letters stay for as long as their files count as read', async (t) => {
  const place = new Place(t);
  place.write('load.sql', QUERY);
  place.write('in/1.csv', 'day,amount\nmon,1\nbad,x\n');
  await place.doneWithLetters(t, NIGHTLY);
  const earlier = async (): Promise<string[]> => {
    const letters = await place.list<{ input: string }[]>('dlq', 'show', 'load', '--earlier');
    return letters.map(({ input }) => input.split(':')[0]);
  };
  await checkRefused(t, place, ['dlq', 'retry', 'load']);
  place.write('in/2.csv', 'day,amount\nbad,y\ntue,2\n');
  t.regex(await place.doneWithLetters(t, NIGHTLY), /lack 2 failed records/);
  await place.doneWithLetters(t, ['run', 'load.sql']); // a trial that only prints its results
  await place.done(t, ['clean', 'load', '--yes']);
  t.regex(await place.doneWithLetters(t, NIGHTLY), /lack 2 failed records/);
  t.deepEqual(await earlier(), ['record 2 of in/1.csv', 'record 1 of in/2.csv']);
  t.deepEqual(days(place), ['mon', 'tue']);
  await place.doneWithLetters(t, [...NIGHTLY, '--replace-rows']);
  t.deepEqual(await earlier(), []);
});

test.serial('again=new-files also applies in COPY', async (t) => {
  const place = new Place(t);
  place.write('load.sql', `COPY (${QUERY}) TO 'sqlite:shop.db/days?again=new-files'`);
  for (const [index, day] of ['mon', 'tue'].entries()) {
    place.write(`in/${day}.csv`, `day,amount\n${day},${index}\n`);
    await place.done(t, ['run', 'load.sql']);
  }
  t.deepEqual(days(place), ['mon', 'tue']);
});

async function killWhileWriting(t: ExecutionContext, place: Place, words: string[]): Promise<void> {
  const env = { RAINSTORM_FAILPOINT: 'delivery.appended-not-logged:1' };
  const { signal, stderr } = await rainstorm(t, words, { cwd: place.dir, env });
  t.is(signal, 'SIGKILL', stderr);
}

const DAYS = 'sqlite:shop.db/days?again=new-files';

for (const [how, file, text] of [
  ['to()', 'load.py', `import rainstorm\nrainstorm.csv('in').to('${DAYS}')\nrainstorm.run()\n`],
  ['COPY', 'load.sql', `COPY (${QUERY}) TO '${DAYS}'`],
  ['a COPY that upserts', 'load.sql', `COPY (${QUERY}) TO '${DAYS}&keep=last&keyBy=day'`],
]) {
  test.serial(`a load with ${how} completes a killed run, and reads the new files`, async (t) => {
    const place = new Place(t);
    place.write(file, text);
    place.write('in/1.csv', 'day,amount\nmon,1\n');
    await killWhileWriting(t, place, ['run', file]);
    place.write('in/2.csv', 'day,amount\ntue,2\n');
    await place.done(t, ['run', file]);
    t.deepEqual(days(place), ['mon', 'tue']);
  });
}

test.serial('a run without new files leaves the dead letters to be retried', async (t) => {
  const place = new Place(t);
  const words = ['run', 'load.py', '--to', DAYS];
  const script = (amount: string): string => `import rainstorm
rows = rainstorm.csv('in')
rows.transform(lambda row: {'day': row.day, 'amount': int(${amount})})
rows.run()
`;
  place.write('load.py', script('row.amount'));
  place.write('in/1.csv', 'day,amount\nmon,1\ntue,2 pcs\n');
  await killWhileWriting(t, place, words);
  for (const attempt of ['completes the killed run', 'only repeats the command']) {
    const said = oneLine(await place.doneWithLetters(t, words));
    t.regex(said, /nothing new to load.*dlq ls load`, and then use `dlq retry`/s, attempt);
  }
  place.write('load.py', script('row.amount.split()[0]'));
  await place.done(t, ['dlq', 'retry', 'load']);
  place.write('in/2.csv', 'day,amount\nwed,3\n');
  await place.done(t, words);
  t.deepEqual(days(place), ['mon', 'tue', 'wed']);
});

test.serial('both remedies for the refused retry of a query work', async (t) => {
  const place = new Place(t);
  place.write('load.sql', QUERY);
  place.write('in/1.csv', 'day,amount\nmon,1\ntue,2 pcs\n');
  await place.doneWithLetters(t, NIGHTLY);
  t.regex(
    oneLine((await place.run(['dlq', 'retry', 'load'])).stderr),
    /as new input and then use `rainstorm dlq dismiss load`, or with --replace-rows/,
  );
  place.write('in/2.csv', 'day,amount\ntue,2\n');
  t.notRegex(await place.doneWithLetters(t, NIGHTLY), /dlq retry/);
  await place.done(t, ['dlq', 'dismiss', 'load']);
  await place.done(t, NIGHTLY);
  t.deepEqual(days(place), ['mon', 'tue']);

  rmSync(place.path('in/2.csv'));
  place.write('load.sql', QUERY.replace('CAST(amount', "CAST(replace(amount, ' pcs', '')"));
  await place.done(t, [...NIGHTLY, '--replace-rows']);
  t.deepEqual(days(place), ['mon', 'tue']);
});

const UPSERTED = 'sqlite:shop.db/totals?again=new-files&keep=last&keyBy=day';
const TOTALS = "SELECT day, sum(amount) AS amount FROM 'in' GROUP BY day";

test.serial('again=new-files is refused beside an output that needs all files', async (t) => {
  const place = new Place(t);
  const url = 'sqlite:shop.db/days?again=new-files';
  place.write('in/1.csv', 'day,amount\nmon,1\n');
  place.write('load.sql', `COPY (${QUERY}) TO 'all.csv'; COPY (${TOTALS}) TO '${UPSERTED}'`);
  place.write(
    'load.py',
    `import rainstorm\nrows = rainstorm.csv('in/1.csv')\nrows.to('${url}')\nrows.to('all.csv')\nrainstorm.run()\n`,
  );
  for (const [script, reason] of [
    ['load.sql', /totals has again=new-files, but all.csv does not have that option/],
    ['load.py', /days has again=new-files, but all.csv does not have that option/],
  ] as const) {
    const { code, stderr } = await place.run(['run', script]);
    t.is(code, 2, stderr);
    t.regex(oneLine(stderr), reason);
  }
  t.false(existsSync(place.path('all.csv')));
});

test.serial('a COPY that upserts keeps the totals of deleted files', async (t) => {
  const place = new Place(t);
  const appended = 'sqlite:shop.db/days?again=new-files';
  place.write('load.sql', `COPY (${TOTALS}) TO '${UPSERTED}'; COPY (${QUERY}) TO '${appended}'`);
  for (const amount of [1, 2]) {
    place.write(`in/${amount}.csv`, `day,amount\nmon,${amount}\n`);
    await place.done(t, ['run', 'load.sql']);
    rmSync(place.path(`in/${amount}.csv`));
  }
  t.deepEqual(days(place), ['mon', 'mon']);
  t.deepEqual(days(place, 'SELECT day FROM totals WHERE amount = 3'), ['mon']);
});

test.serial('a load whose folder was emptied does nothing', async (t) => {
  const place = await afterFirstNight(t);
  renameSync(place.path('in/1.csv'), place.path('1.csv'));
  t.regex(await place.done(t, NIGHTLY), /no files in in\n.*nothing new to load/);
  t.is((await place.run([...NIGHTLY, '--replace-rows'])).code, 2);

  // An edited query is not skipped, and still knows the loaded file.
  place.write('load.sql', QUERY.replace("'in'", "'*.csv'"));
  place.write('2.csv', 'day,amount\ntue,2\n');
  await place.done(t, NIGHTLY);
  t.deepEqual(days(place), ['mon', 'tue']);
});

test.serial(
  'an upsert takes a corrected file, unless --require-unchanged forbids it',
  async (t) => {
    const place = new Place(t);
    const words = ['sql', "FROM 'in'", '--to', UPSERTED];
    place.write('in/1.csv', 'day,amount\nmon,1\n');
    await place.done(t, words);
    place.write('in/1.csv', 'day,amount\nmon,22\n');
    t.is((await place.run([...words, '--require-unchanged'])).code, 2);
    await place.done(t, words);
    t.deepEqual(days(place, 'SELECT day FROM totals WHERE amount = 22'), ['mon']);
  },
);

test.serial('the load after a strict failure reads only the new files', async (t) => {
  const place = new Place(t);
  const strict = [...NIGHTLY, '--strict'];
  place.write('load.sql', QUERY);
  place.write('in/1.csv', 'day,amount\nmon,1\nbad,2,2\n');
  t.is((await place.run(strict)).code, 1);
  await checkRefused(t, place, [...strict, '--overwrite']);
  t.is((await place.run(['dlq', 'retry', 'load'])).code, 1);
  renameSync(place.path('in/1.csv'), place.path('1.csv'));
  t.regex(await place.doneWithLetters(t, strict), /nothing new to load/);
  renameSync(place.path('1.csv'), place.path('in/1.csv'));
  place.write('in/2.csv', 'day,amount\ntue,2\n');
  t.regex(await place.doneWithLetters(t, strict), /lack 1 failed record/);
  t.deepEqual(days(place), ['mon', 'tue']);
});

test.serial('a file that is corrected after a strict failure is loaded once', async (t) => {
  const place = new Place(t);
  const strict = [...NIGHTLY, '--strict'];
  place.write('load.sql', QUERY);
  place.write('in/1.csv', 'day,amount\nmon,1\ntue,two\nwed,three\n');
  const failed = await place.run(strict);
  t.is(failed.code, 1);
  t.regex(failed.stderr, /records in +3\n +records out +1\n/);
  t.regex(
    oneLine(failed.stderr),
    /all other results were written to .*corrected rows into a new file/,
  );
  t.regex((await place.run(['dlq', 'show', 'load'])).stdout, /^1 {2}record 2 of in\/1\.csv /);

  place.write('in/1.csv', 'day,amount\nmon,1\ntue,2\nwed,3\n');
  await checkRefused(t, place, strict);
  rmSync(place.path('in/1.csv'));
  place.write('in/2.csv', 'day,amount\ntue,2\nwed,3\n');
  t.regex(
    oneLine(await place.doneWithLetters(t, strict)),
    /lack 2 failed records.*--earlier.*dlq dismiss/,
  );
  t.regex(await place.done(t, ['dlq', 'dismiss', 'load']), /dismissed 2 failed records/);
  t.notRegex(await place.done(t, strict), /warning/);
  t.deepEqual(days(place), ['mon', 'tue', 'wed']);
});

test.serial('--require-columns checks the new files before it writes', async (t) => {
  const place = await afterFirstNight(t);
  const checked = [...NIGHTLY, '--require-columns'];
  place.write('in/2.csv', 'AMOUNT,extra,day\n2,x,tue\n');
  place.write('in/3.csv', 'day,price\nwed,3\n');
  const { code, stderr } = await place.run(checked);
  t.is(code, 2, stderr);
  t.regex(stderr, /in\/3\.csv has no column amount/);
  t.deepEqual(days(place), ['mon']);
  place.write('in/3.csv', 'day,amount\nwed,3\n');
  place.write('in/empty.csv', '');
  await place.done(t, checked);
});

test.serial('the windows that a stop closes are counted exactly', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'ts\n2026-06-01 00:30:00\n2026-06-01 01:30:00\n');
  const windows = "tumble(timed('in.csv', 'ts'), ts, INTERVAL '1 hour')";
  const query = `SELECT window_start, count(*) AS n FROM ${windows} GROUP BY ALL`;
  place.write('hours.sql', query);
  const running = place.start(['run', 'hours.sql', '--follow', '--to', 'sqlite:shop.db/hours']);
  await until(() => existsSync(place.path('shop.db')), { what: 'the database' });
  const hasDelivered = async (): Promise<boolean> =>
    /"delivered": *1\b/.test((await place.run(['jobs', '--json'])).stdout);
  await until(hasDelivered, { what: 'the first window' });
  await place.done(t, ['stop', 'hours']);
  t.regex((await running.ended).stderr, /records out +2\n/);
  t.regex((await place.run(['verify', 'hours'])).stdout, /\nPROVED: /);
});

test.serial('a partly loaded file is neither skipped nor loaded again', async (t) => {
  const place = new Place(t);
  const sink = { file: 'ar/?roll.every=1s', format: 'json', again: 'new-files' };
  const words = place.job({ sources: ['in'], stages: [same], sink, rate: 20 });
  const refusal = /has read in\/1\.txt, and this run would add its rows/;
  place.write('in/1.txt', 'mon\n'.repeat(150));
  const release = holdSources(t, 5);
  const running = place.start(words);
  const archive = place.path('ar');
  await until(() => existsSync(archive) && readdirSync(archive).length > 0, { what: 'a part' });
  running.interrupt();
  await running.ended;
  release();
  t.regex(oneLine((await place.run([...words, '--restart', '--overwrite'])).stderr), refusal);
  await place.done(t, ['stop', 'job', '--now']);
  t.regex(oneLine((await place.run(words)).stderr), refusal);

  // The file is still known after a run without it.
  renameSync(place.path('in/1.txt'), place.path('1.txt'));
  place.write('in/2.txt', 'tue\n');
  t.regex((await place.run(words)).stderr, /was not completed.*--restart/s);
  await place.done(t, [...words, '--restart']);
  renameSync(place.path('1.txt'), place.path('in/1.txt'));
  t.regex(oneLine((await place.run(words)).stderr), refusal);
});

test.serial('an archive gets each file once, and names all retyped columns', async (t) => {
  const place = new Place(t);
  const load = (sink: string) => ['sql', "FROM 'in'", '--name', 'ar', '--to', sink, '--strict'];
  const words = load('ar.parquet/?again=new-files');
  place.write('in/1.csv', 'id,fare,tip\n1,4.5,1\n2,2,2,2\n');
  t.is((await place.run(words)).code, 1);
  place.write('in/2.csv', 'id,fare,tip\n3,free,none\n');
  t.regex(
    oneLine((await place.run(words)).stderr),
    /'fare' \(double to string\), 'tip' \(int64 to string\).*widen=text/,
  );
  const widened = load('ar.parquet/?again=new-files&widen=text');
  await place.doneWithLetters(t, widened);
  t.regex((await place.run([...widened, '--overwrite'])).stderr, /after emptying the folder/);
  const { stdout } = await place.run(['sql', "SELECT id FROM 'ar.parquet/' ORDER BY id"]);
  t.is(stdout, '{"id":1}\n{"id":3}\n');
});

test.serial('timed() counts every row of an archive whose parts are out of order', async (t) => {
  const place = new Place(t);
  const archive = ['sql', "FROM 'in'", '--to', 'ar.parquet/?again=new-files'];
  for (const [night, dates] of [
    [3, 1, 3],
    [2, 3, 1],
  ].entries()) {
    const rows = dates.map((date) => `2026-06-0${date} 10:00:00,1\n`);
    place.write(`in/${night}.csv`, `ts,n\n${rows.join('')}`);
    await place.done(t, archive);
  }
  place.write(
    'daily.sql',
    `SELECT day(window_start) AS day, count(*) AS n
FROM tumble(timed('ar.parquet/', 'ts'), ts, INTERVAL '1 day') GROUP BY window_start`,
  );
  place.write(
    'daily.py',
    `import rainstorm
rows = rainstorm.jsonl('ar.parquet/').timed('ts')
rows.aggregate({'n': rainstorm.agg.count()}, every='1d')
rows.transform(lambda window: {'day': int(window.start[8:10]), 'n': window.n}).run()
`,
  );
  for (const kind of ['sql', 'py']) {
    await place.done(t, ['run', `daily.${kind}`, '--name', kind, '-o', `${kind}.csv`]);
    t.deepEqual(place.lines(`${kind}.csv`).toSorted(), ['1,2', '2,1', '3,3', 'day,n'], kind);
  }
});
