import test from 'ava';
import { SqliteThread } from '../../../src/connectors/external/sqlite-thread.ts';

test('a closed connection cannot reach the one that takes over its thread', async (t) => {
  const first = new SqliteThread(':memory:');
  await first.run('CREATE TABLE earlier (n)');
  const [pending] = await Promise.all([first.run('SELECT 1 AS n'), first.close()]);
  t.deepEqual(pending, [{ n: 1 }]);

  const second = new SqliteThread(':memory:');
  await t.throwsAsync(first.run('CREATE TABLE late (n)'), { name: 'AbortError' });
  await first.close();
  t.deepEqual(await second.run('SELECT name FROM sqlite_schema'), []);
  await second.close();
});

test('a connection closes without having run a statement', async (t) => {
  await t.notThrowsAsync(new SqliteThread(':memory:').close());
});
