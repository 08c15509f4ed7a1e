/** Failed calls and their retries in long jobs, where the engine takes part in undoing them. */
import { appendFileSync, rmSync } from 'node:fs';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { Place, range } from './helpers/place.ts';

/** The process stops copying states after 20,000 records. */
const RECORDS = 30_000;

const parsed = (place: Place): unknown[] =>
  place.lines('out.jsonl').map((line) => JSON.parse(line));

for (const [when, bad] of [
  ['for a record', 25_000],
  ['for a timer at the end of the input', -1],
] as const) {
  test.serial(`a long job returns to its last commit to undo a call ${when}`, async (t) => {
    const place = new Place(t);
    place.write(
      'in.jsonl',
      `${range(0, RECORDS)
        .map((n) => `{"n": ${n}}`)
        .join('\n')}\n`,
    );
    place.write(
      'job.py',
      `import os, rainstorm
numbers = rainstorm.jsonl('in.jsonl').timed(lambda record: 1_800_000_000)

def fail():
    with open(${JSON.stringify(place.path('pids'))}, 'a') as pids:
        print(os.getpid(), file=pids)
    raise ValueError

def due(timer, state):
    yield state['count']
    state['count'] += 1000
    if timer.name == 'first' and ${bad} < 0:
        fail()

@numbers.process(on_timer=due)
def counted(record, state={'count': 0}):
    state['count'] += 1
    if record['n'] == ${bad}:
        fail()
    if record['n'] == 0:
        yield rainstorm.timer('1h', name='first')
        yield rainstorm.timer('2h', name='second')

numbers.to('out.jsonl')
rainstorm.run()
`,
    );
    await place.doneWithLetters(t, ['run', 'job.py']);
    t.deepEqual(parsed(place), bad < 0 ? [RECORDS] : [RECORDS - 1, RECORDS + 999]);
    t.is((await place.list('dlq', 'ls', 'job')).length, 1);
    t.is(new Set(place.lines('pids')).size, 2, 'a second process has repeated the failed call');
  });
}

test.serial('a call is undone although earlier calls cannot be repeated', async (t) => {
  const place = new Place(t);
  place.write('in.txt', `${range(0, 300).join('\n')}\n`);
  place.write(
    'job.py',
    `import os, rainstorm
lines = rainstorm.lines('in.txt')

@lines.aggregate
def tokens(line, seen=[]):
    seen.append(os.urandom(100))
    if line == '250':
        raise ValueError

lines.transform(lambda result: len(result.tokens))
lines.to('out.jsonl')
rainstorm.run()
`,
  );
  await place.doneWithLetters(t, ['run', 'job.py']);
  t.deepEqual(parsed(place), [299]);
});

test.serial('any number of retried records may fail again without failing the job', async (t) => {
  const place = new Place(t);
  const order = (at: number, price: unknown): string =>
    `${JSON.stringify({ at: 1_800_000_000 + at, price })}\n`;
  const early = range(0, 1200).map(() => order(0, '$1') + order(0, 1));
  place.write('broken', '');
  place.write('in.jsonl', early.join('') + order(60, 5));
  place.write(
    'job.py',
    `import os, rainstorm
from rainstorm import agg
orders = rainstorm.jsonl('in.jsonl', follow=True)
sign = '' if os.path.exists(${JSON.stringify(place.path('broken'))}) else '$'
orders.transform(lambda order: {**order, 'price': int(str(order['price']).strip(sign))})
orders.aggregate({'sum': agg.sum('price')}, time='at', every='1min')
orders.transform(lambda window: window.sum)
orders.to('out.jsonl')
rainstorm.run()
`,
  );
  const running = place.start(['run', 'job.py']);
  t.teardown(() => running.interrupt());
  const letters = async (): Promise<number> => (await place.list('dlq', 'ls', 'job')).length;
  await place.untilLines(1, 'out.jsonl');
  await until(async () => (await letters()) === 1200, { what: 'the dead letters' });

  rmSync(place.path('broken'));
  await place.done(t, ['dlq', 'retry', 'job']);
  await until(async () => (await letters()) === 2400, { what: 'their new entries' });
  appendFileSync(place.path('in.jsonl'), order(120, 1));
  await place.untilLines(2, 'out.jsonl');
  t.deepEqual(parsed(place), [1200, 5]);
  const { stdout } = await place.run(['dlq', 'show', 'job', '2400']);
  t.regex(stdout, /its window has closed/);
});

test.serial('final results of a process that dies among them are written once', async (t) => {
  const place = new Place(t);
  const [keys, width] = [3000, 1000];
  place.write('in.txt', `${range(0, keys).join('\n')}\n`);
  place.write(
    'j.py',
    `import os, rainstorm
lines = rainstorm.lines()

@lines.aggregate(key=lambda line: int(line))
def seen(line, count=0): return count + 1

@lines.transform
def padded(row):
    is_first = not os.path.exists(${JSON.stringify(place.path('died'))})
    if is_first and row['key'] == ${keys - 1}:
        os.mkdir(${JSON.stringify(place.path('died'))})
        os.kill(os.getpid(), 9)
    return f"{row['key']} {is_first}".ljust(${width})

lines.run()
`,
  );
  await place.run(['run', 'j.py', 'in.txt', '--to', 'out.txt']);
  t.deepEqual(
    place.lines('out.txt').map((line) => line.trimEnd()),
    range(0, keys).map((key) => `${key} False`),
  );
});
