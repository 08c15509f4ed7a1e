/** The engine checks `decimal=','` against each whole file, in the columns that the job may use. */
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place } from './helpers/place.ts';

const REFUSAL = /cannot tell what '1\.234' in column 'v' of \S*b\.csv means/;

test.serial('a query fails for the columns that it reads, whatever other files have', async (t) => {
  const place = new Place(t);
  place.write('a.csv', `n,p,v\n${'1,"2,5","2,5"\n'.repeat(10)}`);
  place.write('b.csv', `n,p,v\n${'1,7,1.234\n'.repeat(2100)}1,3.50,1.234\n`);
  const sum = (column: string) =>
    place.run(['sql', `SELECT sum(${column}) AS total FROM csv('*.csv', decimal := ',')`]);
  const refused = await sum('V');
  t.like(refused, { code: 1, stdout: '' });
  t.regex(oneLine(refused.stderr), REFUSAL);
  t.like(await sum('n'), { code: 0, stdout: '{"total":2111}\n' });
});

test.serial('a late comma is refused among numbers, and kept among notes', async (t) => {
  const place = new Place(t);
  place.write('b.csv', `note;v\n1.5;1.5\n${'a note;1.5\n'.repeat(30_000)}2,5;2,5\n`);
  const select = (value: string) =>
    place.run(['sql', `SELECT ${value} AS n FROM csv('b.csv', decimal := ',')`]);
  t.is((await select("count(*) FILTER (note = '2,5')")).stdout, '{"n":1}\n');
  for (const value of ['max(v)', 'sum(try_cast(note AS DOUBLE))']) {
    t.regex((await select(value)).stderr, /cannot tell what '2,5'/);
  }
});

test.serial('values that different processes get still contradict each other', async (t) => {
  const place = new Place(t);
  place.write('b.csv', `id;v\na;1.234\n${`${'x'.repeat(100)};7\n`.repeat(60_000)}z;1.5\n`);
  const steps = "rows.filter(lambda row: row.id == 'a')\nrows.run()";
  place.write('job.py', `import rainstorm\nrows = rainstorm.csv('b.csv', decimal=',')\n${steps}\n`);
  for (const attempt of ['first', 'resumed']) {
    const { code, stderr } = await place.run(['run', 'job.py', '--tasks', '2']);
    t.is(code, 1, attempt);
    t.regex(oneLine(stderr), REFUSAL);
  }
});

test.serial('a query does not take padded thousands for fractions', async (t) => {
  const place = new Place(t);
  place.write('b.csv', 'id;v\na;2,5\nb;1.234 \nc;\t 2.500\n');
  for (const table of ["'b.csv'", "csv('b.csv', decimal := ',')"]) {
    t.is((await place.run(['sql', `SELECT sum(v) AS n FROM ${table}`])).stdout, '{"n":3736.5}\n');
  }
});

test.serial('a query reads no decimal commas if the job file declares the point', async (t) => {
  const place = new Place(t);
  place.write('b.csv', 'id;sizes\n1;1,5\n2;12,25\n');
  place.write('sizes.sql', "SELECT sizes FROM '-'");
  const sources = [{ file: 'b.csv', format: 'csv', decimal: '.' }];
  const stages = [{ name: 'sizes', type: 'transform', run: 'sizes.sql' }];
  await place.done(t, place.job({ sources, stages, sink: { file: 'out.jsonl' } }));
  t.is(place.text('out.jsonl'), '{"sizes":"1,5"}\n{"sizes":"12,25"}\n');
});
