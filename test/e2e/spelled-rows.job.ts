/** A query spells many results as CSV itself. With `--columns`, they take the other route, as JSON. */
import { gunzipSync } from 'node:zlib';
import test from 'ava';
import { Place } from './helpers/place.ts';

const TEXTS = [
  ...['plain', '', ' ', 'a,b', 'a;b', 'say "hi"', '"', 'two\nlines', 'cr\r', '\ttab', 'é😀\u0001'],
  ...[
    '{}',
    '{"a":1}',
    '\\-',
    '\\N',
    'null',
    '-5',
    '+49 30',
    '@ada',
    '= 1',
    '=A1+1',
    ' =A1',
    '-f(1)',
  ],
];
const FORMULAS = 3;
const ROUNDS = 60;

const VALUES = {
  text: 'text',
  n: 'n',
  other: 'CASE WHEN n % 7 > 0 THEN reverse(text) || n END',
  flag: 'nullif(n % 3, 2) = 1',
  huge: '-n::HUGEINT * 10000000000000000000',
  cents: '(n / -100)::DECIMAL(30, 2)',
  share: '(n % 10 / 10)::DECIMAL(2, 2)',
  ratio: "[n / 7, 1e22, 1e-7, -0.0, 'nan'::DOUBLE, '-inf'::DOUBLE, NULL][n % 7 + 1]",
  single: '(n / 3)::FLOAT',
  day: "[DATE '2026-01-31', DATE 'infinity', DATE '0044-03-15 (BC)', NULL][n % 4 + 1]",
  clock: "TIME '01:02:03' + n * INTERVAL 1 millisecond",
  moment: "[TIMESTAMP '2026-01-31 01:02:03.25', '0044-03-15 (BC)', '-infinity', NULL][n % 4 + 1]",
  instant: 'to_timestamp(n * 100000.5)',
  nanos: 'make_timestamp_ns(n * 1000001)',
  span: 'n * INTERVAL 37 minutes - INTERVAL 3 days',
  id: 'md5(text)::UUID',
  bytes: 'encode(text)',
};

const SELECTED = Object.entries(VALUES).map(([name, value]) => `${value} AS "${name}"`);
const QUERY = `SELECT ${SELECTED.join(', ')} FROM 'in.jsonl'`;

function withTexts(place: Place): Place {
  const texts = Array.from({ length: ROUNDS }, () => TEXTS).flat();
  place.write('in.jsonl', texts.map((text, n) => `${JSON.stringify({ text, n })}\n`).join(''));
  return place;
}

test.serial('spelled rows give the file and the dead letters that JSON gives', async (t) => {
  const place = withTexts(new Place(t));
  const run = async (name: string, ...options: string[]) => {
    await place.doneWithLetters(t, ['sql', QUERY, '--name', name, ...options]);
    const letters = await place.list<{ value: string }[]>('dlq', 'ls', name);
    return letters.map(({ value }) => value);
  };
  const expected = await run('json', '-o', 'json.csv', '--columns', Object.keys(VALUES).join());
  t.true(expected.length >= FORMULAS * ROUNDS);
  t.deepEqual(await run('spelled', '-o', 'spelled.csv.gz'), expected);
  t.is(gunzipSync(place.bytes('spelled.csv.gz')).toString(), place.text('json.csv'));
  t.regex((await place.run(['verify', 'spelled'])).stdout, /PROVED/);
});

test.serial('several threads spell rows in the order of the input', async (t) => {
  const place = new Place(t);
  const rows = Array.from({ length: 400_000 }, (_, n) => `${n},note ${n % 1000}`);
  place.write('in.csv', `id,note\n${rows.join('\n')}\n`);
  await place.done(t, ['sql', "FROM 'in.csv'", '-o', 'out.csv']);
  t.true(place.text('out.csv') === place.text('in.csv'));
});
