/**
 * Values of each type, in PostgreSQL's text. With `usual` ones, a view must give PostgreSQL's result or error. With an
 * `extreme` one it may also fail where PostgreSQL does not, but it must never give another value.
 */
export interface Samples {
  readonly sqlType: string;
  readonly usual: readonly string[];
  readonly extreme?: readonly string[];
  /** SQL for a further usual value. */
  readonly generated?: string;
}

const words = (text: string): string[] => text.split(' ');
const signed = (digits: number): string => `((random() - 0.5) * 10 ^ (random() * ${digits}))`;
const INSTANT = "timestamp '1975-01-01' + random() * interval '22000 days'";
const TIMES = [
  ...[
    '2024-02-29 23:59:59.999999',
    '2024-01-31 00:00',
    '2023-12-31 12:00:00.5',
    '2021-01-03 00:07:09.012',
  ],
  // Around the changes of daylight saving time in Berlin, as local times and as instants.
  ...[
    '2024-03-31 02:30',
    '2024-03-30 01:30',
    '2024-10-27 02:30',
    '2024-10-27 00:30',
    '2024-10-27 01:30',
    '2024-10-26 00:30',
  ],
  ...['1969-12-31 23:59:58.25', '2000-12-31 13:00', '9999-12-30 00:00'],
];
const FAR_TIMES = [
  'infinity',
  '-infinity',
  '0001-01-01 00:00',
  '1582-10-10 12:00',
  '0044-03-15 12:00 BC',
  '20000-01-01 00:00',
];
const TEXTS = [
  '',
  ' ',
  'a',
  'A',
  'ab',
  'abc',
  'b',
  ' a b  ',
  'abcabc',
  'a,b,,c',
  ',',
  'Straße É',
  'é',
  'e\u0301x',
  '日本語😀',
  '%',
  '_b%',
  'a\nb',
  'o\'k "q" \\x',
  'ab12 cD-3.5',
];

