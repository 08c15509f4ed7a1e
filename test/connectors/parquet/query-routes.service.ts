/** A query gets the rows of Parquet as undecoded row groups, as columns, as records or as JSON Lines. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ExecutionContext } from 'ava';
import { ParquetRows } from '../../../src/connectors/parquet/read-parquet.ts';
import { cutRows, encodeColumns, encodeStoredRows } from '../../../src/tuples/index.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PYTHONPATH } from '../../sdk/python-modules.ts';
import { runTool, toolsMissing } from './tools.ts';

type Types = Readonly<Record<string, string>>;
type Outcomes = Record<string, { readonly lines: string[]; readonly failed: number[] }>;

const asWritten = (types: Types): Types => types;

/** Only these columns, each declared as `type`. */
function declaring(type: string, names: string): (types: Types) => Types {
  const declared = Object.fromEntries(names.split(' ').map((name) => [name, type]));
  return ({ id, since }) => ({ id, since, ...declared });
}

async function routesOf(path: string, count: number) {
  const bytes = readFileSync(path);
  const read = async (into: Uint8Array, offset: number) =>
    bytes.copy(into, 0, offset, offset + into.length);
  const open = () => ParquetRows.open({ name: path, size: bytes.length, read });
  const base64 = (pieces: Uint8Array[]): string => Buffer.concat(pieces).toString('base64');
  const limits = { rows: count, bytes: 1024 * 1024 };
  const rows = await open();
  const group = await rows.stored(rows.total);
  const columns = base64(encodeColumns(await (await open()).columns(limits)));
  const routes = {
    columns,
    records: columns,
    lines: base64([await (await open()).lines(limits)]),
    ...(group && { group: base64(cutRows(Buffer.concat(encodeStoredRows(group)), 0, count)) }),
  };
  return { types: rows.types, routes, count };
}

/** The results and the numbers of rejected rows that the other route lacks. Each result has its own `id`. */
function onlyIn(one: Outcomes[string], other: Outcomes[string]): (string | number)[] {
  const known = new Set([...other.lines, ...other.failed]);
  return [...one.lines, ...one.failed].filter((row) => !known.has(row));
}

/** Asserts that all routes agree, and returns the outcomes of each case. */
async function compare(
  t: ExecutionContext,
  seed: number,
  wanted: readonly (readonly [file: string, retyped: (types: Types) => Types])[],
): Promise<Outcomes[]> {
  const folder = new Place(t).path('.');
  const script = (name: string): string => join(import.meta.dirname, name);
  const counts = await runTool<Record<string, number>>(script('extremes.py'), folder, String(seed));
  const cases = wanted.map(async ([file, retyped]) => {
    const found = await routesOf(join(folder, `${file}.parquet`), counts[file]);
    return { ...found, types: retyped(found.types) };
  });
  const input = JSON.stringify(await Promise.all(cases));
  const options = { env: { ...process.env, PYTHONPATH }, maxBuffer: 64 * 1024 * 1024 };
  const running = promisify(execFile)('python3', ['-B', script('query_routes.py')], options);
  running.child.stdin?.end(input);
  const outcomes: Outcomes[] = JSON.parse((await running).stdout);
  const differences = outcomes.flatMap(({ columns, ...others }, i) =>
    Object.entries(others).flatMap(([route, outcome]) => [
      ...onlyIn(outcome, columns).map((row) => `case ${i}, only ${route}: ${row}`),
      ...onlyIn(columns, outcome).map((row) => `case ${i}, not ${route}: ${row}`),
    ]),
  );
  t.deepEqual(differences, []);
  return outcomes;
}

/** The values of a column that are not null. */
function valuesOf({ lines }: Outcomes[string], name: string): unknown[] {
  return lines.flatMap((line) => JSON.parse(line)[name] ?? []);
}

testUnless(toolsMissing, 'all routes give the same rows for extreme values', async (t) => {
  const [{ group }, distant] = await compare(t, 1, [
    ['plain', asWritten],
    ['distant', asWritten],
  ]);
  t.is(distant.columns.failed.length, 1, 'the milliseconds that overflow');
  t.is(group.failed.length, 2, 'the date and the timestamp that precede the range of DuckDB');
  t.deepEqual(valuesOf(group, 'ns').slice(2, 4), ['-infinity', 'infinity']);
  t.deepEqual(valuesOf(group, 'double').slice(0, 4), ['NaN', 'Infinity', '-Infinity', -0]);
  t.is(valuesOf(group, 'day').at(-1), '10000-01-01');
  t.regex(String(valuesOf(group, 'zoned')[4]), /^-000001-12-31T[\d:.]+Z$/);
});

testUnless(toolsMissing, 'all routes agree on other types and declared ones', async (t) => {
  const exact = 'i8 i32 i64 u8 u32 u64 small whole wide';
  const numbers = `${exact} single double`;
  const outcomes = await compare(t, 2, [
    ['decoded', asWritten],
    ['nested', asWritten],
    ['int96', asWritten],
    ['int96', declaring('timestamp', 'ns us')],
    ['plain', declaring('double', numbers)],
    ['plain', declaring('decimal(38,10)', numbers)],
    ['plain', declaring('timestamptz', 'day ms us ns')],
    ['plain', declaring('date', 'ms us ns zoned')],
  ]);
  t.deepEqual(
    [0, 1].map((i) => outcomes[i].columns.failed),
    [[], []],
  );
});

testUnless(toolsMissing, 'all routes spell a value that is declared as text alike', async (t) => {
  const [{ group }, , { records }] = await compare(t, 3, [
    [
      'plain',
      declaring(
        'string',
        'flag i8 i32 i64 u8 u32 u64 single double day ms us ns zoned small whole wide',
      ),
    ],
    ['decoded', declaring('string', 'zoned clock bytes half wait uuid')],
    ['nested', declaring('string', 'doubles times pair singles rates document')],
    [
      'nested',
      ({ id, since }) => ({
        id,
        since,
        doubles: 'list<string>',
        pair: 'struct<x:string>',
        rates: 'map<string,string>',
      }),
    ],
    ['int96', declaring('string', 'ns us')],
    ['plain', declaring('json', 'single double')],
  ]);
  const spelled = 'NaN Infinity -Infinity -0.0 0.1 100000000000000000000.0 1e+21 0.00001 1.5e-7';
  t.deepEqual(valuesOf(group, 'double').slice(0, 9), spelled.split(' '));
  t.is(valuesOf(records, 'pair')[0], '{"n":18446744073709551615,"x":NaN}');
});
