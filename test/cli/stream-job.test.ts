/** Mistakes in the words of `rainstorm run FILE.py DATA... --to FILE`. */
import test from 'ava';
import { streamJob } from '../../src/cli/stream-job.ts';

const mistakes = [
  [['a.csv'], './a.csv', 'DESTINATION_IS_SOURCE', /a\.csv is both an input and the output file;/],
  [['a.csv', 'b.csv', './a.csv'], '-', 'USAGE', /\.\/a\.csv is listed twice/],
  [[''], '-', 'LOCATION_INVALID', /empty/],
] as const;

test('mistakes are reported in terms of the command line, not of a job file', (t) => {
  for (const [data, to, code, message] of mistakes) {
    t.throws(() => streamJob({ script: 'sums.py', data, to, cwd: '/' }), { code, message });
  }
  const table = { script: 'sums.py', data: ['a'], to: 'b', cwd: '/' };
  const wrong = {
    code: 'USAGE',
    message:
      /--format must be json, csv, tsv, parquet, table or markdown|--columns needs --format csv/,
  };
  t.throws(() => streamJob({ ...table, format: 'xml' }), wrong);
  t.throws(() => streamJob({ ...table, format: 'delta' }), { message: /-o delta:\/\/FOLDER/ });
  t.throws(() => streamJob({ ...table, format: 'json', columns: 'a' }), wrong);
  t.like(streamJob({ ...table, columns: 'a,b' }).sink, { format: 'csv', columns: ['a', 'b'] });
  t.is(streamJob(table).sink.format, 'value');
  t.is(streamJob({ script: 'sums.py', data: ['-'], to: '-', cwd: '/' }).sink.file, '-');
});

const job = { script: 'sums.py', data: ['a'], cwd: '/' };

test('a name that promises another file format is refused unless --format is given', (t) => {
  const names = ['o.orc', 'O.XLSX', 'o.avro', 'o.duckdb', 'o.csv.gz', 'o.zst', 'hydfs:o.zip'];
  for (const to of names) {
    const refused = { code: 'DESTINATION_FORMAT', message: /pass --format json or --format csv/ };
    t.throws(() => streamJob({ ...job, to }), refused);
    t.throws(() => streamJob({ ...job, to, columns: 'a' }), refused);
    t.is(streamJob({ ...job, to, format: 'json' }).sink.file, to);
  }
  for (const to of ['db', 'o.db/out', 'o.gz.txt']) t.is(streamJob({ ...job, to }).sink.file, to);
});

test('--spreadsheet implies CSV', (t) => {
  const options = { ...job, to: 'b', spreadsheet: true };
  t.like(streamJob(options).sink, { format: 'csv', spreadsheet: true });
  t.throws(() => streamJob({ ...options, format: 'json' }), { message: /needs --format csv/ });
});
