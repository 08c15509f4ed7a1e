/** Jobs that read from and write to a real S3 server. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import zlib from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { EditedQuery, totals as totalsOf } from '../../e2e/helpers/edited-query.ts';
import { Place, range, same } from '../../e2e/helpers/place.ts';
import { REPLACING, replaceTotals } from '../../e2e/helpers/replaced-totals.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { startRainstorm } from '../../helpers/processes.ts';
import { testUnless } from '../../helpers/skip.ts';
import { oracle, readTables } from '../parquet/tools.ts';
import { S3Server, SECRET, s3Missing } from './server.ts';

const s3 = new S3Server();
test.before(() => (s3Missing === null ? s3.start() : undefined));
test.after.always(() => s3.remove());

/** The tests share the server, and one of them restarts it. */
let turn: Promise<unknown> = Promise.resolve();

function s3Test(title: string, body: (t: ExecutionContext, place: Place) => Promise<void>): void {
  testUnless(s3Missing, title, (t) => {
    const done = turn.then(() => body(t, new Place(t)));
    turn = done.catch(() => undefined);
    return done;
  });
}

function script(place: Place, source: string, result: string): string[] {
  const step = `@rows.transform\ndef shape(row): return ${result}`;
  place.write('shape.py', `import rainstorm\nrows = rainstorm.${source}\n${step}\nrows.run()\n`);
  return ['run', 'shape.py'];
}

s3Test('an S3 pattern reads plain, compressed and Parquet objects in order', async (t, place) => {
  await oracle('orders', place.path('in.parquet'));
  const odd = "a b+c%20&é#'(x)*.csv";
  await s3.put({
    'mixed/day-10/in.parquet': place.bytes('in.parquet'),
    [`mixed/day-2/${odd}`]: Buffer.from('\ufeffcity;id\nMünchen;20\n', 'utf16le'),
    'mixed/day-1/1.csv': 'id,city\n10,"Two\nlines"\n',
    'mixed/day-1/_SUCCESS': '',
    'mixed/day-1/.hidden': 'id,city\n0,hidden\n',
    'mixed/day-1/deeper/1.csv': 'id,city\n0,deeper\n',
    'mixed/other/1.csv': 'id,city\n0,other\n',
    'mixed/day-3/1.csv.zst': zlib.zstdCompressSync('id,city\n30,Ulm\nbad,Ulm\n'),
  });
  await s3.put(
    { 'mixed/day-4/1.gz': zlib.gzipSync('id,city\n40,Jena\n') },
    { ContentEncoding: 'gzip' },
  );
  const run = script(place, 'csv()', '[int(row.id), row.city]');
  await place.doneWithLetters(t, [...run, s3.url('mixed/day-*/*'), '--to', 'out.txt']);
  t.deepEqual(
    place.lines().map((line) => line.replaceAll(' ', '')),
    [
      '[10,"Two\\nlines"]',
      '[20,"München"]',
      '[30,"Ulm"]',
      '[40,"Jena"]',
      '[9223372036854775807,"Köln"]',
      '[2,"Bonn"]',
      '[3,"Köln"]',
    ],
  );
  t.regex(
    (await place.run(['dlq', 'ls', 'shape'])).stdout,
    /record 2 of s3:\/\/test\/mixed\/day-3\/1\.csv\.zst/,
  );
  t.regex((await place.run(['verify', 'shape'])).stdout, /PROVED/);
  t.regex(
    (await place.run([...run, s3.url(`mixed/day-2/${odd}`)])).stdout,
    /^\[20, ?"München"\]\n$/,
  );
  t.regex((await place.run([...run, s3.url('mixed/other')])).stdout, /^\[0, ?"other"\]\n$/);
});

