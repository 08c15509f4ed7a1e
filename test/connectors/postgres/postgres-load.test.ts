/** A long run of puts is loaded without an object for each field. It must give what the route of single rows gives. */
import test, { type ExecutionContext } from 'ava';
import type { TableColumn } from '../../../src/connectors/postgres/client/catalog.ts';
import { postgresConnector } from '../../../src/connectors/postgres/postgres-connector.ts';
import { copyLine, rowInputs } from '../../../src/connectors/postgres/sink/column-input.ts';
import { CopiedRows } from '../../../src/connectors/postgres/sink/copied-rows.ts';
import { changesFor } from '../../../src/connectors/postgres/sink/own-table.ts';
import { columnComment } from '../../../src/connectors/postgres/sink/sink-types.ts';
import { LOADED_ROWS_MIN } from '../../../src/connectors/sql/batch-writer.ts';
import { type Row, RowReader } from '../../../src/connectors/types/row.ts';
import { present } from '../../../src/core/index.ts';
import { parseType, type SinkSpec } from '../../../src/job/index.ts';
import { testUnless } from '../../helpers/skip.ts';
import { blockOf, parseLog } from '../result-blocks.ts';
import { submitSink } from '../sql/table-sink.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

/** As JSON. None is a number beyond the range of a column below, since the kernel leaves those to the server. */
const VALUES =
  String.raw`null true false 0 -0 1 -999 2.0 1.5 1.50 -0.125 1.005 1e2 1E-2 0.1234567890123456
  0.10000000000000001 0.30000000000000004 NaN -Infinity "NaN" "1" "1.5" "-0.125" "007" "1." "1e2" "" "a" "abc\u0020" "größe"
  "\\N" "\\." "\t\n\r\b\f\/\"\\" "\u0009\u005c\u00e9\u20ac" "\ud83d\ude00" "\ud83d" "\udc80" "\u0000" "true" "NaT" "infinity"
  "2026-01-31" "0000-01-01" "-0001-01-01" "12026-01-01" "2026-01-31T10:00:00" "2026-01-31T10:00:00.123" "2026-01-31T10:00:00.1234"
  "2026-01-31T10:00:00.1234567" "2026-01-31T10:00:00Z" "2026-01-31T10:00:00.123456+05:30" "2026-01-31T10:00:00.1234567Z"
  "2026-01-31T10:00:00.1234-01" "2026-01-31T10:00:00+0530" "0000-01-31T10:00:00Z" "123e4567-E89B-12d3-a456-426614174000"
  "123e4567e89b12d3a456426614174000" "10:00:00" "10:00:00.1234" "10:00:00.1234567" "10:00" "P1Y-2M3DT4H-5M6.5S" "PT0.1234S"
  "PT0.1234567S" "P" "PT" "P1W" "P1.5D" "P1D1Y" "\\x" "\\x0aff" "\\x0AFF" "\\x0" "AAE=" "AAF=" "AAE" 142.85715 142.85714 0.100000
  0.100000001 1.0000000 0.10000000149011612 {} [] [1,2] {"a":"\\\n"}`
    .split(/\s+/)
    .concat('\tnull\t', '{"a":\t1}', ' 1');
/** The name in `pg_type`, the SQL type, and the type for which a sink creates it. */
const COLUMNS = [
  ['bool', 'boolean', 'boolean'],
  ['int2', 'smallint', 'int16'],
  ['int8', 'bigint', 'int64'],
  ['numeric', 'numeric', 'decimal'],
  ['numeric', 'numeric(9,2)', 'decimal(9,2)'],
  ['float4', 'real', 'float'],
  ['float8', 'double precision', 'double'],
  ['text', 'text', 'string'],
  ['varchar', 'character varying(3)', 'string'],
  ['date', 'date', 'date'],
  ['timestamp', 'timestamp without time zone', 'timestamp'],
  ['timestamp', 'timestamp(3) without time zone', 'timestamp'],
  ['timestamptz', 'timestamp with time zone', 'timestamptz'],
  ['uuid', 'uuid', 'uuid'],
  ['jsonb', 'jsonb', 'json'],
  ['time', 'time without time zone', 'time'],
  ['time', 'time(3) without time zone', 'time'],
  ['interval', 'interval', 'interval'],
  ['interval', 'interval minute to second(3)', 'interval'],
  ['bytea', 'bytea', 'binary(hex)'],
  ['inet', 'inet', 'string'],
  ['bit', 'bit(3)', 'string'],
  ['money', 'money', 'string'],
  ['name', 'name', 'string'],
  ['daterange', 'daterange', 'string'],
];
const TYPES = [...new Set(COLUMNS.map(([, , type]) => type)), 'list<int32>', 'binary', null];
/** Null for a table of the user's. */
const OWNERS = [
  null,
  { isMirror: false },
  { isMirror: false, isOfQuery: true },
  { isMirror: true },
  { isMirror: true, hasSourceColumns: true },
];

