/** Jobs that branch and merge, run locally. */
import { appendFileSync, symlinkSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { graphFiles, graphJob, graphOracle, graphResults } from '../helpers/graph-job.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { type JobText, linesOf, operator, Place, range, same } from './helpers/place.ts';

const LINES = 600;

function withInputs(t: ExecutionContext): Place {
  const place = new Place(t);
  for (const [name, text] of graphFiles(LINES)) place.write(name, text);
  return place;
}

test.serial(
  'each sink of a graph gets its own results, and the commands follow the edges',
  async (t) => {
    const place = withInputs(t);
    const words = place.job(graphJob());
    const { stages } = await place.list<{ stages: { from: string[] }[] }>('plan', 'job.yaml');
    t.deepEqual(stages[3].from, ['errors', 'slow']);
    t.deepEqual(place.files(), ['app.txt', 'job.yaml', 'web.txt']);

    const said = await place.done(t, words);
    t.deepEqual(await graphResults((file) => place.text(file)), graphOracle(LINES));
    t.regex(said, /records out +840\n/);
    t.regex(said, /sink merged +merged.txt \(320 records\)/);
    t.regex((await place.run(['verify', 'job'])).stdout, /PROVED.*9 of 9/);
    const reached = async (id: string): Promise<string[]> => {
      const steps = await place.list<{ where: string; says: string }[]>('trace', 'job', id);
      t.false(steps.some(({ says }) => says.includes('not processed')));
      return steps.slice(1).flatMap(({ where }) => (where.endsWith('.txt') ? where : []));
    };
    t.deepEqual(await reached('web.txt:15'), ['counts.txt', 'errors.txt', 'merged.txt']);
    t.deepEqual(await reached('web.txt:5'), ['counts.txt', 'merged.txt']);
    t.deepEqual(await reached('app.txt:2'), ['merged.txt']);

    appendFileSync(place.path('merged.txt'), 'forged\n');
    t.regex((await place.run(['verify', 'job'])).stdout, /merged.txt has \d+ bytes, more than/);
    t.like(await place.run(words), { code: 2 });
    await place.done(t, [...words, '--overwrite']);
    t.deepEqual(await graphResults((file) => place.text(file)), graphOracle(LINES));
  },
);

test.serial('a graph is scaled, suspended, resumed and stopped', async (t) => {
  const place = new Place(t);
  const files = graphFiles(LINES);
  const append = (part: number): void => {
    for (const [name, text] of files) {
      const lines = text.split(/(?<=\n)/).slice((part * LINES) / 3, ((part + 1) * LINES) / 3);
      appendFileSync(place.path(name), lines.join(''));
    }
  };
  append(0);
  const words = place.job(graphJob({ follow: true }));
  const first = place.start(words);
  await place.untilLines(graphOracle(LINES / 3)['merged.txt'].length, 'merged.txt');
  append(1);
  await place.done(t, ['scale', 'job', 'parse', '3']);
  t.regex((await place.run(['scale', 'job', 'merged-sink', '2'])).stderr, /always has one task/);
  first.interrupt();
  t.like(await first.ended, { code: 0 });
  append(2);
  const second = place.start(words);
  await until(
    async () => {
      if (!second.stderr().includes('resumed')) return false;
      const [{ stages }] = await place.list<JobView[]>('jobs');
      return stages[0].counts.in === 2 * LINES && stages[1].sourceRecords === LINES;
    },
    { what: 'all lines to be read' },
  );
  await place.done(t, ['stop', 'job']);
  t.like(await second.ended, { code: 0 });
  t.deepEqual(await graphResults((file) => place.text(file)), graphOracle(LINES));
  t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
});

test.serial('a stage ends with its own sources while another source is followed', async (t) => {
  const place = withStreams(t);
  const sources = [
    { name: 'events', file: 'events.jsonl', follow: true },
    { name: 'rows', file: 'rows.csv' },
    { name: 'later', file: 'later.csv' },
  ];
  const stages = [
    stream('who', 'events', { run: 'events.py' }),
    stream('totals', ['rows', 'later']),
  ];
  const sinks = stages.map(({ name }) => ({ name, from: name, file: `${name}.jsonl` }));
  const words = place.job({ sources, stages, sinks });
  const first = place.start(words);
  await place.untilLines(2, 'totals.jsonl');
  first.interrupt();
  t.like(await first.ended, { code: 0 });
  appendFileSync(place.path('events.jsonl'), '{"who":"Bo"}\n');
  const running = place.start(words);
  await place.untilLines(2, 'who.jsonl');
  t.deepEqual(place.lines('totals.jsonl').sort(), [
    '{"city": "Oslo", "count": 75}',
    '{"city": "Rome", "count": 25}',
  ]);
  await place.done(t, ['stop', 'job']);
  t.like(await running.ended, { code: 0 });
  t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
});

test.serial('each sink applies its own `again`, also after `clean`', async (t) => {
  const place = new Place(t);
  const run = async (text: string): Promise<string> => {
    place.write('in.txt', text);
    const sinks = [
      { name: 'log', from: 'source', file: 'log.txt', format: 'value', again: 'append' },
      { name: 'today', file: 'today.txt', keep: 'last', again: 'replace' },
      { name: 'ever', file: 'ever.txt', keep: 'last', again: 'append' },
      { name: 'shown', from: 'source', file: '-', format: 'value' },
    ];
    const count = { name: 'count', type: 'aggregate', run: 'count_by_column', args: ['0'] };
    const ended = await place.run(place.job({ sources: ['in.txt'], stages: [count], sinks }));
    t.is(ended.code, 0, ended.stderr);
    return ended.stdout;
  };
  t.is(await run('a\nb\na\n'), 'a\nb\na\n');
  await place.done(t, ['clean', 'job']);
  t.is(await run('c\nb\nb\n'), 'c\nb\nb\n');
  t.is(place.text('log.txt'), 'a\nb\na\nc\nb\nb\n');
  t.is(place.text('today.txt'), 'b: 2\nc: 1\n');
  t.is(place.text('ever.txt'), 'a: 2\nb: 2\nc: 1\n');
});

test.serial('with new-files, no sink is read as input and each gets every file once', async (t) => {
  const place = new Place(t);
  const sink = { format: 'value', again: 'new-files' };
  const sinks = ['x', 'y'].map((name) => ({ name, file: `logs/${name}`, ...sink }));
  const words = place.job({ sources: ['logs'], stages: [same], sinks });
  for (const day of ['1', '2']) {
    place.write(`logs/${day}`, `day ${day}\n`);
    await place.done(t, words);
  }
  for (const { file } of sinks) t.is(place.text(file), 'day 1\nday 2\n');
});

test.serial('a retried dead letter reaches the sinks of its branch only', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'a\nbad\nc\n');
  const script = (poison: string): string => `import rainstorm
lines = rainstorm.lines()
lines.transform(lambda line: {'n': 1 // (line != '${poison}'), 'line': line})
lines.run()
`;
  place.write('check.py', script('bad'));
  const stages = [same, { name: 'check', type: 'transform', run: 'check.py' }];
  const sinks = [
    { name: 'raw', from: 'same', file: 'raw.txt', format: 'value' },
    { name: 'checked', file: 'checked.csv', format: 'csv' },
    { name: 'both', from: ['same', 'check'], file: 'both.txt', format: 'value' },
  ];
  t.regex(
    await place.doneWithLetters(t, place.job({ sources: ['in.txt'], stages, sinks })),
    /1 record failed/,
  );
  place.write('check.py', script('nothing'));
  await place.done(t, ['dlq', 'retry', 'job']);
  t.is(place.text('raw.txt'), 'a\nbad\nc\n');
  t.is(place.text('checked.csv'), 'n,line\n1,a\n1,c\n1,bad\n');
  const records = ['a', 'bad', 'c'].map((line) => `{"n": 1, "line": "${line}"}`);
  t.deepEqual(place.lines('both.txt').sort(), ['a', 'bad', 'c', ...records]);
  t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
});

