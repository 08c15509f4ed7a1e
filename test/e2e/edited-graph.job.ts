/** `update --from-now` adds and removes sources and sinks. `test_query_edited_shapes.py` has the rules for queries. */
import { appendFileSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { sqlite } from '../connectors/sqlite/python-client.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstorm } from '../helpers/processes.ts';
import { Place, range, same } from './helpers/place.ts';
import { addReadings, readings, rowsIn } from './helpers/readings.ts';

function idsIn(place: Place, file: string): unknown[] {
  return rowsIn(place, file).map(({ id }) => id);
}

function follow(t: ExecutionContext, place: Place, ...words: string[]) {
  const job = place.start(['run', ...words]);
  t.teardown(async () => {
    job.interrupt();
    await job.ended;
  });
  return job;
}

test('a killed query gains a second output and a source, and loses them again', async (t) => {
  t.timeout(900_000);
  const place = new Place(t);
  const script = (union: string, more = ''): string => `CREATE VIEW events AS ${union}; ${more}
    COPY (SELECT room, count(*) AS n FROM events GROUP BY 1) TO 'sqlite:out.db/totals';`;
  const totals = () => sqlite(place.path('out.db'), 'SELECT n FROM totals ORDER BY room');
  const alone = script("FROM 'readings.jsonl'");
  place.write('q.sql', alone);
  addReadings(place, 0, 3);
  // The first totals are in the task's log, and have not reached the sink.
  const options = { cwd: place.dir, env: { RAINSTORM_FAILPOINT: 'sink.before-redelivery:1' } };
  t.is((await rainstorm(t, ['run', 'q.sql', '--follow'], options)).signal, 'SIGKILL');

  mkdirSync(place.path('more'));
  place.write('more/a.jsonl', readings(4, 5));
  const union = "FROM 'more/*.jsonl' UNION ALL FROM 'readings.jsonl'";
  place.write('q.sql', script(union, "COPY (SELECT id FROM events) TO 'plain.jsonl';"));
  const notes = await place.done(t, ['update', 'q', '--from-now']);
  t.regex(notes, /^plain: it is new and starts from now/m);
  t.regex(notes, /^totals: it is unchanged$/m);
  const job = follow(t, place, 'q.sql', '--follow');
  await place.untilLines(1, 'plain.jsonl');

  place.write('q.sql', alone);
  t.regex(
    await place.done(t, ['update', 'q', '--from-now']),
    /^plain.jsonl is no longer an output/m,
  );
  rmSync(place.path('more'), { recursive: true });
  addReadings(place, 6, 7);
  await until(async () => (await totals()).at(-1) === '4', { what: 'the last reading' });
  await place.done(t, ['stop', 'q']);
  t.is((await job.ended).code, 0);
  t.deepEqual(await totals(), ['1', '4']);
  t.deepEqual(idsIn(place, 'plain.jsonl'), [4]);
  await place.done(t, ['verify', 'q']);
});

test('a Python file without state moves to other sinks and sources, and resumes with them', async (t) => {
  t.timeout(900_000);
  const place = new Place(t);
  const write = (...copies: [source: string, sink: string][]): string => {
    const lines = copies.map(
      ([source, sink]) => `rainstorm.jsonl('${source}', follow=True).to('${sink}')`,
    );
    return place.write('q.py', ['import rainstorm', ...lines, 'rainstorm.run()'].join('\n'));
  };
  write(['readings.jsonl', 'old.jsonl']);
  addReadings(place, 0, 2);
  const job = follow(t, place, 'q.py');
  await place.untilLines(2, 'old.jsonl');

  place.write('more.jsonl', readings(10, 12));
  place.write('new.jsonl', 'precious');
  write(['more.jsonl', 'other.jsonl'], ['readings.jsonl', 'new.jsonl']);
  const refused = await place.run(['update', 'q', '--from-now']);
  t.regex(oneLine(refused.stderr), /^- the new output new.jsonl already exists; remove it/m);
  rmSync(place.path('new.jsonl'));
  await place.done(t, ['update', 'q', '--from-now']);
  addReadings(place, 2, 4);
  await place.untilLines(2, 'new.jsonl');
  job.interrupt();
  await job.ended;
  t.deepEqual(idsIn(place, 'old.jsonl'), [0, 1]);

  rmSync(place.path('old.jsonl'));
  appendFileSync(place.path('q.py'), '  # an edit makes the job plan again');
  addReadings(place, 4, 5);
  const resumed = follow(t, place, 'q.py');
  await place.untilLines(3, 'new.jsonl');
  await place.untilLines(2, 'other.jsonl');
  await place.done(t, ['stop', 'q']);
  await resumed.ended;
  t.deepEqual(idsIn(place, 'new.jsonl'), range(2, 5));
  t.deepEqual(idsIn(place, 'other.jsonl'), [10, 11]);
  t.false(existsSync(place.path('old.jsonl')));
  await place.done(t, ['verify', 'q']);
});

function writeScript(place: Place, ...lines: string[]): void {
  const source = "rows = rainstorm.jsonl('readings.jsonl', follow=True)";
  const end = lines.includes('rows.run()') ? '' : 'rainstorm.run()';
  place.write('q.py', ['import rainstorm', source, ...lines, end].join('\n'));
}

/** Writes a running count for each room to the file of that name. */
function counting(name: string, stream = 'rows'): string {
  const step = `lambda row, n=0: n + 1, key='room', emit='each', name='${name}'`;
  return `${name} = ${stream}.branch(); ${name}.aggregate(${step}); ${name}.to('${name}.jsonl')`;
}

function countsIn(place: Place, name: string): string {
  return rowsIn(place, `${name}.jsonl`)
    .map((row) => row[name])
    .sort()
    .join('');
}

test('a killed job with several tasks gains and loses whole stages', async (t) => {
  t.timeout(900_000);
  const place = new Place(t);
  const run = ['q.py', '--tasks', '2'];
  writeScript(place, counting('kept'));
  addReadings(place, 0, 1);
  const options = { cwd: place.dir, env: { RAINSTORM_FAILPOINT: 'sink.before-redelivery:1' } };
  t.is((await rainstorm(t, ['run', ...run], options)).signal, 'SIGKILL');

  place.write('more.jsonl', `broken\n${readings(10, 12)}`);
  const more = counting('other', "rainstorm.jsonl('more.jsonl', follow=True)");
  writeScript(place, more, counting('added'), counting('kept'));
  t.regex(
    await place.done(t, ['update', 'q', '--from-now']),
    /the step added is new and starts from now/,
  );
  addReadings(place, 1, 6);
  const job = follow(t, place, ...run);
  await place.untilLines(2, 'other.jsonl');
  await place.untilLines(5, 'added.jsonl');
  await until(async () => (await place.run(['dlq', 'show', 'q'])).stdout.includes('broken'), {
    what: 'the dead letter',
  });

  writeScript(place, counting('kept'), "rows.to('plain.jsonl')");
  const refused = await place.run(['update', 'q', '--from-now']);
  t.is(refused.code, 2);
  t.regex(oneLine(refused.stderr), /1 dead letter belongs to what it removes.*dlq dismiss q/);
  await place.done(t, ['dlq', 'dismiss', 'q']);
  await place.done(t, ['update', 'q', '--from-now']);
  addReadings(place, 6, 8);
  await place.untilLines(8, 'kept.jsonl');
  await place.run(['stop', 'q']);
  await job.ended;
  t.deepEqual(
    ['kept', 'added', 'other'].map((name) => countsIn(place, name)),
    ['11223344', '11223', '11'],
  );
  t.deepEqual(idsIn(place, 'plain.jsonl'), [6, 7]);
  await place.done(t, ['verify', 'q']);
});

test('a stage that has records left is removed only with consent', async (t) => {
  t.timeout(900_000);
  const place = new Place(t);
  const run = ['q.py', '--tasks', '2'];
  writeScript(place, counting('kept'), counting('gone'));
  addReadings(place, 0, 2);
  // The first stage has logged the readings, and has not sent them.
  const options = { cwd: place.dir, env: { RAINSTORM_FAILPOINT: 'task.logged-not-acked:1' } };
  t.is((await rainstorm(t, ['run', ...run], options)).signal, 'SIGKILL');

  writeScript(place, counting('kept'));
  const refused = await place.run(['update', 'q', '--from-now']);
  t.regex(oneLine(refused.stderr), /has not processed all records .* --drop-state q-gone /);
  await place.done(t, ['update', 'q', '--from-now', '--drop-state', 'q-gone']);
  const job = follow(t, place, ...run);
  await place.untilLines(2, 'kept.jsonl');
  await place.done(t, ['stop', 'q']);
  t.is((await job.ended).code, 0);
  t.is(countsIn(place, 'kept'), '11');
});

test('a file gains its first stateful step, and resumes with that state', async (t) => {
  t.timeout(900_000);
  const place = new Place(t);
  writeScript(place, "rows.to('plain.jsonl')");
  addReadings(place, 0, 2);
  const job = follow(t, place, 'q.py');
  await place.untilLines(2, 'plain.jsonl');
  writeScript(place, counting('added'), "rows.to('plain.jsonl')");
  t.regex((await place.run(['update', 'q'])).stderr, /only with `rainstorm update q --from-now`/);
  await place.done(t, ['update', 'q', '--from-now']);
  addReadings(place, 2, 4);
  await place.untilLines(2, 'added.jsonl');
  job.interrupt();
  await job.ended;

  addReadings(place, 4, 6);
  const resumed = follow(t, place, 'q.py');
  await place.untilLines(4, 'added.jsonl');
  await place.done(t, ['stop', 'q']);
  t.is((await resumed.ended).code, 0);
  t.notRegex(resumed.stderr(), /has changed since/);
  t.is(countsIn(place, 'added'), '1122');
  t.deepEqual(idsIn(place, 'plain.jsonl'), range(0, 6));
  await place.done(t, ['verify', 'q']);
});

test('the first stage of an at-least-once job gains and loses an output', async (t) => {
  t.timeout(900_000);
  const place = new Place(t);
  const stages = [
    { name: 'first', type: 'transform', run: './q.py' },
    { ...same, tasks: 2 },
  ];
  place.write(
    'q.yaml',
    JSON.stringify({ name: 'q', exactlyOnce: false, stages, sink: { file: 'out.txt' } }),
  );
  writeScript(place, 'rows.run()');
  addReadings(place, 0, 2);
  const job = follow(t, place, 'q.yaml');
  await place.untilLines(2);
  writeScript(place, "rows.branch().to('plain.jsonl')", 'rows.run()');
  await place.done(t, ['update', 'q', '--from-now']);
  addReadings(place, 2, 4);
  await until(() => idsIn(place, 'plain.jsonl').includes(3), { what: 'the new output' });
  writeScript(place, 'rows.run()');
  await place.done(t, ['update', 'q', '--from-now']);
  addReadings(place, 4, 6);
  await until(() => place.text().includes('105'), { what: 'the last reading' });
  await place.done(t, ['stop', 'q']);
  t.is((await job.ended).code, 0);
  t.is(new Set(place.text().match(/"id": ?\d/g)).size, 6);
  t.is(idsIn(place, 'plain.jsonl').at(-1), 3);
});