function columnsOf([typeName, sqlType, type]: readonly string[]): TableColumn[] {
  const comments = new Set([null, columnComment(present(parseType(type), type))]);
  return [...comments].map((comment) => ({
    ...{
      name: 'v',
      type: 0,
      typeName,
      sqlType,
      comment,
      isArray: typeName[0] === '_',
      hasDefault: false,
    },
    holdsEmpty: /^(text|varchar|json|bytea|bit|name)/.test(typeName),
    isGenerated: false,
    isAlwaysIdentity: false,
  }));
}

/** Returns the types of which the kernel has taken no value for a table of the sink's. */
async function compareCells(
  t: ExecutionContext,
  columns: string[][],
  types: typeof TYPES,
  values: string[],
) {
  const block = blockOf(values.map((value) => Buffer.from(`{"v":${value}}`)));
  const unseen = new Set(columns.map(([typeName]) => typeName));
  for (const column of columns.flatMap(columnsOf)) {
    const name = { oid: 1, schema: '', table: 't', kind: 'r' };
    const table = { ...name, comment: null, hasRowSecurity: false, columns: [column] };
    for (const [owner, type] of OWNERS.flatMap((one) => types.map((it) => [one, it] as const))) {
      const reader = new RowReader({ columns: [] });
      const reported = type === null ? '' : JSON.stringify({ v: type });
      const typings = new Map([['v', reader.typingOf('v', reported)]]);
      const isOwn = owner?.isMirror === false;
      const needsChange = (row: Row) => !!owner && changesFor(table, [row], owner).length > 0;
      const checksFloats = owner !== null && !owner.hasSourceColumns;
      const target = { columns: [column], keys: [], isOwn, checksFloats, kernels: undefined };
      const puts = { block, from: 0, to: 0, typings, rowAt: () => null };
      const rows = present(
        CopiedRows.of(puts, { ...target, isAdapted: !!owner, needsChange }),
        'nulls fit',
      );
      for (const [index, value] of values.entries()) {
        Object.assign(puts, { from: index, to: index + 1 });
        rows.count = 0;
        let text = '';
        for await (const slice of rows.slices()) text += Buffer.from(slice);
        if (rows.count === 0) continue;
        const row = reader.read(block.at(index), reported);
        const expected = needsChange(row) ? null : copyLine(rowInputs([row], [column], isOwn)[0]);
        if (text !== expected)
          t.fail(JSON.stringify({ value, text, expected, column, owner, type }));
        if (value !== 'null' && owner !== null) unseen.delete(column.typeName);
      }
    }
  }
  return [...unseen];
}

// These two keep the process busy for seconds, so no test that talks to the server may run beside them.
test.serial(
  'the kernel takes only values that the route of single rows writes alike, and that alter no column',
  async (t) => {
    t.deepEqual(await compareCells(t, COLUMNS, TYPES, VALUES), ['money', 'name', 'daterange']);
  },
);

test.serial('the kernel writes arrays as the route of single rows does @long', async (t) => {
  const columns = COLUMNS.map(([name, sql, type]) => [`_${name}`, `${sql}[]`, `list<${type}>`]);
  const types = [...TYPES.map((type) => type && `list<${type}>`), 'json', 'string'];
  const values = [...VALUES.map((one) => `[${one},null, ${one}]`), '[]', '"{1}"', '1', 'null'];
  t.deepEqual(await compareCells(t, columns, types, values), [
    '_jsonb',
    '_money',
    '_name',
    '_daterange',
  ]);
});

