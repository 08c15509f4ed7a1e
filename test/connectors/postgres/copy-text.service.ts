/** Many rows travel in the text of COPY, and a few as JSON. The same values must arrive, with the same types. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';
import { CUSTOM_TYPES, createSamples } from './type-samples.ts';

const server = new PostgresServer();
/** Of each sample row. */
const COPIES = 150;
const SIZES = ['few', 'many'];
const PLAIN =
  '^(a_(bool|int.|float.|text|date|time|timestamp|timestamptz|interval|uuid)|cents|escapes)';
/** By table, the columns that it has besides `id`. One doubtful column sends whole rows through JSON. */
const TABLES = {
  typed: '^(?!id$|a_(box|json|jsonb)_list)',
  direct: `${PLAIN}(_list)?$|^(a_(jsonb|bytea|inet|numeric)|extremes|padded|priority)$`,
  scalars: '^(?!id$|a_json|.*_list)',
  plain: `${PLAIN}$`,
  retyped: '^a_(bool|timestamp|float8)$',
};
/** Fails a job whose Python process converts the text of any table but `retyped`. */
const WITHOUT_CONVERSION = `from rainstorm.formats import copy_text
def convert(data, layout, is_queried, json_lines=copy_text.json_lines):
    assert len(layout['columns']) == 4
    return json_lines(data, layout, is_queried)
copy_text.json_lines = convert`;

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await server.sql(CUSTOM_TYPES);
  await createSamples(server, 'samples');
  await server.sql(String.raw`ALTER TABLE samples ADD escapes text; UPDATE samples
    SET escapes = (ARRAY['\N', '\.', E'\b\t\n\x0b\f\r\x01', '\\t\', ' "a", ', '😀'])[id + 1]`);
  for (const [table, pattern] of Object.entries(TABLES)) {
    const names = await server.sql(`SELECT attname FROM pg_attribute
      WHERE attrelid = 'samples'::regclass AND attnum > 0 AND attname ~ '${pattern}' ORDER BY attnum`);
    for (const size of SIZES)
      await server.sql(`CREATE TABLE ${table}_${size} AS SELECT -id - 10 * n AS id, ${names}
        FROM samples, generate_series(0, ${size === 'few' ? 0 : COPIES - 1}) n;
        ALTER TABLE ${table}_${size} ADD PRIMARY KEY (id)`);
  }
});
test.after.always(() => server.remove());

/** Runs the Python statements for both sizes. In them, `url(name)` names the table of that size. */
async function runBoth(t: ExecutionContext, statements: string, exitCode = 0): Promise<Place[]> {
  const places = [];
  for (const size of SIZES) {
    const place = new Place(t);
    const url = `${server.url('')}{name}_${size}?password.file=${place.write('password', PASSWORD)}`;
    place.write(
      'job.py',
      `import rainstorm\ndef url(name): return f'${url}'\n${statements}\nrainstorm.run()`,
    );
    const { code, stderr } = await place.run(['run', 'job.py']);
    t.is(code, exitCode, stderr);
    const files = readdirSync(place.dir, { recursive: true, withFileTypes: true }).filter((entry) =>
      entry.isFile(),
    );
    const stored = Buffer.concat(
      files.map((file) => readFileSync(join(file.parentPath, file.name))),
    );
    for (const mark of ['"copy":{"columns":[["', 'Tcopy{"'])
      t.is(stored.includes(mark), size === 'many', mark);
    places.push(place);
  }
  const verified = await places[1].run(['verify', 'job']);
  t.is(verified.code, exitCode, verified.stderr + verified.stdout);
  return places;
}

async function compare(t: ExecutionContext, table: string): Promise<void> {
  const contents = (size: string, copies: number) =>
    server.sql(`SELECT attname, format_type(atttypid, atttypmod), col_description(attrelid, attnum)
        FROM pg_attribute WHERE attrelid = '${table}_${size}'::regclass AND attnum > 0 ORDER BY attnum;
      SELECT id % 10, substring(t::text FROM ',.*'), count(*)::float8 / ${copies} FROM ${table}_${size} t GROUP BY 1, 2 ORDER BY 1, 2`);
  t.deepEqual(await contents('many', COPIES), await contents('few', 1));
}