s3Test(
  'a large object is read in ranges, and written to S3 in rolled objects',
  async (t, place) => {
    const text = Array.from({ length: 60_000 }, (_, i) => `line ${i} ${'é'.repeat(i % 30)}\n`).join(
      '',
    );
    await s3.put({ 'large/in.txt': text });
    const sink = { url: s3.url('large/out'), roll: { size: '1MiB' }, compression: 'gzip' };
    const run = place.job({ sources: [{ url: s3.url('large/in.txt') }], stages: [same], sink });
    await place.done(t, run);
    const objects = await s3.get('large/out/');
    t.is(objects.length, Math.ceil(Buffer.byteLength(text) / 2 ** 20));
    t.regex(objects[0].key, /^large\/out\/part-[\da-f]{32}_k0-0{16}\.jsonl\.gz$/);
    t.true(objects.map(({ body }) => zlib.gunzipSync(body)).join('') === text);
    t.throws(() => execFileSync('grep', ['-r', SECRET, place.dir]), { any: true });

    const again = await place.run([...run, '--data', 'other']);
    t.is(again.code, 1);
    t.regex(oneLine(again.stderr), /already has results.*again=append/);
  },
);

s3Test('a killed query resumes, and each partition gets its row groups once', async (t, place) => {
  const ids = range(0, 20_000);
  place.write('in.csv', `id,odd\n${ids.map((id) => `${id},${id % 2}\n`).join('')}`);
  const run = ['sql', "FROM 'in.csv'", '--to', s3.url('groups.parquet', 'partitionBy=odd')];
  const killed = startRainstorm(t, run, {
    cwd: place.dir,
    env: { RAINSTORM_FAILPOINT: 'part.stored:1' },
  });
  t.is((await killed.ended).signal, 'SIGKILL', killed.stderr());
  await place.done(t, run);
  for (const odd of [0, 1]) {
    const objects = await s3.get(`groups.parquet/odd=${odd}/`);
    const tables = await readTables(
      ...objects.map(({ body }, i) => place.write(`${i}.parquet`, body)),
    );
    t.true(tables.flatMap(({ rows }) => rows).join() === ids.filter((id) => id % 2 === odd).join());
  }
});

s3Test(
  'Parquet objects keep their types, and a result that does not fit is a dead letter',
  async (t, place) => {
    place.write(
      'in.jsonl',
      '{"n":9007199254740993,"price":"1.5"}\n{"n":0.5}\n{"price":1.255}\n{"n":2,"late":"x"}\n',
    );
    const to = s3.url('typed.parquet', 'roll.size=40');
    await place.doneWithLetters(t, [
      ...script(place, 'jsonl()', 'row'),
      'in.jsonl',
      '--to',
      to,
      '--types',
      'price=decimal(9,2)',
    ]);
    const objects = await s3.get('typed.parquet/');
    const tables = await readTables(
      ...objects.map(({ body }, i) => place.write(`${i}.parquet`, body)),
    );
    t.deepEqual(
      tables.map(({ duckdb, rows }) => [duckdb, rows]),
      [
        [['n: BIGINT', 'price: DECIMAL(9,2)', 'late: VARCHAR'], []],
        [['n: BIGINT', 'price: DECIMAL(9,2)'], [['9007199254740993', '1.50']]],
        [['n: BIGINT', 'price: DECIMAL(9,2)', 'late: VARCHAR'], [['2', null, 'x']]],
      ],
    );
    const { stdout } = await place.run(['dlq', 'ls', 'shape', '--json']);
    t.regex(stdout, /0\.5 does not fit the Parquet column 'n'.*1\.255 does not fit/s);

    place.write('more.jsonl', '{"late":7}\n{"price":3,"n":4.0}\n');
    const again = ['run', 'shape.py', 'more.jsonl', '--name', 'more', '--to', `${to}&again=append`];
    const refused = await place.run([...again, '--types', 'n=double']);
    t.regex(refused.stderr, /'n' has the type int64 in the objects that are already there/);
    await place.doneWithLetters(t, again);
    const added = (await s3.get('typed.parquet/')).filter(
      ({ key }) => !objects.some((old) => old.key === key),
    );
    const [table] = await readTables(
      ...added.map(({ body }) => place.write('added.parquet', body)),
    );
    t.like(table, { duckdb: tables[2].duckdb, rows: [['4', '3.00', null]] });
  },
);

s3Test('each CSV object has a header, which later objects only extend', async (t, place) => {
  place.write('in.jsonl', '{"a":1,"b":"x\\ny"}\n{"c":3,"a":2}\n');
  const to = s3.url('csv/', 'roll.size=1');
  await place.done(t, [
    ...script(place, 'jsonl()', 'row'),
    'in.jsonl',
    '--to',
    to,
    '--format',
    'csv',
  ]);
  t.deepEqual(
    (await s3.get('csv/')).map(({ body }) => body.toString()),
    ['a,b\n1,"x\ny"\n', 'a,b,c\n2,,3\n'],
  );
});