test("the kernel passes the text of a CSV file to the user's table, unless a warning must see it", async (t) => {
  const cells = {
    bool: 't',
    int8: '7',
    bytea: '\\x00',
    interval: '1 day',
    _text: '{a}',
    timestamp: '2026-01-31 10:00:00+01',
  };
  for (const [typeName, v] of Object.entries(cells)) {
    const block = blockOf([Buffer.from(JSON.stringify({ v }))]);
    const puts = { block, from: 0, to: 1, typings: new Map([['v', undefined]]), rowAt: () => null };
    const columns = columnsOf([typeName, typeName, 'string']);
    const target = { columns, keys: [], isOwn: false, isAdapted: false, checksFloats: false };
    const rows = CopiedRows.of(puts, { ...target, kernels: undefined, needsChange: () => false });
    let text = '';
    for await (const slice of present(rows, 'nulls fit').slices()) text += Buffer.from(slice);
    t.is(text, typeName === 'timestamp' ? '' : copyLine([v]));
  }
});

/** By type, as a query writes them. */
const COPIED: Record<string, string[]> = {
  boolean: ['t'],
  int16: ['-7'],
  'decimal(9,2)': ['1.50'],
  'decimal(9,3)': ['1.505'],
  float: ['142.85715', 'NaN'],
  double: ['0.30000000000000004', '-Infinity'],
  string: ['a', '', 'abc ', '\\\\N\\t', '90', '0000-01-01', '10:00:00.1234567', '\\N'],
  date: ['2026-01-31', 'infinity'],
  time: ['10:00:00.123', '10:00:00.1234'],
  timestamp: ['2026-01-31T10:00:00.123', '2026-01-31T10:00:00.1234'],
  timestamptz: ['2026-01-31T10:00:00.123456Z'],
  interval: ['P1Y-2DT3.1234S'],
  uuid: ['123e4567-e89b-12d3-a456-426614174000'],
  json: ['{"a":1.10}', '"a"', '1'],
};

test.serial(
  'a row of COPY passes unchanged only if its JSON would be written alike, and alter no column',
  async (t) => {
    const unseen = new Set(Object.keys(COPIED));
    const cases = Object.entries(COPIED).flatMap(([type, cells]) =>
      cells.map((cell) => [type, cell]),
    );
    const name = {
      oid: 1,
      schema: '',
      table: 't',
      kind: 'r',
      comment: null,
      hasRowSecurity: false,
    };
    for (const [type, cell] of cases) {
      const [reader, types] = [new RowReader({ columns: [] }), JSON.stringify({ v: type })];
      const block = parseLog(Buffer.from(`\xffTcopy${types}\n${cell}\n`, 'latin1'), 'controlled');
      const row = reader.read(block.at(0), types);
      const puts = {
        block,
        from: 0,
        to: 1,
        typings: new Map([['v', reader.typingOf('v', types)]]),
        rowAt: () => null,
      };
      for (const column of COLUMNS.flatMap(columnsOf)) {
        for (const owner of OWNERS) {
          const [columns, isOwn] = [[column], owner?.isMirror === false];
          const needsChange = (row: Row) =>
            !!owner && changesFor({ ...name, columns }, [row], owner).length > 0;
          const target = { columns, keys: ['v'], isOwn, isAdapted: !!owner, checksFloats: isOwn };
          const rows = CopiedRows.of(puts, { ...target, kernels: undefined, needsChange });
          const { value: slice } = await present(rows, 'nulls fit').slices().next();
          const isUnchanged =
            slice.length > 0 &&
            slice.buffer === block.text.bytes.buffer &&
            slice.byteOffset === block.lines().byteOffset;
          if (!isUnchanged) continue;
          unseen.delete(type);
          const expected =
            needsChange(row) || cell === '\\N'
              ? null
              : copyLine(rowInputs([row], columns, isOwn)[0]);
          const given = `${cell === 't' && column.typeName === 'bool' ? 'true' : cell}\n`;
          if (given !== expected) t.fail(JSON.stringify({ cell, type, expected, column, owner }));
        }
      }
    }
    t.deepEqual([...unseen], []);
  },
);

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
    `both routes give the same rows, types and rejections for ${sink}${sink === 'own_upserts' ? '' : ' @long'}`,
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

testUnless(
  postgresMissing,
  'inserts and upserts read an interval as a literal @long',
  async (t) => {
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
  },
);

testUnless(
  postgresMissing,
  'both routes upsert enums, domains and arrays alike @long',
  async (t) => {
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
  },
);

testUnless(postgresMissing, "a query's date before the year 1 stays a date @long", async (t) => {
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
  'a deletion that would miss a row of an inheritance child is rejected @long',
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

testUnless(postgresMissing, "short and long runs obey the table's rules @long", async (t) => {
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
  'a large mirror gets its key, whatever follows its snapshot @long',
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
