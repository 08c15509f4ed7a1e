/** `rainstorm sql` and NAME.sql. The manual's tutorial tests a kill. */
import { appendFileSync, renameSync } from 'node:fs';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { startAtTerminal } from '../helpers/processes.ts';
import { Place } from './helpers/place.ts';

const VISITS = 'city,minutes\nOslo,5\nLyon,12\nOslo,7\n';
const TOTALS = "SELECT city, sum(minutes) AS total FROM 'visits.csv' GROUP BY 1 ORDER BY 1";

test('a terminal gets an aligned table', async (t) => {
  const place = new Place(t);
  place.write('visits.csv', VISITS);
  const options = { cwd: place.path('.'), env: { NO_COLOR: '1' } };
  const running = startAtTerminal(t, ['sql', TOTALS, '--quiet'], options);
  await running.sees(/city {2}total\r?\nLyon {5}12\r?\nOslo {5}12\r?\n/);
  t.is((await running.ended).code, 0);
});

test('LIMIT ends the job although its input has not ended', async (t) => {
  const input = `n\n${'1234567\n'.repeat(200_000)}`;
  const running = new Place(t).start(['sql', "FROM '-' LIMIT 2", '--quiet'], input, false);
  const { code, stdout, stderr } = await running.ended;
  t.deepEqual([code, stdout], [0, '{"n":1234567}\n'.repeat(2)], stderr);
});

test('an error shows its place and the columns, and no generated code', async (t) => {
  const place = new Place(t);
  place.write('visits.csv', VISITS);
  place.write('broken.sql', 'SELECT city,\n  FROM FROM');
  const [unknown, syntax] = await Promise.all([
    place.run(['sql', "SELECT town FROM 'visits.csv'"]),
    place.run(['plan', 'broken.sql']),
  ]);
  t.regex(oneLine(unknown.stderr), /LINE 1: SELECT town .*\n {15}\^\n.*visits\.csv: city, minutes/);
  t.regex(
    oneLine(syntax.stderr),
    /cannot run broken\.sql.*\n\nLINE 2: {3}FROM FROM\n {15}\^ broken\.sql:2:8/,
  );
  t.deepEqual([unknown.code, syntax.code], [2, 2]);
  t.notRegex(unknown.stderr + syntax.stderr, /\.py|Traceback/);
});

test('a query that is too long for the command belongs in a file', async (t) => {
  const { code, stderr } = await new Place(t).run(['sql', 'SELECT 1'.padEnd(65_537)]);
  t.regex(oneLine(stderr), /has 65,537 characters.*save it as query\.sql/);
  t.is(code, 2);
});

test('plan samples stdin, and messages name the options of the command', async (t) => {
  const place = new Place(t);
  place.write('cities.sql', "SELECT city, count(*) AS n FROM '-' GROUP BY 1");
  const { stdout } = await place.run(['plan', 'cities.sql'], VISITS);
  t.regex(stdout, /source: stdin\n[\s\S]*aggregate .* city .*\n[\s\S]*note: stdin is read as csv/);
  const { stderr } = await place.run(['sql', "FROM '-'", '--key', 'visits=city'], VISITS);
  t.regex(oneLine(stderr), /cannot run the query.*--key names 'visits'/);
});

test('update accepts a reformatted query and refuses one with other state', async (t) => {
  const place = new Place(t);
  const input = place.write('visits.csv', VISITS);
  const query = "SELECT sum(minutes) AS total FROM 'visits.csv'";
  place.write('total.sql', query);
  const running = place.start(['run', 'total.sql', '--follow', '--to', 'out.txt']);
  const total = (): unknown => JSON.parse(place.lines().at(-1) ?? '{}').after?.total;
  t.teardown(() => running.interrupt());
  await place.untilLines(1);
  place.write('total.sql', query.replace('sum', 'max'));
  const refused = await place.run(['update', 'total.sql']);
  t.is(refused.code, 2, refused.stderr);
  t.regex(refused.stderr, /keeps running its old code[\s\S]*its query would keep other state/);
  t.notRegex(refused.stderr, /savepoint/);
  place.write('total.sql', `-- All visits\n${query};\n`);
  t.regex((await place.run(['update', 'total.sql'])).stdout, /running revision 2/);
  appendFileSync(input, 'Lyon,6\n');
  await until(() => total() === 30, { what: 'the new total' });
  await place.done(t, ['stop', 'total']);
  t.is((await running.ended).code, 0);
});

test('timed() keeps a watermark for each file of a folder, whatever its name is', async (t) => {
  const place = new Place(t);
  const times = ['10:00:00Z', '12:30:00 Europe/Berlin', '11:00:00Z', '09:00:00Z'];
  const text = `ts\n${times.map((time) => `2026-10-10 ${time}\n`).join('')}`;
  for (const name of ['parts.csv/a', 'parts.csv/b', 'single']) place.write(name, text);
  const counts = ['parts.csv', 'single'].map(
    (name) => `SELECT count(*) FROM timed('${name}', ts, '0s')`,
  );
  const query = `SELECT (${counts[0]}) AS folder, (${counts[1]}) AS file`;
  const { stdout, stderr } = await place.run(['sql', query, '--types', 'ts=TIMESTAMPTZ']);
  t.is(stdout, '{"folder":6,"file":3}\n');
  t.regex(stderr, /too late for .*\(see late=\) +1\b/);
});

test('--follow reads a Parquet file once and follows a folder, whatever their names are', async (t) => {
  const place = new Place(t);
  place.write('visits.parquet/a.csv', VISITS);
  await place.run(['sql', "SELECT 'Oslo' AS city, 'NO' AS land", '--to', 'cities.parquet']);
  renameSync(place.path('cities.parquet'), place.path('cities'));
  place.write('lands.sql', "SELECT land FROM 'visits.parquet' LEFT JOIN 'cities' USING (city)");
  for (const count of [4, 5]) {
    const running = place.start(['run', 'lands.sql', '--follow', '--to', 'out.txt']);
    await place.untilLines(count - 1);
    place.write(`visits.parquet/${count}.csv`, 'city,minutes\nOslo,1\n');
    await place.untilLines(count);
    running.interrupt();
    await running.ended;
  }
  t.deepEqual(place.lines().sort(), [...Array(4).fill('{"land":"NO"}'), '{"land":null}']);
});