s3Test('a followed S3 folder is read once through an outage and a suspension', async (t, place) => {
  const source = { url: s3.url('feed/**'), follow: true, poll: '50ms' };
  const sink = { url: s3.url('feed/out/'), roll: { every: '50ms' } };
  const run = place.job({ name: 'feed', sources: [source], stages: [same], sink });
  const delivered = (count: number): Promise<unknown> =>
    until(async () => (await s3.lines('feed/out/')).length >= count, {
      what: `${count} results`,
    });
  const first = place.start(run);
  await until(() => /waits for them/.test(first.stderr()), { what: 'the job to start' });
  await s3.put({ 'feed/m': 'm1\nm2' });
  await delivered(2);
  await s3.stop();
  await until(() => /waiting for s3:\/\/test\/feed\//.test(first.stderr()), {
    what: 'the outage',
  });
  await s3.start();
  await s3.put({ 'feed/z': 'z\n' });
  await delivered(3);
  await s3.put({ 'feed/m': 'overwritten\n' });
  const { code, stderr } = await first.ended;
  t.regex(stderr, /feed\/m was overwritten/);
  t.is(code, 1);

  await s3.delete('feed/z');
  await s3.put({ 'feed/a': zlib.gzipSync('a\n') });
  const second = place.start([...run, '--on-gap', 'skip']);
  await delivered(4);
  second.interrupt();
  await second.ended;
  t.deepEqual(await s3.lines('feed/out/'), ['m1', 'm2', 'z', 'a']);
});

s3Test('objects that overlap in time lose no record as late', async (t, place) => {
  // Read one after the other, the second object would be late.
  const minutes = Array.from({ length: 3000 }, (_, i) => `{"at":${1_800_000_000 + 60 * i}}\n`).join(
    '',
  );
  await s3.put({ 'timed/a.jsonl': minutes, 'timed/b.jsonl.gz': zlib.gzipSync(minutes) });
  const count = "@rows.aggregate(time='at', every='1h')\ndef count(row, n=0): return n + 1";
  place.write('count.py', `import rainstorm\nrows = rainstorm.jsonl()\n${count}\nrows.run()\n`);
  // The rate keeps the windows from waiting for the end of a short input.
  for (const options of ['', 'rate=1000000']) {
    const { stdout, stderr } = await place.run(['run', 'count.py', s3.url('timed/', options)]);
    const counts = stdout
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line).count);
    t.deepEqual(counts, Array(50).fill(120), stderr);
  }
});

s3Test('an object with a JSON array that is never closed fails the job', async (t, place) => {
  await s3.put({ 'cut/1.json': '[{"a":1}]', 'cut/2.json': '[{"a":2},\n{"a":3}' });
  const sources = [{ url: s3.url('cut/'), format: 'json' }];
  const { code, stderr } = await place.run(place.job({ sources, stages: [same] }));
  t.is(code, 1);
  t.regex(stderr, /cut\/2\.json: the file is truncated/);
});

s3Test('an object that is replaced during a job fails it', async (t, place) => {
  await s3.put({ 'replaced/1': 'old\n'.repeat(1000) });
  const sources = [{ url: s3.url('replaced/'), rate: 10 }];
  const run = place.job({ sources, stages: [same] });
  const first = place.start(run);
  await place.untilLines(1);
  first.interrupt();
  await first.ended;
  await s3.put({ 'replaced/1': 'new\n'.repeat(1000) });
  const { code, stderr } = await place.run(run);
  t.is(code, 1);
  t.regex(oneLine(stderr), /s3:\/\/test\/replaced\/1 changed .*it was replaced/);
  t.notRegex(place.text(), /new/);
});

