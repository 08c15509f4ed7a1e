/** What a Python file and a job file say about the same source. */
import test from 'ava';
import { type JobSpec, parseJobFile } from '../../../src/job/index.ts';
import { sinkOf } from '../../../src/node/jobs/resolve-sink.ts';
import { readAs } from '../../../src/node/jobs/settle-streams.ts';

function written(settings: string, sink = ''): JobSpec {
  const text = `
sources: [{ file: in.csv${settings} }]
stages: [{ name: a, type: transform, run: a.py }]
sink: { file: out${sink} }`;
  return parseJobFile(text, '/jobs/job.yaml');
}

const rows = { format: 'csv', delimiter: 'auto', header: true, skip: 0, encoding: 'auto' } as const;

test('a job file with a table gives a Python file the decimals that other readers get', (t) => {
  t.is(readAs(written(', format: csv').sources[0], { ...rows, decimal: null }).decimal, 'auto');
  t.is(readAs(written(', format: csv').sources[0], { ...rows, decimal: '.' }).decimal, '.');
  t.is(
    readAs(written(", format: csv, decimal: ','").sources[0], { ...rows, decimal: null }).decimal,
    ',',
  );
});

test('a table that only the Python file calls one has the texts of Python alone', (t) => {
  t.like(readAs(written('').sources[0], { ...rows, decimal: null }), {
    format: 'csv',
    decimal: '.',
  });
  t.is(readAs(written('').sources[0], { ...rows, decimal: ['a'] }).decimal.toString(), 'a');
});

test('a table has the columns that the functions give, or those that the sink names', (t) => {
  const paid = { name: 'paid', kind: 'filter' as const, names: [], columns: [] };
  const columnsOf = (sink: string, columns: (string | null)[] | null, read: string[] | null) =>
    sinkOf(written('', sink), { steps: [paid], columns }, read).columns;
  t.deepEqual(columnsOf(', format: csv', ['k', 'sums'], null), ['k', 'sums']);
  t.deepEqual(columnsOf(', format: csv', [null, 'tax'], ['k', 'tax', 'n']), ['k', 'tax', 'n']);
  t.deepEqual(columnsOf(', format: csv, columns: [b, a]', null, ['k']), ['b', 'a']);
  t.deepEqual(columnsOf(', format: value', ['k'], ['k']), [], 'lines of JSON');
  t.throws(() => columnsOf(', format: csv, columns: [k, summs]', ['k', 'sums'], null), {
    code: 'COLUMN_UNKNOWN',
    message: /no column 'summs'; name some of k, sums; did you mean 'sums'\?$/,
  });
  t.throws(() => columnsOf(', columns: [a]', ['a'], null), { code: 'COLUMNS_WITHOUT_RECORDS' });
});

test('a sink whose columns the results of a Python file do not have is refused', (t) => {
  const steps = [{ name: 'paid', kind: 'filter' as const, names: [], columns: [] }];
  for (const columns of [null, [null]]) {
    for (const format of ['csv', 'tsv']) {
      t.throws(() => sinkOf(written('', `, format: ${format}`), { steps, columns }, null), {
        code: 'RESULTS_WITHOUT_COLUMNS',
        message: /`format: .sv`.* what a returns.*`columns:`.*`format: value`/,
      });
    }
  }
  t.is(sinkOf(written('', ', format: json'), { steps, columns: null }, null).format, 'json');
});
