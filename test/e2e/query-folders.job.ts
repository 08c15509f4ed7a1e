/** For a query, a folder is the union of its files. */
import { renameSync, rmSync, utimesSync } from 'node:fs';
import test from 'ava';
import { withLaterColumns } from '../../src/job-compiler/resolve/folder-schemas.ts';
import { oneLine } from '../helpers/one-line.ts';
import { Place } from './helpers/place.ts';

test.serial('the files of a CSV folder are united by name, with typed partitions', async (t) => {
  const place = new Place(t);
  place.write('sales/day=2026-01-31/a.csv', 'amount,note\n10,\n');
  place.write('sales/day=2026-02-01/a.csv', 'note,Amount,coupon\n4,10.5,X\n');
  const query = "SELECT * REPLACE (day + 1 AS day), filename FROM 'sales'";
  const { stdout, stderr } = await place.run(['sql', query]);
  t.deepEqual(stdout.trim().split('\n'), [
    '{"amount":10.0,"note":null,"coupon":null,"day":"2026-02-01","filename":"sales/day=2026-01-31/a.csv"}',
    '{"amount":10.5,"note":4,"coupon":"X","day":"2026-02-02","filename":"sales/day=2026-02-01/a.csv"}',
  ]);
  t.notRegex(stderr, /warning/);
});

test.serial('filename = true adds the column to the star of only that source', async (t) => {
  const place = new Place(t);
  place.write('drops/a.csv', 'id;n\n1;2\n');
  place.write('names.txt', '{"id":1,"name":"tea"}\n');
  const drops = "read_csv('drops/*.csv', sep = ';', filename = true)";
  const query = `FROM ${drops} NATURAL JOIN read_json('names.txt')`;
  const { stdout, stderr } = await place.run(['sql', query]);
  t.is(stdout, '{"id":1,"n":2,"filename":"drops/a.csv","name":"tea"}\n', stderr);
});

test.serial('read_parquet() refuses a file in another format', async (t) => {
  const place = new Place(t);
  place.write('a.csv', 'id,n\n1,2\n');
  const { stdout, stderr } = await place.run(['sql', "FROM read_parquet('a.csv')"]);
  t.is(stdout, '');
  t.regex(stderr, /read_parquet\(\) cannot read a\.csv, because it is not Parquet/);
});

test.serial('a partition with fractions is a number, unless that loses a digit', async (t) => {
  const place = new Place(t);
  place.write('fees/rate=9.5/month=06/version=1.10/a.csv', 'n\n1\n');
  place.write('fees/rate=10/month=11/version=1.9/a.csv', 'n\n2\n');
  const query = "SELECT max(rate) AS rate, min(month) AS month, min(version) AS v FROM 'fees'";
  const { stdout, stderr } = await place.run(['sql', query]);
  t.is(stdout, '{"rate":10.0,"month":"06","v":"1.10"}\n', stderr);
});

test.serial('a query can name a field that only late rows have', async (t) => {
  const place = new Place(t);
  const early = `{"o":{"note":"${'x'.repeat(1000)}"}}\n`.repeat(300);
  place.write('in.jsonl', `${early}{"Coupon":5,"o":{"floor":2.5},"filename":"own"}\n`);
  place.write('logs/a.jsonl', '{"n":1}\n');
  place.write('logs/b.jsonl', '{"n":2,"m":3}\n');
  const late = "SELECT sum(coupon) AS c, max(o.floor) AS f, max(filename) AS name FROM 'in.jsonl'";
  const other = "SELECT sum(m) AS m FROM 'logs'";
  const single = "SELECT filename FROM 'logs/a.jsonl'";
  const { stdout, stderr } = await place.run(['sql', `FROM (${late}), (${other}), (${single})`]);
  t.is(stdout, '{"c":5,"f":2.5,"name":"own","m":3,"filename":"logs/a.jsonl"}\n', stderr);
});

