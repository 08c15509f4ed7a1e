/** What files that use the Python package read and write is the same as under Python alone. */
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { alone } from './helpers/alone.ts';
import { linesOf, Place, range } from './helpers/place.ts';

test('a file that a script opens by its name is found, and what is missing is told', async (t) => {
  const place = new Place(t);
  const script = (file: string): string => `import json, rainstorm
names = json.load(open(${file}))
lines = rainstorm.lines()
@lines.transform
def full(line): return names[line]
lines.run()
`;
  place.write('names.json', '{"a": "Anna"}');
  place.write('in.txt', 'a\n');
  place.write('full.py', script("'names.json'"));
  const ran = await place.run(['run', 'full.py', 'in.txt']);
  t.is(ran.stdout, alone(place, 'full.py', 'in.txt'), ran.stderr);
  place.write('made.py', script("'more' + '.json'"));
  const { code, stderr } = await place.run(['run', 'made.py', 'in.txt']);
  t.is(code, 1);
  t.regex(stderr, /made\.py exited with 1 \(there is no more\.json in \//);
});

test('what a file writes by a name alone is there afterwards, as under Python', async (t) => {
  const place = new Place(t);
  const script = `import rainstorm
others = open('others.txt', 'w')
lines = rainstorm.lines()
@lines.filter
def known(line): return 'x' not in line or others.write(line + '\\n') == 0
lines.run()
`;
  place.write('in.txt', 'a\nx1\nb\nx2\n');
  place.write('known.py', script);
  place.write('others.txt', 'of an earlier run\n');
  const ran = await place.run(['run', 'known.py', 'in.txt']);
  t.is(ran.stdout, 'a\nb\n', ran.stderr);
  t.deepEqual(place.lines('others.txt'), ['x1', 'x2']);
});

test('a table that is filtered is a table again, with the columns of all its files', async (t) => {
  const place = new Place(t);
  const filter = `import rainstorm
orders = rainstorm.csv()
@orders.filter
def large(order): return int(order.price) > 5
orders.run()
`;
  place.write('large.py', filter);
  place.write('orders/1.csv', 'id;price\n1;7\n2;3\n');
  place.write('orders/2.csv', 'price,tax,id\n8,1,3\n');
  const run = ['run', 'large.py', 'orders', '--format', 'csv'];
  const ran = await place.run(run);
  t.is(ran.stdout, 'id,price,tax\n1,7,\n3,8,1\n', ran.stderr);
  place.write('large.py', filter.replace('> 5', '> 50'));
  t.is((await place.run(run)).stdout, 'id,price,tax\n', 'a table without rows has its header');
});

test('the first backslash in front of a quote may stand far behind the beginning', async (t) => {
  const place = new Place(t);
  place.write(
    'large.py',
    `import rainstorm
parts = rainstorm.csv()
@parts.filter
def large(part): return int(part.size) > 5
parts.run()
`,
  );
  const rows = range(0, 20_000).map((i) => `"part ${i}",${i % 5},"${'x'.repeat(180)}"\n`);
  const late = '"5\\" pipe, long",7,"x"\n"C:\\\\",8,"6\\""\n';
  place.write('parts.csv', `name,size,place\n${rows.join('')}${late}${rows[0]}`);
  const expected = [
    ['5" pipe, long', '7', 'x'],
    ['C:\\\\', '8', '6"'],
  ].map(([name, size, at]) => ({ name, size, place: at }));
  const read = (text: string): unknown[] => linesOf(text).map((line) => JSON.parse(line));
  t.deepEqual(read(alone(place, 'large.py', 'parts.csv')), expected);
  const ran = await place.run(['run', 'large.py', 'parts.csv']);
  t.deepEqual(read(ran.stdout), expected, ran.stderr);
});

test('code after run() sees the variables of the steps, and its failure fails the command', async (t) => {
  const place = new Place(t);
  const script = (last: string): string => `import sys, rainstorm
names = []
lines = rainstorm.lines()
@lines.filter
def short(line):
    if len(line) > 1: names.append(line)
    return len(line) == 1
lines.run()
${last}
`;
  place.write('in.txt', 'a\nx1\nb\nx2\n');
  place.write('short.py', script("open(sys.argv[1] + '.rest', 'w').write('\\n'.join(names))"));
  const ran = await place.run(['run', 'short.py', 'in.txt']);
  t.is(ran.stdout, 'a\nb\n', ran.stderr);
  t.deepEqual(place.lines('in.txt.rest'), ['x1', 'x2']);
  place.write('fails.py', script('names[7]'));
  const failed = await place.run(['run', 'fails.py', 'in.txt']);
  t.is(failed.code, 1);
  t.regex(failed.stderr, /IndexError.*the code after run\(\) in fails\.py exited with 1/s);
  place.write('again.py', script('lines.run()'));
  const again = await place.run(['run', 'again.py', 'in.txt']);
  t.is(again.code, 1);
  t.regex(oneLine(again.stderr), /one run\(\) call per file; write each stream with to\(\)/);
});