s3Test('mistakes in an S3 URL fail the submission and name the cause', async (t, place) => {
  place.write('in.txt', 'a\n');
  place.write('wrong', 'not-the-secret');
  const url = s3.url('nothing/');
  const sources: [string, RegExp][] = [
    [url.replace(s3.secretFile, 'wrong'), /SignatureDoesNotMatch.*check the AWS secret key/],
    [url.replace('keyId=test', 'keyId=other'), /InvalidAccessKeyId/],
    [url.replace('//test/', '//absent/'), /NoSuchBucket/],
    [`${url}&anonymous=true`, /AccessDenied/],
    [s3.url('a/../b'), /segment '\.' or '\.\.'/],
  ];
  const jobs = [
    ...sources.map(([url, message]) => [{ url }, 'out.txt', message] as const),
    ...sources.map(([url, message]) => ['in.txt', { url }, message] as const),
    [{ url }, 'out.txt', /no file matches s3:\/\/test\/nothing\//] as const,
    [
      'in.txt',
      { url: url.replace('keyId=test', 'keyId=reader') },
      /AccessDenied.*write an/,
    ] as const,
    ['in.txt', { url, keep: 'last' }, /never rewritten/] as const,
    ['in.txt', { url, roll: { size: '1GiB' } }, /at most 256MiB/] as const,
  ];
  for (const [source, sink, message] of jobs) {
    const { code, stderr } = await place.run(
      place.job({ sources: [source], stages: [same], sink }),
    );
    t.not(code, 0);
    t.regex(oneLine(stderr), message);
    t.notRegex(stderr, /\) starts|not-the-secret/);
  }
});

s3Test('an S3 folder is read as a partitioned table, unless it has a log', async (t, place) => {
  await s3.put({
    'tables/trips/day=1/city=K%C3%B6ln/a.json': '{"km":1}',
    'tables/trips/day=2/city=Ulm/a.json': '[{"km":2},{"km":3}]',
    'tables/trips/day=2/_temporary/0/a.json': '{"km":-1}\n',
    'tables/trips/day=3.json': '{"km":4}\n',
    'tables/trips/_SUCCESS': '{"committer":"magic"}',
    'tables/trips/_write-check': 'stored by a server that ignores checksums\n',
    'tables/trips/old/a.json': '{"km":-2}\n',
    'tables/u-delta/_delta_log/0.json': '{}\n',
    'tables/u-delta/day=1/a.json': '{"km":-3}\n',
    'tables/v-ice/metadata/00001-a.metadata.json': '{}\n',
    'tables/v-ice/data/a.json': '{"km":-4}\n',
  });
  const run = script(place, 'jsonl()', 'row');
  await place.done(t, [...run, s3.url('tables/trips'), '--to', 'out.txt']);
  t.deepEqual(
    place.lines().map((line) => JSON.parse(line)),
    [
      { km: 1, day: 1, city: 'Köln' },
      { km: 2, day: 2, city: 'Ulm' },
      { km: 3, day: 2, city: 'Ulm' },
      { km: 4 },
    ],
  );
  const refused = {
    'u-delta/day=1/': /Delta Lake/,
    'v-ice/': /Iceberg/,
    '**/a.json': /Delta Lake/,
  };
  for (const [key, format] of Object.entries(refused)) {
    const { code, stdout, stderr } = await place.run([...run, s3.url(`tables/${key}`)]);
    t.deepEqual([code > 0, stdout], [true, '']);
    t.regex(oneLine(stderr), format);
  }
});

s3Test('the log of an S3 table decides which objects are read', async (t, place) => {
  const metaData = { schemaString: '{"fields":[{"name":"km","type":"string"}]}' };
  await s3.put({
    'logged/stream/_spark_metadata/0': 'v1\n{"path":"s3a://test/logged/stream/b.json"}',
    'logged/stream/a.json': '{"km":-1}\n',
    'logged/stream/b.json': '{"km":1}\n',
    'logged/delta/_delta_log/0.json': '{"add":{"path":"c.json"}}\n',
    'logged/delta/c.json': '{"km":2}\n',
    'logged/empty/_SUCCESS': '',
    'coded/_delta_log/0.json': `${JSON.stringify({ metaData })}\n{"add":{"path":"km=12/a.json"}}`,
    'coded/km=12/a.json': '{"n":1}\n',
  });
  const run = script(place, 'jsonl()', 'row');
  const expected = { 'stream/': [1], '**/*.json': [2, 1], 'empty/': [] };
  for (const [key, distances] of Object.entries(expected)) {
    await place.done(t, [...run, s3.url(`logged/${key}`), '--to', 'out.txt', '--overwrite']);
    t.deepEqual(
      place.lines().map((line) => JSON.parse(line).km),
      distances,
    );
  }
  await place.done(t, [...run, s3.url('coded/'), '--to', 'out.txt', '--overwrite']);
  t.deepEqual(JSON.parse(place.text()), { n: 1, km: '12' });
});

