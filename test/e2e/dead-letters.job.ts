/** Dead letters that are taken in again after the script was mended: which results a job has then. */
import { appendFileSync } from 'node:fs';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { holdSources } from './helpers/held-sources.ts';
import { linesOf, Place, range } from './helpers/place.ts';

const LINES = 300;
const bad = [40, 110, 270];
const lines = `${range(0, LINES)
  .map((i) => (bad.includes(i) ? `bad ${i}` : `${i}`))
  .join('\n')}\n`;

/** Answers each value with itself under one of two keys; `number` says how it is read. */
const parse = (number: string): string => `import sys
for line in sys.stdin:
    if line.startswith('value: '):
        n = int(${number})
        print(f'forward\\nkey: {n % 2}\\nvalue: {n}')
`;
const broken = parse('line[7:]');
const mended = parse("line[7:].removeprefix('bad ')");
const parsing = { name: 'parse', type: 'transform', run: 'parse.py' } as const;

test('a stage without state gives the results behind the others, and what fails again is told', async (t) => {
  const place = new Place(t);
  place.write('in.txt', lines);
  place.write('parse.py', broken);
  const sink = { file: 'out.txt', format: 'value' };
  await place.doneWithLetters(
    t,
    place.job({ name: 'flat', sources: ['in.txt'], stages: [parsing], sink }),
  );
  t.is(place.lines().length, LINES - bad.length);

  const again = await place.run(['dlq', 'retry', 'flat', '2']);
  t.is(again.code, 1);
  t.regex(again.stderr, /is retrying 1 record[\s\S]*1 of 1 record failed again\n$/);
  const twice = await place.run(['dlq', 'retry', 'flat', '2']);
  t.is(twice.code, 4);
  t.regex(
    oneLine(twice.stderr),
    /dead letter 2 of job flat .* already retried; 3 others are left to retry: 1, 3-4\n/,
  );
  place.write('parse.py', `if True\n${mended}`);
  const torn = await place.run(['dlq', 'retry', 'flat']);
  t.is(torn.code, 1);
  t.regex(torn.stderr, /^rainstorm: parse\.py did not start: SyntaxError/m);
  place.write('parse.py', parse("line[7:].removeprefix('bad ') if '270' not in line else 'x'"));
  const some = await place.run(['dlq', 'retry', 'flat']);
  t.is(some.code, 4, some.stderr);
  t.regex(some.stderr, /1 of 3 records failed again\n/);
  t.deepEqual(place.lines().slice(-2).sort(), ['110', '40']);
  const listed = (await place.run(['dlq', 'ls', 'flat'])).stdout.trimEnd().split('\n');
  t.deepEqual(
    listed.map((line) => line.endsWith('(retried)')),
    [true, true, true, true, false],
  );
  t.is((await place.run(['dlq', 'show', 'flat'])).stdout.match(/\(retried\)$/gm)?.length, 4);
  const rows = JSON.parse((await place.run(['dlq', 'ls', 'flat', '--json'])).stdout);
  t.deepEqual(
    rows.map(({ retried }: { retried: boolean }) => retried),
    [true, true, true, true, false],
  );
  t.like(rows[4], { number: 5, stage: 'parse', input: 'line 271 of in.txt: "bad 270"' });
  const [last, ...more] = JSON.parse(
    (await place.run(['dlq', 'show', 'flat', '5', '--json'])).stdout,
  );
  t.deepEqual(more, []);
  t.like(last, { number: 5, id: 'in.txt:270', value: 'bad 270', retried: false });
  t.regex(last.trace, /ValueError/);
  place.write('parse.py', mended);
  await place.done(t, ['dlq', 'retry', 'flat', '5']);
  t.is(place.lines().at(-1), '270');
  t.regex((await place.run(['verify', 'flat'])).stdout, /PROVED/);
  const missing = await place.run(['dlq', 'show', 'flat', '6']);
  t.is(missing.code, 1);
  t.regex(
    oneLine(missing.stderr),
    /^rainstorm: job flat has no dead letter 6; list them with `rainstorm dlq ls flat`/,
  );
  const unknown = await place.run(['dlq', 'retry', 'flat', '6']);
  t.is(unknown.code, 2);
  t.regex(unknown.stderr, /job flat has no dead letter 6: its dead-letter queue holds 5/);
});