test.serial('a Parquet folder has the columns and exact values of all its files', async (t) => {
  const place = new Place(t);
  place.write('orders/_SUCCESS', '');
  const copies = `
    COPY (SELECT 1 AS id, {city: 'Ulm'} AS place, DATE '2026-01-01' AS seen WHERE false) TO 'orders/a.parquet';
    COPY (SELECT 2.5 AS ID, {floor: 3} AS place, 'X' AS coupon) TO 'orders/b.parquet';
    COPY (SELECT 9007199254740993 AS id, 'one' AS name) TO 'ids/a.parquet';
    COPY (SELECT 0.5::DOUBLE AS id, 'two'::BLOB AS name) TO 'ids/b.parquet'`;
  place.write('ids/_SUCCESS', '');
  await place.done(t, ['sql', copies]);
  const reads = `COPY (SELECT *, typeof(seen) AS kind FROM source('orders', optional := 'seen')) TO 'orders.jsonl';
    COPY (SELECT id, decode(name) AS name FROM 'ids') TO 'ids.jsonl'`;
  await place.done(t, ['sql', reads]);
  t.deepEqual(place.lines('orders.jsonl'), [
    '{"id":2.5,"place":{"city":null,"floor":3},"seen":null,"coupon":"X","kind":"DATE"}',
  ]);
  t.deepEqual(place.lines('ids.jsonl'), [
    '{"id":9007199254740993.000000000,"name":"one"}',
    '{"id":0.500000000,"name":"two"}',
  ]);
});

test.serial('a Delta table has the columns and partition types of its log', async (t) => {
  const place = new Place(t);
  const struct = (types: object): object => ({
    type: 'struct',
    fields: Object.entries(types).map(([name, type]) => ({ name, type })),
  });
  const partitions = { month: 'integer', rate: 'decimal(5,2)', paid: 'boolean', code: 'string' };
  const added = { tags: { type: 'array', elementType: 'long' } };
  const schema = struct({
    place: struct({ city: 'string', floor: 'long' }),
    ...added,
    ...partitions,
  });
  const metaData = {
    schemaString: JSON.stringify(schema),
    partitionColumns: Object.keys(partitions),
  };
  const path = 'month=1/rate=1.5/paid=true/code=2026-01-01/a.json';
  place.write(`d/${path}`, '{"place":{"city":"Ulm"}}\n');
  place.write('d/_delta_log/0.json', `${JSON.stringify({ metaData })}\n{"add":{"path":"${path}"}}`);
  const query = "SELECT *, typeof(tags) AS t, typeof(code) AS c FROM 'd'";
  const { stdout, stderr } = await place.run(['sql', query]);
  const row = { place: { city: 'Ulm', floor: null }, tags: null, month: 1, rate: 1.5, paid: true };
  t.deepEqual(
    JSON.parse(stdout),
    { ...row, code: '2026-01-01', t: 'BIGINT[]', c: 'VARCHAR' },
    stderr,
  );
});

test('the durations of a folder are counted in the finest unit of any file', (t) => {
  const first = { wait: 'duration(s)' };
  const later = [
    { wait: 'duration(us)', all: 'list<duration(ms)>' },
    { all: 'list<duration(ns)>' },
  ];
  t.deepEqual(withLaterColumns(first, later, true), {
    wait: 'duration(us)',
    all: 'list<duration(ns)>',
  });
  t.is(withLaterColumns(first, later, false).wait, 'duration(s)');
});

test.serial('a partition stays text where the query compares it with part of a date', async (t) => {
  const place = new Place(t);
  for (const [day, amount] of Object.entries({ '2026-03-31': 5, '2026-04-02': 7 })) {
    place.write(`sales/day=${day}/a.csv`, `amount\n${amount}\n`);
  }
  const query = "SELECT sum(amount) AS n FROM 'sales' WHERE day BETWEEN '2026-04' AND '2026-05'";
  t.like(await place.run(['sql', query, '--quiet']), { code: 0, stdout: '{"n":7}\n' });
});

test.serial('a partition that is only copied keeps its text', async (t) => {
  const place = new Place(t);
  place.write('fees/rate=9.5/day=2026-04-02/a.csv', 'n\n1\n');
  const copy = "SELECT rate, day FROM 'fees' WHERE day >= '2026-04-02'";
  const unsaid = await place.run(['sql', copy]);
  t.is(unsaid.stdout, '{"rate":"9.5","day":"2026-04-02"}\n');
  t.notRegex(unsaid.stderr, /warning/);
  const declared = await place.run(['sql', copy, '--types', 'rate=DOUBLE']);
  t.is(declared.stdout, '{"rate":9.5,"day":"2026-04-02"}\n');
  t.notRegex(declared.stderr, /warning/);
  const midnight = "SELECT n FROM 'fees' WHERE day = '2026-04-02 00:00:00'";
  t.is((await place.run(['sql', midnight])).stdout, '{"n":1}\n');
});

