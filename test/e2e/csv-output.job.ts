/** CSV output of Python streams: columns, cells, warnings, and appending to earlier runs. */
import { execFileSync, spawnSync } from 'node:child_process';
import { appendFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { projectRoot } from '../helpers/processes.ts';
import { Place, same } from './helpers/place.ts';

const stages = [{ name: 'shape', type: 'transform', run: 'shape.py' }];
const csv = ['run', 'shape.py', 'in.csv', '--format', 'csv'];
/** Adds the field that a row's `extra` names. */
const WITH_EXTRA = "{'id': row.id, **({row.extra: 'x'} if row.extra else {})}";

function placeWith(t: ExecutionContext, result: string, input: string, step = 'transform'): Place {
  const place = new Place(t);
  place.write(
    'shape.py',
    `import rainstorm\nrows = rainstorm.csv(header=True)\n@rows.${step}\ndef shape(row): return ${result}\nrows.run()\n`,
  );
  place.write('in.csv', input);
  return place;
}

test.serial('a field of the last result becomes a column, in a file and on stdout', async (t) => {
  const ids = Array.from({ length: 50_000 }, (_, i) => i);
  const place = placeWith(t, WITH_EXTRA, `id,extra\n${ids.map((i) => `${i},\n`).join('')}z,late\n`);
  const expected = `id,late\n${ids.map((i) => `${i},\n`).join('')}z,x\n`;
  t.true((await place.run(csv)).stdout === expected);
  await place.done(t, [...csv, '--to', 'out.csv']);
  t.true(place.text('out.csv') === expected);
  t.regex((await place.run(['verify', 'shape'])).stdout, /PROVED/);
  place.write('out.csv', expected.replace('late', 'LATE'));
  t.regex((await place.run(['verify', 'shape'])).stdout, /differs .* at byte 3/);
});

test.serial('the extra cell of a long row is kept', async (t) => {
  const place = placeWith(t, 'True', 'a,b\n1,2\n3,\n4,5,6\n', 'filter');
  t.is((await place.run(csv)).stdout, 'a,b,2\n1,2,\n3,,\n4,5,6\n');
});

test.serial('without results, only known columns make a header', async (t) => {
  const place = placeWith(t, 'None', 'a,b\n1,2\n');
  const unknown = await place.run(csv);
  t.like(unknown, { code: 0, stdout: '' });
  t.regex(unknown.stderr, /the CSV output is empty and has no header.*--columns/);
  const listed = await place.run([...csv, '--columns', 'x,y']);
  t.is(listed.stdout, 'x,y\n');
  t.notRegex(listed.stderr, /warning|has no header/);
});

test.serial('a selected column that no result has fails the job', async (t) => {
  const place = placeWith(t, "{**row, 'city': 'Ulm'}", 'id\n1\n');
  const ran = await place.run([...csv, '--columns', 'id,City']);
  t.is(ran.code, 1);
  t.regex(oneLine(ran.stderr), /no result for stdout has the field 'City'/);
  const declared = placeWith(t, "{'City': None, **row}", 'id\n1\n');
  t.like(await declared.run([...csv, '--columns', 'id,City']), {
    code: 0,
    stdout: 'id,City\n1,\n',
  });
  const filter = placeWith(t, 'True', 'id,city\n1,Ulm\n', 'filter');
  const refused = await filter.run([...csv, '--columns', 'id,City']);
  t.like(refused, { code: 2, stdout: '' });
  t.regex(oneLine(refused.stderr), /no column 'City'; choose from id, city; did you mean 'city'\?/);
});

test.serial("Python's csv module reads back every cell, also with keep: last", async (t) => {
  const values = ['a\nb', 'a\r\nb', 'a\rb', '"q"', '"x\\n"', 'C:\\', '  lead', '', ',', 'é\t😀'];
  const place = placeWith(
    t,
    `{'id': row.id, 'a\\n"b"': ${JSON.stringify(values)}[int(row.id)]}`,
    `id\n${values.map((_, i) => `${i}\n`).join('')}`,
  );
  const reader =
    "import csv, json, sys; print(json.dumps(list(csv.reader(open(sys.argv[1], newline='', encoding='utf-8')))))";
  for (const more of [{}, { keep: 'last', keyBy: 'id' }]) {
    const sink = { file: 'out.csv', format: 'csv', again: 'replace', ...more };
    await place.done(t, place.job({ sources: ['in.csv'], stages, sink }));
    const read = JSON.parse(
      execFileSync('python3', ['-c', reader, place.path('out.csv')]).toString(),
    );
    t.deepEqual(read, [['id', 'a\n"b"'], ...values.map((value, i) => [String(i), value])]);
    t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
  }
});

test.serial('a row with a formula is a dead letter until the user chooses', async (t) => {
  const place = placeWith(t, 'True', 'id,note\n1,=1+1\n2,-12.5\n3,@A1\n', 'filter');
  const undecided = await place.run(csv);
  t.like(undecided, { code: 4, stdout: 'id,note\n2,-12.5\n3,@A1\n' });
  t.regex(oneLine(undecided.stderr), /as a formula; pass --spreadsheet .* --no-spreadsheet/);
  t.like(await place.run([...csv, '--no-spreadsheet']), { code: 0, stdout: place.text('in.csv') });
  t.like(await place.run([...csv, '--spreadsheet']), {
    code: 0,
    stdout: "id,note\n1,'=1+1\n2,-12.5\n3,'@A1\n",
  });
});

test.serial('the engine and plain Python reject the same formulas', async (t) => {
  const kept = ['-12.5', '+49 (30) 1234-5', '@ada see f(x)', '- item', '=>', '====', 'a=f(x)', '='];
  const run = ['=A1', ' \t=1+1', '@SUM(1)', '-LOG10(2)', "+cmd|' /c x'!A0", '==f(1)', '="a"'];
  const place = new Place(t);
  const records = [...run, ...kept].map((note) => JSON.stringify({ note, hidden: '=1' }));
  place.write('in.jsonl', `${records.join('\n')}\n`);
  place.write(
    'copy_notes.py',
    "import rainstorm\nrainstorm.jsonl('in.jsonl').to('out.csv', columns=['note'])\nrainstorm.run()\n",
  );
  const expected = `note\n${kept.join('\n')}\n`;
  t.is((await place.run(['run', 'copy_notes.py'])).code, 4);
  t.is(place.text('out.csv'), expected);
  t.regex((await place.run(['verify', 'copy_notes'])).stdout, /PROVED/);
  // A retry must not take the results for input.
  t.regex((await place.run(['dlq', 'retry', 'copy_notes'])).stderr, /7 of 7 records failed again/);
  t.is(place.text('out.csv'), expected);
  rmSync(place.path('out.csv'));
  const env = { ...process.env, PYTHONPATH: join(projectRoot, 'operators') };
  t.is(spawnSync('python3', ['-B', 'copy_notes.py'], { cwd: place.dir, env }).status, 4);
  t.is(place.text('out.csv'), expected);
});

test.serial('formulas are also found behind a line-protocol operator', async (t) => {
  const place = new Place(t);
  place.write('in.txt', '=F(1,2)\n-3\n');
  const job = (sink: object) =>
    place.job({ sources: ['in.txt'], stages: [same], sink: { format: 'csv', ...sink } });
  t.is((await place.run(job({ file: 'out.csv' }))).code, 4);
  t.regex(place.text('out.csv'), /^[^,]+,-3\n$/);
  t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
  await place.done(t, job({ file: 'hydfs:out', spreadsheet: true }));
  t.regex((await place.run(['fs', 'cat', 'out'])).stdout, /^[^,]+,"'=F\(1,2\)"\n[^,]+,-3\n$/);
  const wrong = await place.run(job({ file: 'out.txt', format: 'kv', spreadsheet: true }));
  t.regex(wrong.stderr, /sink\.spreadsheet applies only to CSV/);
});

test.serial('a job file must name a format to write text to out.orc', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'a\n');
  const job = (sink: object) =>
    place.job({ sources: ['in.txt'], stages: [same], sink: { file: 'out.orc', ...sink } });
  const refused = await place.run(job({}));
  t.is(refused.code, 2);
  t.regex(oneLine(refused.stderr), /the name suggests an ORC file.*set `format:` in the sink/);
  t.false(place.files().includes('out.orc'));
  await place.done(t, job({ format: 'value' }));
  t.is(place.text('out.orc'), 'a\n');
});

