/** A long run of puts is loaded without an object for each field. It must give what the route of single rows gives. */
import test, { type ExecutionContext } from 'ava';
import { postgresConnector } from '../../../src/connectors/postgres/postgres-connector.ts';
import { LOADED_ROWS_MIN } from '../../../src/connectors/sql/batch-writer.ts';
import type { SinkSpec } from '../../../src/job/index.ts';
import { testUnless } from '../../helpers/skip.ts';
import { parseLog } from '../result-blocks.ts';
import { submitSink } from '../sql/table-sink.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

const FIELDS = {
  id: ['int32', 'integer', ''],
  n: ['int16', 'smallint', '-32768', '32767', '2.0', 'null'],
  d: ['decimal(9,2)', 'numeric(9,2)', '"19.9"', '-9999999.99', '"NaN"', '""'],
  f: ['double', 'double precision', '0.30000000000000004', '-0.0', '5e-324', '"Infinity"'],
  s: [
    'string',
    'text',
    '"NULL"',
    '""',
    '"\\\\N"',
    String.raw`"\t\n\r\"\\{,} é\ud83d\ude00"`,
    'null',
  ],
  c: ['string', 'character varying(3)', '"abc"', '"äöü"'],
  at: ['timestamptz', 'timestamp with time zone', '"2026-01-31 10:00:00.5+05:30"', '"infinity"'],
  r: ['float', 'real', '142.85715', '1.5'],
  b: ['binary(hex)', 'bytea', String.raw`"\\x00ff"`, String.raw`"\\x"`],
  span: ['interval', 'interval', '"P1Y-2DT3.5S"', '"PT0S"'],
  list: ['list<int32>', 'integer[]', '[1,null]', '[]', 'null'],
  tags: ['list<string>', 'character varying(4)[]', '["NULL",""]', String.raw`["\"\\{,"]`, '[null]'],
  j: ['json', 'jsonb', String.raw`{"a": "\"\\\n", "b": [1.10]}`, '"text"', '[]', '\tnull\t'],
};
const ENTRIES = Object.entries(FIELDS);
const FIELD_TYPES = Object.fromEntries(ENTRIES.map(([name, [type]]) => [name, type]));
const SQL_COLUMNS = ENTRIES.map(([name, [, type]]): [string, string] => [name, type]);
const KEYED = { keep: 'last', keyBy: ['id'] } as const;
const SINKS: Record<string, Partial<SinkSpec>> = {
  inserts: {},
  upserts: KEYED,
  own_inserts: {},
  own_upserts: KEYED,
  own_mirror: { ...KEYED, apply: true, mirrored: { columns: SQL_COLUMNS } },
};

/** Enough rows for a load, of which one in the middle has the values of `odd`. */
function records(first: number, odd: Record<string, string> = {}): string[] {
  return Array.from({ length: LOADED_ROWS_MIN + 6 }, (_, i) => {
    const usual = ENTRIES.map(([name, [, , ...values]]) => [name, values[i % values.length]]);
    const row = { ...Object.fromEntries(usual), id: first + i, ...(i === 40 && odd) };
    return `{${Object.entries(row).map(([name, value]) => `"${name}":${value}`)}}`;
  });
}

async function noteInserts(table: string): Promise<void> {
  await server.sql(`CREATE TABLE ${table}_sql (text text);
    CREATE FUNCTION ${table}() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN INSERT INTO ${table}_sql VALUES (current_query()); RETURN NULL; END';
    CREATE TRIGGER noted AFTER INSERT ON ${table} EXECUTE FUNCTION ${table}()`);
}

async function countLoads(table: string): Promise<number> {
  const [loads] = await server.sql(`SELECT count(*) FROM ${table}_sql WHERE text ~ 'unnest'`);
  return Number(loads);
}

