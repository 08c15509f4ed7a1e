/** Values that JSON spells like others, through queries that read and write Parquet. DuckDB is the other party. */
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { runTool, toolsMissing } from './tools.ts';

function duckdb(place: Place, sql: string): Promise<unknown[][]> {
  place.write(
    'duck.py',
    `import duckdb, json, os, sys
os.chdir(os.path.dirname(__file__))
print(json.dumps(duckdb.execute(sys.argv[1]).fetchall()))`,
  );
  return runTool(place.path('duck.py'), sql);
}

const DOCUMENTS = `COPY (
  SELECT id, j::JSON AS j, TIMESTAMP '2026-01-01' AS t
  FROM (VALUES (1, 'null'), (2, NULL), (3, '"null"'), (4, '{\n\t"j":\tnull\n\t}'), (5, ' null ')) v(id, j)
) TO 'in.parquet'`;
const SELECT = 'SELECT id, j, j IS NULL AS absent';
const EXPECTED = [
  [1, 'null', false],
  [2, null, true],
  [3, '"null"', false],
  [4, '{"j":null}', false],
  [5, 'null', false],
];

testUnless(toolsMissing, "a query tells JSON's null in Parquet from NULL", async (t) => {
  const place = new Place(t);
  await duckdb(place, DOCUMENTS);
  for (const [n, table] of ["'in.parquet'", "timed('in.*', 't')"].entries()) {
    place.write(`copy${n}.sql`, `${SELECT} FROM ${table}`);
    const { stdout, stderr } = await place.run(['run', `copy${n}.sql`, '--to', `${n}.parquet`]);
    t.regex(stdout + stderr, /\{"id":1,"j":null,"absent":false\}/);
    t.deepEqual(await duckdb(place, `FROM '${n}.parquet' ORDER BY id`), EXPECTED);
  }
});

testUnless(toolsMissing, "JSON's null is None to a step that shares the source", async (t) => {
  const place = new Place(t);
  await duckdb(place, DOCUMENTS);
  place.write(
    'shared.py',
    `import rainstorm
rows = rainstorm.jsonl('in.parquet')
rainstorm.sql('${SELECT} FROM t', t=rows).to('out.parquet')
rows.to('copy.jsonl')
rows.transform(lambda row: {'none': row['j'] is None})
rows.to('none.csv')
rainstorm.run()`,
  );
  await place.done(t, ['run', 'shared.py']);
  t.is(place.bytes('none.csv').toString(), 'none\ntrue\ntrue\nfalse\nfalse\ntrue\n');
  t.false(place.bytes('copy.jsonl').includes('\t'));
  t.deepEqual(await duckdb(place, "FROM 'out.parquet' ORDER BY id"), EXPECTED);
});

testUnless(toolsMissing, "JSON's null reaches two queries of one source", async (t) => {
  const place = new Place(t);
  await duckdb(place, DOCUMENTS);
  place.write(
    'both.py',
    `import rainstorm
rows = rainstorm.jsonl('in.parquet')
rainstorm.sql('${SELECT} FROM t', t=rows).to('out.parquet')
rainstorm.sql('SELECT j FROM t WHERE id < 3 AND j IS NOT NULL', t=rows).to('out.jsonl')
rainstorm.run()`,
  );
  await place.done(t, ['run', 'both.py']);
  t.is(place.bytes('out.jsonl').toString(), '{"j":null}\n');
  t.deepEqual(await duckdb(place, "FROM 'out.parquet' ORDER BY id"), EXPECTED);
});

testUnless(toolsMissing, 'infinite, early and late times keep their type', async (t) => {
  const place = new Place(t);
  const days =
    'infinity,2026-01-01,-infinity,0044-03-15 (BC),0001-02-29 (BC),12345-01-01,290000-01-01';
  place.write(
    'in.csv',
    `id,v\n${days
      .split(',')
      .map((day, n) => `${n},x${day}\n`)
      .join('')}`,
  );
  const query = `SELECT id, v[2:]::DATE AS d, [d] AS l, d::TIMESTAMP AS t, t::TIMESTAMPTZ AS z,
    if(id < 3, v[2:], NULL)::TIMESTAMP_NS AS n, 'infinity' AS word FROM 'in.csv'`;
  await place.done(t, ['sql', query, '--to', 'out.parquet']);
  await place.done(t, ['sql', "FROM 'out.parquet'", '--to', 'again.parquet']);
  const texts = (rows: string) =>
    duckdb(place, `SET TimeZone = 'UTC'; SELECT typeof(r), r::VARCHAR FROM ${rows} r ORDER BY id`);
  const expected = await texts(`(${query})`);
  t.deepEqual(await texts("'out.parquet'"), expected);
  t.deepEqual(await texts("'again.parquet'"), expected);
});