test.serial('a partition with fractions is a number for a later query', async (t) => {
  const place = new Place(t);
  for (const rate of ['9.5', '10.25']) place.write(`fees/rate=${rate}/a.csv`, 'n\n1\n');
  for (const [i, step] of ['', 'copied.filter(lambda row: True)'].entries()) {
    place.write(
      `job${i}.py`,
      `import rainstorm
copied = rainstorm.sql("SELECT rate FROM 'fees'", name='copied')  # a name keeps the queries apart
${step}
rainstorm.sql('SELECT max(rate) AS rate FROM t', t=copied).run()
`,
    );
    const { stdout, stderr } = await place.run(['run', `job${i}.py`]);
    t.is(stdout, '{"rate":10.25}\n', stderr);
  }
});

test.serial('a Parquet file with rows must not lack a column of an earlier one', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'a,b\n1,2\n');
  const copies = `COPY (FROM 'in.csv') TO 'full.parquet';
    COPY (SELECT a FROM 'in.csv' WHERE a = 0) TO 'later.parquet';
    COPY (SELECT a FROM 'in.csv') TO 'narrow.parquet'`;
  await place.done(t, ['sql', copies]);
  const refused = await place.run(['sql', "FROM '*.parquet'"]);
  t.like(refused, { code: 2, stdout: '' });
  t.regex(refused.stderr, /narrow\.parquet has no column b/);
  const { stdout, stderr } = await place.run(['sql', "FROM source('*.parquet', optional := 'b')"]);
  t.is(stdout, '{"a":1,"b":2}\n{"a":1,"b":null}\n', stderr);
});

test.serial(
  'a followed folder fails at a file that lacks a column, until that is optional',
  async (t) => {
    const place = new Place(t);
    const run = ['run', 'copy.sql', '--follow', '-o', 'out.jsonl'];
    place.write('in/1.csv', 'id,n\n1,5\n');
    place.write('copy.sql', "SELECT id, n FROM 'in'");
    const running = place.start(run);
    await place.untilLines(1, 'out.jsonl');
    place.write('in/2.csv', 'id,m\n2,7\n');
    t.regex((await running.ended).stderr, /2\.csv has no column n/);
    place.write('copy.sql', "SELECT id, n FROM source('in', optional := 'n')");
    const resumed = place.start(run);
    await place.untilLines(2, 'out.jsonl');
    await place.done(t, ['stop', 'copy']);
    await resumed.ended;
    t.deepEqual(place.lines('out.jsonl'), ['{"id":1,"n":5}', '{"id":2,"n":null}']);
  },
);

test.serial('a followed folder checks a new file for totals and for its encoding', async (t) => {
  const place = new Place(t);
  const arrive = (name: string, content: string | Buffer): void => {
    place.write(name, content);
    utimesSync(place.path(name), 0, 0); // so that it counts as finished at once
    renameSync(place.path(name), place.path(`in/${name}`));
  };
  place.write('in/1.csv', 'k,n\na,5\n');
  place.write('copy.sql', "SELECT k, n FROM 'in'");
  const run = ['run', 'copy.sql', '--follow', '-o', 'out.jsonl'];
  const running = place.start(run);
  await place.untilLines(1, 'out.jsonl');
  arrive('2.csv', 'k,n\nsum,1\nb,2\nTotal,3\n');
  await place.untilLines(3, 'out.jsonl');
  arrive('3.csv', Buffer.from('k,n\nK\xf6ln,4\n', 'latin1'));
  t.regex((await running.ended).stderr, /3\.csv: it is not UTF-8.*`encoding`/s);
  arrive('3.csv', 'k,n\nKöln,4\nTotal,4');
  const resumed = place.start(run);
  await place.untilLines(4, 'out.jsonl');
  t.is((await place.run(['stop', 'copy'])).code, 4);
  await resumed.ended;
  const keys = place.lines('out.jsonl').map((line) => JSON.parse(line).k);
  t.deepEqual(keys, ['a', 'sum', 'b', 'Köln']);
  const { stdout } = await place.run(['dlq', 'ls', 'copy', '--json']);
  t.regex(stdout, /Total,3.*Total,4/s);
  t.regex(stdout, /may be a row of totals/);
});