test.serial(
  'a branch in which every record fails fails the job, which then starts over',
  async (t) => {
    const place = new Place(t);
    place.write('in.txt', 'bad\n');
    const job = (poison: string): string[] => {
      const picky = { name: 'picky', type: 'filter', run: operator('dies_of.py'), args: [poison] };
      const sinks = [
        { name: 'raw', from: 'source', file: 'raw.txt', format: 'value' },
        { name: 'picked', file: 'out.txt', format: 'value' },
      ];
      return place.job({ sources: ['in.txt'], stages: [picky], sinks });
    };
    const failed = await place.run(job('bad'));
    t.is(failed.code, 1);
    t.regex(failed.stderr, /the only input of picky failed/);
    await place.done(t, job('other'));
    t.deepEqual([place.text('raw.txt'), place.text()], ['bad\n', 'bad\n']);
  },
);

const COUNT = 'def count(row, n=0): return n + 1';
const streams = {
  'totals.py': ['csv', `@rows.aggregate(key='city')\n${COUNT}`],
  'big.py': ['csv', 'rows.filter(lambda row: int(row.t) >= 98)'],
  'events.py': ['jsonl', "rows.transform(lambda event: {'who': event['who']})"],
  'minutes.py': [
    'csv',
    `@rows.aggregate(key='city', time=lambda row: int(row.t), every='1min', late='0s')\n${COUNT}`,
  ],
};