for (const more of [{}, { keep: 'last', keyBy: 'id' }]) {
  test.serial(
    `a later run adds a column to the earlier rows: ${JSON.stringify(more)}`,
    async (t) => {
      const place = placeWith(t, WITH_EXTRA, 'id,extra\n"1\n1",a\n2,\n');
      const sink = { file: 'out.csv', format: 'csv', again: 'append', ...more };
      const job = place.job({ sources: ['in.csv'], stages, sink });
      await place.done(t, job);
      for (const row of ['3,b', '4,']) {
        place.write('in.csv', `id,extra\n${row}\n`);
        await place.done(t, job);
        t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
      }
      t.is(place.text('out.csv'), 'id,a,b\n"1\n1",x,\n2,,\n3,,x\n4,,\n');
    },
  );
}

test.serial('results are not appended to a file with unrelated columns', async (t) => {
  const place = placeWith(t, WITH_EXTRA, 'id,extra\n1,\n');
  place.write('out.csv', 'name,age\nAda,36\n');
  for (const more of [{ columns: ['id'] }, {}]) {
    const sink = { file: 'out.csv', format: 'csv', again: 'append', ...more };
    const ran = await place.run(place.job({ sources: ['in.csv'], stages, sink }));
    t.is(ran.code, 2);
    t.regex(
      oneLine(ran.stderr),
      /cannot append to out\.csv: its header is name,age, but the results need id;/,
    );
    t.is(place.text('out.csv'), 'name,age\nAda,36\n');
  }
});

