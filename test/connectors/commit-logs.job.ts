/** Following tables by their logs, and the logs that the engine reads. */
import { mkdirSync, rmSync } from 'node:fs';
import test from 'ava';
import { Place } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { avroFile, recordOf } from './avro-file.ts';
import { committed, type Files, Follower, REFUSED, write } from './followed-tables.ts';
import { storedParquet } from './parquet/stored-parquet.ts';

const batch = (...paths: string[]): string =>
  ['v1', ...paths.map((path) => `{"path":"s3a://moved/${path}","action":"add"}`)].join('\n');

test("Spark's output is followed in commit order, through compaction and restarts", async (t) => {
  const place = new Place(t);
  const rows = (n: number) => storedParquet({ n: 'int64' }, [{ n }]);
  mkdirSync(place.path('s/_spark_metadata'), { recursive: true });
  write(place, { 's/k=x/z': await rows(1), 's/k=x/abandoned': 'PAR1' });
  const follower = await Follower.of(t, place, 'file: s');
  t.deepEqual(await follower.read(), []);
  await follower.restart();

  write(place, { 's/k=y/a b': await rows(2), 's/k=y/c': await rows(3) });
  write(place, { 's/_spark_metadata/0': batch('k=x/z'), 's/_spark_metadata/1': '' });
  t.deepEqual(await follower.read(), ['{"n":1,"k":"x"}']);
  write(place, { 's/_spark_metadata/1': batch('k=y/c') });
  t.is((await follower.read()).length, 2);
  await follower.restart();

  write(place, {
    's/k=y/d': await rows(4),
    's/_spark_metadata/2.compact': batch('k=x/z', 'k=y/c', 'k=y/d'),
    's/_spark_metadata/3': batch('k=y/a%20b'),
    's/_spark_metadata/.4.tmp': batch('k=x/abandoned'),
  });
  for (const name of ['0', '1']) rmSync(place.path(`s/_spark_metadata/${name}`));
  t.deepEqual(
    (await follower.read()).map((value) => JSON.parse(value).n),
    [1, 3, 4, 2],
  );
});

test('each CSV file of a followed table has its own header', async (t) => {
  const place = new Place(t);
  write(place, { 's/1.csv': 'a,b\n1,2\n', 's/_spark_metadata/0': batch('1.csv') });
  const follower = await Follower.of(t, place, "file: 's/*.csv', format: csv, header: true");
  write(place, { 's/2.csv': '', 's/3.csv': 'a,b\n3,4\n', 's/4.csv': 'a,b\n5,6\n' });
  write(place, { 's/_spark_metadata/1': batch('2.csv', '3.csv') });
  t.deepEqual(await follower.read(), ['{"a":"1","b":"2"}', '{"a":"3","b":"4"}']);
});

test('a commit log that appears among followed logs decides about the new files', async (t) => {
  const place = new Place(t);
  write(place, { 'in/plain/app.json': '1\n' });
  const follower = await Follower.of(t, place, "file: 'in/*/*.json'");
  write(place, { 'in/s/_spark_metadata/0': batch('b.json') });
  write(place, { 'in/s/a.json': '-1\n', 'in/s/b.json': '2\n' });
  await until(async () => (await follower.read()).includes('2'), { what: 'the committed file' });
  t.deepEqual(follower.values, ['1', '2']);
});

test('a Delta table is read and followed while it is only appended to', async (t) => {
  const first = { 't/_delta_log/0.json': '{"add":{"path":"b"}}' };
  const log = { ...first, 't/_delta_log/1.json': '{"add":{"path":"a"}}' };
  t.deepEqual(await committed(log, ['t/a', 't/b'], { isPattern: false }), ['t/a', 't/b']);
  t.deepEqual(await committed(log, ['t/a', 't/b', 't/c'], { isFollowed: true }), ['t/b', 't/a']);

  const rewrite = '{"remove":{"path":"b"}}\n{"add":{"path":"c"}}';
  const rewritten = { ...first, 't/_delta_log/1.json': rewrite };
  await t.throwsAsync(committed(rewritten, ['t/c'], { isFollowed: true, known: ['t/b'] }), {
    code: 'SOURCE_TABLE_REWRITTEN',
  });
  const mapping = '{"metaData":{"configuration":{"delta.columnMapping.mode":"name"}}}';
  for (const action of [mapping, '{"add":{"path":"s3://other/a"}}']) {
    const odd = { ...first, 't/_delta_log/1.json': action };
    await t.throwsAsync(committed(odd, ['t/b'], { isPattern: false }), REFUSED);
  }
});

