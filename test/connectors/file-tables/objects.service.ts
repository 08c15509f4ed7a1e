/** `files()` over a real S3 server. */
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { S3Server, s3Missing } from '../s3/server.ts';
import { embedded, indexScript, started, untilRows } from './indexed-folder.ts';

testUnless(s3Missing, 'an index follows the objects below a prefix', async (t) => {
  const s3 = new S3Server();
  t.teardown(() => s3.remove());
  await s3.start();
  await s3.put({ 'docs/a': 'one\n\ntwo', 'docs/sub/b': 'two', 'other/c': 'other' });
  const place = new Place(t);
  place.write('index.py', indexScript(place, { source: s3.url('docs/', 'poll=100ms') }));
  const job = started(t, place, ['run', 'index.py']);
  const expect = (...rows: string[]) => {
    const expected = rows.map((row) => `s3://test/docs/${row}`);
    return untilRows(place, expected, { log: job.stderr });
  };
  await expect('a 0 one ONE', 'a 1 two TWO', 'sub/b 0 two TWO');
  await s3.put({ 'docs/a': 'new' });
  await s3.delete('docs/sub/b');
  await expect('a 0 new NEW');
  t.deepEqual(embedded(place), ['one', 'two', 'new']);
});