testUnless(toolsMissing, "JSON's null is kept when it is computed or nested", async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'id,doc\n1,[null]\n2,[]\n3,[[null]]\n4,"[""null""]"\n');
  const query = `SELECT id, doc->0 AS j, [j, NULL, j] AS l, {j: j, n: id, l: [l]} AS s,
    MAP {'j': j} AS m FROM 'in.csv'`;
  await place.done(t, ['sql', query, '--to', 'out.parquet']);
  await place.done(t, ['sql', "FROM 'out.parquet'", '--to', 'again.parquet']);
  const expected = await duckdb(place, query);
  t.deepEqual(await duckdb(place, "FROM 'out.parquet'"), expected);
  t.deepEqual(await duckdb(place, "FROM 'again.parquet'"), expected);
  const declared = ['sql', "SELECT l, s FROM 'out.parquet'", '--types', 'l=JSON,s=VARCHAR'];
  t.deepEqual(JSON.parse((await place.run(declared)).stdout.split('\n')[0]), {
    l: [null, null, null],
    s: '{"j":null,"n":1,"l":[[null,null,null]]}',
  });
});

testUnless(toolsMissing, "a reader's filter finds NaN", async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'v\nx1\nxNaN\n');
  const query = "SELECT v[2:]::DOUBLE AS d, d::FLOAT AS f FROM 'in.csv'";
  await place.done(t, ['sql', query, '--to', 'out.parquet']);
  const script = `import sys, pyarrow.parquet as pq
print([len(pq.read_table(sys.argv[1], filters=[(name, '!=', 1)])) for name in 'df'])`;
  t.deepEqual(await runTool(place.write('find.py', script), place.path('out.parquet')), [1, 1]);
  t.deepEqual(await duckdb(place, "SELECT count(*) FROM 'out.parquet' WHERE d > 2"), [[1]]);
});

testUnless(toolsMissing, "JSON's null reaches a query beside typed records or rows", async (t) => {
  const place = new Place(t);
  const rows = `SELECT range AS id, ['null', NULL, '1'][id % 3 + 1]::JSON AS j, [j] AS l,
    'ab'::BLOB AS b FROM range(3000)`;
  await duckdb(place, `COPY (${rows}) TO 'in.parquet'`);
  place.write(
    'shared.py',
    `import rainstorm
for n, rows in enumerate([rainstorm.jsonl('in.parquet', typed=True), rainstorm.csv('in.parquet')]):
    rainstorm.sql('FROM t', t=rows).to(f'{n}.parquet')
    rows.filter(lambda row: row['j'] is None)
    rows.to(f'{n}.jsonl')
rainstorm.run()`,
  );
  await place.done(t, ['run', 'shared.py']);
  for (const file of ['0.parquet', '1.parquet'])
    t.deepEqual(await duckdb(place, `SELECT count(*) FROM (${rows} EXCEPT FROM '${file}')`), [[0]]);
});

testUnless(toolsMissing, "JSON's null passes timed() over a shared folder", async (t) => {
  const place = new Place(t);
  // Only one of the files has JSON's null, and the clock merges their rows.
  const rows = `SELECT range AS id, ['null', NULL, '1', '2'][id % 4 + 1]::JSON AS j, [j] AS l,
    'ab'::BLOB AS b, TIMESTAMP '2026-01-01' + to_seconds(id) AS ts FROM range(3000)`;
  for (const n of [0, 1])
    await duckdb(place, `COPY (${rows} WHERE id % 2 = ${n}) TO 'in${n}.parquet'`);
  place.write(
    'shared.py',
    `import rainstorm
path = 'in*.parquet'
for n, rows in enumerate([rainstorm.jsonl(path, typed=True), rainstorm.csv(path), rainstorm.jsonl(path)]):
    rainstorm.sql("FROM timed(t, 'ts')", t=rows).to(f'{n}.parquet')
    rainstorm.sql("SELECT count(j) AS n FROM timed(t, 'ts')", t=rows).to(f'{n}.csv')
    rows.filter(lambda row: row['j'] is None)
    rows.to(f'{n}.jsonl')
rainstorm.run()`,
  );
  for (const tasks of ['1', '2']) {
    await place.done(t, ['run', 'shared.py', '--restart', '--tasks', tasks]);
    for (const n of [0, 1, 2]) {
      const missing = `SELECT count(*) FROM (${rows} EXCEPT FROM '${n}.parquet')`;
      t.deepEqual(await duckdb(place, `SELECT (${missing}), n FROM '${n}.csv'`), [[0, 2250]]);
    }
  }
});