test('a followed Delta table fails at a commit that only removes a file', async (t) => {
  const place = new Place(t);
  const added = '{"add":{"path":"k=1/a"}}\n{"add":{"path":"k=2/b"}}';
  write(place, { 't/k=1/a': '1\n', 't/k=2/b': '2\n', 't/_delta_log/0.json': added });
  const follower = await Follower.of(t, place, 'file: t');
  t.deepEqual(await follower.read(), ['1', '2']);
  write(place, { 't/_delta_log/1.json': '{"remove":{"path":"k=1/a"}}' });
  await t.throwsAsync(follower.read(), { code: 'SOURCE_TABLE_REWRITTEN' });
  await follower.restart();
  await t.throwsAsync(follower.read(), { code: 'SOURCE_TABLE_REWRITTEN' });
});

test('a Delta table that lacks a file of its last commit is refused at the start', async (t) => {
  const lacks = (file: string) => ({ code: 'SOURCE_TABLE_INCOMPLETE', message: RegExp(file) });
  const whole = { isPattern: false };
  const delta = { 't/_delta_log/0.json': '{"add":{"path":"k=1/a"}}\n{"add":{"path":"k=2/b"}}' };
  const spark = { 't/_spark_metadata/0': batch('day=1/k=1/a', 'day=1/k=2/b') };
  await t.throwsAsync(committed(delta, ['t/k=1/a'], whole), lacks(' k=2/b is missing'));
  for (const log of [delta, spark]) {
    const allowed = [
      committed(log, ['t/k=1/a']),
      committed(log, ['t/k=1/a'], { ...whole, isFollowed: true, known: [] }),
    ];
    for (const files of allowed) t.deepEqual(await files, ['t/k=1/a']);
    const later = { ...log, 't/k=2/b': 'committed after the listing' };
    const read = await committed(later, ['t/k=1/a'], whole);
    t.deepEqual(read, log === delta ? ['t/k=1/a', 't/k=2/b'] : ['t/k=1/a']);
  }
});

test('a table that lacks files or part of its log is refused, unless the job skips gaps', async (t) => {
  const read = async (log: Files, files: string[], isPattern = false): Promise<string> =>
    (await committed(log, files, { isPattern })).join(' ');
  const lacks = async (log: Files, files: string[], file: string, rest: string[]) => {
    const message = new RegExp(`because ${file} is missing`);
    await t.throwsAsync(read(log, files), { code: 'SOURCE_TABLE_INCOMPLETE', message });
    t.deepEqual(await committed(log, files, { isPattern: false, skipsGaps: true }), rest);
  };
  const delta = {
    't/_delta_log/0.json': '{"add":{"path":"a"}}',
    't/_delta_log/1.json': '{"add":{"path":"b"}}',
    't/_delta_log/2.json': '{"add":{"path":"c"}}',
  };
  const spark = { 't/_spark_metadata/0': batch('a'), 't/_spark_metadata/1': batch('b', 'c') };
  for (const log of [delta, spark]) {
    t.is(await read(log, ['t/a', 't/b', 't/c']), 't/a t/b t/c');
    await lacks(log, ['t/c'], 'a', ['t/c']);
    await lacks(log, ['t/a', 't/c'], 'b', ['t/a', 't/c']);
  }
  const later = { 't/_spark_metadata/10': batch('b') };
  await lacks(later, ['t/a', 't/b'], '_spark_metadata/0', ['t/b']);
  const holed = { 't/_spark_metadata/8.compact': batch(), ...later };
  await lacks(holed, ['t/a', 't/b'], '_spark_metadata/9', ['t/b']);
  t.is(await read(holed, ['t/b']), 't/b');
  const { 't/_delta_log/0.json': _, ...trimmed } = delta;
  await lacks(trimmed, ['t/b', 't/c'], '_delta_log/0{20}.json', ['t/b', 't/c']);
  t.is(await read(trimmed, ['t/b'], true), 't/b');
  await t.throwsAsync(read(trimmed, ['t/a', 't/b'], true), REFUSED);
  const { 't/_delta_log/1.json': __, ...withHole } = delta;
  await t.throwsAsync(read(withHole, ['t/a'], true), REFUSED);
});

