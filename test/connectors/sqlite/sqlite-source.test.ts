/** SQLite tables as sources. */
import { join } from 'node:path';
import test from 'ava';
import { SqliteThread } from '../../../src/connectors/sqlite/sqlite-thread.ts';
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