/** The table and the rejections after some batches, and how many statements were those of a load. */
async function outcome(t: ExecutionContext, sink: string, isLoaded: boolean) {
  const table = `${sink}_${isLoaded}`;
  const columns = SQL_COLUMNS.map((column) => column.join(' '));
  if (!sink.startsWith('own')) await server.sql(`CREATE TABLE ${table} (${columns}, UNIQUE (id))`);
  const { destination } = await openSink(t, table, SINKS[sink]);
  const rejected: unknown[] = [];
  let from = 0;
  const append = async (lines: string[]) => {
    const log = Buffer.from(`.T${JSON.stringify(FIELD_TYPES)}\n${lines.join('\n')}\n`).fill(
      0xff,
      0,
      1,
    );
    const block = parseLog(log, 'controlled');
    // A load needs the runs of types.
    const single = new Proxy(block, {
      get: (_, name: keyof typeof block) => {
        const value = name === 'typeRuns' ? [] : block[name];
        return typeof value === 'function' ? value.bind(block) : value;
      },
    });
    const batch = { from, to: from + 1, records: block.records() };
    const found = await destination.append({ ...batch, block: isLoaded ? block : single });
    rejected.push(...found.map(({ index }) => lines[Number(index)]));
    if (found.length === 0) from += 1;
    else await append(lines.filter((_, i) => !found.some(({ index }) => index === i)));
  };
  await append(records(0, { id: '3' }));
  await noteInserts(table);
  await append(records(60 + Number(SINKS[sink].keep !== 'last') * 10, { id: '99', s: '"later"' }));
  if (sink !== 'own_mirror') await append(records(200, { n: '32768' })); // it would fail the job
  await append(records(300, { d: '1.005', c: '"abc "' }));
  await append(records(400, { more: sink === 'own_mirror' ? '1' : '"\\u0000"' }));
  const types = await server.sql(`SELECT format_type(atttypid, atttypmod) FROM pg_attribute
    WHERE attrelid = '${table}'::regclass AND attnum > 0 ORDER BY attnum`);
  const rows = await server.sql(`SELECT t::text FROM ${table} t ORDER BY 1`);
  return { loads: await countLoads(table), result: { types, rows, rejected } };
}

for (const sink of Object.keys(SINKS)) {
  testUnless(
    postgresMissing,
    `both routes give the same rows, types and rejections for ${sink}`,
    async (t) => {
      const [loaded, single] = [await outcome(t, sink, true), await outcome(t, sink, false)];
      t.deepEqual(loaded.result, single.result);
      t.is(single.loads, 0);
      t.is(loaded.loads > 0, SINKS[sink].keep === 'last');
    },
  );
}

async function openSink(t: ExecutionContext, table: string, spec: Partial<SinkSpec> = {}) {
  const settings = { url: server.url(table), env: { PGPASSWORD: PASSWORD } };
  return (await submitSink(t, postgresConnector, settings, spec))();
}

testUnless(postgresMissing, 'inserts and upserts read an interval as a literal', async (t) => {
  const fields = `year,month,day,hour,minute,second(1),year to month,day to hour,day to minute,
    day to second,hour to minute,hour to second,minute to second(1)`.split(/,\s*/);
  const texts =
    '90|-1.5| +7 |1:30|-1:30|1:30.5|1:02:03|2 1:30|1 day 1:30 ago|1 week 5|1-2|P1Y2DT3M|P0001';
  const values = texts.split('|');
  const columns = fields.map((field, i) => `c${i} interval ${field}`);
  const ids = Array.from({ length: LOADED_ROWS_MIN }, (_, id) => id);
  const textOf = (id: number) => values[id % values.length];
  const literals = ids.map((id) => `(${id}, ${fields.map(() => `'${textOf(id)}'`)})`);
  await server.sql(`CREATE TABLE spans (id integer PRIMARY KEY, ${columns},
    list interval minute[] DEFAULT '{01:30:00}'); INSERT INTO spans VALUES ${literals}`);
  const lines = ids.map((id) => {
    const cells = Object.fromEntries(fields.map((_, i) => [`c${i}`, textOf(id)]));
    return JSON.stringify({ id, ...cells, list: [90] });
  });
  const rowsOf = (table: string) => server.sql(`SELECT * FROM ${table} ORDER BY id`);
  for (const sink of ['inserts', 'upserts']) {
    await server.sql(`CREATE TABLE spans_${sink} (LIKE spans INCLUDING INDEXES)`);
    const writer = await openSink(t, `spans_${sink}`, SINKS[sink]);
    t.deepEqual(await writer.appendTyped({ id: 'int32' }, ...lines), []);
    t.deepEqual(await rowsOf(`spans_${sink}`), await rowsOf('spans'));
  }
});