test('a checkpoint stands for the Delta commits that were cleaned up', async (t) => {
  const later = { 't/_delta_log/11.json': '{"add":{"path":"b"}}' };
  await t.throwsAsync(committed(later, ['t/a', 't/b'], { isFollowed: true }), REFUSED);
  const checkpoint = await storedParquet({ add: 'struct<path:string>' }, [{ add: { path: 'a' } }]);
  const log = { ...later, 't/_delta_log/10.checkpoint.parquet': checkpoint };
  t.deepEqual(await committed(log, ['t/a', 't/b']), ['t/a', 't/b']);
});

const refusedFor = (message: RegExp) => ({ ...REFUSED, message });
const actions = (...all: object[]): string => all.map((one) => JSON.stringify(one)).join('\n');

test('a Delta table is refused if its log changes what its files mean', async (t) => {
  const read = (action: object) =>
    committed(
      {
        't/_delta_log/0.json': actions({ add: { path: 'a' } }),
        't/_delta_log/1.json': actions(action),
      },
      ['t/a'],
    );
  const needs = (...readerFeatures: string[]) => ({
    protocol: { minReaderVersion: 3, readerFeatures },
  });
  const having = (field: object) => ({
    metaData: { schemaString: JSON.stringify({ fields: [field] }) },
  });
  const widened = (fromType: string, toType: string) =>
    having({ type: toType, metadata: { 'delta.typeChanges': [{ fromType, toType }] } });
  const refused: [object, RegExp][] = [
    [{ protocol: { minReaderVersion: 4 } }, /reader version 4/],
    [needs('timestampNtz', 'catalogManaged'), /feature catalogManaged/],
    [{ metaData: { configuration: { 'delta.columnMapping.mode': 'id' } } }, /column mapping/],
    [widened('date', 'timestamp_ntz'), /from date to timestamp_ntz/],
    [widened('decimal(5,1)', 'decimal(7,2)'), /from decimal/],
    [having({ type: { type: 'array', elementType: 'variant' } }), /variant/],
    [{ remove: { path: 'file:/old/t/a' } }, /absolute paths/],
    [{ add: { path: '/old/t/b' } }, /absolute paths/],
  ];
  for (const [action, message] of refused) await t.throwsAsync(read(action), refusedFor(message));
  const harmless = [
    needs('deletionVectors', 'typeWidening-preview', 'variantType'),
    widened('integer', 'long'),
    widened('decimal(5,1)', 'decimal(7,1)'),
  ];
  for (const action of harmless) t.deepEqual(await read(action), ['t/a']);
});

test('the folders of a Delta table must show the partition values of its log', async (t) => {
  const read = (path: string, partitionValues: object) => {
    const log = actions({ add: { path: encodeURI(path), partitionValues } });
    return committed({ 't/_delta_log/0.json': log }, [`t/${path}`], { isPattern: false });
  };
  const shown = {
    'k=a%2Fb c+/f': { k: 'a/b c+' },
    'k=__HIVE_DEFAULT_PARTITION__/f': { k: '' },
    'k=2026-01-01 10%3A00%3A00.5/f': { k: '2026-01-01T10:00:00.500000Z' },
  };
  for (const [path, values] of Object.entries(shown))
    t.deepEqual(await read(path, values), [`t/${path}`]);
  const hidden = {
    f: { k: '1' },
    'k=1/f': {},
    'k=/f': { k: '' },
    'k=__HIVE_DEFAULT_PARTITION__/f': { k: '__HIVE_DEFAULT_PARTITION__' },
    'k=2026-01-01 11%3A00%3A00/f': { k: '2026-01-01T10:00:00.000000Z' },
  };
  for (const [path, values] of Object.entries(hidden))
    await t.throwsAsync(read(path, values), refusedFor(/partition values/));
});

test('every kind of Delta checkpoint is read, and only if it is complete', async (t) => {
  const part = (path: string) => storedParquet({ add: 'struct<path:string>' }, [{ add: { path } }]);
  const read = async (files: Files) => {
    const log = Object.entries(files).map(([name, data]) => [`t/_delta_log/${name}`, data]);
    return committed(Object.fromEntries(log), ['t/a', 't/b', 't/c'], { isFollowed: true });
  };
  const [a, b] = [await part('a'), await part('b')];
  const halves = { '9.checkpoint.1.2.parquet': a, '9.checkpoint.1.3.parquet': a, '10.json': '' };
  await t.throwsAsync(read(halves), refusedFor(/lacks version 9/));
  t.deepEqual(await read({ ...halves, '9.checkpoint.2.2.parquet': b }), ['t/a', 't/b']);
  t.deepEqual(await read({ '9.checkpoint.parquet': a }), ['t/a']);
  const v2 = actions({ add: { path: 'a' } }, { sidecar: { path: 's.parquet' } });
  const named = '9.checkpoint.80a083e8-7026-4e79-81be-64bd76c43a11.json';
  t.deepEqual(await read({ [named]: v2, '_sidecars/s.parquet': b, '9.json': '' }), ['t/a', 't/b']);
  const protocol = await storedParquet({ protocol: 'struct<minReaderVersion:int32>' }, [
    { protocol: { minReaderVersion: 4 } },
  ]);
  await t.throwsAsync(read({ '9.checkpoint.parquet': protocol }), refusedFor(/version 4/));
});

