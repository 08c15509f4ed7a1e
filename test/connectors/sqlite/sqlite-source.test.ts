/** SQLite tables as sources. */
import { join } from 'node:path';
import test from 'ava';
import { SqliteThread } from '../../../src/connectors/sqlite/sqlite-thread.ts';
import { linesOf, Place } from '../../e2e/helpers/place.ts';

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
