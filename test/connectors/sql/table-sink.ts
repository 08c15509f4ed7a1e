import type { ExecutionContext } from 'ava';
import type { Connector } from '../../../src/connectors/connector.ts';
import type { Destination, Rejection } from '../../../src/connectors/destination.ts';
import { present } from '../../../src/core/index.ts';
import type { FieldTypes, SinkSpec } from '../../../src/job/index.ts';
import { testUnless } from '../../helpers/skip.ts';
import { contextFor, type Settings } from '../context.ts';
import { parseLog } from '../result-blocks.ts';
import { type Dialect, newCopyCases } from './new-copies.ts';

export interface Writer {
  readonly destination: Destination;
  /** Appends a batch after the previous one. */
  append(...records: string[]): Promise<readonly Rejection[]>;
  /** The same for the lines of an output log with keys. */
  apply(...lines: string[]): Promise<readonly Rejection[]>;
  /** Appends until nothing is rejected; returns the reason for each rejected record. */
  deliver(...records: string[]): Promise<Record<string, string>>;
  /** Like `append`, for records whose fields a step has reported with these types. */
  appendTyped(types: FieldTypes, ...records: string[]): Promise<readonly Rejection[]>;
}

/** Submits a sink, and returns the function that opens it for an attempt. */
export async function submitSink(
  t: ExecutionContext,
  connector: Connector,
  settings: Settings,
  spec: Partial<SinkSpec> = {},
): Promise<(epoch?: number, remembered?: unknown) => Promise<Writer>> {
  const sink = present(connector.sink, 'the connector has a sink');
  const defaults = { format: 'value', columns: [], keep: 'all', keyBy: [], again: 'fail' } as const;
  const context = contextFor(t, settings, { file: settings.url, ...defaults, ...spec });
  sink.guarantee(context);
  const checked = await sink.check(context);
  let stored: unknown = null;
  const remember = async (value: unknown) => {
    stored = value;
  };
  return async (epoch = 1, remembered = stored) => {
    const destination = await sink.open({ ...context, checked }, { epoch, remembered, remember });
    t.teardown(() => destination.close());
    return writerFor(destination);
  };
}

function writerFor(destination: Destination): Writer {
  let from = destination.delivered ?? 0;
  const append: Writer['append'] = async (...lines) => {
    const records = lines.map((line) => Buffer.from(line));
    const rejections = await destination.append({ from, to: from + 10, records });
    if (rejections.length === 0) from += 10;
    return rejections;
  };
  const apply: Writer['apply'] = async (...lines) => {
    const block = parseLog(lines.map((line) => `${line}\n`).join(''), 'keyed');
    const rejections = await destination.append({
      from,
      to: from + 10,
      block,
      records: block.records(),
    });
    if (rejections.length === 0) from += 10;
    return rejections;
  };
  const deliver: Writer['deliver'] = async (...lines) => {
    const rejections = await append(...lines);
    if (rejections.length === 0) return {};
    const reasons = rejections.map(({ index, reason }) => [lines[Number(index)], reason]);
    const rest = lines.filter((_, i) => !rejections.some(({ index }) => index === i));
    return { ...Object.fromEntries(reasons), ...(await deliver(...rest)) };
  };
  const appendTyped: Writer['appendTyped'] = async (types, ...lines) => {
    const log = `\xffT${JSON.stringify(types)}\n${lines.join('\n')}\n`;
    const block = parseLog(Buffer.from(log, 'latin1'), 'controlled');
    const rejections = await destination.append({
      from,
      to: from + 10,
      records: block.records(),
      block,
    });
    if (rejections.length === 0) from += 10;
    return rejections;
  };
  return { destination, append, appendTyped, apply, deliver };
}

export interface Database {
  submit(table: string, spec?: Partial<SinkSpec>, jobName?: string): ReturnType<typeof submitSink>;
  /** Through an independent client: rows with `|` between the columns, and `NULL` for null. */
  sql(text: string): Promise<string[]>;
}

export type Case = (t: ExecutionContext, database: Database) => Promise<void>;

const put = (row: object): string => `\t${JSON.stringify(row)}`;
const deletion = (key: object): string => `\\D${put(key)}`;
const move = (key: object): string => `\\M${put(key)}`;
const TRUNCATION = '\\X';