test('Delta commits before a checkpoint are read only for what it lacks', async (t) => {
  const [a, b, c] = ['a', 'b', 'c'].map((path) => ({ add: { path } }));
  const log = {
    't/_delta_log/0.json': actions(b),
    't/_delta_log/1.json': actions(a),
    't/_delta_log/1.checkpoint.json': actions(a, b),
    't/_delta_log/2.json': actions(c),
  };
  const all = ['t/a', 't/b', 't/c'];
  const resumed = { isFollowed: true, known: ['t/a', 't/b'] };
  const unreadable = { ...log, 't/_delta_log/0.json': 'not JSON' };
  t.deepEqual(await committed(unreadable, all, { isPattern: false }), all);
  t.deepEqual(await committed(unreadable, ['t/c'], resumed), ['t/c']);

  t.deepEqual(await committed(log, all, { isFollowed: true }), ['t/b', 't/a', 't/c']);
  t.deepEqual(await committed({ ...log, 't/_delta_log/2.checkpoint.parquet': 'PAR1' }, all), all);
  await t.throwsAsync(committed(log, ['t/b', 't/c'], { isPattern: false }), {
    code: 'SOURCE_TABLE_INCOMPLETE',
  });
  const moved = actions(
    { remove: { path: 'a', dataChange: false } },
    { add: { path: 'd', dataChange: false } },
  );
  const checkpoint = actions(b, c, { add: { path: 'd' } });
  const compacted = {
    ...log,
    't/_delta_log/3.json': moved,
    't/_delta_log/3.checkpoint.json': checkpoint,
  };
  t.deepEqual(await committed(compacted, ['t/c', 't/d'], resumed), ['t/c']);
});

test('a query does not see the hidden columns of a Delta table', async (t) => {
  const place = new Place(t);
  const schemaString = JSON.stringify({ fields: [{ name: 'n', type: 'long' }] });
  write(place, {
    't/a.parquet': await storedParquet({ n: 'int64', _change_type: 'string' }, [{ n: 1 }]),
    't/b.parquet': await storedParquet({ n: 'int64', '_row-id-col-1': 'int64' }, [{ n: 2 }]),
    't/_delta_log/0.json': actions(
      { metaData: { schemaString } },
      { add: { path: 'a.parquet' } },
      { add: { path: 'b.parquet' } },
    ),
  });
  const { stdout, stderr } = await place.run(['sql', "FROM 't/' ORDER BY n"]);
  t.is(stdout, '{"n":1}\n{"n":2}\n');
  t.notRegex(stderr, /warning/);
});

test('a followed Delta table fails when another takes its place', async (t) => {
  const place = new Place(t);
  write(place, {
    't/a': '1\n',
    't/_delta_log/0.json': '{"add":{"path":"a"}}',
    't/_delta_log/1.json': '',
  });
  const follower = await Follower.of(t, place, 'file: t');
  t.deepEqual(await follower.read(), ['1']);
  rmSync(place.path('t/_delta_log/1.json'));
  write(place, { 't/b': '2\n', 't/_delta_log/0.json': '{"add":{"path":"b"}}' });
  await t.throwsAsync(follower.read(), refusedFor(/replaced by another table/));
});

test("Spark's log may delete a file, and must have a known version", async (t) => {
  const deleting = 'v1\n{"path":"s3a://moved/a","action":"delete"}';
  const log = { 't/_spark_metadata/0': batch('a', 'b'), 't/_spark_metadata/1': deleting };
  t.deepEqual(await committed(log, ['t/a', 't/b']), ['t/b']);
  await t.throwsAsync(committed({ ...log, 't/_spark_metadata/2': 'v2\n' }, ['t/b']), {
    message: /version v2/,
  });
});

