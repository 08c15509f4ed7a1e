/** Timed input that is read again: from an archive, or by a rebuild. */
import { appendFileSync, mkdirSync } from 'node:fs';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { EditedQuery } from './helpers/edited-query.ts';
import { Place, range } from './helpers/place.ts';

const START = Date.UTC(2026, 2, 1);

function click(id: number, time = START + id * 1000): string {
  return `${JSON.stringify({ id, page: 'home', ts: new Date(time) })}\n`;
}

function clicks(ids: readonly number[]): string {
  return ids.map((id) => click(id)).join('');
}

function counting(options: string, columns = ''): string {
  const rows = `timed('clicks.jsonl', 'ts', ${options})`;
  return `COPY (SELECT page, count(*) AS n${columns} FROM ${rows} GROUP BY page) TO 'sqlite:shop.db/t'`;
}

test('an edit adds a Parquet history to a followed query, which resumes', async (t) => {
  const job = new EditedQuery(t, counting("late := '5s'"));
  job.place.write('old.jsonl', clicks(range(0, 100).reverse()));
  job.place.write('clicks.jsonl', clicks(range(80, 102)));
  const archiving = `COPY (SELECT *, id % 3 AS shard FROM 'old.jsonl') TO 'archive/' (format 'parquet', partition_by (shard))`;
  await job.place.done(t, ['sql', archiving]);
  job.start();
  await job.shows('home|22');
  t.regex(await job.update(counting("late := '5s', history := 'archive/', key := id")), /^0 /);
  await job.shows('home|102');
  await job.suspend();
  appendFileSync(job.place.path('clicks.jsonl'), clicks(range(102, 120)));
  job.start();
  await job.shows('home|120');
});

test('an archive is refused as the history of the job that writes it', async (t) => {
  const place = new Place(t);
  place.write('clicks.jsonl', click(1));
  mkdirSync(place.path('archive'));
  const rows = "FROM timed('clicks.jsonl', 'ts', history := 'archive/', key := id)";
  const copied = await place.run(['sql', `COPY (${rows}) TO '${place.path('archive')}/'`]);
  t.regex(copied.stderr, /hint: run the new metric as a second job/);
  const redirected = await place.run(['sql', rows, '-o', 'archive/', '--format', 'parquet']);
  t.regex(redirected.stderr, /hint: read that folder in a second job/);
});

test('a Python job emits a history of several portions while its source is silent', async (t) => {
  const place = new Place(t);
  place.write('old.jsonl', clicks(range(0, 40_000).reverse()));
  place.write('clicks.jsonl', clicks([39_999, 40_000, 90_000]));
  place.write(
    'daily.py',
    `import rainstorm
clicks = rainstorm.jsonl('clicks.jsonl', follow=True).timed('ts', history='old.jsonl', key='id')
clicks.aggregate({'n': rainstorm.agg.count()}, every='1d').run()
`,
  );
  const running = place.start(['run', 'daily.py', '--to', 'out.jsonl']);
  await place.untilLines(1, 'out.jsonl');
  running.interrupt();
  await running.ended;
  t.like(JSON.parse(place.text('out.jsonl')), { n: 40_001 });
});

test('each rebuild keeps the rows behind a fast clock whose time has passed', async (t) => {
  const options = "late := '0s', ahead := '1ms'";
  const job = new EditedQuery(t, counting(options));
  job.place.write('clicks.jsonl', click(0));
  job.start();
  await job.shows('home|1');
  const fast = Date.now() + 3000;
  appendFileSync(job.place.path('clicks.jsonl'), click(1, fast) + clicks([2, 3]));
  // On a stalled machine, the time passes before the job reads it. A rebuild must agree with that too.
  await until(() => Date.now() > fast && job.rows() !== 'home|1', { what: 'the fast clock' });
  for (const version of [1, 2]) {
    const [page, count] = job.rows().split('|');
    t.regex(await job.update(counting(options, `, ${version} AS version`)), /^0 /);
    await job.shows(`${page}|${count}|${version}`);
  }
});

test('a type error does not blame the source alone for a value of the history', async (t) => {
  const place = new Place(t);
  place.write('old.jsonl', click(1));
  place.write('clicks.jsonl', click(2).replace('"home"', '7'));
  const rows = "FROM timed('clicks.jsonl', 'ts', history := 'old.jsonl', key := id)";
  const running = place.start(['sql', rows, '--follow']);
  t.teardown(async () => {
    running.interrupt();
    await running.ended;
  });
  await until(() => running.stderr().includes('does not fit'), { what: 'the type error' });
  t.regex(running.stderr(), /clicks\.jsonl or its history: column page: "home" does not fit/);
});
