/** A pattern adds no partition columns, so a job warns where its wildcards match a partition. */
import test from 'ava';
import { noteOnOmittedColumn } from '../../src/connectors/paths/partitions.ts';

test('the warning about an omitted partition column names the folder that has it', (t) => {
  for (const [source, file, folder] of [
    ['t/**/*.parquet', 't/day=1/a.parquet', 't/'],
    ['*/*.csv', 'day=1/a.csv', './'],
    ['/lake/*/day=*/*', '/lake/sales/day=1/a.csv', '/lake/sales/'],
    ['hydfs:t/*/*', 'hydfs:t/day=1/a.csv', 'hydfs:t/'],
    ['s3://bucket/t/*/*', 's3://bucket/t/day=1/a.csv', 's3://bucket/t/'],
  ]) {
    const ending = `the column day; if you need it, read ${folder} instead`;
    t.true(noteOnOmittedColumn(source, [file])?.endsWith(ending), source);
  }
});

test('a folder, and a pattern within one partition, omit no column', (t) => {
  for (const [source, file] of [
    ['t', 't/day=1/a.csv'],
    ['t[1]/', 't[1]/day=1/a.csv'],
    ['t/day=1/*.csv', 't/day=1/a.csv'],
    ['t/*/*', 't/2026/a=b.csv'],
  ])
    t.is(noteOnOmittedColumn(source, [file]), null, source);
});