test('totals of the whole input are made anew, unless a file has changed since', async (t) => {
  const place = new Place(t);
  place.write('in.txt', lines);
  const totals = (number: string): string => `import sys
total = 0
for line in sys.stdin:
    if line.startswith('value: '):
        total += int(${number})
        print('filter')
print(f'emit\\nkey: all\\nvalue: {total}')
`;
  place.write('total.py', totals('line[7:]'));
  const stages = [{ name: 'total', type: 'aggregate', run: 'total.py' }];
  const sink = { file: 'out.txt', again: 'append' };
  const earlier = 'from another day\n';
  place.write('out.txt', earlier);
  await place.doneWithLetters(t, place.job({ name: 'totals', sources: ['in.txt'], stages, sink }));
  const sum = (LINES * (LINES - 1)) / 2;
  const before = `${earlier}all: ${sum - 420}\n`;
  t.is(place.text(), before);
  const again = await place.run(['dlq', 'retry', 'totals']);
  t.is(again.code, 1, again.stderr);
  t.regex(again.stderr, /is reprocessing all input[\s\S]*\n3 of 3 records failed again\n$/);
  t.is(place.text(), before);
  place.write('total.py', totals("line[7:].removeprefix('bad ')"));

  place.write('out.txt', 'mine\n');
  const refused = await place.run(['dlq', 'retry', 'totals']);
  t.is(refused.code, 2);
  t.regex(
    oneLine(refused.stderr),
    /because its output out\.txt has been modified since the job ended; .*--overwrite/,
  );
  t.is(place.text(), 'mine\n');
  place.write('out.txt', before);
  place.write('in.txt', `${lines}7\n`.slice(2));
  const changed = await place.run(['dlq', 'retry', 'totals']);
  t.is(changed.code, 2);
  t.regex(oneLine(changed.stderr), /because its source in\.txt has changed \(.*--overwrite/);
  place.write('in.txt', lines);
  const { code, stderr } = await place.run(['dlq', 'retry', 'totals']);
  t.is(code, 0, stderr);
  t.regex(
    stderr,
    /is reprocessing all input, because the results of total depend on its whole input/,
  );
  t.is(place.text(), `${earlier}all: ${sum}\n`);
});

test('records of a Python file without totals are taken in by themselves, from stdin to stdout', async (t) => {
  const place = new Place(t);
  const stream = (number: string): string => `import rainstorm
rows = rainstorm.csv()
@rows.transform
def double(row): return {'n': 2 * int(${number})}
rows.run()
`;
  place.write('double.py', stream('row.n'));
  const first = await place.run(['run', 'double.py'], 'n,x\n1,a\n"bad, 2",b\n3,c\n');
  t.is(first.stdout, '{"n": 2}\n{"n": 6}\n', first.stderr);
  place.write('double.py', stream("row.n.removeprefix('bad, ')"));
  const { code, stdout, stderr } = await place.run(['dlq', 'retry', 'double']);
  t.is(code, 0, stderr);
  t.is(stdout, '{"n": 2}\n{"n": 6}\n{"n": 4}\n', 'a run prints all results of its job');
});

test('a followed log goes on with the mended script, and nobody who watches it notices', async (t) => {
  const place = new Place(t);
  place.write('in.txt', lines);
  place.write('parse.py', broken);
  const count = { name: 'count', type: 'aggregate', run: 'count_by_key' } as const;
  const running = place.start(
    place.job({
      name: 'live',
      sources: [{ file: 'in.txt', follow: true }],
      stages: [parsing, count],
    }),
  );
  await place.untilLines(LINES - bad.length);
  const letters = async () => linesOf((await place.run(['dlq', 'ls', 'live'])).stdout);
  await until(async () => (await letters()).length === bad.length, { what: 'all dead letters' });
  place.write('parse.py', mended);
  const { code, stderr } = await place.run(['dlq', 'retry', 'live']);
  t.is(code, 0, stderr);
  t.regex(stderr, /is running and will retry 3 records/);
  await place.untilLines(LINES);
  appendFileSync(place.path('in.txt'), 'bad 301\n');
  await place.untilLines(LINES + 1);
  t.is(place.lines().at(-1), `1: ${LINES / 2 + 1}`);
  await place.done(t, ['stop', 'live']);
  t.is((await running.ended).code, 0);
  t.regex((await place.run(['verify', 'live'])).stdout, /PROVED/);
});

test.serial('an interrupted job takes its dead letters in, and reads the rest', async (t) => {
  const place = new Place(t);
  place.write('in.txt', lines);
  place.write('parse.py', broken);
  const source = { file: 'in.txt', rate: 50 };
  const sink = { file: 'out.txt', format: 'value' };
  const job = place.job({ name: 'half', sources: [source], stages: [parsing], sink });
  const release = holdSources(t, bad[0] + 10);
  const running = place.start(job);
  await place.untilLines(bad[0] + 5);
  running.interrupt();
  t.is((await running.ended).code, 130);
  release();
  place.write('parse.py', mended);
  await place.doneSoon(t, ['dlq', 'retry', 'half']);
  const numbers = place.lines().map(Number);
  t.deepEqual(
    numbers.sort((a, b) => a - b),
    range(0, LINES),
  );
  t.regex((await place.run(['verify', 'half'])).stdout, /PROVED/);
});

test('records of a stream that fail late give nothing before they are mended, and all of it once then', async (t) => {
  const place = new Place(t);
  const script = (number: string): string => `import rainstorm
rows = rainstorm.csv()
@rows.batch
def doubled(rows): return [part for row in rows for part in (row, row)]
@rows.transform
def parts(row):
    for part in row.parts.split('|'): yield {'id': row.id, 'part': part}
@rows.filter
def known(one): return one['part'] != 'no'
@rows.transform
def number(one): return {**one, 'part': ${number}}
rows.run()
`;
  const rows = range(0, 2000).map((i) => `${i},${i % 400 === 7 ? `${i}|x${i}` : `${i}|no`}`);
  place.write('in.csv', `id,parts\n${rows.join('\n')}\n`);
  place.write('parts.py', script("int(one['part'])"));
  const run = await place.run(['run', 'parts.py', 'in.csv', '--to', 'out.txt']);
  t.regex(run.stderr, /5 records failed and are in the dead-letter queue/);
  t.is(place.lines().length, 2 * 1995);
  place.write('parts.py', script("int(one['part'].strip('x'))"));
  const again = await place.run(['dlq', 'retry', 'parts']);
  t.regex(again.stderr, /5 records succeeded on retry/);
  const ids = place.lines().map((line) => JSON.parse(line).id);
  const expected = range(0, 2000).flatMap((i) => Array(i % 400 === 7 ? 4 : 2).fill(`${i}`));
  t.deepEqual(ids.toSorted(), expected.toSorted());
});
