/** SQLite tables as sources. */
import { join } from 'node:path';
import test from 'ava';
import { SqliteThread } from '../../../src/connectors/external/sqlite-thread.ts';
import { conversionTo } from '../../../src/connectors/sqlite/loose-values.ts';
import { linesOf, Place, same } from '../../e2e/helpers/place.ts';

test('SQLite text keeps its bytes that are not UTF-8', async (t) => {
  const place = new Place(t);
  place.write('towns.py', 'import rainstorm\ns = rainstorm.jsonl()\ns.transform(dict)\ns.run()\n');
  const database = new SqliteThread(join(place.dir, 'towns.db'));
  await database.run('CREATE TABLE towns (name TEXT)');
  await database.run(
    "INSERT INTO towns VALUES (CAST(x'c57265' AS TEXT)), (CAST(x'22ff' AS TEXT)), ('Å\ufffd😀'), (NULL)",
  );
  await database.close();
  await place.done(t, ['run', 'towns.py', 'sqlite:towns.db/towns', '--to', 'out.txt']);
  const names = linesOf(place.text()).map((line) => JSON.parse(line).name);
  t.deepEqual(names, ['\udcc5re', '"\udcff', 'Å\ufffd😀', null]);
});

test('a view of many pages and columns keeps its order and the digits of its numbers', async (t) => {
  const place = new Place(t);
  const database = new SqliteThread(join(place.dir, 'wide.db'));
  const further = Array.from({ length: 120 }, (_, i) => `it's ${i}`);
  await database.run(`CREATE TABLE numbers AS WITH RECURSIVE up(n) AS
    (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < 2000) SELECT n FROM up`);
  await database.run(`CREATE VIEW down AS SELECT n, n / 7.0 AS seventh, 9007199254740993 AS large,
    ${further.map((name) => `NULL AS "${name}"`).join()} FROM numbers ORDER BY n DESC`);
  await database.close();
  const sink = { file: 'out.txt', format: 'value' };
  await place.done(t, place.job({ sources: ['sqlite:wide.db/down'], stages: [same], sink }));
  const nulls = further.map((name) => `"${name}":null`).join();
  const expected = Array.from({ length: 2000 }, (_, i) => 2000 - i).map(
    (n) => `{"n":${n},"seventh":${n / 7}${n % 7 ? '' : '.0'},"large":9007199254740993,${nulls}}`,
  );
  t.true(place.text() === `${expected.join('\n')}\n`);
});

test('a copy does not decode the text in a BLOB column as hex', async (t) => {
  const place = new Place(t);
  const database = new SqliteThread(join(place.dir, 'files.db'));
  t.teardown(() => database.close());
  await database.run('CREATE TABLE files (body BLOB)');
  await database.run("INSERT INTO files VALUES ('\\x7a'), (x'7a'), ('plain')");
  const sink = { file: 'sqlite:files.db/copied', format: 'value' };
  await place.done(t, place.job({ sources: ['sqlite:files.db/files'], stages: [same], sink }));
  const rows = await database.run('SELECT CAST(body AS TEXT) AS body FROM copied');
  t.deepEqual(
    rows.map(({ body }) => body),
    ['\\x7a', 'z', 'plain'],
  );
});

test('a number is read as a decimal or a time only if it clearly is one', (t) => {
  const cases = {
    'decimal(10,2)': {
      ...{
        '3.3000000000000003': '3.3',
        '0.09999999999999432': '0.1',
        '-2.7755575615628914e-17': '0',
      },
      ...{ '3.456': '3.456', '0.000001': '0.000001', '9007199254740993': '9007199254740993' },
      '23.788099999999996': '23.7881',
    },
    'decimal(38,19)': { '3.3000000000000003': '3.3', '1e-16': '1e-16' },
    timestamp: {
      ...{ '1772359500': '"2026-03-01T10:05:00.000000"', '0': '"1970-01-01T00:00:00.000000"' },
      ...{
        '-0.25': '"1969-12-31T23:59:59.750000"',
        '1772359500.000007': '"2026-03-01T10:05:00.000007"',
      },
      ...{ '2461100.920138889': '"2026-03-01T10:05:00.000000"', '"2026-03-01"': '"2026-03-01"' },
      ...{ '2026': '2026', '20260301': '20260301', '157766400000': '157766400000', null: 'null' },
      ...{ '253402300799': '"9999-12-31T23:59:59.000000"', '20260301100500': '20260301100500' },
    },
    timestamptz: {
      '1772359500007': '"2026-03-01T10:05:00.007000"',
      '157766400000': '"1975-01-01T00:00:00.000000"',
      '-157766400000': '"1965-01-01T00:00:00.000000"',
      ...{ '0': '"1970-01-01T00:00:00.000000"', '1772359500': '1772359500', null: 'null' },
    },
  };
  for (const [type, values] of Object.entries(cases)) {
    const convert = conversionTo(type, () => Object.keys(values));
    for (const [json, read] of Object.entries(values)) t.is(convert?.(json), read, json);
  }
});

test('a query reads the reals and Unix times of SQLite as their declared types, or wider ones', async (t) => {
  const place = new Place(t);
  const database = new SqliteThread(join(place.dir, 'shop.db'));
  await database.run(
    'CREATE TABLE orders (price DECIMAL(10,2), paid DATETIME, day DATE, rate NUMERIC, n INTEGER, born DATETIME)',
  );
  await database.run(`INSERT INTO orders VALUES (1.1 * 3, 1772359500, julianday('2026-03-01'), 1e-12, 1, 157766400000),
    (2, '2026-01-01 00:00:00', '2026-01-01', 1, 2.5, 1772359500000)`);
  await database.close();
  const query = `SELECT sum(price)::TEXT AS price, max(paid)::TEXT AS paid, max(day) AS day, sum(rate)::DOUBLE AS rate,
    sum(n) AS n, min(year(born)) AS born FROM 'sqlite:shop.db/orders'`;
  await place.done(t, ['sql', query, '--to', 'out.jsonl']);
  t.deepEqual(
    place.lines('out.jsonl').map((line) => JSON.parse(line)),
    [
      {
        price: '5.30',
        paid: '2026-03-01 10:05:00',
        day: '2026-03-01',
        rate: 1.000000000001,
        n: 3.5,
        born: 1975,
      },
    ],
  );
});
