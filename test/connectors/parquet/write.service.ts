/** Results written as Parquet, and read by PyArrow and DuckDB. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { type OutputColumn, OutputSchema } from '../../../src/connectors/parquet/output-schema.ts';
import { ParquetEncoder } from '../../../src/connectors/parquet/parquet-encoder.ts';
import { footerMetadata } from '../../../src/connectors/parquet/write-parquet.ts';
import { resultBlocks } from '../../../src/connectors/result-reader.ts';
import { type Row, RowReader } from '../../../src/connectors/types/row.ts';
import type { SinkSpec } from '../../../src/job/index.ts';
import { testUnless } from '../../helpers/skip.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { readTables, toolsMissing } from './tools.ts';

const SINK: SinkSpec = {
  file: 'out.parquet',
  format: 'parquet',
  columns: [],
  keep: 'all',
  keyBy: [],
  again: 'fail',
  infersNested: true,
};

/** The JSON of two values, the declared type, and the type and text that the readers must find. */
type Case = readonly [string, string, string | null, string, string, string | null, string | null];

const CASES: readonly Case[] = [
  ['true', 'false', null, 'bool', 'BOOLEAN', 'true', 'false'],
  ['1', '9223372036854775807', null, 'int64', 'BIGINT', '1', '9223372036854775807'],
  [
    '-1',
    '18446744073709551616',
    null,
    'decimal128(38, 0)',
    'DECIMAL(38,0)',
    '-1',
    '18446744073709551616',
  ],
  ['1', '0.30000000000000004', null, 'double', 'DOUBLE', '1', '0.30000000000000004'],
  ['3.0', '1e+300', null, 'double', 'DOUBLE', '3', '1e+300'],
  [
    '9007199254740993',
    '0.5',
    null,
    'decimal128(38, 1)',
    'DECIMAL(38,1)',
    '9007199254740993.0',
    '0.5',
  ],
  [
    '0.12345678901234567891',
    'null',
    null,
    'decimal128(38, 20)',
    'DECIMAL(38,20)',
    '0.12345678901234567891',
    null,
  ],
  ['"é\\n\\ud83d\\ude00"', '""', null, 'string', 'VARCHAR', 'é\n😀', ''],
  ['"0001-01-01"', '"2024-02-29"', null, 'date32[day]', 'DATE', '0001-01-01', '2024-02-29'],
  ['"2024-02-29"', '"2023-02-29"', null, 'string', 'VARCHAR', '2024-02-29', '2023-02-29'],
  [
    '"1969-12-31T23:59:59.999999"',
    'null',
    null,
    'timestamp[us]',
    'TIMESTAMP',
    '1969-12-31 23:59:59.999999',
    null,
  ],
  [
    '"2026-01-01T00:00:00.123456789"',
    'null',
    null,
    'timestamp[ns]',
    'TIMESTAMP_NS',
    '2026-01-01 00:00:00.123456789',
    null,
  ],
  [
    '"2026-01-01T00:00:00+00:00"',
    'null',
    null,
    'timestamp[us, tz=UTC]',
    'TIMESTAMP WITH TIME ZONE',
    '2026-01-01 00:00:00.000000Z',
    null,
  ],
  [
    '"2026-01-01T00:00:00+02:00"',
    'null',
    null,
    'string',
    'VARCHAR',
    '2026-01-01T00:00:00+02:00',
    null,
  ],
  [
    '{"n": 9007199254740993}',
    '[1.10]',
    null,
    'extension<arrow.json>',
    'JSON',
    '{"n": 9007199254740993}',
    '[1.10]',
  ],
  ['1', '"1"', null, 'extension<arrow.json>', 'JSON', '1', '"1"'],
  ['"12.5"', '-0.01', 'decimal(9,2)', 'decimal128(9, 2)', 'DECIMAL(9,2)', '12.50', '-0.01'],
  ['"-2147483648"', '7.0', 'int32', 'int32', 'INTEGER', '-2147483648', '7'],
  [
    '"2026-01-01 00:00:00+02:00"',
    'null',
    'timestamptz',
    'timestamp[us, tz=UTC]',
    'TIMESTAMP WITH TIME ZONE',
    '2025-12-31 22:00:00.000000Z',
    null,
  ],
  ['"23:59:59.5"', 'null', 'time', 'time64[us]', 'TIME', '23:59:59.500000', null],
  ['"/wAK"', 'null', 'binary', 'binary', 'BLOB', 'ff000a', null],
  ['"2024-02-29"', '1.10', 'string', 'string', 'VARCHAR', '2024-02-29', '1.10'],
  ['""', '"7"', 'int16', 'int16', 'SMALLINT', null, '7'],
];