type IcebergEntry = [name: string, status: number, content: number];

const icebergTable = (entries: IcebergEntry[], metadata: object = {}, name = 'v10'): Files => ({
  't/metadata/00009-old.metadata.json': '{"location":"s3://old"}',
  [`t/metadata/${name}.metadata.json`]: JSON.stringify({
    ...metadata,
    location: 's3://old',
    'current-snapshot-id': 2,
    snapshots: [1, 2].map((id) => ({ 'snapshot-id': id, 'manifest-list': `s3://old/${id}` })),
  }),
  't/metadata/2': avroFile({ manifest_path: 'string' }, [{ manifest_path: 's3://old/m' }]),
  't/metadata/m': avroFile(
    { status: 'int', data_file: recordOf('file', { file_path: 'string', content: 'int' }) },
    entries.map(([name, status, content]) => ({
      status,
      data_file: { file_path: `s3://old/data/${name}`, content },
    })),
  ),
});

test('the files of an Iceberg table are read if its current snapshot has them whole', async (t) => {
  const table = (...entries: IcebergEntry[]): Files => icebergTable(entries);
  const data = ['t/data/a', 't/data/b'];
  t.deepEqual(await committed(table(['a', 0, 0], ['b', 1, 0]), data), data);
  t.deepEqual(await committed(table(['a', 1, 0]), data, { isFollowed: true }), ['t/data/a']);
  await t.throwsAsync(committed(table(['a', 2, 0], ['b', 1, 0]), data), REFUSED);
  await t.throwsAsync(committed(table(['a', 0, 0], ['b', 0, 0], ['rows', 1, 1]), data), REFUSED);
});

test('an Iceberg table is refused unless names find the same columns as field ids', async (t) => {
  const read = (metadata: object) => committed(icebergTable([['a', 1, 0]], metadata), ['t/data/a']);
  const history = (...all: object[][]) => ({
    schemas: all.map((fields, i) => ({ 'schema-id': i, fields })),
    'current-schema-id': all.length - 1,
  });
  const x = { id: 1, name: 'x', type: 'int' };
  const nested = (field: object) => [
    { id: 5, name: 'all', type: { type: 'list', element: { type: 'struct', fields: [field] } } },
  ];
  const mapped = (name: string) => ({
    ...history([x]),
    properties: { 'schema.name-mapping.default': `[{"field-id":1,"names":["${name}"]}]` },
  });
  const refused: [object, RegExp][] = [
    [history([x], [{ ...x, name: 'y' }]), /renamed or dropped the column x/],
    [history([x], [{ ...x, id: 2 }]), /renamed or dropped the column x/],
    [history(nested(x), nested({ ...x, name: 'y' })), /renamed or dropped the column x/],
    [history([{ ...x, type: 'date' }], [{ ...x, type: 'timestamp' }]), /type of the column x/],
    [history([], [{ ...x, 'initial-default': 0 }]), /default value/],
    [history([{ ...x, type: 'variant' }]), /variant/],
    [{ schemas: [{ 'schema-id': 1, fields: [x] }], 'current-schema-id': 1 }, /earlier schemas/],
    [mapped('old'), /maps the column old/],
    [{ 'format-version': 4 }, /format version 4/],
  ];
  for (const [metadata, message] of refused)
    await t.throwsAsync(read(metadata), refusedFor(message));
  const added = { id: 2, name: 'y', type: 'int', 'write-default': 1 };
  for (const metadata of [history([x], [added, { ...x, type: 'long' }]), mapped('x')])
    t.deepEqual(await read(metadata), ['t/data/a']);
});

test('an Iceberg table is refused if names do not show its newest metadata', async (t) => {
  const table = icebergTable([['a', 1, 0]], {}, '00010-new');
  const read = (...names: string[]) => {
    const others = names.map((name) => [
      `t/metadata/${name}.metadata.json`,
      '{"location":"s3://old"}',
    ]);
    return committed({ ...table, ...Object.fromEntries(others) }, ['t/data/a'], {
      isFollowed: true,
      skipsGaps: true,
    });
  };
  const uuid = '77a083e8-7026-4e79-81be-64bd76c43a11';
  for (const names of [[uuid], ['00010-rival'], ['00000-first', '00000-second']])
    await t.throwsAsync(read(...names), refusedFor(/needs its catalog/));
  t.deepEqual(await read('v1', uuid), ['t/data/a']);
});