s3Test(
  "Spark's output on S3 is followed by its commits, also after a suspension",
  async (t, place) => {
    const batch = (name: string): string => `v1\n{"path":"s3a://test/commits/k=1/${name}"}`;
    await s3.put({
      'commits/_spark_metadata/0': batch('b.json'),
      'commits/k=1/a.json': '{"km":2}\n',
      'commits/k=1/abandoned.json': '{"km":-1}\n',
      'commits/k=1/b.json': '{"km":1}\n',
    });
    const source = s3.url('commits/', 'poll=100ms');
    const run = [...script(place, 'jsonl()', "row['km']"), source, '--follow', '--to', 'out.txt'];
    const readUpTo = async (last: string): Promise<void> => {
      const job = place.start(run);
      await until(() => existsSync(place.path('out.txt')) && place.lines().includes(last), {
        what: `the row ${last}`,
      });
      job.interrupt();
      await job.ended;
    };
    await readUpTo('1');
    await s3.put({ 'commits/_spark_metadata/1': batch('a.json') });
    await readUpTo('2');
    t.deepEqual(place.lines(), ['1', '2']);
  },
);

for (const [kind, table] of [
  ['objects', (url: string) => `'${url}'`],
  ['timed-objects', (url: string) => `timed('${url}', 'ts')`],
] as const) {
  s3Test(`a table gets no partial total while a query reads its ${kind}`, async (t, place) => {
    const rows = '{"k":1,"ts":"2024-01-01T00:00:00Z"}\n'.repeat(100);
    await s3.put(Object.fromEntries(range(0, 40).map((i) => [`${kind}/${i}.jsonl`, rows])));
    const from = table(s3.url(`${kind}/`, 'poll=100ms'));
    const query = `SELECT k, count(*) AS n FROM ${from} GROUP BY 1`;
    const totals = replaceTotals(t, place, ['sql', query, ...REPLACING]);
    t.deepEqual(await totals.upTo(4000), [4000]);
    await s3.put({ [`${kind}/new.jsonl`]: rows.slice(0, rows.indexOf('\n') + 1) });
    t.deepEqual(await totals.upTo(4001), [4000, 4001]);
  });
}

s3Test('a query is edited only while all of its objects are there', async (t) => {
  await s3.put({ 'edited/1.jsonl': '{"k":1,"n":2}\n', 'edited/2.jsonl': '{"k":1,"n":3}\n' });
  const edit = (columns: string) => totalsOf(columns, 't', s3.url('edited/', 'poll=100ms'));
  const job = new EditedQuery(t, edit('k, count(*) AS n'));
  job.start();
  await job.shows('1|2');
  t.regex(await job.update(edit('k, sum(n) AS total')), /^0 /);
  t.is(job.rows(), '1|5');
  await s3.delete('edited/1.jsonl');
  t.regex(await job.update(edit('k, max(n) AS most')), /^2 .*1\.jsonl has been deleted/);
  await s3.put({ 'edited/3.jsonl': '{"k":1,"n":4}\n' });
  await job.shows('1|9');
});

