/** Files that use the Python package, run by the engine and by Python alone: the results are the same. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { projectRoot } from '../helpers/processes.ts';
import { alone } from './helpers/alone.ts';
import { Place, range } from './helpers/place.ts';

const operators = join(projectRoot, 'operators');

const orders = range(0, 12_000).map((i) => {
  const country = ['DE', 'FR', '"F""x,\ny"', 'Straße'][i % 4];
  return `${country},${i % 3 === 0 ? 'open' : 'paid'},${i / 4},${i % 7}`;
});
const clicks = range(0, 9000).map((i) =>
  JSON.stringify({ user: `u${(i * i) % 31}`, at: 1_700_000_000 + i * 90 }),
);
const requests = range(0, 9000).map((i) => {
  const at = new Date(1_700_000_000_000 + i * 700).toISOString();
  const [, year, , day, time] = /(\d+)-(\d+)-(\d+)T([\d:]+)/.exec(at) ?? [];
  return `::1 - - [${day}/Nov/${year}:${time} +0000] "GET / HTTP/1.1" ${[200, 502, 503][i % 3]} 17`;
});

const examples = {
  revenue_per_country: ['orders.csv', `country,status,price,quantity\n${orders.join('\n')}\n`],
  sessions_per_user: ['clicks.jsonl', `${clicks.join('\n')}\n`],
  errors_per_minute: ['access.log', `${requests.join('\r\n')}\r\n`],
} as const;

/** Records that went into their steps, and came out. */
const steps: Readonly<Record<keyof typeof examples, Readonly<Record<string, number>>>> = {
  revenue_per_country: {
    'paid.in': 12_000,
    'paid.out': 8000,
    'revenue.in': 8000,
    'revenue.out': 4,
  },
  sessions_per_user: { 'pages.in': 9000, 'sessions.out': 16 },
  errors_per_minute: { 'parse.out': 9000, 'failed.out': 6000 },
};

for (const [name, [file, text]] of Object.entries(examples)) {
  test.serial(
    `${name} gives the same results with the engine, from a file and from stdin`,
    async (t) => {
      const place = new Place(t);
      copyFileSync(join(operators, 'examples', `${name}.py`), place.path(`${name}.py`));
      place.write(file, text);
      const expected = alone(place, `${name}.py`, file);
      t.true(expected.length > 100);
      await place.done(t, ['run', `${name}.py`, file, '--to', 'out.txt']);
      t.is(place.text(), expected);
      t.regex((await place.run(['verify', name])).stdout, /PROVED/);
      const [, { counts }] = JSON.parse((await place.run(['tasks', name, '--json'])).stdout);
      t.like(counts, steps[name as keyof typeof steps]);
      t.is((await place.run(['run', `${name}.py`], text)).stdout, expected);
    },
  );
}

test.serial(
  '--to replaces what earlier runs have left there, and nothing that somebody made or changed',
  async (t) => {
    const place = new Place(t);
    place.write('all.py', 'import rainstorm\nrainstorm.lines().run()\n');
    for (const name of ['one', 'two', 'thesis']) place.write(name, `${name}\n`);
    const run = (from: string, ...more: string[]) => place.run(['run', 'all.py', from, ...more]);
    const isRefused = async (to: string): Promise<void> => {
      const text = place.text(to);
      const { code, stderr } = await run('one', '--to', to);
      t.is(code, 2);
      t.regex(
        oneLine(stderr),
        /already exists; choose another one, or replace it with --overwrite\n$/,
      );
      t.is(place.text(to), text);
    };
    await isRefused('thesis');
    t.is((await run('one', '--to', 'out')).code, 0);
    t.is((await run('one', '--to', 'other')).code, 0);
    t.is((await run('two', '--to', 'out')).code, 0);
    t.is(place.text('out'), 'two\n');
    place.write('out', 'my\n');
    await isRefused('out');
    t.is((await run('one', '--to', 'out', '--overwrite')).code, 0);
    t.is(place.text('out'), 'one\n');
    t.is((await run('two', '--to', 'out', '--name', 'b')).code, 2, 'it is of another job');
    t.is((await run('two', '--to', 'b', '--name', 'b')).code, 0);
    const jobs = await place.list<{ readonly name: string }[]>('jobs');
    t.deepEqual(jobs.map(({ name }) => name).sort(), ['all', 'b']);
  },
);