test('a dropped Iceberg table is not read in place of its successor', async (t) => {
  const table = icebergTable([['a', 1, 0]], { 'table-uuid': 'a', 'last-updated-ms': 5 });
  const read = (others: Record<string, [uuid: string, ms: number] | null>) => {
    const files = Object.entries(others).map(([name, about]) => [
      `t/metadata/${name}.metadata.json`,
      about ? JSON.stringify({ 'table-uuid': about[0], 'last-updated-ms': about[1] }) : '',
    ]);
    return committed({ ...table, ...Object.fromEntries(files) }, ['t/data/a'], {
      isFollowed: true,
    });
  };
  await t.throwsAsync(read({ '00001-b': ['b', 6] }), refusedFor(/dropped table/));
  await t.throwsAsync(
    read({ '00001-a': ['a', 1], '00002-a': ['a', 2], '00002-b': ['b', 6] }),
    refusedFor(/dropped table/),
  );
  t.deepEqual(await read({ '00001-b': ['b', 4], '00002-a': ['a', 6], '00002-killed': null }), [
    't/data/a',
  ]);
});

test('the files of a Hudi table are read if each is the only version of its group', async (t) => {
  const log = { 't/.hoodie/20.commit': '', 't/.hoodie/30.commit': '', 't/.hoodie/40.inflight': '' };
  const data = ['t/f-0_0-1-2_10.parquet', 't/g-0_0-1-2_20.parquet'];
  t.deepEqual(await committed(log, data), data);
  const pending = [...data, 't/g-0_0-1-2_40.parquet'];
  t.deepEqual(await committed(log, pending, { isFollowed: true }), data);
  for (const name of ['g-0_0-1-2_30.parquet', '.g-0_20.log.1_0-1-2', '.hoodie/50.replacecommit'])
    await t.throwsAsync(committed({ ...log, [`t/${name}`]: '' }, data), REFUSED);
});

test('a Hudi table is refused if a file that a commit lists is missing', async (t) => {
  const [old, current, other] = ['g-0_0-1-2_10', 'g-0_0-1-2_20', 'f-0_0-1-2_10'].map(
    (name) => `p_1=a/${name}.parquet`,
  );
  const commit = (...paths: string[]) => ({
    partitionToWriteStats: { 'p_1=a': paths.map((path) => ({ path })) },
  });
  const stats = { type: 'array', items: recordOf('stat', { path: ['null', 'string'] }) };
  const log = {
    't/.hoodie/10.commit': JSON.stringify(commit(old, other)),
    't/.hoodie/timeline/20_21.commit': avroFile(
      { partitionToWriteStats: ['null', { type: 'map', values: stats }] },
      [commit(current)],
    ),
  };
  const read = (...paths: string[]) =>
    committed(
      log,
      paths.map((path) => `t/${path}`),
      { isPattern: false },
    );
  t.is((await read(current, other)).length, 2);
  await t.throwsAsync(read(current), { code: 'SOURCE_TABLE_INCOMPLETE', message: /f-0_0-1-2_10/ });
  await t.throwsAsync(read(old, other), REFUSED);
});

test('an Iceberg commit that only a catalog can confirm is read only by choice', async (t) => {
  const table = icebergTable([['a', 1, 0]], {}, '00010-new');
  await t.throwsAsync(committed(table, ['t/data/a']), {
    code: 'SOURCE_TABLE_UNCONFIRMED',
    message: /00010-new\.metadata\.json.*--on-gap skip/,
  });
  t.deepEqual(await committed(table, ['t/data/a'], { skipsGaps: true }), ['t/data/a']);
});

test('a Hudi table is refused if its settings change what its files mean', async (t) => {
  const read = (files: Files) =>
    committed({ 't/.hoodie/20.commit': '', ...files }, ['t/g-0_0-1-2_20.parquet']);
  const setting = (line: string) => ({ 't/.hoodie/hoodie.properties': `#saved\nhoodie.${line}\n` });
  const refused: [Files, RegExp][] = [
    [setting('table.version=10'), /table version 10/],
    [setting('timeline.path=other'), /timeline/],
    [setting('bootstrap.base.path=s3\\://old'), /outside the table/],
    [{ 't/.hoodie/.schema/20.schemacommit': '' }, /schema on read/],
  ];
  for (const [files, message] of refused) await t.throwsAsync(read(files), refusedFor(message));
  t.is((await read(setting('timeline.path=timeline'))).length, 1);
});
