/** The snapshot kernel must write what the encoder of single rows does, which also writes the changes. */
import test from 'ava';
import type { Connection } from '../../../src/connectors/postgres/client/connection.ts';
import {
  encodedColumns,
  ValueEncoders,
  valueForm,
} from '../../../src/connectors/postgres/source/json-encoder.ts';
import {
  snapshotLine,
  snapshotLines,
} from '../../../src/connectors/postgres/source/snapshot-lines.ts';
import { silentLog } from '../../../src/core/index.ts';
import { jsonRows, KernelPool } from '../../../src/kernels/index.ts';

const TIMES = ['2026-01-31 10:00:00', '0001-01-01 00:00:00.5', '9999-12-31 23:59:59.999999'];
const ODD_TIMES = ['infinity', '-infinity', '12026-01-01 10:00:00', '0044-03-15 10:00:00.5 BC'];
/** By type OID, as PostgreSQL prints them. The first is a usual one. */
const VALUES: Record<number, string[]> = {
  16: ['t', 'f'],
  20: ['0', '-9223372036854775808'],
  701: ['1.5', '-0', '-0.5', '1e+100', '5e-324', 'NaN', '-Infinity'],
  1700: ['19.90', 'NaN', '0.000'],
  1042: ['a  ', '', '  ', ' a\t '],
  1009: [
    '{a,"b c",NULL,"NULL",NULLS,"","{,}",é}',
    '{}',
    '{{a},{b}}',
    '[0:0]={a}',
    '{"\\"","\\\\"}',
    '{"\t"}',
    '{\x01}',
  ],
  1022: ['{1.5,NULL,-0,1e+100}', '{}', '{NaN}', '{1,-Infinity}', '{{1}}'],
  1020: ['{(1,1),(0,0);(2,2),(0,0)}'],
  1114: [...TIMES, ...ODD_TIMES],
  1184: [
    ...TIMES.map((time) => `${time}+00`),
    ...['+05:30', '.5-01', '+00 BC'].map((end) => TIMES[0] + end),
    ...ODD_TIMES,
  ],
  114: [
    ...['{"a": [1, "x\\\\ \\" é"]}', 'null', ' null ', '\nnull', '{"a":\t1,\r\n"b":2}', '"null"'],
    ...['-0', '[-0]', '1.10', '{"a":1E5}', '":-01"', '"2026-01-01"'],
  ],
};
const TEXTS = ['a', '', '\\N', '\\', '"\b\t\n\v\f\r\x01\x1f\x7f', 'größer \u2028 😀 \ufffd'];
const COPY_ESCAPES = {
  '\\': '\\',
  '\b': 'b',
  '\t': 't',
  '\n': 'n',
  '\v': 'v',
  '\f': 'f',
  '\r': 'r',
};

function copyCell(value: string | null): string {
  if (value === null) return '\\N';
  const letters = new Map(Object.entries(COPY_ESCAPES));
  return [...value].map((one) => (letters.has(one) ? `\\${letters.get(one)}` : one)).join('');
}

const kernels = new KernelPool({ threads: 0, log: silentLog });
const ARRAYS: Record<number, unknown[]> = {
  1009: [{ base: '0', element: '25', delimiter: ',' }],
  1020: [{ base: '0', element: '603', delimiter: ';' }],
  1022: [{ base: '0', element: '701', delimiter: ',' }],
};
/** Any type that is neither built in nor one of these arrays is text. */
const connection = {
  query: async (_: string, values?: readonly unknown[]) => ARRAYS[Number(values?.[0])] ?? [],
} as Connection;

test('both routes write the same lines for extreme values', async (t) => {
  for (const [oid, values] of Object.entries({ ...VALUES, 25: TEXTS })) {
    for (const reader of ['rows', 'mirror', 'query']) {
      const queried = reader === 'query' && { queriedColumns: { 'a"': 'json', b: 'json' } };
      const source = { options: {}, ...queried } as ConstructorParameters<typeof ValueEncoders>[0];
      const given = ['a"', 'b'].map((name) => ({ name, type: Number(oid) }));
      const columns = await encodedColumns(given, new ValueEncoders(source), connection);
      const layout = { columns, hasEnvelope: reader !== 'rows', isMirrored: reader !== 'rows' };
      const all = [...values, null];
      const rows = all.flatMap((first) => all.map((second) => [first, second]));
      const text = Buffer.from(rows.map((row) => `${row.map(copyCell).join('\t')}\n`).join(''));
      const { bytes, count } = await snapshotLines(layout, text, kernels);
      t.is(Buffer.from(bytes).toString(), rows.map((row) => snapshotLine(layout, row)).join(''));
      t.is(count, rows.length);
      const forms = columns.map((one) => ({ before: Buffer.alloc(0), form: valueForm(one) }));
      const { unusual } = jsonRows({ text, columns: forms, after: Buffer.alloc(0) });
      t.is(unusual[0]?.from === 0, oid === '1020');
    }
  }
});

test('a table without columns has empty rows', async (t) => {
  const layout = { columns: [], hasEnvelope: false, isMirrored: false };
  const { bytes } = await snapshotLines(layout, Buffer.from('\n\n'), kernels);
  t.is(Buffer.from(bytes).toString(), '{}\n{}\n');
});