testUnless(postgresMissing, 'a mirror gets the same values of all types', async (t) => {
  for (const size of SIZES)
    await server.sql(`CREATE TABLE plain_mirror_${size} (LIKE plain_few INCLUDING ALL, extra int);
      ALTER TABLE plain_mirror_${size} ALTER cents TYPE jsonb USING NULL, ALTER a_bool TYPE text, ALTER a_timestamptz TYPE text`);
  const tables = ['typed', 'direct', 'plain'];
  const mirrors = tables.map(
    (name) => `rainstorm.changes(url('${name}')).to(url('${name}_mirror'), apply=True)`,
  );
  await runBoth(t, [WITHOUT_CONVERSION, ...mirrors].join('\n'));
  for (const name of tables) await compare(t, `${name}_mirror`);
  const rowsOf = (table: string) => server.sql(`SELECT * FROM ${table} ORDER BY id`);
  t.deepEqual(await rowsOf('direct_mirror_many'), await rowsOf('direct_many'));
});

testUnless(postgresMissing, 'a query reads and writes the same values of all types', async (t) => {
  const computed = `SELECT * EXCLUDE (a_timestamp, a_timestamptz), to_json([escapes])->0 AS doc, a_int8::HUGEINT * 10000000000000 AS huge,
    greatest(a_timestamptz, '0001-01-01 00:00:00+00') AS instant FROM t`;
  const queries = {
    // The query cannot take these from the text, so Python converts it.
    declared: [
      'FROM t',
      `jsonl(url('retyped')), types={'a_bool': 'VARCHAR', 'a_timestamp': 'VARCHAR'}`,
    ],
    read: ['FROM t', `jsonl(url('scalars'))`],
    written: ['FROM t', `jsonl(url('plain'))`],
    computed: [computed, `changes(url('plain'))`],
  };
  const lines = Object.entries(queries).map(
    ([name, [query, table]]) =>
      `rainstorm.sql("""${query}""", t=rainstorm.${table}).to(url('${name}'))`,
  );
  await runBoth(t, [WITHOUT_CONVERSION, ...lines].join('\n'));
  for (const name of Object.keys(queries)) await compare(t, name);
});

testUnless(
  postgresMissing,
  'a row that the query or the table rejects is the same dead letter',
  async (t) => {
    for (const size of SIZES)
      await server.sql(`CREATE TABLE checked_${size} (extra int, id int CONSTRAINT odd CHECK (id <> -1),
      cents numeric, escapes text, a_bool bool, n int)`);
    const query = `SELECT id, cents, escapes, a_bool, if(id = -2, 'x', '1')::INT AS n FROM t`;
    const places = await runBoth(
      t,
      `rainstorm.sql("${query}", t=rainstorm.jsonl(url('plain'))).to(url('checked'))`,
      4,
    );
    const letters = [];
    for (const place of places) {
      const { stdout } = await place.run(['dlq', 'show', 'job', '--json']);
      letters.push(stdout.match(/"value": ?"(?:[^"\\]|\\.)*"/g)?.sort());
    }
    t.is(letters[0]?.length, 2);
    t.deepEqual(letters[1], letters[0]);
    t.deepEqual(await server.sql('SELECT count(*), count(extra) FROM checked_many'), [
      `${7 * COPIES - 2}|0`,
    ]);
  },
);

testUnless(postgresMissing, 'upserts replace existing rows with the same values', async (t) => {
  for (const size of SIZES)
    await server.sql(`CREATE TABLE upserted_${size} (LIKE plain_few INCLUDING ALL);
      INSERT INTO upserted_${size} (id, escapes) SELECT id, 'old' FROM plain_${size} WHERE id % 2 = 0`);
  await runBoth(
    t,
    `rainstorm.sql('FROM t', t=rainstorm.jsonl(url('plain'))).to(url('upserted'), key='id', keep='last')`,
  );
  await compare(t, 'upserted');
  const textsOf = (table: string) => server.sql(`SELECT id, escapes FROM ${table} ORDER BY id`);
  t.deepEqual(await textsOf('upserted_many'), await textsOf('plain_many'));
});
