/** Python steps that keep state of their own, fail after other steps, or run in parallel. */
import test, { type ExecutionContext } from 'ava';
import type { TaskView } from '../../src/leader/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { holdSources } from './helpers/held-sources.ts';
import { linesOf, Place, range } from './helpers/place.ts';

function placeWith(t: ExecutionContext, body: string, records: readonly unknown[]): Place {
  const place = new Place(t);
  place.write('s.py', `import os, rainstorm\ns = rainstorm.lines()\n${body}\ns.run()\n`);
  place.write('in.txt', `${records.join('\n')}\n`);
  return place;
}

/** The source of `fresh` does not show that it changes `seen`. */
const deduplicating = (decorator = '@s.filter', initial = 'set()'): string => `
seen = ${initial}
def is_new(store, key):
    return key not in store and not store.add(key)
${decorator}
def fresh(line):
    return is_new(seen, line)
`;
const TOTAL = '@s.aggregate\ndef total(line, n=0):\n    return n + int(line)\n';
const repeated = range(0, 3000).map((i) => i % 10);
const run = ['run', 's.py', 'in.txt', '--quiet'];

for (const [how, steps] of [
  ['tasks', ''],
  ['processes', TOTAL],
]) {
  test.serial(`undeclared state in several ${how} fails the job before any result`, async (t) => {
    const place = placeWith(t, deduplicating() + steps, repeated);
    const { code, stdout, stderr } = await place.run([...run, '--tasks', '2']);
    t.deepEqual([code, stdout], [1, '']);
    t.regex(
      oneLine(stderr),
      new RegExp(`changes seen .* several ${how}; declare the step with stateful=True`),
    );
    t.notRegex(stderr, /replays it after a crash/);
  });
}

test.serial('undeclared state fails an at-least-once job', async (t) => {
  const place = placeWith(t, deduplicating(), repeated);
  const stages = [{ name: 's', type: 'filter', run: 's.py' }];
  const ended = await place.run(place.job({ sources: ['in.txt'], stages, exactlyOnce: false }));
  t.is(ended.code, 1);
  t.regex(oneLine(ended.stderr), /changes seen .* the job is at-least-once/);
});

test.serial('a stream without an aggregate may be scalable', async (t) => {
  const place = placeWith(t, 's.transform(int)', [1, 2]);
  const stages = [{ name: 's', type: 'transform', run: 's.py', tasksMax: 2 }];
  const sink = { file: 'out.txt', format: 'value' };
  await place.done(t, place.job({ sources: ['in.txt'], stages, sink }));
  t.deepEqual(place.lines(), ['1', '2']);
});

test.serial('a stateful step keeps its stage in one process', async (t) => {
  const place = placeWith(t, deduplicating('@s.filter(stateful=True)'), repeated);
  const { stdout, stderr } = await place.run([...run, '--tasks', '3']);
  t.deepEqual(linesOf(stdout), range(0, 10).map(String));
  t.regex(stderr, /runs as one task with one process, because fresh is stateful/);
});

test.serial('--tasks runs a step with an unwatched cache in several tasks', async (t) => {
  const body =
    'cache = rainstorm.unwatched({})\ns.transform(lambda line: cache.setdefault(line, line))';
  const place = placeWith(t, body, repeated);
  const { stdout, stderr } = await place.run([...run, '--tasks', '2']);
  t.deepEqual(linesOf(stdout).sort(), repeated.map(String).sort(), stderr);
  t.notRegex(stderr, /warning/);
  t.is((await place.list<unknown[]>('tasks', 's')).length, 3);
  t.regex(
    oneLine((await place.run([...run, '--tasks', '0'])).stderr),
    /--tasks must be .* from 1 to 64/,
  );
});

test.serial(
  'a retried record is not taken for a duplicate of itself or of a later one',
  async (t) => {
    const parse = '@s.transform\ndef parse(line):\n    return int(line)';
    const place = placeWith(t, deduplicating() + parse, [1, 'x', 1, 'x', 2]);
    await place.doneWithLetters(t, [...run, '--to', 'out.txt']);
    place.write('s.py', place.text('s.py').replace('int(line)', 'line'));
    await place.done(t, ['dlq', 'retry', 's']);
    t.deepEqual(place.lines(), ['1', 'x', '2']);
  },
);