function withStreams(t: ExecutionContext): Place {
  const place = new Place(t);
  for (const [name, [source, steps]] of Object.entries(streams)) {
    place.write(
      name,
      `import rainstorm
rows = rainstorm.${source}()
${steps}
rows.run()
`,
    );
  }
  const rows = range(0, 100).map((i) => `${i};${i % 4 ? 'Oslo' : 'Rome'}\n`);
  place.write('rows.csv', `t;city\n${rows.slice(0, 60).join('')}`);
  place.write('later.csv', `t;city\n${rows.slice(60).join('')}`);
  place.write('events.jsonl', '{"who":"Ann"}\n');
  return place;
}

const stream = (name: string, from: string | string[], more = {}) => {
  return { name, from, type: 'transform', run: `${name}.py`, ...more };
};

test.serial('Python streams read their own sources, and share CSV and JSON sinks', async (t) => {
  const place = withStreams(t);
  const sources = [
    { name: 'events', file: 'events.jsonl' },
    // Unless the files are read in order, the second one overtakes this one and makes it late.
    { name: 'rows', file: 'rows.csv', rate: 200 },
    { name: 'later', file: 'later.csv' },
  ];
  const rows = ['rows', 'later'];
  const stages = [
    stream('who', 'events', { run: 'events.py' }),
    stream('totals', rows),
    stream('big', rows),
    stream('minutes', rows, { tasks: 2, tasksMax: 2 }),
  ];
  const sinks = [
    { name: 'table', from: 'totals', file: 'totals.csv', format: 'csv', keep: 'last' },
    { name: 'json', from: 'totals', file: 'totals.jsonl' },
    { name: 'big', from: 'big', file: 'big.csv', format: 'csv' },
    { name: 'mixed', from: ['big', 'who'], file: 'mixed.csv', format: 'csv' },
    { name: 'minutes', file: 'minutes.csv', format: 'csv', columns: ['city', 'count'] },
  ];
  await place.done(t, place.job({ sources, stages, sinks }));
  t.is(place.text('totals.csv'), 'city,count\nOslo,75\nRome,25\n');
  t.deepEqual(place.lines('totals.jsonl').sort(), [
    '{"city": "Oslo", "count": 75}',
    '{"city": "Rome", "count": 25}',
  ]);
  t.is(place.text('big.csv'), 't,city\n98,Oslo\n99,Oslo\n');
  t.deepEqual(place.lines('mixed.csv').sort(), [',,Ann', '98,Oslo,', '99,Oslo,', 't,city,who']);
  t.deepEqual(place.lines('minutes.csv').slice(1).sort(), [
    'Oslo,30',
    'Oslo,45',
    'Rome,10',
    'Rome,15',
  ]);
  t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
  const { stdout } = await place.run(['plan', 'minutes.py', 'rows.csv', '--to', 'out.jsonl']);
  t.true(linesOf(stdout).includes('stage minutes: aggregate, runs ./minutes.py'));
});

const both = (from: string[], more = {}) => [{ name: 'out', from, file: 'out.txt', ...more }];
const rows = { name: 'rows', file: 'rows.csv', format: 'csv' };
const refusals: Record<string, Partial<JobText>> = {
  'the windows of minutes need their records in order, but minutes merges': {
    stages: [same, stream('minutes', ['same', 'source'])],
  },
  'big and events both read rows.csv, but their Python files open it differently': {
    stages: [stream('big', 'source'), stream('events', 'source')],
    sinks: both(['big', 'events']),
  },
  'big reads rows.csv as CSV, but same reads it as lines': {
    sources: ['rows.csv'],
    stages: [same, stream('big', 'source')],
    sinks: both(['big', 'same'], { format: 'value' }),
  },
  'merges the records of the Python stream big with the keys and values of same': {
    stages: [same, stream('big', 'source')],
    sinks: both(['big', 'same']),
  },
  'but totals and minutes have different keys': {
    stages: [stream('totals', 'source'), stream('minutes', 'source')],
    sinks: both(['totals', 'minutes'], { keep: 'last' }),
  },
  'needs the results of same in order': {
    stages: [{ ...same, tasksMax: 2 }],
    sinks: both(['same', 'source'], { keep: 'last' }),
  },
  'the sinks out and linked write to the same file': {
    sinks: [...both(['same']), { name: 'linked', file: 'here/out.txt' }],
  },
};

for (const [says, job] of Object.entries(refusals)) {
  test.serial(`refused: ${says}`, async (t) => {
    const place = withStreams(t);
    symlinkSync('.', place.path('here'));
    const { code, stderr } = await place.run(
      place.job({ sources: [rows], stages: [same], ...job }),
    );
    t.is(code, 2);
    t.true(oneLine(stderr).includes(says), stderr);
    t.false(place.files().includes('out.txt'));
  });
}
