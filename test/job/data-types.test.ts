import { execFileSync } from 'node:child_process';
import test from 'ava';
import { formatType, parseType } from '../../src/job/index.ts';

const TYPES = [
  'int64',
  'decimal',
  'decimal(9,2)',
  'decimal(*,0)',
  'duration',
  'duration(ms)',
  'binary',
  'binary(utf8)',
  'struct<>',
  'list<list<timestamptz_ns>>',
  'map<int32,struct<list:list<decimal(5,1)>,"a, \\"b\\">":uuid,0:struct<>>>',
];

test('both languages parse and format the same types', (t) => {
  for (const text of TYPES) {
    const type = parseType(text);
    t.is(type && formatType(type), text);
  }
  const script = `import sys
from rainstorm.formats.data_types import format_type, parse_type
for text in sys.argv[1:]: print(format_type(parse_type(text)))`;
  const options = { cwd: 'operators', encoding: 'utf8' } as const;
  t.is(execFileSync('python3', ['-Bc', script, ...TYPES], options), `${TYPES.join('\n')}\n`);
});

test('malformed types are refused', (t) => {
  const malformed =
    'text;int64 x;decimal(2,3);decimal(9);binary(x);list<>;list<date;map<date>;struct<a>;struct<a:date,>;struct<":date>;';
  for (const text of malformed.split(';')) t.is(parseType(text), null, text);
});
