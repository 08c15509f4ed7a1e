/** Rows that stay in the text of COPY must stand for what the encoder of changes writes, wherever they are decoded. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import test from 'ava';
import type { Connection } from '../../../src/connectors/postgres/client/connection.ts';
import {
  changeJson,
  encodedColumns,
  isEncodedByType,
  lostInJson,
  rowJson,
  ValueEncoders,
} from '../../../src/connectors/postgres/source/json-encoder.ts';
import {
  copiedRecords,
  snapshotLines,
} from '../../../src/connectors/postgres/source/snapshot-lines.ts';
import { fieldTypes } from '../../../src/connectors/postgres/source/source-types.ts';
import { LOADED_ROWS_MIN } from '../../../src/connectors/sql/batch-writer.ts';
import { declaredColumns, rowDecoder } from '../../../src/kernels/index.ts';

const TIMES = ['2026-01-31 10:00:00', '0001-01-01 00:00:00.5', '9999-12-31 23:59:59.999999'];
const ODD_TIMES = ['infinity', '-infinity', '12026-01-01 10:00:00', '0044-03-15 10:00:00.5 BC'];
/** By type OID, as PostgreSQL prints them. */
const VALUES: Record<number, string[]> = {
  16: ['t', 'f'],
  20: ['0', '-9223372036854775808'],
  701: ['1.5', '-0', '-0.5', '1e+100', '5e-324', 'NaN', '-Infinity'],
  1700: ['19.90', 'NaN', '0.000'],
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
const TEXTS = [
  'a',
  '',
  '\v',
  '\\v"\b\t\n\f\r',
  '\\N',
  '\\',
  '"\b\t\n\v\f\r\x01\x1f\x7f',
  'größer \u2028 😀 \ufffd',
];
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

const ARRAYS: Record<number, [string, string]> = {
  1009: ['25', ','],
  1020: ['603', ';'],
  1022: ['701', ','],
};
/** Any type that is neither built in nor one of these arrays is text. */
const connection = {
  queryCatalog: async (_: string, values?: readonly unknown[]) => {
    const [element, delimiter] = ARRAYS[Number(values?.[0])] ?? [];
    return element ? [{ base: '0', typbasetype: '0', element, typelem: element, delimiter }] : [];
  },
} as Connection;
const READERS = [
  { options: {} },
  { options: { envelope: true }, isMirrored: true },
  { options: { envelope: true }, isMirrored: true, queriedColumns: { 'a"': 'json', 1: 'json' } },
];
const PYTHON_DECODER = `import json, sys
from rainstorm.formats.copy_text import json_lines
for text, columns in json.load(sys.stdin.buffer):
    sys.stdout.buffer.write(json_lines(text.encode(), {'columns': columns, 'envelope': False}, False))`;

test('the source, the sink and Python decode extreme values alike', async (t) => {
  const [batches, expected]: unknown[][] = [[], []];
  for (const [oid, values] of Object.entries({ ...VALUES, 25: TEXTS })) {
    const given = ['a"', '1'].map((name) => ({ name, type: Number(oid), modifier: -1 }));
    const { 1: type } = await fieldTypes(connection, given);
    const cells = declaredColumns(`{"a\\"": "${type}", "1": "${type}"}`);
    const plain = await encodedColumns(given, new ValueEncoders(READERS[0]), connection);
    t.is(isEncodedByType(plain[0], type), oid !== '1020');
    if (oid === '1020') continue;
    const all = [...values, null];
    const rows = all.flatMap((first) => all.map((second) => [first, second]));
    const lines = rows.map((row) => row.map(copyCell).join('\t'));
    const text = Buffer.from(`${lines.join('\n')}\n`);
    for (const reader of READERS) {
      const columns = await encodedColumns(given, new ValueEncoders(reader), connection);
      let changes = '';
      for (const row of rows) {
        const json = rowJson(columns, row);
        changes += `${reader.isMirrored ? changeJson('snapshot', 'null', json, lostInJson(columns, row)) : json}\n`;
      }
      t.is(`${snapshotLines(reader, columns, text)}`, changes);
      t.is(`${copiedRecords(reader, cells, text, rows.length).text}`, changes);
    }
    const objects = rows.map((row) => rowJson(plain, row));
    t.deepEqual(lines.map(rowDecoder(cells, 'string')), objects);
    batches.push([text.toString(), cells]);
    expected.push(...objects);
  }
  const env = { ...process.env, PYTHONPATH: join(import.meta.dirname, '../../../operators') };
  const decoded = execFileSync('python3', ['-c', PYTHON_DECODER], {
    env,
    input: JSON.stringify(batches),
  });
  t.is(decoded.toString(), `${expected.join('\n')}\n`);
});

test('a mirror gets JSON exactly for the values that need a note', (t) => {
  const mirror = { ...READERS[1], takesCopy: true };
  for (const [type, values] of Object.entries({
    json: VALUES[114],
    'list<string>': VALUES[1009],
  })) {
    for (const value of values) {
      const row = Buffer.from(`${copyCell(value)}\n`);
      const hasNote = /"(jsonNulls|arrays)"/.test(
        `${copiedRecords(mirror, [['v', type]], row, 1).text}`,
      );
      const many = Buffer.concat(Array(LOADED_ROWS_MIN).fill(row));
      t.is(
        copiedRecords(mirror, [['v', type]], many, LOADED_ROWS_MIN).copy === undefined,
        hasNote,
        value,
      );
    }
  }
});

test('a table without columns has empty rows', (t) => {
  t.is(snapshotLines(READERS[0], [], Buffer.from('\n\n')).toString(), '{}\n{}\n');
});
