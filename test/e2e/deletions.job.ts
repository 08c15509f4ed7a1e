/** `rainstorm.Delete` from Python steps to files. Results are compared with a table kept here. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, renameSync } from 'node:fs';
import { resolve } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { recordsIn, recordsOut } from '../../src/job/index.ts';
import type { JobView } from '../../src/leader/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place, range } from './helpers/place.ts';

const STOCK = `import rainstorm
moves = rainstorm.jsonl()

@moves.transform
def stock(move):
    return move if move['count'] else rainstorm.Delete((move['shop'], move['item']))
`;
const KEEP = "keep='last', key=['shop', 'item']";
const SHOPS = ['north', 'a, "b"', 'line\nbreak', 'tab\t\\D'];

const move = (n: number) => ({ shop: SHOPS[n % 4], item: n % 53, count: (n * n) % 7 });
const lineOf = ({ shop, item, count }: ReturnType<typeof move>): string =>
  `{"shop": ${JSON.stringify(shop)}, "item": ${item}, "count": ${count}}`;
const moves = (from: number, to: number): string =>
  range(from, to)
    .map((n) => `${lineOf(move(n))}\n`)
    .join('');

function stockAfter(count: number): string[] {
  const last = new Map(range(0, count).map((n) => [`${n % 4} ${n % 53}`, move(n)]));
  return [...last.values()]
    .filter((each) => each.count > 0)
    .map(lineOf)
    .sort();
}

function project(t: ExecutionContext, ending: string, count: number): Place {
  const place = new Place(t);
  place.write('j.py', `${STOCK}${ending}\n`);
  place.write('in.jsonl', moves(0, count));
  return place;
}

test.serial('several tasks delete in order, as plain Python does', async (t) => {
  const place = project(t, `moves.to('out.jsonl', ${KEEP})\nrainstorm.run()`, 30_000);
  await place.done(t, ['run', 'j.py', 'in.jsonl', '--tasks', '3']);
  t.deepEqual(place.lines('out.jsonl').sort(), stockAfter(30_000));
  await place.done(t, ['verify', 'j']);
  renameSync(place.path('out.jsonl'), place.path('engine.jsonl'));
  const env = { ...process.env, PYTHONPATH: resolve('operators') };
  execFileSync('python3', ['j.py', 'in.jsonl'], { cwd: place.dir, env });
  t.is(place.text('out.jsonl'), place.text('engine.jsonl'));
});

test.serial(
  'deletions of a keyed step reach CSV and HyDFS files through pass-through stages',
  async (t) => {
    const place = new Place(t);
    place.write(
      'j.py',
      `import rainstorm
visits = rainstorm.jsonl().timed('at', time_format='%s')

def leave(timer, seen):
    yield rainstorm.Delete(timer.key)
    return 0

@visits.process(key='user', on_timer=leave)
def present(visit, seen=0):
    yield {'user': visit['user'], 'seen': seen + 1}
    if visit['leaves']:
        yield rainstorm.timer('10s')
    return seen + 1

visits.to('out.csv', keep='last', key='user').to('hydfs:out', keep='last', key='user')
rainstorm.run()
`,
    );
    const visits = range(0, 40).map((at) => ({ at, user: at % 20, leaves: at >= 22 }));
    place.write('in.jsonl', visits.map((visit) => `${JSON.stringify(visit)}\n`).join(''));
    await place.done(t, ['run', 'j.py', 'in.jsonl', '--tasks', '2']);
    t.deepEqual(place.lines('out.csv'), ['user,seen', '0,2', '1,2']);
    const { stdout } = await place.run(['fs', 'cat', 'out']);
    t.is(stdout, '{"user": 0, "seen": 2}\n{"user": 1, "seen": 2}\n');
    await place.done(t, ['verify', 'j']);
  },
);

test.serial('a sink gets its own keys in order from a step with another key', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', moves(0, 5000));
  place.write(
    'j.py',
    `import rainstorm
moves = rainstorm.jsonl()

@moves.process(key='count')
def stock(move, seen=0):
    yield move if move['count'] else rainstorm.Delete(move)
    return seen + 1

moves.to('out.jsonl', ${KEEP})
rainstorm.run()
`,
  );
  const follow = async (count: number, ...flags: string[]) => {
    const running = place.start(['run', 'j.py', 'in.jsonl', '--follow', '--quiet', ...flags]);
    t.teardown(() => running.interrupt());
    const expected = stockAfter(count).join();
    const table = (): string => place.lines('out.jsonl').sort().join();
    await until(() => place.files().includes('out.jsonl') && table() === expected, {
      what: 'the table',
    });
    return running;
  };
  const first = await follow(5000, '--tasks', '2');
  place.write('j.py', place.text('j.py').replace('seen + 1', 'seen + 2'));
  await place.done(t, ['update', 'j']);
  await place.done(t, ['savepoint', 'j', 'saved', '--stop']);
  await first.ended;
  appendFileSync(place.path('in.jsonl'), moves(5000, 5100));
  const second = await follow(5100, '--from', 'saved');
  second.interrupt();
  await second.ended;
});

test.serial('a deletion fails a job whose sink only appends', async (t) => {
  const place = project(t, 'moves.run()', 10);
  const { code, stderr } = await place.run(['run', 'j.py', 'in.jsonl', '--to', 'out.txt']);
  t.is(code, 1);
  t.regex(
    oneLine(stderr).replace(/\s+/g, ' '),
    /cannot write Delete\(\('north', 0\)\): .*out.txt only appends/,
  );
});

test.serial('a restored job deletes lines that the savepoint holds', async (t) => {
  const place = project(t, `moves.to('out.jsonl', ${KEEP})\nrainstorm.run()`, 300);
  const follow = ['run', 'j.py', 'in.jsonl', '--follow', '--quiet'];
  const reach = async (words: string[], count: number): Promise<void> => {
    const running = place.start(words);
    t.teardown(() => running.interrupt());
    const expected = stockAfter(count).join();
    const table = (): string => place.lines('out.jsonl').sort().join();
    await until(() => place.files().includes('out.jsonl') && table() === expected, {
      what: 'the table',
    });
    running.interrupt();
    await running.ended;
  };
  await reach(follow, 300);
  await place.done(t, ['savepoint', 'j', 'saved']);
  appendFileSync(place.path('in.jsonl'), moves(300, 400));
  await reach([...follow, '--from', 'saved', '--restart'], 400);
});

test.serial('the boundaries of transactions are not counted as records', async (t) => {
  const ending = `from rainstorm._changes import BEGIN, END
moves.batch(lambda results: [BEGIN, *results, END])
moves.to('a.jsonl', ${KEEP}).to('b.jsonl', ${KEEP})
rainstorm.run()`;
  const place = project(t, ending, 100);
  const summary = await place.done(t, ['run', 'j.py', 'in.jsonl']);
  t.regex(summary, /records in +100\n +records out +200\n +elapsed/);
  const [{ stages }] = await place.list<JobView[]>('jobs');
  const counts = stages.slice(1).map(({ counts }) => [recordsIn(counts), recordsOut(counts)]);
  t.deepEqual(counts, [
    [100, 200],
    [100, 100],
    [100, 100],
  ]);
  t.deepEqual(place.lines('b.jsonl').sort(), stockAfter(100));
  await place.done(t, ['verify', 'j']);
});