test.serial('each value that fails after a batch step is a dead letter of its own', async (t) => {
  const body = `
s.batch(lambda lines: [{'n': int(line)} for line in lines])
s.transform(lambda record: record['n'] // (record['n'] % 100 // 99 - 1) * -1)`;
  const place = placeWith(t, body, range(0, 1000));
  const { stdout, stderr } = await place.run(run);
  t.deepEqual(
    linesOf(stdout).map(Number),
    range(0, 1000).filter((n) => n % 100 !== 99),
    stderr,
  );
  const letters = await place.list<{ input: string }[]>('dlq', 'ls', 's');
  t.deepEqual(
    letters.map(({ input }) => Number(/(\d+)\}"$/.exec(input)?.[1])),
    range(0, 10).map((i) => i * 100 + 99),
  );
  t.regex((await place.run(['verify', 's'])).stdout, /PROVED/);
});

const COMMITTED = 800;
const DIES_ONCE = `
@s.filter
def alive(line):
    if line == '900' and not os.path.exists('died'):
        open('died', 'w').close()
        os._exit(3)
    if line == '1' and os.path.exists('died') and os.path.exists('flaky'):
        raise TimeoutError
    return True
`;

/** Runs the job with a process that dies after the earlier records have committed. */
async function runWithDeath(t: ExecutionContext, place: Place, file = 'in.txt') {
  const stages = [{ name: 's', type: 'aggregate', run: 's.py' }];
  const sink = { file: 'out.txt', format: 'value' };
  const release = holdSources(t, COMMITTED);
  const running = place.start(place.job({ sources: [{ file }], stages, sink }));
  await until(() => running.stderr().includes(') starts'), { what: 'the start of the job' });
  const hasCommitted = async (): Promise<boolean> =>
    (await place.list<TaskView[]>('tasks', 'job')).at(1)?.counts.in === COMMITTED;
  await until(hasCommitted, { what: `the commit of ${COMMITTED} records` });
  release();
  return running.ended;
}

test.serial(
  'a record whose running total failed in a later step is still in the recovered total',
  async (t) => {
    const body = `${DIES_ONCE}${TOTAL.replace('aggregate', "aggregate(emit='each')")}
s.transform(lambda result: result['total'] + 0 // (result['total'] - 55))`;
    const place = placeWith(t, body, range(1, 1001));
    const { code, stderr } = await runWithDeath(t, place);
    t.is(code, 4, stderr);
    const totals = range(1, 1001).map((n) => (n * (n + 1)) / 2);
    t.deepEqual(
      place.lines().map(Number),
      totals.filter((total) => total !== 55),
    );
  },
);

test.serial(
  'a record that raises only during replay fails the job instead of leaving the total',
  async (t) => {
    const place = placeWith(
      t,
      `${DIES_ONCE}s.filter(stateful=True)(bool)\n${TOTAL}`,
      range(1, 1001),
    );
    place.write('flaky', '');
    const { code, stderr } = await runWithDeath(t, place);
    t.is(code, 1);
    t.regex(stderr, /a record that succeeded before now raised TimeoutError/);
  },
);

/** Counts a record in place before it parses it. */
const counting = (options: string): string => `
@s.aggregate(key=lambda line: line[0] == 'x'${options})
def seen(line, state={'records': 0}):
    state['records'] += 1
    int(line[1:] or 0)
`;

for (const [recovery, file, options] of [
  ['the source', 'in.txt', ''],
  ['the changelog', 'in*.txt', ''],
  ['the changelog of sessions', 'in*.txt', ", time=lambda line: 1.7e9, gap='1h'"],
]) {
  test.serial(
    `a change that an aggregate made before it raised stays undone after recovery from ${recovery}`,
    async (t) => {
      const records = ['x1', ...range(1, 400), 'xx', ...range(400, 1001)];
      const place = placeWith(t, DIES_ONCE + counting(options), records);
      const { code, stderr } = await runWithDeath(t, place, file);
      t.is(code, 4, stderr);
      t.deepEqual(
        place.lines().map((line) => JSON.parse(line).seen.records),
        [1, 1000],
      );
    },
  );
}

test.serial('the position of a library iterator that a step advances is recovered', async (t) => {
  const body = `import csv\nrows = csv.reader(open('in.txt'))${DIES_ONCE}
s.transform(lambda line: int(next(rows)[0]))`;
  const place = placeWith(t, body, range(1, 1001));
  const { code, stderr } = await runWithDeath(t, place);
  t.is(code, 0, stderr);
  t.deepEqual(place.lines().map(Number), range(1, 1001));
});

test.serial('a key with fields named start and end is not taken for a window', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'line,start,end\n1,a,b\n1,a,b\n2,b,c\n');
  const count = "s.aggregate(key=['line', 'start', 'end'])(lambda trip, n=0: n + 1)";
  place.write('s.py', `import rainstorm\ns = rainstorm.csv()\n${count}\ns.run()\n`);
  const stages = [{ name: 's', type: 'aggregate', run: 's.py', tasks: 2, tasksMax: 2 }];
  await place.done(
    t,
    place.job({ sources: ['in.csv'], stages, sink: { file: 'out.txt', format: 'value' } }),
  );
  t.deepEqual(
    place
      .lines()
      .map((line) => JSON.parse(line).value)
      .sort(),
    [1, 2],
  );
});
