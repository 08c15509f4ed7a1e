/** Parquet as the input and output of whole jobs. */
import { appendFileSync, copyFileSync, mkdirSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { Place, same } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { oracle, readTables, toolsMissing } from './tools.ts';

function placeWith(t: ExecutionContext, source: string, result: string): Place {
  const place = new Place(t);
  place.write(
    'shape.py',
    `import rainstorm\nrows = rainstorm.${source}\n@rows.transform\ndef shape(row): return ${result}\nrows.run()\n`,
  );
  return place;
}

testUnless(toolsMissing, 'Parquet keeps its types and values through a Python job', async (t) => {
  const place = placeWith(t, 'jsonl()', 'row');
  await oracle('orders', place.path('in.parquet'));
  await place.done(t, ['run', 'shape.py', 'in.parquet', '--to', 'out.parquet']);
  t.regex((await place.run(['verify', 'shape'])).stdout, /PROVED/);
  await place.done(t, ['run', 'shape.py', 'in.parquet', '--to', 'out.parquet']);

  const table = placeWith(t, 'csv()', "{'city': row.city, 'id': int(row.id)}");
  table.write('days/1.csv', 'id,city\n7,Ulm\n');
  copyFileSync(place.path('out.parquet'), table.path('days/2.parquet'));
  await table.done(t, [
    'run',
    'shape.py',
    'days',
    '--to',
    'o.parquet',
    '--types',
    'id=decimal(20,1)',
  ]);
  const alone = await table.run(['run', 'shape.py', 'days/2.parquet', '--format', 'csv']);
  t.is(alone.stdout, 'city,id\nKöln,9223372036854775807\nBonn,2\nKöln,3\n');

  const sink = { file: 'last.parquet', keep: 'last', keyBy: 'city', columns: ['id'] };
  await place.done(t, place.job({ sources: ['in.parquet'], stages: [same], sink }));

  const [input, output, mixed, last] = await readTables(
    ...['in.parquet', 'out.parquet'].map((name) => place.path(name)),
    table.path('o.parquet'),
    place.path('last.parquet'),
  );
  t.deepEqual(output, input);
  t.deepEqual(mixed.rows, [
    ['Ulm', '7.0'],
    ['Köln', '9223372036854775807.0'],
    ['Bonn', '2.0'],
    ['Köln', '3.0'],
  ]);
  t.deepEqual(last.rows, [['2'], ['3']]);

  place.write('cut.parquet', place.bytes('in.parquet').subarray(0, -1));
  const cut = await place.run(['run', 'shape.py', 'cut.parquet']);
  t.like(cut, { code: 1, stdout: '' });
  t.regex(cut.stderr, /cannot read the Parquet file .*cut\.parquet \(it has no footer/);
  const sources = [{ file: 'in.parquet', follow: true }];
  const followed = await place.run(place.job({ sources, stages: [same] }, 'follow.yaml'));
  t.regex(followed.stderr, /cannot be piped or followed/);
});

testUnless(
  toolsMissing,
  'a followed job rewrites its Parquet file, also after it resumes',
  async (t) => {
    const place = new Place(t);
    const sources = [{ file: 'in.log', follow: true }];
    const run = place.job({ sources, stages: [same], sink: 'out.parquet' });
    const file = (): Buffer | null =>
      place.files().includes('out.parquet') ? place.bytes('out.parquet') : null;
    for (const [field, line] of Object.entries({
      first: '{"first":1}\n',
      late: '{"first":2.5,"late":true}\n',
    })) {
      appendFileSync(place.path('in.log'), line);
      const running = place.start(run);
      await until(() => file()?.includes(field), { what: `the column ${field}` });
      running.interrupt();
      await running.ended;
    }
    const [{ rows }] = await readTables(place.path('out.parquet'));
    t.deepEqual(rows, [
      ['1', null],
      ['2.5', 'true'],
    ]);
  },
);

test('Parquet output is refused where it cannot work', async (t) => {
  const place = placeWith(t, 'lines()', 'row');
  place.write('in.txt', 'a\n');
  const run = ['run', 'shape.py', 'in.txt'];
  const appended = { file: 'o.parquet', again: 'append' };
  const refusals: [string[], RegExp][] = [
    [[...run, '--format', 'parquet'], /cannot write Parquet to stdout/],
    [[...run, '--types', 'a=int64'], /--types needs Parquet output/],
    [[...run, '--to', 'o.parquet', '--types', 'a=decimal(39,0)'], /not 'a=decimal\(39,0\)'/],
    [place.job({ sources: ['in.txt'], stages: [same], sink: appended }), /cannot be extended/],
  ];
  for (const [words, message] of refusals) {
    const { code, stderr } = await place.run(words);
    t.is(code, 2);
    t.regex(oneLine(stderr), message);
  }
  const text = await place.run([...run, '--to', 'o.parquet']);
  t.is(text.code, 1);
  t.regex(text.stderr, /dictionar|JSON object/);
  t.false(place.files().includes('o.parquet'));
});

testUnless(toolsMissing, 'a copy of a Parquet file keeps every type', async (t) => {
  const place = new Place(t);
  await oracle('write', place.dir);
  await place.done(
    t,
    place.job({ sources: ['none.parquet'], stages: [same], sink: 'out.parquet' }),
  );
  t.deepEqual(await oracle('copied', place.path('none.parquet'), place.path('out.parquet')), []);

  // A step that replaces records hides whether a string is still base64.
  const script = (step: string): string =>
    `import rainstorm\nrows = rainstorm.jsonl()\nrows.${step}(lambda row: row)\nrows.run()\n`;
  const run = ['run', 'pass.py', 'none.parquet', '--to', 'passed.parquet'];
  place.write('pass.py', script('transform'));
  const untyped = await place.run(run);
  t.is(untyped.code, 1);
  t.regex(oneLine(untyped.stderr), /bytes or durations in 'bytes'.*typed=True/);
  place.write('pass.py', script('filter'));
  const filtered = await place.run([...run, '--restart']);
  t.deepEqual([filtered.code, filtered.stderr.includes('base64')], [0, false]);
});

test('a copy does not take the text of a later file for base64', async (t) => {
  const place = new Place(t);
  place.write('one.txt', 'word\n');
  place.write('parts/.keep', '');
  place.write(
    'make.py',
    `import rainstorm
words = rainstorm.lines('one.txt')
words.transform(lambda word: {'tag': word})
words.to('parts/2.parquet')
words.transform(lambda row: {'tag': row['tag'].encode()})
words.to('parts/1.parquet')
rainstorm.run()
`,
  );
  await place.done(t, ['run', 'make.py']);
  place.write('pass.py', 'import rainstorm\nrainstorm.jsonl().run()\n');
  await place.done(t, ['run', 'pass.py', 'parts', '--to', 'out.parquet']);
  await place.done(t, place.job({ sources: ['out.parquet'], stages: [same] }));
  t.regex(place.text(), /^(?:.*"tag":"d29yZA=="\}\n){2}$/);
});

testUnless(toolsMissing, 'a folder whose units differ keeps its durations', async (t) => {
  const place = new Place(t);
  mkdirSync(place.path('waits'));
  await oracle('mixed', place.path('waits'));
  const copy = (name: string, options: string) => {
    const job = `rainstorm.jsonl('waits'${options}).to('${name}.parquet')`;
    place.write(`${name}.py`, `import rainstorm\n${job}\nrainstorm.run()\n`);
    return place.run(['run', `${name}.py`]);
  };
  const plain = await copy('plain', '');
  t.is(plain.code, 0);
  t.is((await copy('typed', ", typed=True, columns=['wait']")).code, 0);
  await place.done(t, place.job({ sources: ['plain.parquet', 'typed.parquet'], stages: [same] }));
  t.regex(place.text(), /"month":"2020-01"/);
  const waits = place.lines().map((line) => Number(/"wait":(\d+)/.exec(line)?.[1]));
  t.deepEqual(waits.toSorted(), [2_000_000, 2_000_000, 3_500_000, 3_500_000]);
  const { stdout } = await place.run(['sql', "SELECT sum(epoch_ms(wait)) AS ms FROM 'waits'"]);
  t.regex(stdout, /\b5500\b/);
});