s3Test('Hive partitions are written to S3, added to and read back', async (t, place) => {
  const rows = ['a/b', 'a b', null, 'x'.repeat(1024)].map((k, id) => ({ id, k }));
  place.write('in.jsonl', rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
  const copy = (options: string) => [
    'sql',
    `COPY (FROM 'in.jsonl') TO '${s3.url('hive/', options)}' (format 'parquet', partition_by (k))`,
  ];
  await place.doneWithLetters(t, copy(''));
  t.deepEqual((await s3.get('hive/k')).map(({ key }) => key.split('/')[1]).sort(), [
    'k=__HIVE_DEFAULT_PARTITION__',
    'k=a b',
    'k=a%2Fb',
  ]);
  const repeated = await place.run([...copy(''), '--name', 'other']);
  t.regex(repeated.stderr, /already has results, such as hive\/k=/);
  await place.doneWithLetters(t, copy('again=append'));
  const query = `SELECT id, k, count(*) AS n FROM '${s3.url('hive/')}' GROUP BY ALL ORDER BY id`;
  const expected = rows.slice(0, 3).map((row) => `${JSON.stringify({ ...row, n: 2 })}\n`);
  t.is((await place.run(['sql', query])).stdout, expected.join(''));
});

s3Test('a run without partitions does not write into a partitioned archive', async (t, place) => {
  await s3.put({ 'by-day/day=mon/part-a-0.jsonl': '{}\n', 'beside/other/part-a-0.jsonl': '{}\n' });
  place.write('in.jsonl', '{"n":1}\n');
  const run = (sink: string) =>
    place.run(place.job({ sources: ['in.jsonl'], stages: [same], sink }));
  t.regex((await run(s3.url('by-day/'))).stderr, /already has results, such as by-day\/day=mon/);
  t.regex((await run(s3.url('by-day/', 'again=append'))).stderr, /are partitioned by day/);
  t.is((await run(s3.url('beside/'))).code, 0);
});

s3Test('a filter on partition columns skips the other objects', async (t, place) => {
  const keys = ['y=1/m=1/a', 'y=1/m=2/a', 'y=2/m=1/a', 'y=2/m=2/a', 'y=2/m=2/b'];
  await s3.put(Object.fromEntries(keys.map((key, n) => [`months/${key}.jsonl`, `{"n":${n}}\n`])));
  const { stdout, stderr } = await place.run([
    'sql',
    `SELECT n FROM '${s3.url('months/')}' WHERE y <> m`,
  ]);
  t.is(stdout, '{"n":1}\n{"n":2}\n', stderr);
  t.regex(stderr, /records in +2\n/);
});

s3Test(
  'earlier parts in its output are neither a history nor a source for a job',
  async (t, place) => {
    const row = '{"id":1,"ts":"2026-03-01T10:00:00Z"}\n';
    const part = `own/out/part-${'0'.repeat(32)}_k0-0.jsonl`;
    await s3.put({ [part]: row, 'own/in.jsonl': row });
    const [archive, url] = [s3.url('own/out/'), s3.url('own/out', 'again=append')];
    const query = `FROM timed('${s3.url('own/in.jsonl')}', 'ts', history := '${archive}', key := 'id')`;
    const { code, stderr } = await place.run(['sql', query, '-o', url]);
    t.is(code, 2, stderr);
    t.regex(stderr, /s3:\/\/test\/own\/out\/ includes earlier results/);

    const copy = (key: string) =>
      place.run(place.job({ sources: [{ url: s3.url(key) }], stages: [same], sink: { url } }));
    for (const key of ['own/**/*.jsonl', part]) {
      const refused = await copy(key);
      t.is(refused.code, 2);
      t.true(refused.stderr.includes(`s3://test/${key} includes earlier results`), refused.stderr);
    }
    t.is((await copy('own/')).code, 0);
    const own = { url: s3.url(part), readOutput: true };
    await place.done(
      t,
      place.job({ sources: [own], stages: [same], sink: { file: 'out.txt', format: 'value' } }),
    );
  },
);

s3Test('a query reads no decimal commas if the URL declares the point', async (t, place) => {
  await s3.put({ 'points/1.csv': 'id;sizes\n1;1,5\n2;12,25\n' });
  const url = `${s3.url('points/1.csv')}&decimal=%2E`;
  const { stdout } = await place.run(['sql', `SELECT sizes FROM '${url}'`]);
  t.is(stdout, '{"sizes":"1,5"}\n{"sizes":"12,25"}\n');
});

s3Test('an object that has renamed a JSON key fails the job', async (t, place) => {
  await s3.put({
    'renamed/1.jsonl': '{"n":5}\n{"n":6}\n',
    'renamed/2.jsonl.gz': zlib.gzipSync('{"m":7}\n{"m":8}\n'),
  });
  const total = ['sql', `SELECT sum(n) AS n FROM '${s3.url('renamed/*')}'`];
  const { code, stderr } = await place.run(total);
  t.not(code, 0);
  t.regex(stderr, /2\.jsonl\.gz has the key m where other files of its source have n/);
  await s3.put({ 'renamed/3.jsonl': '{"n":1}\n{"id":2}\n' });
  t.like(await place.run([...total, '--restart']), { code: 0, stdout: '{"n":12}\n' });
});