test.serial(
  'windows see several files one after the other, and the records of one task',
  async (t) => {
    const place = new Place(t);
    const day = (n: number): { at: number }[] =>
      range(0, 4000).map((i) => ({ at: 1_700_000_000 + 86_400 * n + 20 * i }));
    const files = ['day1.jsonl', 'day2.json', 'day3.jsonl'];
    const lines = (n: number): string =>
      day(n)
        .map((click) => JSON.stringify(click))
        .join('\n');
    place.write(files[0], lines(0));
    place.write(files[1], JSON.stringify(day(1), null, 2)); // an array
    place.write(files[2], lines(2));
    place.write(
      'hours.py',
      `import rainstorm
clicks = rainstorm.jsonl()
@clicks.aggregate(time='at', every='1h')
def n(click, n=0): return n + 1
clicks.run()
`,
    );
    const sum = (results: string): number =>
      results.split('\n').reduce((all, line) => all + (line === '' ? 0 : JSON.parse(line).n), 0);
    const ran = await place.run(['run', 'hours.py', ...files.toReversed()]);
    t.is(sum(ran.stdout), 12_000, ran.stderr);
    t.is(
      alone(place, 'hours.py', files[1]),
      (await place.run(['run', 'hours.py', files[1]])).stdout,
    );
    const stages = [
      { name: 'same', type: 'transform', run: 'identity', tasks: 2 },
      { name: 'hours', type: 'aggregate', run: 'hours.py' },
    ];
    const sink = { file: 'out.txt', format: 'value' };
    const reported = await place.done(
      t,
      place.job({ name: 'hours2', sources: [files[0], files[2]], stages, sink }),
    );
    t.is(sum(place.text()), 8000);
    t.regex(reported, /same runs as one task instead of 2, because the windows of hours need/);
  },
);

const words = `import rainstorm
lines = rainstorm.lines()
@lines.transform
def words(line):
    print('seen', line)
    for word in line.split():
        if word == 'bad': raise ValueError('a bad word')
        yield word
lines.run()
`;

test.serial(
  'a stream is a stage among others, and a record that fails is a dead letter with its id',
  async (t) => {
    const place = new Place(t);
    place.write('words.py', words);
    place.write(
      'in.txt',
      `${range(0, 3000)
        .map((i) => (i % 1000 === 7 ? 'so bad' : `a${i % 7} b`))
        .join('\n')}\n`,
    );
    const stages = [
      { name: 'all', type: 'filter', run: 'identity', tasks: 2 },
      { name: 'words', type: 'transform', run: 'words.py', tasks: 2, processes: 2 },
      { name: 'count', type: 'aggregate', run: 'count_by_key', tasks: 2 },
    ];
    const sink = { file: 'out.txt', keep: 'last' };
    await place.doneWithLetters(t, place.job({ name: 'mixed', sources: ['in.txt'], stages, sink }));
    t.true(place.lines().includes('b: 2997'));
    t.is(place.lines().length, 8);
    const { stdout } = await place.run(['dlq', 'show', 'mixed']);
    for (const id of ['in.txt:7', 'in.txt:1007', 'in.txt:2007']) t.true(stdout.includes(id), id);
    t.regex(stdout, /ValueError: a bad word/);
    t.regex((await place.run(['verify', 'mixed'])).stdout, /PROVED/);
  },
);

test.serial('what a function has seen is known after its process was killed', async (t) => {
  const place = new Place(t);
  place.write(
    'in.txt',
    `${range(0, 3000)
      .join('\n')
      .replaceAll(/\d+(?=\d)/g, '')}\n`,
  );
  place.write(
    'new.py',
    `import os, rainstorm
lines, seen = rainstorm.lines(), {}
@lines.filter
def new(line):
    seen[line] = seen.get(line, 0) + 1
    if seen[line] == 150 and not os.path.exists(KILLED):
        open(KILLED, 'w').close()
        os.kill(os.getpid(), 9)
    return seen[line] == 1
lines.run()
`.replaceAll('KILLED', JSON.stringify(place.path('killed'))),
  );
  const { stdout, stderr } = await place.run(['run', 'new.py', 'in.txt']);
  t.is(stdout.split('\n').sort().join(''), '0123456789', stderr);
  const stages = [{ name: 'new', type: 'filter', run: 'new.py', tasks: 3 }];
  const job = place.job({ name: 'seen', sources: ['in.txt'], stages, sink: { file: 'out.txt' } });
  t.regex(
    await place.done(t, job),
    /new runs as one task with one process, because new changes seen/,
  );
  t.is(place.lines().length, 10);
});

