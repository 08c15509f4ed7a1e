/** `update --from-now` adds and removes sources and sinks. `test_query_edited_shapes.py` has the rules for queries. */
import { appendFileSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { sqlite } from '../connectors/sqlite/python-client.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { rainstorm } from '../helpers/processes.ts';
import { Place, range } from './helpers/place.ts';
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
  follow(t, place, 'q.py');
  await place.untilLines(3, 'new.jsonl');
  await place.untilLines(2, 'other.jsonl');
  await place.done(t, ['stop', 'q']);
  t.deepEqual(idsIn(place, 'new.jsonl'), range(2, 5));
  t.deepEqual(idsIn(place, 'other.jsonl'), [10, 11]);
  t.false(existsSync(place.path('old.jsonl')));
});
