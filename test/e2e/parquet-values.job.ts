/** A Python job that writes a Parquet file changes no value and no declared type. */
import { existsSync } from 'node:fs';
import test from 'ava';
import { storedParquet } from '../connectors/parquet/stored-parquet.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

test('a copy keeps NaN apart from null', async (t) => {
  const place = new Place(t);
  const records = [{ x: 'NaN' }, { x: 1.5 }, { x: null }];
  place.write('in.parquet', await storedParquet({ x: 'double' }, records));
  place.write('job.py', 'import rainstorm\nrainstorm.jsonl().run()\n');
  await place.done(t, ['run', 'job.py', 'in.parquet', '--to', 'out.parquet']);
  const query = "SELECT string_agg(x::VARCHAR) AS x, min(typeof(x)) AS t FROM 'out.parquet'";
  t.is((await place.run(['sql', query])).stdout, '{"x":"nan,1.5","t":"DOUBLE"}\n');
});

test('a value that does not fit stops a followed job until a declared type holds it', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', '{"n":1.255}\n');
  const start = (type: string) => {
    const sink = `to('out.parquet', types={'n': '${type}'})`;
    const job = `rainstorm.jsonl('in.jsonl', follow=True).${sink}`;
    place.write('job.py', `import rainstorm\n${job}\nrainstorm.run()\n`);
    const running = place.start(['run', 'job.py']);
    t.teardown(() => running.interrupt());
    return running;
  };
  const { code, stderr } = await start('decimal(9,2)').ended;
  t.deepEqual([code, existsSync(place.path('out.parquet'))], [1, false]);
  t.regex(stderr, /the value 1.255 does not fit/);
  const resumed = start('decimal(9,3)');
  await until(() => existsSync(place.path('out.parquet')), { what: 'the file' });
  resumed.interrupt();
  await resumed.ended;
  const query = "SELECT n, typeof(n) AS t FROM 'out.parquet'";
  t.is((await place.run(['sql', query])).stdout, '{"n":1.255,"t":"DECIMAL(9,3)"}\n');
});