test.serial('results are a table with a header where one is asked for', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'k,v\nb,1\n"a, c",2\nb,3\n');
  place.write(
    'sums.py',
    `import rainstorm
rows = rainstorm.csv()
@rows.aggregate(key='k')
def sums(row, total=0): return total + int(row.v)
rows.run()
`,
  );
  const run = ['run', 'sums.py', 'in.csv', '--to', 'out.csv'];
  await place.done(t, [...run, '--format', 'json']);
  t.deepEqual(JSON.parse(place.text('out.csv').split('\n')[0]), { k: 'b', sums: 4 });
  await place.done(t, run);
  t.is(place.text('out.csv'), 'k,sums\nb,4\n"a, c",2\n');
  t.regex((await place.run(['verify', 'sums'])).stdout, /PROVED/);
  const stages = [{ name: 'sums', type: 'aggregate', run: 'sums.py' }];
  const sink = { file: 'last.csv', format: 'csv', keep: 'last', again: 'append' };
  const job = place.job({ name: 'last', sources: ['in.csv'], stages, sink });
  for (const more of ['', 'd,5\n']) {
    place.write('in.csv', `k,v\nb,1\n${more}`);
    await place.done(t, job);
  }
  t.is(place.text('last.csv'), 'k,sums\nb,1\nd,5\n');
});

test.serial('a total that a later step cannot take is a dead letter', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'country,price\nDE,1\nFR,2\nDE,5\n');
  place.write(
    'halves.py',
    `import rainstorm
orders = rainstorm.csv()
@orders.aggregate(key='country')
def revenue(order, total=0): return total + int(order.price)
@orders.transform
def half(result): return {'DE': result['revenue'] / 2}[result['country']]
orders.run()
`,
  );
  const { code, stdout, stderr } = await place.run(['run', 'halves.py', 'in.csv']);
  t.is(code, 4, stderr);
  t.is(stdout, '3.0\n');
  t.regex(oneLine(stderr), /failed on a result at the end of the input: .*FR/);
  const letters = (await place.run(['dlq', 'show', 'halves'])).stdout;
  t.regex(letters, /^1 {2}end:1\.0-1\n.*raised KeyError: 'FR'\n/);
  t.regex((await place.run(['verify', 'halves'])).stdout, /PROVED/);
});

test.serial('the last result of each key is kept, by what the aggregate says', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'a 1\nb 2\na 3\nb 4\n');
  const source = (more: string): string => `import rainstorm
lines = rainstorm.lines()
@lines.aggregate(key=lambda line: line[0], emit='each')
def sums(line, total=0): return total + int(line[2:])
${more}
lines.run()
`;
  place.write('sums.py', source(''));
  const sink = { file: 'out.txt', keep: 'last' };
  const stages = [{ name: 'sums', type: 'aggregate', run: 'sums.py' }];
  await place.done(t, place.job({ name: 'sums', sources: ['in.txt'], stages, sink }));
  t.is(place.text(), '{"key": "a", "sums": 4}\n{"key": "b", "sums": 6}\n');

  place.write('sums.py', source('@lines.transform\ndef only(result): return result'));
  const job = (keyBy: object) =>
    place.job({
      name: 'more',
      sources: ['in.txt'],
      stages,
      sink: { ...sink, ...keyBy, file: 'more' },
    });
  const refused = await place.run(job({}));
  t.is(refused.code, 2);
  t.regex(
    oneLine(refused.stderr),
    /`keep: last` needs a key, but the results of sums have none; .*`keyBy:`/,
  );
  await place.done(t, job({ keyBy: 'key' }));
  t.is(place.text('more'), place.text());
});

test.serial('a file that cannot say what it does is told why', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'a\n');
  place.write('no_run.py', 'import rainstorm\nlines = rainstorm.lines()\n');
  place.write('slip.py', 'import rainstorm\nlines = rainstorm.line()\n');
  const silent = await place.run(['run', 'no_run.py', 'in.txt']);
  t.is(silent.code, 1);
  t.regex(silent.stderr, /no_run\.py never called run\(\) and exited/);
  const slip = await place.run(['run', 'slip.py', 'in.txt']);
  t.regex(slip.stderr, /^rainstorm: slip\.py did not start: AttributeError/m);
});

test.serial('a bad argument is reported without the frames of the package', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'n\n1\n');
  for (const [call, message] of [
    [`sql("FROM 'in.csv'", emit='x')`, /job\.py", line 2[\s\S]*emit= must be 'rows' or 'changes'/],
    ["csv('in.csv', skip=-1)", /job\.py gave an invalid value for \S*skip/],
  ] as const) {
    place.write('job.py', `import rainstorm\nrainstorm.${call}.run()\n`);
    const { code, stderr } = await place.run(['run', 'job.py']);
    t.is(code, 1);
    t.regex(oneLine(stderr), message);
    t.notRegex(stderr, /query\.py|ZodError/);
  }
});
