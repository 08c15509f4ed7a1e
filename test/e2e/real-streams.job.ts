/** Wrong clocks, silent files and late rows in whole jobs. */
import { appendFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

const SCRIPT = `
CREATE VIEW readings AS FROM timed('in', 'ts', late := '10s', skip_idle := '1s');
COPY (SELECT id FROM late(readings)) TO 'late.jsonl';
COPY (SELECT minute(window_start) AS minute, count(*) AS n
      FROM tumble(readings, ts, INTERVAL 1 MINUTE) GROUP BY window_start) TO 'minutes.jsonl';
`;
const WRONG = '2096-03-01T10:59:00Z';

/** A line for each id and its time, which is minutes and seconds unless it is `WRONG`. */
function readings(times: Readonly<Record<number, string>>): string {
  const lines = Object.entries(times).map(([id, time]) => {
    const ts = time === WRONG ? time : `2026-03-01T10:${time}Z`;
    return `${JSON.stringify({ id: Number(id), ts })}\n`;
  });
  return lines.join('');
}

test('each reading is a result or a late row, across a restart and in a rerun', async (t) => {
  const place = new Place(t);
  place.write('job.sql', SCRIPT);
  place.write('in/a.jsonl', readings({ 1: '00:30', 2: WRONG, 3: '00:40', 4: '00:01' }));
  place.write('in/silent.jsonl', readings({ 5: '00:35' }));
  const words = ['run', 'job.sql', '--follow', '--strict'];
  const first = place.start(words);
  await place.untilLines(1, 'late.jsonl');
  first.interrupt();
  t.regex((await first.ended).stderr, /event time 2096-03-01T10:59:00Z, which is far ahead/);

  const second = place.start(words);
  appendFileSync(place.path('in/a.jsonl'), readings({ 6: '01:20', 7: '00:50' }));
  await place.untilLines(1, 'minutes.jsonl');
  await place.done(t, ['stop', 'job']);
  const { code, stderr } = await second.ended;
  t.is(code, 0, stderr);
  const outputs = () => [place.lines('minutes.jsonl').sort(), place.lines('late.jsonl')];
  const expected = [
    ['{"minute":0,"n":3}', '{"minute":1,"n":1}', '{"minute":59,"n":1}'],
    ['{"id":4}', '{"id":7}'],
  ];
  t.deepEqual(outputs(), expected);

  await place.done(t, ['run', 'job.sql', '--overwrite', '--strict']);
  t.deepEqual(outputs(), expected);
});

/** The ids that a job passes on if it recovers by replaying its input, when the wrong time has become the past. */
async function idsAfterReplay(t: ExecutionContext, plant = ''): Promise<number[]> {
  const place = new Place(t);
  place.write('in.jsonl', readings({ 1: '00:30', 2: WRONG }));
  place.write(
    'job.py',
    `import os, rainstorm
from rainstorm.runtime import wrong_clocks
if os.path.exists(${JSON.stringify(place.path('later'))}):
    wrong_clocks.time_ns = lambda: 5 * 10**18
    ${plant}
rows = rainstorm.jsonl('in.jsonl', follow=True).timed('ts', late='0s')
seen = []
@rows.transform(stateful=True)
def note(row):
    seen.append(row)
    return row
rows.run()
`,
  );
  const first = place.start(['run', 'job.py', '--to', 'out.txt']);
  await place.untilLines(1);
  first.interrupt();
  await first.ended;
  place.write('later', '');
  appendFileSync(place.path('in.jsonl'), readings({ 3: '00:40' }) + readings({ 4: '00:50' }));
  const second = place.start(['run', 'job.py', '--to', 'out.txt']);
  if (plant === '') await place.untilLines(3);
  else
    await until(async () => /dropped as late/.test((await place.run(['jobs'])).stdout), {
      what: 'a late record',
    });
  await place.done(t, ['stop', 'job']);
  await second.ended;
  return place.lines().map((line) => JSON.parse(line).id);
}

test('a replay finds the same wrong clocks, however much later it runs', async (t) => {
  t.deepEqual(await idsAfterReplay(t), [1, 3, 4, 2]);
});

test('planted bug: a replay that reads the wall clock loses the later records', async (t) => {
  const plant =
    'wrong_clocks.WrongClocks.limit = property(lambda _: wrong_clocks.time_ns() // 1000)';
  t.deepEqual(await idsAfterReplay(t, plant), [1]);
});