testUnless(postgresMissing, 'both routes upsert enums, domains and arrays alike', async (t) => {
  await server.sql(`CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('a "b"', 'NULL');
    CREATE DOMAIN code AS varchar(2) NOT NULL; CREATE DOMAIN codes AS varchar(2)[]; CREATE TYPE pair AS (a int, b text)`);
  const columns = `id citext PRIMARY KEY, mood mood, moods mood[], code code, codes codes, list code[],
    chars char(2)[], bits bit(2)[], pair pair`;
  const lists = {
    moods: ['a "b"', null],
    codes: ['ab'],
    list: ['ab'],
    chars: ['ab'],
    bits: ['10'],
  };
  const usual = { mood: 'NULL', code: 'ab', pair: '(1,"a b")', ...lists };
  const tooLong = Object.keys(lists).map((name) => ({ [name]: ['101'] }));
  const odd = [{}, { id: 'K0' }, { mood: 'c' }, { code: 'abc' }, { code: null }, ...tooLong];
  const outcomes = [];
  for (const length of [LOADED_ROWS_MIN, 2]) {
    const table = `custom_${length}`;
    await server.sql(`CREATE TABLE ${table} (${columns})`);
    const writer = await openSink(t, table, KEYED);
    await writer.appendTyped({}, JSON.stringify({ id: 'k0', ...usual }));
    await noteInserts(table);
    const rejected = [];
    for (const values of odd) {
      const rows = Array.from({ length }, (_, i) => ({
        id: `k${i}`,
        ...usual,
        ...(i === 1 && values),
      }));
      const found = await writer.appendTyped(
        { id: 'string' },
        ...rows.map((row) => JSON.stringify(row)),
      );
      rejected.push(found.length);
    }
    t.deepEqual(
      rejected,
      odd.map((_, i) => Number(i > 1)),
    );
    t.is((await countLoads(table)) > 0, length === LOADED_ROWS_MIN);
    outcomes.push(await server.sql(`SELECT * FROM ${table} ORDER BY id LIMIT 2`));
  }
  t.deepEqual(outcomes[0], outcomes[1]);
});

testUnless(
  postgresMissing,
  "a large upsert into the sink's own table takes several statements, and keeps each key's last row",
  async (t) => {
    const [keys, rounds] = [1500, 4];
    const lines = Array.from({ length: keys * rounds }, (_, n) =>
      JSON.stringify({ id: n % keys, n, text: 'x'.repeat(200) }),
    );
    await server.sql('CREATE TABLE parts_given (id integer PRIMARY KEY, n integer, text text)');
    const statements = [];
    for (const table of ['parts_own', 'parts_given']) {
      const writer = await openSink(t, table, KEYED);
      const append = (...rows: string[]) => writer.appendTyped({ id: 'int32' }, ...rows);
      const totals = () => server.sql(`SELECT count(*), min(n) FROM ${table}`);
      await append(lines[0]);
      await noteInserts(table);
      await server.sql(`ALTER TABLE ${table} ADD CHECK (n >= 0)`);
      // A row in the last part must undo the earlier parts too.
      t.like(await append(...lines, '{"id":0,"n":-1,"text":""}'), [{ index: lines.length }]);
      t.deepEqual(await totals(), ['1|0']);
      t.deepEqual(await append(...lines), []);
      t.deepEqual(await totals(), [`${keys}|${keys * (rounds - 1)}`]);
      statements.push(await countLoads(table));
    }
    t.deepEqual(statements, [3, 1]);
  },
);