const cases: Readonly<Record<string, Case>> = {
  async 'nested bytes from a typed source are base64 in a JSON column'(t, db) {
    const sourceTypes = { file: 'struct<data:binary,size:int64>' };
    const writer = await (await db.submit('files', { sourceTypes }))();
    const types = { file: 'struct<data:binary(utf8)>' };
    const record = '{"file": {"data": "\\udcfe\\u0000", "size": 2}}';
    t.deepEqual(await writer.appendTyped(types, record), []);
    t.deepEqual(await db.sql('SELECT file FROM files'), ['{"data": "/gA=", "size": 2}']);
  },

  async 'puts, deletions and truncations take effect in their order'(t, db) {
    const writer = await (await db.submit('ordered', { keep: 'last', keyBy: ['a', 'b'] }))();
    const [x, y, z] = [
      { a: 1, b: 'x' },
      { a: 1, b: "y'" },
      { a: 2, b: 'x' },
    ];
    const rows = () => db.sql('SELECT a, b, v FROM ordered ORDER BY a, b');
    t.deepEqual(await writer.apply(deletion(x), TRUNCATION), [], 'the table does not exist yet');
    await writer.apply(
      ...[x, y, z].map((key) => put({ ...key, v: 'old' })),
      deletion(x),
      deletion(y),
      put(y),
    );
    t.deepEqual(await rows(), ["1|y'|NULL", '2|x|old']);
    await writer.apply(put(x), TRUNCATION, put({ ...z, v: 'new' }));
    t.deepEqual(await rows(), ['2|x|new']);
    const rejections = await writer.apply(deletion(z), deletion({ a: 2 }));
    t.deepEqual(rejections, [{ index: 1, reason: "the key field 'b' is missing or null" }]);
    t.deepEqual(await rows(), ['2|x|new']);
  },

  async 'a mirror swaps unique values, and a moved row keeps its other columns'(t, db) {
    await db.sql(`CREATE TABLE seats (id integer PRIMARY KEY, seat text UNIQUE, note text);
      INSERT INTO seats VALUES (1, 'a', 'first'), (2, 'b', 'second'), (3, 'c', 'replaced')`);
    const writer = await (await db.submit('seats', { keep: 'last', keyBy: ['id'], apply: true }))();
    const swap = [put({ id: 1, seat: null }), put({ id: 2, seat: 'a' }), put({ id: 1, seat: 'b' })];
    await writer.apply(...swap, move({ id: 2 }), put({ id: 3, seat: 'a' }));
    const rows = () => db.sql('SELECT * FROM seats ORDER BY id');
    t.deepEqual(await rows(), ['1|b|first', '3|a|second']);
    await t.throwsAsync(writer.apply(deletion({ id: 1 }), put({ id: 4, seat: 'a' })), {
      code: 'CONNECTOR_FAILED',
      message: /cannot apply the change of {"id":4,"seat":"a"}: .*unique/i,
    });
    t.deepEqual(await rows(), ['1|b|first', '3|a|second']);
  },

  async 'an empty cell is null unless its column holds text, and is no key'(t, db) {
    await db.sql('CREATE TABLE cells (id integer PRIMARY KEY, n real, day date, note text)');
    const writer = await (await db.submit('cells', { keep: 'last', keyBy: ['id'] }))();
    const rejected = await writer.deliver('{"id":"1","n":"","day":"","note":""}', '{"id":""}');
    t.deepEqual(Object.keys(rejected), ['{"id":""}']);
    t.deepEqual(await db.sql('SELECT * FROM cells'), ['1|NULL|NULL|']);
  },

  async 'bytes go into an existing text column only if they are text'(t, db) {
    await db.sql('CREATE TABLE notes (note text)');
    const writer = await (await db.submit('notes'))();
    const types = { note: 'binary(utf8)' };
    t.like(await writer.appendTyped(types, '{"note":"a"}', '{"note":"\\udcff"}'), [{ index: 1 }]);
    await writer.appendTyped(types, '{"note":"a"}');
    t.deepEqual(await db.sql('SELECT * FROM notes'), ['a']);
  },

  async 'a successor continues after the last commit, and zombies and repeats write nothing'(
    t,
    db,
  ) {
    const open = await db.submit('once');
    const first = await open(1);
    await first.append('{"n":1}');
    const repeat = { from: 0, to: 10, records: [Buffer.from('{"n":1}')] };
    await t.throwsAsync(first.destination.append(repeat), { code: 'CONNECTOR_UNAVAILABLE' });
    const zombie = await open(2);
    const successor = await open(3);
    t.is(successor.destination.delivered, 10);
    await t.throwsAsync(zombie.append('{"n":2}'), { code: 'FENCED' });
    await t.throwsAsync(open(2), { code: 'FENCED' });
    await successor.append('{"n":2}');
    t.deepEqual(await db.sql('SELECT n FROM once ORDER BY n'), ['1', '2']);
  },

  async 'a writer that is still connected is fenced by the progress row alone'(t, db) {
    const zombie = await (await db.submit('fenced'))(71);
    await zombie.append('{"n":1}');
    await db.sql('UPDATE rainstorm_progress SET epoch = 72 WHERE epoch = 71');
    await t.throwsAsync(zombie.append('{"n":2}'), { code: 'FENCED' });
    t.deepEqual(await db.sql('SELECT n FROM fenced'), ['1']);
  },

  async 'a lost progress row fails the job instead of repeating results'(t, db) {
    const open = await db.submit('forgotten');
    await (await open(81)).append('{"n":1}');
    await db.sql('DELETE FROM rainstorm_progress WHERE epoch = 81');
    await t.throwsAsync(open(82), { code: 'CONNECTOR_FAILED', message: /row .* is missing/ });
  },

  async 'a created table keeps later fields, large integers and long decimals'(t, db) {
    const writer = await (await db.submit('exact'))();
    await writer.append('{"id":1,"n":1,"later":null}');
    const numbers = [
      '1.5',
      '9007199254740993',
      '123456789012345678901234567890',
      '0.12345678901234567890123',
    ];
    await writer.append(...numbers.map((n, i) => `{"id":${i + 2},"n":${n}}`));
    await writer.append('{"at":"2026-03-01T12:00:00.000001+02:00","id":6,"later":2}');
    t.deepEqual(await db.sql('SELECT n FROM exact WHERE id < 6 ORDER BY id'), ['1', ...numbers]);
    t.deepEqual(await db.sql('SELECT at, later + 1, n FROM exact WHERE id = 6'), [
      '2026-03-01T12:00:00.000001+02:00|3|NULL',
    ]);
  },

  async 'names and values with SQL syntax in them stay text'(t, db) {
    const [table, column] = [`it's "x"; $1 --`, `a") ?; 'b' $2 \\`];
    const quoted = (name: string) => `"${name.replaceAll('"', '""')}"`;
    const values = [`'); DROP TABLE x; --`, '\\N', '\\.', 'a\tb\\', '', '\ufeffKöln 🌧', 'a\r\nb'];
    for (const spec of [{}, { keep: 'last', keyBy: [column] }] as const) {
      const name = `${table}${'keep' in spec}`;
      const writer = await (await db.submit(name, spec))();
      const records = values.map((value, i) => JSON.stringify({ i, [column]: value }));
      t.deepEqual(await writer.append(...records), []);
      const rows = await db.sql(`SELECT ${quoted(column)} FROM ${quoted(name)} ORDER BY i`);
      t.is(rows.join('\n'), values.join('\n'));
    }
  },

  async 'a rejected record costs only itself, and nothing is written until it is removed'(t, db) {
    await db.sql(
      "CREATE TABLE checked (id integer PRIMARY KEY, n integer NOT NULL CHECK (n > 0), tag text DEFAULT 'none')",
    );
    const writer = await (await db.submit('checked'))();
    const bad = {
      '{"id":2,"n":-1}': /check constraint/i,
      '{"id":1,"n":2}': /unique/i,
      '{"id":3}': /not.null/i,
      '{"id":4,"n":1,"extra":1}': /no column 'extra'/,
      '{"id":5,"n":123456789012345678901234567890}': /out of range|would round/,
      '{"id":6,"n":1,"tag":"\\ud800"}': /surrogate/,
      '[1]': /JSON object/,
      '{"id":': /JSON object/,
      '{}': /no fields/,
    };
    const records = [
      '{"id":1,"n":1}',
      ...Object.keys(bad),
      '{"id":9,"n":2.0,"tag":null,"extra":null}',
    ];
    t.is((await writer.append(...records)).length, Object.keys(bad).length);
    t.deepEqual(await db.sql('SELECT count(*) FROM checked'), ['0']);
    const reasons = await writer.deliver(...records);
    for (const [record, reason] of Object.entries(bad)) t.regex(reasons[record], reason, record);
    t.deepEqual(await db.sql('SELECT * FROM checked ORDER BY id'), ['1|1|none', '9|2|NULL']);
  },

  async 'an upsert replaces the whole row of a created table'(t, db) {
    const writer = await (await db.submit('latest', { keep: 'last', keyBy: ['k', 'j'] }))();
    await writer.append(
      '{"k":"a","j":1,"n":1,"old":1}',
      '{"k":"b","j":1,"n":1,"old":1}',
      '{"k":"b","j":1,"n":2}',
    );
    const reasons = await writer.deliver(
      '{"k":"a","j":1,"n":3}',
      '{"k":null,"j":1}',
      '{"k":"a","j":1.0,"n":4}',
    );
    t.deepEqual(Object.values(reasons), ["the key field 'k' is missing or null"]);
    t.deepEqual(await db.sql('SELECT * FROM latest ORDER BY k'), ['a|1|4|NULL', 'b|1|2|NULL']);
  },

  async 'an upsert into an existing table changes only the fields of the record'(t, db) {
    await db.sql(`CREATE TABLE shared (k text PRIMARY KEY, a integer CHECK (a > 0), b integer, note text);
      INSERT INTO shared VALUES ('x', 9, 9, 'mine')`);
    const writer = await (await db.submit('shared', { keep: 'last', keyBy: ['k'] }))();
    await writer.append('{"k":"x","a":1,"b":1}', '{"k":"x","b":2}');
    await writer.deliver('{"k":"y","a":5}', '{"k":"y","a":-1}');
    t.deepEqual(await db.sql('SELECT * FROM shared ORDER BY k'), ['x|1|2|mine', 'y|5|NULL|NULL']);
  },

  async 'an upsert of some columns need not satisfy the constraints of the others'(t, db) {
    await db.sql(`CREATE TABLE stock (sku integer PRIMARY KEY, label text NOT NULL, held integer,
        room integer DEFAULT 0, CHECK (held <= room));
      INSERT INTO stock VALUES (1, 'bolt', 0, 50), (2, 'nut', 0, 50)`);
    const writer = await (await db.submit('stock', { keep: 'last', keyBy: ['sku'] }))();
    const bad = ['{"sku":4,"held":0}', '{"sku":2,"held":51}'];
    t.deepEqual(
      await writer.append('{"sku":1,"held":5}', '{"sku":"01","held":6}', '{"sku":2}'),
      [],
    );
    const reasons = await writer.deliver(
      '{"sku":3,"label":"pin","room":9}',
      ...bad,
      '{"sku":3,"held":9}',
    );
    t.deepEqual(Object.keys(reasons), bad);
    t.deepEqual(await db.sql('SELECT * FROM stock ORDER BY sku'), [
      '1|bolt|6|50',
      '2|nut|0|50',
      '3|pin|9|9',
    ]);
  },

  async 'the table computes a generated column, whatever the record says'(t, db) {
    await db.sql(`CREATE TABLE rooms (id integer PRIMARY KEY, w integer, h integer,
      area integer GENERATED ALWAYS AS (w * h) STORED)`);
    await (await (await db.submit('rooms'))()).append('{"id":1,"w":2,"h":3,"area":6}');
    const upserts = await (await db.submit('rooms', { keep: 'last', keyBy: ['id'] }))();
    await upserts.append('{"id":1,"w":4,"area":0}', '{"id":2,"w":1,"h":1,"area":0}');
    t.deepEqual(await db.sql('SELECT * FROM rooms ORDER BY id'), ['1|4|3|12', '2|1|1|1']);
  },

  async 'rows that need each other through a deferred key outlast bad rows between them'(t, db) {
    for (const keep of ['all', 'last'] as const) {
      await db.sql(`CREATE TABLE staff_${keep} (id integer PRIMARY KEY, age integer DEFAULT 30 CHECK (age > 0),
        boss integer REFERENCES staff_${keep} DEFERRABLE INITIALLY DEFERRED)`);
      const writer = await (await db.submit(`staff_${keep}`, { keep, keyBy: ['id'] }))();
      const reasons = await writer.deliver(
        '{"id":1,"boss":8}',
        '{"id":2,"boss":7,"age":40}',
        '{"id":3,"age":-1}',
        '{"id":4,"boss":99}',
        '{"id":5,"boss":4}',
        '{"id":6,"boss":3}',
        '{"id":7,"boss":2}',
        '{"id":8,"boss":7}',
      );
      const rejected = Object.keys(reasons).map((record) => JSON.parse(record).id);
      t.deepEqual(rejected, [3, 4, 5, 6]);
      t.regex(reasons['{"id":4,"boss":99}'], /foreign key/i);
      const rows = await db.sql(`SELECT id, boss FROM staff_${keep} ORDER BY id`);
      t.deepEqual(rows, ['1|8', '2|7', '7|2', '8|7']);
    }
  },

  async 'a dropped table fails the job until it exists again'(t, db) {
    const open = await db.submit('dropped');
    await (await open(1)).append('{"n":1}');
    await db.sql('DROP TABLE dropped');
    const writer = await open(2);
    await t.throwsAsync(writer.append('{"n":2}'), { code: 'CONNECTOR_FAILED', message: /dropped/ });
    await writer.destination.close();
    await db.sql('CREATE TABLE dropped (n integer)');
    await (await open(3)).append('{"n":2}');
    t.deepEqual(await db.sql('SELECT n FROM dropped'), ['2']);
  },

  async "a job that remembers only 'claimed', as earlier releases did, resumes"(t, db) {
    const open = await db.submit('older');
    await (await open(91)).append('{"n":1}');
    await (await open(92, 'claimed')).append('{"n":2}');
    t.deepEqual(await db.sql('SELECT n FROM older ORDER BY n'), ['1', '2']);
    await db.sql('DELETE FROM rainstorm_progress WHERE epoch = 92');
    await t.throwsAsync(open(93, 'claimed'), { message: /row .* is missing/ });
  },

  async '`columns` selects fields, including nested ones'(t, db) {
    const writer = await (await db.submit('selected', { columns: ['geo.city', 'id'] }))();
    await writer.append('{"id":1,"other":2,"geo":{"city":"Bonn"}}');
    t.deepEqual(await db.sql('SELECT * FROM selected'), ['Bonn|1']);
  },

  async 'settings that cannot work are refused at submission'(t, db) {
    await db.sql('CREATE TABLE keyless (k text, n integer)');
    const refusals: [string, Partial<SinkSpec>, RegExp][] = [
      ['keyless', { keep: 'last', keyBy: ['k'] }, /needs a primary key or unique index on \("k"\)/],
      ['keyless', { keep: 'last', keyBy: ['id'] }, /no column 'id'; choose from k, n/],
      ['keyless', { columns: ['m'] }, /no column 'm'/],
      ['new', { keep: 'last', keyBy: [0] }, /needs key columns/],
      ['new', { format: 'csv' }, /format csv/],
      ['rainstorm_progress', {}, /reserved/],
    ];
    for (const [table, spec, message] of refusals)
      await t.throwsAsync(db.submit(table, spec), { message });
  },
};

/**
 * Declares the shared tests for one kind of database, and returns the function that declares more.
 * They run one at a time, so that on a busy machine none outlasts a lock timeout.
 */
export function testTableSink(
  name: Dialect,
  missing: string | null,
  database: (t: ExecutionContext) => Database,
): (title: string, body: Case, alsoMissing?: string | null) => void {
  let previous: Promise<unknown> = Promise.resolve();
  const declare = (title: string, body: Case, alsoMissing: string | null = null): void =>
    testUnless(missing ?? alsoMissing, title, (t) => {
      const result = previous.then(() => body(t, database(t)));
      previous = Promise.allSettled([result]);
      return result;
    });
  for (const [title, body] of Object.entries({ ...cases, ...newCopyCases(name) }))
    declare(`${name}: ${title}`, body);
  return declare;
}