async function write(
  path: string,
  lines: readonly string[],
  sink: Partial<SinkSpec> = {},
): Promise<string[]> {
  const encoder = new ParquetEncoder({ ...SINK, ...sink });
  await writeFile(
    path,
    encoder.file(() =>
      resultBlocks(
        lines.map((line) => Buffer.from(`${line}\n`)),
        'plain',
      ),
    ),
  );
  return encoder.warnings().map(({ message }) => message);
}

const fields = (json: string): Row => new RowReader(SINK).read(Buffer.from(json));

testUnless(toolsMissing, 'each Parquet column gets a type that holds its values', async (t) => {
  const dir = tmpDir(t);
  const [typed, late, selected, empty] = [1, 2, 3, 4].map((n) => join(dir, `${n}.parquet`));
  const line = (row: 0 | 1): string => `{${CASES.map((each, i) => `"c${i}": ${each[row]}`)}}`;
  const types = Object.fromEntries(
    CASES.flatMap(([, , type], i) => (type ? [[`c${i}`, type]] : [])),
  );
  t.deepEqual(await write(typed, [line(0), line(1)], { types }), [
    "the Parquet column 'c15' was written as JSON, because no other type holds all of its values",
  ]);
  const misfit = write(late, ['{"n":1.25}', '{"n":1.255}'], { types: { n: 'decimal(9,2)' } });
  await t.throwsAsync(misfit, { code: 'RESULT_MISFIT', message: /the value 1.255 does not fit/ });
  // The long text ends the first row group.
  const long = JSON.stringify({ n: 1, text: 'x'.repeat(8 * 1024 * 1024) });
  await write(late, [long, long, '{"n":0.5,"__proto__":"late","none":null}']);
  const columns = ['geo.city', 'a.b', 'typo'];
  const warnings = await write(selected, ['{"a.b":1,"geo":{"city":"Köln"},"x":2}'], { columns });
  t.regex(warnings.join(), /no result so far has the field 'typo'/);
  await write(empty, [], { types: { id: 'int64' } });

  const tables = await readTables(typed, late, selected, empty);
  t.deepEqual(tables[0], {
    arrow: CASES.map((each, i) => `c${i}: ${each[3]}`),
    duckdb: CASES.map((each, i) => `c${i}: ${each[4]}`),
    rows: [CASES.map((each) => each[5]), CASES.map((each) => each[6])],
  });
  t.deepEqual(tables[1].arrow, ['n: double', 'text: string', '__proto__: string', 'none: null']);
  t.deepEqual(
    tables[1].rows.map(([n, text, ...rest]) => [n, text?.length, ...rest]),
    [...Array(2).fill(['1', 8 * 1024 * 1024, null, null]), ['0.5', undefined, 'late', null]],
  );
  t.deepEqual(tables[2].rows, [['Köln', '1', null]]);
  t.like(tables[3], { duckdb: ['id: BIGINT'], rows: [] });
});

test("a query's column that has widened to text holds its earlier numbers as text", (t) => {
  const typesWith = (widensToText: boolean): string[] => {
    const [schema, reader] = [new OutputSchema({ ...SINK, widensToText }), new RowReader(SINK)];
    schema.add(reader.read(Buffer.from('{"v":10,"l":[1]}'), '{"v":"int64","l":"list<int64>"}'));
    schema.add(
      reader.read(Buffer.from('{"v":"a","l":["a"]}'), '{"v":"string","l":"list<string>"}'),
    );
    return schema.columns.map(({ type }) => type);
  };
  t.deepEqual(typesWith(true), ['string', 'list<string>']);
  t.deepEqual(typesWith(false), ['json', 'json']);
});

test('a later Parquet file keeps the types of earlier ones and may add columns', (t) => {
  const first = new OutputSchema(SINK, []);
  first.add(fields('{"n":1,"later":null}'));
  const second = new OutputSchema(SINK, first.columns);
  t.regex(
    second.misfit(fields('{"n":true}')) ?? '',
    /true does not fit .* 'n' of type int64.*--types/,
  );
  t.not(second.misfit(fields('{"n":"2"}')), null);
  const row = fields('{"new":true,"later":"x","n":2.0}');
  t.is(second.misfit(row), null);
  second.add(row);
  t.deepEqual(
    second.columns.map(({ name, type }) => `${name} ${type}`),
    ['n int64', 'later string', 'new boolean'],
  );
});

