/** A query copies the values of a file into a user's table as they are written, whatever a sample suggests. */
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

const JSON_LINES = `{"id":1,"doc":{"at":"2026-03-01T10:00:00+02:00"},"n":12345678901.1234567891,"code":1.10}
{"id":2,"doc":{"b":"x"},"n":5e-17,"code":2}\n`;

/** The rows with a positive id, after `query` has read the file `name`. */
async function load(t: ExecutionContext, name: string, text: string, query: string) {
  const [place, table] = [new Place(t), name.replace('.', '_')];
  await server.sql(`CREATE TABLE ${table} (id int, doc jsonb, n numeric, code text)`);
  place.write(name, text);
  const url = `${server.url(table)}?password.file=${place.write('password', PASSWORD)}`;
  const { code, stderr } = await place.run(['sql', query, '--to', url, '--strict']);
  t.is(code, 0, stderr);
  return server.sql(`SELECT doc, n, code FROM ${table} WHERE id > 0 ORDER BY id`);
}

testUnless(
  postgresMissing,
  'the cells of a CSV file arrive as written, also after the sample',
  async (t) => {
    const text = `id,doc,n,zip\n1,"{""k"":1}",99999999999999.9999,1.10\n2,,NA,2\n${'0,{},1.5,\n'.repeat(40_000)}3,[],"1,200.50",SW1\n`;
    const query = "SELECT * EXCLUDE (zip), zip AS code FROM csv('a.csv', thousands := ',')";
    t.deepEqual(await load(t, 'a.csv', text, query), [
      '{"k": 1}|99999999999999.9999|1.10',
      'NULL|NULL|2',
      '[]|1200.50|SW1',
    ]);
  },
);

testUnless(postgresMissing, 'JSON objects and long numbers arrive as written', async (t) => {
  t.deepEqual(await load(t, 'a.jsonl', JSON_LINES, "FROM 'a.jsonl' WHERE id > 0"), [
    '{"at": "2026-03-01T10:00:00+02:00"}|12345678901.1234567891|1.10',
    '{"b": "x"}|0.00000000000000005|2',
  ]);
});

testUnless(
  postgresMissing,
  'a column that the query compares keeps its guessed type',
  async (t) => {
    const rows = await load(t, 'b.csv', 'id,code\n1,10\n2,8\n', "FROM 'b.csv' WHERE code > '9'");
    t.deepEqual(rows, ['NULL|NULL|10']);
  },
);

test('the text columns of SQLite get numbers and objects as written', async (t) => {
  const place = new Place(t);
  place.write('a.jsonl', JSON_LINES);
  const database = new DatabaseSync(place.write('a.db', ''));
  t.teardown(() => database.close());
  database.exec('CREATE TABLE t (id INTEGER, doc TEXT, n TEXT, code TEXT)');
  const { code, stderr } = await place.run(['sql', "FROM 'a.jsonl'", '--to', 'sqlite:a.db/t']);
  t.is(code, 0, stderr);
  t.deepEqual(database.prepare('SELECT doc, code FROM t ORDER BY id').all().map(Object.values), [
    ['{"at":"2026-03-01T10:00:00+02:00"}', '1.10'],
    ['{"b":"x"}', '2'],
  ]);
});