testUnless(postgresMissing, "a query's date before the year 1 stays a date", async (t) => {
  const writer = await openSink(t, 'eras');
  for (const day of ['0044-03-15 (BC)', '0001-12-31 (BC)'])
    t.deepEqual(await writer.appendTyped({ day: 'date' }, JSON.stringify({ day })), []);
  t.deepEqual(await server.sql('SELECT pg_typeof(day), day FROM eras ORDER BY day'), [
    'date|0044-03-15 BC',
    'date|0001-12-31 BC',
  ]);
});

testUnless(
  postgresMissing,
  'a deletion that would miss a row of an inheritance child is rejected',
  async (t) => {
    await server.sql(`CREATE TABLE visits (id integer PRIMARY KEY); INSERT INTO visits VALUES (1), (2);
    CREATE TABLE old_visits () INHERITS (visits); INSERT INTO old_visits VALUES (3)`);
    const writer = await openSink(t, 'visits', KEYED);
    t.deepEqual(await writer.apply('\\D1\t{"id":1}'), []);
    for (const change of ['\\D3\t{"id":3}', '\\X']) {
      const [{ reason }] = await writer.apply(change);
      t.regex(reason, /inheritance child old_visits/);
    }
    t.deepEqual(await server.sql('SELECT id FROM visits ORDER BY id'), ['2', '3']);
  },
);

testUnless(postgresMissing, "short and long runs obey the table's rules", async (t) => {
  for (const sink of ['inserts', 'upserts']) {
    const table = `ruled_${sink}`;
    await server.sql(`CREATE TABLE ${table} (id integer PRIMARY KEY);
      CREATE RULE small AS ON INSERT TO ${table} WHERE new.id > 0 DO INSTEAD NOTHING`);
    const writer = await openSink(t, table, SINKS[sink]);
    for (const length of [2, LOADED_ROWS_MIN]) {
      const lines = Array.from({ length }, (_, id) => `{"id":${id}}`);
      t.deepEqual(await writer.appendTyped({ id: 'int32' }, ...lines), []);
      t.deepEqual(await server.sql(`DELETE FROM ${table} RETURNING id`), ['0']);
    }
  }
});

testUnless(
  postgresMissing,
  'a large mirror gets its key, whatever follows its snapshot',
  async (t) => {
    const snapshot = Array.from({ length: 100 }, (_, id) => `\t${id}\t1\n`).join('');
    const mirrored = { columns: ['id', 'n'].map((name): [string, string] => [name, 'integer']) };
    for (const [table, changes, sums, attempts] of [
      ['late_copied', '', '4950|100', 1],
      ['late_updated', '\t{"id":7,"n":2}\n', '4950|101', 2],
      ['late_deleted', '\\D\t{"id":7}\n', '4943|99', 2],
      ['late_moved', '\\M\t{"id":7}\n\t{"id":107}\n', '5050|100', 2],
    ] as const) {
      const { destination } = await openSink(t, table, { ...KEYED, apply: true, mirrored });
      let reads = 0;
      async function* parts() {
        reads += 1;
        yield parseLog(
          `\\X\n\\Tcopy{"id":"int32","n":"int32"}\n${snapshot}\\T\n${changes}`,
          'keyed',
        );
      }
      t.deepEqual(await destination.append({ from: 0, to: 1, records: [], parts }), []);
      t.is(reads, attempts);
      const block = parseLog('\t{"id":0,"n":1}\n', 'keyed');
      t.deepEqual(await destination.append({ from: 1, to: 2, records: [], block }), []);
      const found = await server.sql(`SELECT sum(id), sum(n) FROM ${table};
      SELECT relreplident, indisprimary FROM pg_class JOIN pg_index ON indrelid = oid WHERE relname = '${table}'`);
      t.deepEqual(found, [sums, 'd|t']);
    }
  },
);
