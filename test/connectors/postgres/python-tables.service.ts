/** Python steps over `rainstorm.table()` of a followed PostgreSQL table. */
import { isDeepStrictEqual } from 'node:util';
import { Place } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { startRainstorm } from '../../helpers/processes.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

testUnless(postgresMissing, 'steps over a table follow its changes and migrations', async (t) => {
  const server = new PostgresServer();
  t.teardown(() => server.remove());
  await server.start();
  await server.sql('CREATE TABLE posts (id int PRIMARY KEY, tags text)');
  await server.sql("INSERT INTO posts VALUES (1, 'a b'), (2, 'c')");
  await server.sql('CREATE TABLE tags (id int, tag text, lang text, PRIMARY KEY (id, tag))');
  const place = new Place(t);
  place.write(
    'tags.py',
    `import rainstorm
posts = rainstorm.table('${server.directUrl('posts')}', key='id', follow=True)

@posts.transform
def tags(post):
    for tag in post['tags'].split():
        yield {'id': post['id'], 'tag': tag, 'lang': post.get('lang', '')}

posts.to('${server.url('tags')}', key=['id', 'tag'])
rainstorm.run()
`,
  );
  const job = startRainstorm(t, ['run', 'tags.py'], {
    cwd: place.dir,
    env: { PGPASSWORD: PASSWORD },
  });
  const expect = async (...rows: string[]): Promise<void> => {
    const found = () => server.sql('SELECT id || tag || lang FROM tags ORDER BY 1');
    await Promise.race([
      until(async () => isDeepStrictEqual(await found(), rows), { what: rows.join() }),
      job.ended.then(({ stderr }) => Promise.reject(new Error(stderr))),
    ]);
  };
  await expect('1a', '1b', '2c');
  await server.sql(
    "UPDATE posts SET id = 3, tags = 'b d' WHERE id = 1; DELETE FROM posts WHERE id = 2",
  );
  await expect('3b', '3d');
  await server.sql(
    "ALTER TABLE posts ADD lang text DEFAULT 'en'; INSERT INTO posts VALUES (4, 'e')",
  );
  await expect('3ben', '3den', '4een');
  await server.sql('TRUNCATE posts');
  await expect();
  t.notRegex((await job.kill('SIGKILL')).stderr, /failed/);
});
