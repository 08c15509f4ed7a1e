/** Stages that grow and shrink while tuples flow, with real processes. */
import { appendFileSync } from 'node:fs';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place, same } from './helpers/place.ts';

const KEYS = 40;
const PART = 500;

/** Lines `from` to `from + PART`, of `KEYS` keys in turn. */
function part(from: number): string {
  const lines = Array.from({ length: PART }, (_, i) => `k${(from + i) % KEYS},${from + i}\n`);
  return lines.join('');
}

test('a stage grows and shrinks, each line is there once and in the order of its key', async (t) => {
  const place = new Place(t);
  place.write('in.txt', part(0));
  const stages = [{ ...same, keyBy: 0, tasksMax: 4 }];
  const sink = { file: 'out.txt', format: 'value' };
  const job = { name: 'elastic', sources: [{ file: 'in.txt', follow: true }], stages, sink };
  const running = place.start(place.job(job));
  await place.untilLines(PART);
  for (const [i, tasks] of [4, 1, 3].entries()) {
    const { code, stdout, stderr } = await place.run(['scale', 'elastic', 'same', String(tasks)]);
    t.is(code, 0, stderr);
    const share = tasks === 1 ? '1 task has' : `${tasks} tasks share`;
    t.is(stdout, `${share} the keys of same\n`);
    appendFileSync(place.path('in.txt'), part((i + 1) * PART));
    await place.untilLines((i + 2) * PART);
  }
  const tasks = JSON.parse((await place.run(['tasks', 'elastic', '--json'])).stdout);
  const busy = tasks.filter(({ name, counts }: { name: string; counts: { in?: number } }) => {
    return name.includes('same') && (counts.in ?? 0) > 0;
  });
  t.is(busy.length, 4, 'each task had keys at some time');
  const hot = JSON.parse((await place.run(['tasks', 'elastic', '--hot', '--json'])).stdout);
  t.true(hot.length > 0);
  for (const { key, share } of hot) t.true(/^k\d+$/.test(key) && share > 0 && share <= 1);
  t.is((await place.run(['stop', 'elastic'])).code, 0);
  t.is((await running.ended).code, 0);
  const late = await place.run(['scale', 'elastic', 'same', '2']);
  t.is(late.code, 2);
  t.regex(late.stderr, /job elastic is stopped and cannot be scaled/);
  const numbers = place.lines().map((line) => Number(line.split(',')[1]));
  t.deepEqual(
    [...numbers].sort((a, b) => a - b),
    Array.from({ length: 4 * PART }, (_, i) => i),
  );
  const last = new Map<number, number>();
  for (const number of numbers) {
    t.true((last.get(number % KEYS) ?? -1) < number);
    last.set(number % KEYS, number);
  }
  const verdict = await place.run(['verify', 'elastic']);
  t.regex(verdict.stdout, /PROVED/);
});

/** Seconds by which a line comes too early or late, from 0 to 14, and lines of `key,seconds` with them. */
const disorder = (i: number): number => (i * 11) % 15;
const visits = (from: number): readonly (readonly [string, number])[] =>
  Array.from({ length: PART }, (_, i) => [`u${(from + i) % 7}`, from + i + disorder(from + i)]);

/** How often each user came in each ten seconds, as one loop counts that waits 5 s; and the last time. */
function windowsOf(lines: readonly (readonly [string, number])[]) {
  const counts = new Map<string, number>();
  let newest = 0;
  for (const [user, at] of lines) {
    newest = Math.max(newest, at);
    const end = Math.floor(at / 10) * 10 + 10;
    if (end > newest - 5) counts.set(`${user} ${end}`, (counts.get(`${user} ${end}`) ?? 0) + 1);
  }
  const ends = [...counts.keys()].map((key) => Number(key.split(' ')[1]));
  return { counts, closed: ends.filter((end) => end <= newest - 5).length };
}

test('windows close in time and are whole while their keys go to other tasks', async (t) => {
  const place = new Place(t);
  const lines = [...visits(0)];
  const text = (added: typeof lines): string => added.map((line) => `${line.join()}\n`).join('');
  place.write('in.csv', `user,at\n${text(lines)}`);
  place.write(
    'seen.py',
    `import rainstorm
rows = rainstorm.csv()
@rows.aggregate(key='user', time='at', every='10s', late='5s')
def seen(row, n=0): return n + 1
rows.run()
`,
  );
  const stages = [{ name: 'seen', type: 'aggregate', run: 'seen.py', tasksMax: 3 }];
  const sources = [{ file: 'in.csv', format: 'csv', follow: true }];
  const sink = { file: 'out.txt', format: 'value' };
  const running = place.start(place.job({ name: 'windows', sources, stages, sink }));
  await place.untilLines(windowsOf(lines).closed);
  const { code, stderr } = await place.run(['scale', 'windows', 'seen', '3']);
  t.is(code, 0, stderr);
  const refused = await place.run(['scale', 'windows', 'seen-read', '2']);
  t.regex(
    oneLine(refused.stderr),
    /cannot scale seen-read, .* for seen, the stage that is partitioned/,
  );
  const more = visits(PART);
  lines.push(...more);
  appendFileSync(place.path('in.csv'), text([...more]));
  await place.untilLines(windowsOf(lines).closed);
  t.is((await place.run(['stop', 'windows'])).code, 0);
  t.is((await running.ended).code, 0);
  const found = place.lines().map((line) => {
    const { user, end, seen } = JSON.parse(line) as { user: string; end: string; seen: number };
    return [`${user} ${Date.parse(end) / 1000}`, seen] as const;
  });
  t.is(new Set(found.map(([key]) => key)).size, found.length, 'each window has one result');
  t.deepEqual(new Map(found.toSorted()), new Map([...windowsOf(lines).counts].toSorted()));
  t.regex((await place.run(['verify', 'windows'])).stdout, /PROVED/);
});

test('what cannot change while a job runs is told with the remedy', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'a\n');
  const count = { name: 'count', type: 'aggregate', run: 'count_by_key' };
  const stages = [same, count];
  const source = { file: 'in.txt', follow: true };
  const running = place.start(place.job({ name: 'fixed', sources: [source], stages }));
  await place.untilLines(1);
  const refused = async (stage: string, tasks: string): Promise<string> => {
    const { code, stderr } = await place.run(['scale', 'fixed', stage, tasks]);
    t.is(code, 2);
    return oneLine(stderr);
  };
  t.regex(await refused('same', '3'), /cannot scale same to 3 tasks .* set `tasksMax: 3`/);
  t.regex(
    await refused('count', '3'),
    /cannot scale count .* this aggregate .*`tasks:` .* in a job file/,
  );
  t.regex(await refused('sum', '3'), /has no stage sum; choose one of same, count/);
  t.regex(await refused('same', 'many'), /a whole number of at least 1, not many/);
  t.is((await place.run(['stop', 'fixed'])).code, 0);
  t.is((await running.ended).code, 0);
});