test.serial('a JSON key that a file has renamed is refused, but a sparse one is not', async (t) => {
  const place = new Place(t);
  const write = (name: string, ...rows: object[]): void =>
    place.write(`in/${name}.jsonl`, rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
  const total = async (from = "'in'"): Promise<string> =>
    (await place.run(['sql', `SELECT sum(n) AS n FROM ${from}`])).stdout;
  write('1', { id: 1, n: 5 }, { id: 2, n: 6 });
  write('2', { id: 3, m: 7 }, { id: 4, m: 8 });
  const refused = await place.run(['sql', "SELECT sum(n) FROM 'in'"]);
  t.like(refused, { code: 2, stdout: '' });
  t.regex(refused.stderr, /2\.jsonl has the key m where other files of its source have n/);
  t.is(await total("source('in', optional := 'n')"), '{"n":11}\n');
  for (const rows of [
    [{ m: 7 }, { m: 8 }, { id: 5 }],
    [{ url: '/a' }, { url: '/b' }],
    [{ m: 7 }],
  ]) {
    write('2', ...rows);
    t.is(await total(), '{"n":11}\n');
  }
});

test.serial(
  'a scheduled load notices a renamed key after its earlier files are gone',
  async (t) => {
    const place = new Place(t);
    const night = (text: string) => place.write('in/export.jsonl', text);
    place.write(
      'load.sql',
      "SELECT id, n, tip FROM source('in', types := {n: 'BIGINT', tip: 'BOOLEAN'})",
    );
    const load = ['run', 'load.sql', '-o', 'sqlite:shop.db/t?again=new-files', '--load-changed'];
    night('{"id":1,"n":5,"tip":true}\n{"id":2,"n":6,"tip":true}\n{"id":0,"n":4}\n');
    await place.done(t, load);
    rmSync(place.path('in/export.jsonl'));
    place.write('in/one.jsonl', '{"id":3,"n":7}\n');
    await place.done(t, load);
    rmSync(place.path('in/one.jsonl'));
    night('{"id":6,"n":1,"paid":true}\n{"id":7,"n":1,"paid":true}\n'); // `tip` was sparse
    await place.done(t, load);
    night('{"id":4,"m":8}\n{"id":5,"m":9}\n');
    const { code, stderr } = await place.run(load);
    t.is(code, 2, stderr);
    t.regex(oneLine(stderr), /export\.jsonl has the key m where other files of its source have n/);
  },
);

test.serial('a followed folder fails at a file that has renamed a member', async (t) => {
  const place = new Place(t);
  const arrive = (name: string, ...items: object[]): void => {
    place.write(name, items.map((item) => `${JSON.stringify({ items: [item] })}\n`).join(''));
    renameSync(place.path(name), place.path(`in/${name}`));
  };
  const query = (from: string) => place.write('copy.sql', `SELECT items[1].n AS n FROM ${from}`);
  place.write('in/.keep', '');
  arrive('1.jsonl', { id: 1, n: 5 }, { id: 2, n: 6 });
  query("'in'");
  const run = ['run', 'copy.sql', '--follow', '-o', 'out.jsonl'];
  const running = place.start(run);
  await place.untilLines(2, 'out.jsonl');
  arrive('2.jsonl', { key: '3', n: 7 }, { key: '4', n: 8 }); // the query does not read `id`
  await place.untilLines(4, 'out.jsonl');
  rmSync(place.path('in/1.jsonl'));
  arrive('3.jsonl', { key: '5', m: 9 }, { key: '6', m: 10 });
  const renamed = /3\.jsonl has the key items\.m where other files of its source have items\.n/;
  t.regex((await running.ended).stderr, renamed);
  rmSync(place.path('in/2.jsonl'));
  t.regex((await place.run(run)).stderr, renamed);
  query("source('in', optional := 'items.n')");
  const resumed = place.start(run);
  await place.untilLines(6, 'out.jsonl');
  await place.done(t, ['stop', 'copy']);
  await resumed.ended;
  const values = place.lines('out.jsonl').map((line) => JSON.parse(line).n);
  t.deepEqual(values, [5, 6, 7, 8, null, null]);
});