export const SAMPLES: Readonly<Record<string, Samples>> = {
  bool: { sqlType: 'bool', usual: ['t', 'f'] },
  int2: { sqlType: 'int2', usual: words('0 1 -1 2 7 -7 200 32767 -32768'), generated: signed(4) },
  int4: {
    sqlType: 'int4',
    usual: words('0 1 -1 2 -3 60 90 16777217 2147483647 -2147483648'),
    generated: signed(9),
  },
  int8: {
    sqlType: 'int8',
    usual: words('0 1 -1 3 -7 4294967296 9007199254740993'),
    extreme: words('9223372036854775807 -9223372036854775808'),
    generated: signed(14),
  },
  // Their squares fit a quotient.
  modest4: {
    sqlType: 'int4',
    usual: words('0 1 -3 60'),
    extreme: ['2147483647'],
    generated: signed(8),
  },
  modest8: {
    sqlType: 'int8',
    usual: words('0 1 -3 60'),
    extreme: ['9007199254740993'],
    generated: signed(8),
  },
  small: { sqlType: 'int4', usual: words('0 1 2 3 5 12 -1 -2 -9 40') },
  float4: {
    sqlType: 'float4',
    usual: words('0 -0 1 -1.5 2.5 0.1 32767.5 1234567.9'),
    extreme: words('NaN Infinity -Infinity 3e38 1e-44 2147483648'),
    generated: signed(6),
  },
  float8: {
    sqlType: 'float8',
    usual: words('0 -0 1 0.5 -1.5 2.5 0.1 0.49999999999999994 2147483647.5 -32768.5'),
    extreme: words('NaN Infinity -Infinity 1.7e308 5e-324 1e-50 1e39 9223372036854775808'),
    generated: signed(9),
  },
  numeric: {
    sqlType: 'numeric',
    usual: words('0 1 -1 0.5 -2.5 1.50 3 0.005 -0.004 9999 10000 12345678.125 0.01234 99.995'),
    extreme: words(
      `NaN Infinity -Infinity 1e30 -1e60 1e-30 0.${'3'.repeat(20)} 0.4${'9'.repeat(30)} 999999999999999999.5`,
    ),
    generated: `round(${signed(7)}::numeric, (random() * 6)::int)`,
  },
  cents: {
    sqlType: 'numeric(12,2)',
    usual: words('0 0.01 -0.05 0.5 1 3 -2.5 19.99 9999.99 10000 12345678.95'),
    extreme: ['9999999999.99'],
    generated: signed(7),
  },
  wide: {
    sqlType: 'numeric(50,25)',
    usual: words('0 1.5 -0.25 100'),
    extreme: words('1e-25 1e24'),
  },
  text: {
    sqlType: 'text',
    usual: TEXTS,
    extreme: ['ǆ ŉ ΟΔΟΣ İı ẞ ᾳ', '\\'],
    generated: 'left(md5(random()::text), (random() * 9)::int)',
  },
  varchar: { sqlType: 'varchar(20)', usual: TEXTS },
  bpchar: { sqlType: 'char(4)', usual: ['', 'a', 'a b', 'ab', 'A', 'abcd', 'é', 'a\t', ' a'] },
  bytea: { sqlType: 'bytea', usual: words('\\x \\x00 \\x61 \\x6100 \\xff') },
  uuid: {
    sqlType: 'uuid',
    usual: ['0', '7', '8', 'f'].map((digit) => digit.repeat(32)),
    generated: 'md5(random()::text)',
  },
  date: {
    sqlType: 'date',
    usual: words(
      '2024-02-29 2024-01-31 2024-03-31 2021-01-03 2000-12-31 1969-12-31 2024-12-30 9999-12-30',
    ),
    extreme: [...words('infinity -infinity 0001-01-01 20000-01-01 5874897-12-31'), '0044-03-15 BC'],
    generated: INSTANT,
  },
  time: {
    sqlType: 'time',
    usual: words('00:00 12:00:00.5 23:59:59.999999 01:02:03'),
    extreme: ['24:00'],
    generated: INSTANT,
  },
  timestamp: { sqlType: 'timestamp', usual: TIMES, extreme: FAR_TIMES, generated: INSTANT },
  timestamptz: {
    sqlType: 'timestamptz',
    usual: TIMES.map((time) => `${time}+00`),
    extreme: FAR_TIMES,
    generated: INSTANT,
  },
  interval: {
    sqlType: 'interval',
    usual: [
      '0',
      '1 day',
      '24 hours',
      '1 month',
      '30 days',
      '-1 month',
      '1 year 2 months -3 days 04:05:06.789',
      '-1 day 25 hours',
      '1 month -1 second',
      '-90 minutes',
      '100 hours',
    ],
    extreme: ['178000000 years', '-7000 years', '2000000000 days', '2500000000 hours'],
    generated: `make_interval(0, ${signed(2)}::int, 0, ${signed(3)}::int, 0, 0, ${signed(6)})`,
  },
  mood: { sqlType: 'mood', usual: ['sad', 'ok', "it's $1", 'happy'] },
  jsonb: {
    sqlType: 'jsonb',
    usual: [
      ...words(
        'null true 1 1.0 -2.50 "a" "1" [] {} ["a","b"] [1,[2,3],null] 12345678901.234567890123',
      ),
      '{"a": 1.50, "b": null, "ab": {"a": [1, 2.0, {"b": "x, y: \\"z\\" 7"}]}, "0": "é\\n", "": false}',
      '{"a": "text", "a/b": 1e3, "abc": [{"a": 1}, {"a": 2, "b": 3}]}',
      '{"a": 1.5}',
      '[{"a": 1.5}, "\\\\u0000", 0.000000000000000000000000001]',
    ],
    extreme: ['1e40', '{"a": ["\\u001f"]}'],
  },
  _int4: {
    sqlType: 'int4[]',
    usual: words('{} {1} {1,2} {2,1,2} {1,NULL} {NULL} {0,-1,60}'),
    extreme: words('{{1,2},{3,4}} [0:1]={1,2}'),
  },
  _text: {
    sqlType: 'text[]',
    usual: ['{}', '{a}', '{a,b}', '{"",NULL,"a b"}', '{NULL}', '{é,abc}'],
  },
  _numeric: { sqlType: 'numeric[]', usual: words('{} {1.50} {1.5,10} {1.5,9,NULL} {-1}') },
  _mood: { sqlType: 'mood[]', usual: words('{} {sad} {happy,sad} {ok,NULL}') },
  seconds: {
    sqlType: 'float8',
    usual: words('0 -1.5 1700000000 1700000000.1234565 946684800.0000005'),
    extreme: words('NaN Infinity -3e11 1e13'),
    generated: signed(10),
  },
  elapsed: {
    sqlType: 'interval',
    usual: ['0', '1 day 02:03:04.9', '100 hours', '1 month -1 day 59 seconds'],
    extreme: ['-90 minutes'],
  },
  spans: {
    sqlType: 'text',
    usual: [
      'x',
      '',
      '1 day',
      '-3 days',
      '0 seconds',
      '90 MINUTES',
      '1 sec',
      '2 mins',
      '3 mon',
      '2 weeks',
      '14 months',
      '1 year',
      '999999 hours',
    ],
    extreme: ['1.5 days', '1 day ago', '5', '01:30'],
  },
  dated: {
    sqlType: 'text',
    usual: words('2024-02-29 2023-02-29 2024-13-01 2024-03-31 1969-12-31 x'),
    extreme: ['2024-2-9', '2024/02/09', '0000-01-01', '2024-00-00', '2024-02-09 10:00', ''],
  },
  object: {
    sqlType: 'jsonb',
    usual: [
      '{}',
      '{"a": 1.50, "ab": null}',
      '{"b": {"a": [1.0]}, "a": "x", "é": 2, "": 3, "a/b": 4}',
    ],
    extreme: words('[] ["a"] 1 null'),
  },
  spelled: {
    sqlType: 'text',
    usual: ['', 'x', '0', '-0', '1', ' 12 ', '+7', '-007', '40000', '3000000000', '1 2'],
    extreme: [
      ...words(
        '1.5 -0.50 .5 5. 1e3 1_000 0x1F NaN infinity 1e400 t YES of off tru sad ok 2024-02-29 2023-02-29 0000-01-01 2024-2-9',
      ),
      ...words(
        '2024-02-29T23:30:00Z 2024-02-29T10:00:00.1234567 2024-02-29T23:30:00.5-05:30 2024-02-29T25:00:00Z 2024-02-29T24:00:00Z',
      ),
      ...[
        '2024-02-29 10:00',
        '2024-02-29 10:00:00+02',
        'today',
        'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11',
        'A0EEBC999C0B4EF8BB6D6BB9BD380A11',
      ],
    ],
  },
};
