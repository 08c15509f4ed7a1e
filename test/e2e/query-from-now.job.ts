/** `update --from-now` on one machine. `test_query_edits.py` has the rules for each kind of query. */
import { appendFileSync, writeFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import type { DryRun } from '../../src/api/index.ts';
import { sqlite } from '../connectors/sqlite/python-client.ts';
import { ARCHIVES, JOBS, runArguments } from '../fixtures/format-4-fcae8d84/contents.ts';
import { LATER } from '../fixtures/format-4-fcae8d84/oracle.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { linesOf, Place, type Running, range } from './helpers/place.ts';
import { addReadings, MINUTES, READINGS, rowsIn } from './helpers/readings.ts';

const PLAIN = "COPY (SELECT id FROM readings) TO 'plain.jsonl';";
const TOTALS =
  "COPY (SELECT room, count(*) AS n FROM readings GROUP BY 1) TO 'sqlite:out.db/totals';";

function minutes(columns: string, sink: string): string {
  return `COPY (SELECT window_start, ${columns} ${MINUTES}) TO '${sink}';`;
}

function follow(t: ExecutionContext, place: Place, ...words: string[]): Running {
  const job = place.start(['run', ...words]);
  t.teardown(async () => {
    job.interrupt();
    await job.ended;
  });
  return job;
}

/** Starts `q.sql`, and waits until it has read two and a half minutes. */
async function started(t: ExecutionContext, ...outputs: string[]) {
  const place = new Place(t);
  place.write('q.sql', [READINGS, PLAIN, ...outputs].join('\n'));
  addReadings(place, 0, 15);
  const job = follow(t, place, 'q.sql', '--follow');
  await place.untilLines(15, 'plain.jsonl');
  return { place, job };
}

/** Adds readings up to the end of the fifth minute, and stops the job once it has read them. */
async function finish(t: ExecutionContext, place: Place, job: Running): Promise<void> {
  addReadings(place, 15, 30);
  await place.untilLines(30, 'plain.jsonl');
  await place.done(t, ['stop', 'q']);
  const { code, stderr } = await job.ended;
  t.is(code, 0, stderr);
}

function table(place: Place, query: string): Promise<string[]> {
  return sqlite(place.path('out.db'), query);
}

test('rows switch at one position, windows whole, and unchanged totals keep counting', async (t) => {
  const sink = 'sqlite:out.db/minutes';
  const { place, job } = await started(t, minutes('count(*) AS n', sink), TOTALS);
  const edited = [
    PLAIN.replace('id', 'id, temp'),
    minutes('count(*) AS n, max(temp) AS peak', sink),
  ];
  place.write('q.sql', [READINGS, ...edited, TOTALS].join('\n'));
  const notes = await place.done(t, ['update', 'q', '--from-now']);
  t.regex(notes, /^minutes: the old query finishes the windows that end by 2026-03-01T10:03:00/m);
  t.regex(notes, /^totals: it is unchanged$/m);
  await finish(t, place, job);
  t.deepEqual(
    rowsIn(place, 'plain.jsonl'),
    range(0, 30).map((id) => (id < 15 ? { id } : { id, temp: 100 + id })),
  );
  t.deepEqual(
    await table(place, "SELECT n || ' ' || coalesce(peak, '-') FROM minutes ORDER BY window_start"),
    ['6 -', '6 -', '6 -', '6 123', '6 129'],
  );
  t.deepEqual(await table(place, 'SELECT n FROM totals'), ['15', '15']);
});

test('a refusal lists every obstacle, changes nothing, and its advice works', async (t) => {
  const place = new Place(t);
  await table(place, 'CREATE TABLE mine (window_start TEXT, n INTEGER NOT NULL)');
  const script = (columns: string, total: string): string =>
    [
      READINGS,
      PLAIN,
      minutes(columns, 'sqlite:out.db/mine'),
      TOTALS.replace('count(*)', total),
    ].join('\n');
  place.write('q.sql', script('count(*) AS n', 'count(*)'));
  addReadings(place, 0, 15);
  const job = follow(t, place, 'q.sql', '--follow');
  await place.untilLines(15, 'plain.jsonl');
  place.write('q.sql', script('min(temp) AS low', 'count(*) FILTER (id > 3)'));
  const refused = await place.run(['update', 'q', '--from-now', '--drop-state', 'total']);
  t.is(refused.code, 2);
  t.regex(
    oneLine(refused.stderr),
    /^- totals is a result over all earlier rows.*--drop-state totals/m,
  );
  t.regex(
    oneLine(refused.stderr),
    /^- RainStorm has not created sqlite:.*; add low with ALTER TABLE$/m,
  );
  t.regex(
    oneLine(refused.stderr),
    /^- the edit removes n, which sqlite:.* declares NOT NULL .*; keep it/m,
  );
  t.regex(
    oneLine(refused.stderr),
    /^- --drop-state total names no view.*readings, plain, mine, totals$/m,
  );
  t.regex(refused.stderr, /keeps running its old code/);

  place.write('q.sql', script('count(*) AS n, min(temp) AS low', 'count(*) FILTER (id > 3)'));
  await table(place, 'ALTER TABLE mine ADD COLUMN low INTEGER NOT NULL DEFAULT 0');
  const { stderr } = await place.run(['update', 'q', '--from-now', '--drop-state', 'totals']);
  t.regex(oneLine(stderr), /^- sqlite:.* declares low NOT NULL, .*; allow null in that column$/m);
  await table(place, 'ALTER TABLE mine DROP COLUMN low');
  await table(place, 'ALTER TABLE mine ADD COLUMN low INTEGER');
  await place.done(t, ['update', 'q', '--from-now', '--drop-state', 'totals']);
  await finish(t, place, job);
  t.deepEqual(await table(place, 'SELECT n FROM totals ORDER BY room'), ['8', '7']);
  t.deepEqual(await table(place, 'SELECT coalesce(low, 0) FROM mine ORDER BY window_start'), [
    '0',
    '0',
    '0',
    '118',
    '124',
  ]);
});

test('a suspended job is edited twice, and its CSV and Parquet files gain the column', async (t) => {
  const sinks = ['minutes.csv', 'table.parquet'];
  const { place, job } = await started(t, ...sinks.map((sink) => minutes('count(*) AS n', sink)));
  job.interrupt();
  await job.ended;
  for (const call of ['min', 'max']) {
    const outputs = sinks.map((sink) => minutes(`count(*) AS n, ${call}(temp) AS peak`, sink));
    place.write('q.sql', [READINGS, PLAIN, ...outputs].join('\n'));
    await place.done(t, ['update', 'q', '--from-now']);
  }
  await finish(t, place, follow(t, place, 'q.sql', '--follow'));
  t.deepEqual(
    place.lines('minutes.csv').map((line) => line.slice(line.indexOf(',') + 1)),
    ['n,peak', '6,', '6,', '6,', '6,123', '6,129'],
  );
  await place.done(t, ['sql', "SELECT n, peak FROM 'table.parquet'", '--to', 'copy.jsonl']);
  t.deepEqual(
    rowsIn(place, 'copy.jsonl'),
    [null, null, null, 123, 129].map((peak) => ({ n: 6, peak })),
  );
});

test('a field that the first sample lacked is found', async (t) => {
  const { place, job } = await started(t, TOTALS);
  addReadings(place, 15, 16, { humidity: 40 });
  await place.untilLines(16, 'plain.jsonl');
  place.write(
    'q.sql',
    [READINGS, PLAIN.replace('id', 'id, humidity + 1 AS wet'), TOTALS].join('\n'),
  );
  await place.done(t, ['update', 'q', '--from-now']);
  addReadings(place, 16, 17, { humidity: 50 });
  await place.untilLines(17, 'plain.jsonl');
  t.deepEqual(
    rowsIn(place, 'plain.jsonl').slice(15),
    [{ id: 15 }, { id: 16, wet: 51 }],
    job.stderr(),
  );
});

test('a query in a Python file gets a column of its lookup table, on stdout', async (t) => {
  const place = new Place(t);
  const script = (columns: string): string => `import rainstorm
rainstorm.sql("SELECT ${columns} FROM 'readings.jsonl' JOIN lookup('rooms.csv') USING (room)", follow=True).run()
`;
  place.write('rooms.csv', 'room,floor,owner\nlab,1,ann\nhall,0,bo\n');
  place.write('q.py', script('id, floor'));
  addReadings(place, 0, 2);
  const job = follow(t, place, 'q.py');
  const printed = (count: number) =>
    until(() => linesOf(job.stdout()).length >= count, { what: `${count} rows` });
  await printed(2);
  place.write('q.py', script('id, floor, owner'));
  await place.done(t, ['update', 'q', '--from-now']);
  addReadings(place, 2, 3);
  await printed(3);
  t.deepEqual(linesOf(job.stdout()).sort(), [
    '{"id":0,"floor":1}',
    '{"id":1,"floor":0}',
    '{"id":2,"floor":1,"owner":"ann"}',
  ]);
});

test('an update that cannot rebuild recommends --from-now, whose dry run changes nothing', async (t) => {
  const { dir } = await ARCHIVES.local.extractJob(t, 'lookup'); // which the release fcae8d84 has stored
  const place = new Place(t, dir);
  place.write('q.sql', JOBS.lookup.code.replace('id, city', 'id, city, amount'));
  const refused = await place.run(['update', 'q']);
  t.is(refused.code, 2);
  t.regex(
    oneLine(refused.stderr),
    /; apply it to new input only with `rainstorm update q --from-now`; otherwise undo/,
  );
  const { views } = await place.list<DryRun>('update', 'q', '--from-now', '--dry-run');
  t.like(views, [{ kind: 'output', action: 'switch-at-position' }]);
  t.regex((await place.run(['update', 'q'])).stderr, /its query would keep other state/);

  await place.done(t, ['update', 'q', '--from-now']);
  JOBS.lookup.feed(dir, LATER);
  follow(t, place, ...runArguments(JOBS.lookup).slice(1));
  await place.untilLines(JOBS.lookup.expected.length, 'out.jsonl');
  const amounts = new Map(LATER.map(({ id, amount }) => [id, { amount }]));
  t.deepEqual(
    rowsIn(place, 'out.jsonl').sort((a, b) => Number(a.id) - Number(b.id)),
    JOBS.lookup.expected.map((row) => ({ ...row, ...amounts.get(Number(row.id)) })),
  );
});

test('a job that an expression has failed continues with the corrected one', async (t) => {
  const failing = (cast: string): string =>
    minutes(`${cast}(max(temp) + 12 AS TINYINT) AS code`, 'codes.jsonl');
  const { place, job } = await started(t, failing('CAST'));
  await place.untilLines(2, 'codes.jsonl');
  addReadings(place, 15, 19);
  t.is((await job.ended).code, 1);
  place.write('q.sql', [READINGS, PLAIN, failing('TRY_CAST')].join('\n'));
  await place.done(t, ['update', 'q', '--from-now']);
  follow(t, place, 'q.sql', '--follow');
  await place.untilLines(3, 'codes.jsonl');
  t.deepEqual(
    rowsIn(place, 'codes.jsonl').map(({ code }) => code),
    [117, 123, null],
  );
});

test('a kill before, during or after the switch neither loses nor repeats a result', async (t) => {
  t.timeout(600_000);
  const place = new Place(t);
  const wish = place.path('wish');
  const options = { cwd: place.dir, env: { RAINSTORM_FAILPOINT: `@${wish}` } };
  const write = (revision: number): string =>
    place.write(
      'q.sql',
      READINGS +
        PLAIN.replace('id', `id, ${revision} AS rev`) +
        minutes(`sum(temp + ${revision}) AS total`, 'minutes.jsonl'),
    );
  const run = () => startRainstorm(t, ['run', 'q.sql', '--follow'], options);
  const update = () => place.run(['update', 'q', '--from-now']);
  write(0);
  addReadings(place, 0, 9);
  let job = run();
  const points = ['update.checked', 'update.decided', 'task.before-log', 'task.logged-not-acked'];
  for (const [i, point] of points.entries()) {
    const sent = 9 + 12 * i;
    await place.untilLines(sent, 'plain.jsonl');
    write(i + 1);
    const arm = (): void => writeFileSync(wish, `${point}:1 ${job.pid}`);
    if (point.startsWith('update.')) {
      arm();
      await update();
      t.is((await job.ended).signal, 'SIGKILL');
      t.is((await update()).code, 0);
      addReadings(place, sent, sent + 12);
    } else {
      t.is((await update()).code, 0);
      arm();
      addReadings(place, sent, sent + 12);
      t.is((await job.ended).signal, 'SIGKILL');
    }
    job = run();
  }
  await place.untilLines(57, 'plain.jsonl');
  await place.untilLines(9, 'minutes.jsonl');
  await job.kill('SIGKILL');
  t.deepEqual(
    rowsIn(place, 'plain.jsonl'),
    range(0, 57).map((id) => ({ id, rev: Math.floor((id + 3) / 12) })),
  );
  t.deepEqual(
    rowsIn(place, 'minutes.jsonl').map(({ total }) => total),
    range(0, 9).map((minute) => 615 + 36 * minute + 6 * Math.floor(minute / 2)),
  );
});

test('a loaded function that no state depends on takes each kind of edit', async (t) => {
  const place = new Place(t);
  const tariff = `import decimal
decimal.getcontext().rounding = decimal.ROUND_UP
def fee(n: int) -> int:
    return int(decimal.Decimal(open('rate.txt').read()).quantize(1))
`;
  const fees = PLAIN.replace('id', 'fee(id) AS fee');
  const counts = minutes('count(*) AS n', 'minutes.jsonl');
  place.write('tariff.py', tariff);
  place.write('rate.txt', '1.5');
  place.write('q.sql', ["LOAD 'tariff.py';", READINGS, fees, counts].join('\n'));
  addReadings(place, 0, 1);
  follow(t, place, 'q.sql', '--follow');
  await place.untilLines(1, 'plain.jsonl');
  const edits = [
    ['tariff.py', tariff.replace('ROUND_UP', 'ROUND_DOWN')],
    ['tariff.py', tariff.replace('return', 'return 10 *')],
    ['rate.txt', '2.5', '--keep-state'],
  ];
  for (const [index, [file, text, ...flags]] of edits.entries()) {
    place.write(file, text);
    await place.done(t, ['update', 'q', '--from-now', ...flags]);
    addReadings(place, index + 1, index + 2);
    await place.untilLines(index + 2, 'plain.jsonl');
  }
  await place.done(t, ['stop', 'q']);
  t.deepEqual(
    rowsIn(place, 'plain.jsonl').map(({ fee }) => fee),
    [2, 1, 20, 30],
  );
  t.like(rowsIn(place, 'minutes.jsonl'), [{ n: 4 }]);
});

test('a corrected function continues a failed job with its total and its dead letters', async (t) => {
  const place = new Place(t);
  const write = (divisor: string): string =>
    place.write('tariff.py', `def fee(n: int, rate: int) -> int: return rate // ${divisor}`);
  const totalIs = (total: number): Promise<unknown> =>
    until(() => place.lines('total.csv').at(-1) === `${total}`, { what: `the total ${total}` });
  place.write(
    'q.sql',
    `LOAD 'tariff.py';
    CREATE VIEW fees AS SELECT room, fee(n, rate) AS fee FROM 'in.csv' JOIN lookup('rates.csv') USING (room);
    CREATE VIEW rooms AS SELECT sum(fee)::BIGINT AS fees FROM fees GROUP BY room;
    COPY (SELECT sum(fees + fee(fees - 30, 0)) AS total FROM rooms) TO 'total.csv' (keep 'last');`,
  );
  write('n');
  place.write('rates.csv', 'room,rate\nlab,10\nhall,20\n');
  place.write('in.csv', 'room,n\nlab,1\nlab,0\nhall,1\n');
  const job = follow(t, place, 'q.sql', '--follow');
  await place.untilLines(2, 'total.csv');
  await totalIs(30);
  appendFileSync(place.path('in.csv'), 'hall,2\n');
  t.regex(
    oneLine((await job.ended).stderr),
    /fee\(0, 0\) raised ZeroDivisionError.*--from-now --keep-state/,
  );
  t.regex((await place.run(['dlq', 'ls', 'q'])).stdout, /record 2 of in.csv: .*lab.*fee\(0, 10\)/);
  write('(n or 1)');
  const updated = await place.run(['update', 'q', '--from-now', '--keep-state']);
  t.is(updated.code, 0, updated.stderr);
  t.regex(updated.stdout, /revision 2, and is failed until you start it again$/m);
  follow(t, place, 'q.sql', '--follow');
  await totalIs(40);
  await place.done(t, ['dlq', 'retry', 'q']);
  await totalIs(50);
});

test('a correction of the windows of a failed job is refused without --keep-state', async (t) => {
  const place = new Place(t);
  const write = (value: string): string =>
    place.write('q.sql', READINGS + minutes(`${value}::TINYINT AS n`, 'minutes.jsonl'));
  write('sum(temp)');
  addReadings(place, 0, 7, { temp: 1 });
  const job = follow(t, place, 'q.sql', '--follow');
  await place.untilLines(1, 'minutes.jsonl');
  addReadings(place, 7, 13);
  t.regex(oneLine((await job.ended).stderr), /out of range.*--keep-state/);

  write('sum(least(temp, 1))');
  const { code, stderr } = await place.run(['update', 'q', '--from-now']);
  t.is(code, 2, stderr);
  t.regex(oneLine(stderr), /open windows would still use the old expressions.*pass --keep-state/s);
});