test('text that is not valid Unicode is kept in a JSON column of a Parquet file', (t) => {
  const schema = new OutputSchema(SINK);
  schema.add(new RowReader(SINK).read(Buffer.from('{"raw":"\xff","escaped":"\\udcff"}', 'latin1')));
  t.deepEqual(
    schema.columns.map(({ type }) => type),
    ['json', 'json'],
  );
});

/** The column types for these results, and the warnings. */
function inferred(
  sink: Partial<SinkSpec>,
  types: object,
  lines: string[],
  earlier?: OutputColumn[],
): string[] {
  const [reader, schema] = [
    new RowReader({ ...SINK, ...sink }),
    new OutputSchema({ ...SINK, ...sink }, earlier),
  ];
  for (const line of lines) schema.add(reader.read(Buffer.from(line), JSON.stringify(types)));
  return [
    ...schema.columns.map(({ type }) => type),
    ...Array.from(schema.warnings().values(), ({ message }) => message),
  ];
}

test("a field keeps its source column's type only where its value proves it", (t) => {
  const sourceTypes = {
    a: 'binary',
    b: 'duration(ms)',
    c: 'uuid',
    d: 'int8',
    e: 'string',
    f: 'date',
  };
  const lines = ['{"a":"abcd","b":5,"c":"none","d":300,"e":"2026-01-02","f":null}'];
  const rest = ['string', 'int64', 'string', 'date'];
  t.deepEqual(inferred({ sourceTypes }, {}, lines), ['string', 'int64', ...rest]);
  t.deepEqual(inferred({ sourceTypes, keepsRecords: true }, {}, lines), [
    'binary',
    'duration(ms)',
    ...rest,
  ]);
  const selected = { columns: ['a.b.c'], sourceTypes: { a: 'struct<"b.c":decimal(5,2)>' } };
  t.deepEqual(inferred(selected, {}, ['{"a":{"b.c":"1.50"}}']), ['decimal(5,2)']);
});

test('a file tells Spark how to read the types that it lacks', (t) => {
  const footerOf = (type: string) => footerMetadata([{ name: 'a', type, isInferred: false }]);
  t.is(footerOf('timestamp'), undefined);
  const [{ key, value = '' }] = footerOf('map<uuid,timestamp_ns>') ?? [];
  t.is(key, 'org.apache.spark.sql.parquet.row.metadata');
  const type = { type: 'map', keyType: 'binary', valueType: 'long', valueContainsNull: true };
  t.deepEqual(JSON.parse(value).fields, [{ name: 'a', type, nullable: true, metadata: {} }]);
});

test('no decimal is wider than Spark and Polars read', (t) => {
  const types = { a: 'decimal(50,2)', b: 'decimal', c: 'list<decimal(60,0)>' };
  const wide = '1'.repeat(45);
  const lines = [`{"a":1.5,"b":"${wide}.5","c":[${wide}]}`];
  const [a, b, c, warning] = inferred({}, types, lines);
  t.deepEqual([a, b, c], ['decimal(38,2)', 'string', 'list<string>']);
  t.regex(warning, /'b' was written as string, because .* 38 digits/);
  t.is(inferred({}, types, lines, [])[0], 'string', 'a later file may have a wider value');
  const earlier = [{ name: 'a', type: 'decimal(50,2)', isInferred: true }];
  t.is(inferred({}, types, lines, earlier)[0], 'decimal(50,2)', 'as an earlier release wrote it');
});

test('plain lists and objects get a Parquet type only if all of them share it', (t) => {
  const lines = [
    '{"a":[1],"b":{"x":1},"c":{"x":1},"d":[1]}',
    '{"a":[0.5],"b":{"x":null},"c":{"y":1},"d":["1"]}',
  ];
  t.deepEqual(inferred({}, {}, lines), ['list<double>', 'struct<x:int64>', 'json', 'json']);
  const json = ['json', 'json', 'json', 'json'];
  t.deepEqual(inferred({}, {}, lines, []), json, 'later objects may have other shapes');
  t.deepEqual(inferred({ infersNested: false }, {}, lines), json, 'a job of data format 3');
});

test('typed values that share no Parquet type are named in a warning', (t) => {
  const types = { total: 'decimal(*,2)', at: 'timestamp' };
  const lines = ['{"total":19.9,"at":"2026-01-02T03:04:05"}', '{"total":1,"at":"never"}'];
  t.deepEqual(inferred({}, types, lines), [
    'decimal(38,2)',
    'string',
    "the Parquet column 'at' was written as string, because not all of its values fit timestamp",
  ]);
  t.is(inferred({}, types, lines, [])[0], 'decimal(38,18)');
});