test.serial('a new field is an error when appending to a HyDFS file', async (t) => {
  const place = placeWith(t, WITH_EXTRA, 'id,extra\n=1,\n2,a\n');
  const sink = { file: 'hydfs:out', format: 'csv', again: 'append', spreadsheet: false };
  const job = place.job({ sources: ['in.csv'], stages, sink });
  await place.done(t, job);
  place.write('in.csv', 'id,extra\n3,\n');
  await place.done(t, job);
  place.write('in.csv', 'id,extra\n4,b\n');
  const ran = await place.run(job);
  t.is(ran.code, 1);
  t.regex(oneLine(ran.stderr), /has the field 'b'.*`columns: \[id,a\]`/);
  t.is((await place.run(['fs', 'cat', 'out'])).stdout, 'id,a\n=1,\n2,x\n3,\n');
});

test.serial('a followed job adds a column to its file while it runs', async (t) => {
  const place = placeWith(t, WITH_EXTRA, 'id,extra\n1,\n');
  const sources = [{ file: 'in.csv', follow: true }];
  const running = place.start(
    place.job({ sources, stages, sink: { file: 'out.csv', format: 'csv' } }),
  );
  await place.untilLines(2, 'out.csv');
  t.is(place.text('out.csv'), 'id\n1\n');
  appendFileSync(place.path('in.csv'), '2,a\n');
  await place.untilLines(3, 'out.csv');
  running.interrupt();
  t.is((await running.ended).code, 0);
  t.is(place.text('out.csv'), 'id,a\n1,\n2,x\n');
});

test.serial('a followed job fails on a new field once it has printed its header', async (t) => {
  const place = placeWith(t, WITH_EXTRA, 'id,extra\n1,\n');
  const sources = [{ file: 'in.csv', follow: true }];
  const running = place.start(place.job({ sources, stages, sink: { file: '-', format: 'csv' } }));
  await until(() => running.stdout() === 'id\n1\n', { what: 'the first row' });
  appendFileSync(place.path('in.csv'), '2,a\n');
  const ended = await running.ended;
  t.like(ended, { code: 1, stdout: 'id\n1\n' });
  t.regex(oneLine(ended.stderr), /cannot add the column 'a'.*--columns id,a /);
});

test.serial('a line break that the line protocol has escaped is restored', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'id,address\n1,"a\nb"\n');
  const sources = [{ file: 'in.csv', format: 'csv', header: true }];
  const count = { name: 'count', type: 'aggregate', run: 'count_by_key', keyBy: 'address' };
  const job = place.job({ sources, stages: [count], sink: { file: 'out.csv', format: 'csv' } });
  await place.done(t, job);
  t.is(place.text('out.csv'), '"a\nb",1\n');
});

test.serial('a retried dead letter adds its column to the finished file', async (t) => {
  const place = placeWith(t, "{'id': 1 // int(row.id)}", 'id\n1\n0\n');
  await place.run([...csv, '--to', 'out.csv']);
  t.is(place.text('out.csv'), 'id\n1\n');
  place.write('shape.py', place.text('shape.py').replace('1 // int(row.id)', "0, 'fixed': True"));
  await place.done(t, ['dlq', 'retry', 'shape']);
  t.is(place.text('out.csv'), 'id,fixed\n1,\n0,true\n');
  t.regex((await place.run(['verify', 'shape'])).stdout, /PROVED/);
});
