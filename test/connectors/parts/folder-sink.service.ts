/** Local folders as sinks. */
import { appendFileSync, cpSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import test from 'ava';
import { partitionFolder, partitionValues } from '../../../src/connectors/paths/partitions.ts';
import { linesOf, Place, same } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { toolsMissing } from '../parquet/tools.ts';
import { archiving, filesIn, jsonLines, readArchive } from './archives.ts';

const ODD = ['a/b', 'a b', 'NULL', '50%', 'a%2Fb', 'x=y', 'Köln', 'a+b', '..', 'a\nb', '*?[x]{y}'];

/** Each line of each part, after its partition. */
function contents(place: Place): string[] {
  const parts = filesIn(place.path('archive'));
  const lines = parts.flatMap((part) =>
    place.lines(`archive/${part}`).map((line) => `${dirname(part)} ${line}`),
  );
  return lines.sort();
}

test('partition values are escaped as Hive escapes them', (t) => {
  t.is(partitionFolder('k', 'a b+é}~'), 'k=a b+é}~');
  t.is(
    partitionFolder('k', '\0\n"#%\'*/:=?\\\x7f{[]^'),
    'k=%00%0A%22%23%25%27%2A%2F%3A%3D%3F%5C%7F%7B%5B%5D%5E',
  );
  t.is(partitionFolder('k', 'a._COPYING_'), 'k=a._COPYING%5F', 'readers would skip it');
  t.is(partitionFolder('k', 'a_$folder$'), 'k=a_$folder%24');
  for (const nothing of [null, ''])
    t.is(partitionFolder('k', nothing), 'k=__HIVE_DEFAULT_PARTITION__');
  for (const value of [...ODD, '__HIVE_DEFAULT_PARTITION__', '😀'])
    t.is(partitionValues('t', `t/${partitionFolder('k', value)}/part`).get('k'), value);
});

test('a timestamp names its partition as in SQL, and text stays as it is', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'n\n1\n');
  const query = `SELECT n, '2026-03-01T10:00:00Z' AS s, s::TIMESTAMP AS t, s::TIMESTAMPTZ AS z FROM 'in.csv'`;
  place.write('a.sql', `COPY (${query}) TO 'archive/' (format 'parquet', partition_by (s, t, z))`);
  await place.done(t, ['run', 'a.sql']);
  t.deepEqual(filesIn(place.path('archive')).map(dirname), [
    's=2026-03-01T10%3A00%3A00Z/t=2026-03-01 10%3A00%3A00/z=2026-03-01 10%3A00%3A00+00',
  ]);
  const { stdout } = await place.run(['sql', "SELECT hour(t) AS t, hour(z) AS z FROM 'archive/'"]);
  t.is(stdout, '{"t":10,"z":10}\n');
});

test('a result without a possible partition is a dead letter', async (t) => {
  const place = new Place(t);
  const good = '{"k":"a","n":9007199254740993,"x":{"k": 1}}\n{ "x":2, "\\u006b":"a" ,"n":true}\n';
  const bad = jsonLines([{ k: 'x'.repeat(254), n: 1 }, { k: [1], n: 1 }, { k: '\ud800' }, [1]]);
  place.write('in.jsonl', `${bad}${good}{"x":3}\n`);
  const said = await place.doneWithLetters(t, archiving(place, { partitionBy: ['k', 'n'] }));
  t.deepEqual(contents(place), [
    'k=__HIVE_DEFAULT_PARTITION__/n=__HIVE_DEFAULT_PARTITION__ {"x":3}',
    'k=a/n=9007199254740993 {"x":{"k": 1}}',
    'k=a/n=true {"x":2}',
  ]);
  t.regex(said, /some results lack the partition column 'k'/);
  const { stdout } = await place.run(['dlq', 'ls', 'keep']);
  for (const reason of [/255 bytes/, /holds a list/, /not valid Unicode/, /needs a JSON object/])
    t.regex(stdout, reason);
});

test('a job that is restored elsewhere continues its archive with again=append', async (t) => {
  const place = new Place(t);
  const script = "COPY (FROM 'in.jsonl') TO 'archive/?roll.every=1s' (format 'jsonl');";
  const untilParts = (count: number) =>
    until(() => existsSync(place.path('archive')) && contents(place).length >= count, {
      what: `${count} parts`,
    });
  place.write('in.jsonl', '{"id":1}\n');
  place.write('q.sql', script);
  const first = place.start(['run', 'q.sql', '--follow']);
  t.teardown(() => first.interrupt());
  await untilParts(1);
  await place.done(t, ['savepoint', 'q', 'saved', '--stop']);
  await first.ended;

  appendFileSync(place.path('in.jsonl'), '{"id":2}\n');
  place.write('q.sql', script.replace('?', '?again=append&'));
  const second = place.start(['run', 'q.sql', '--follow', '--data', 'other', '--from', 'saved']);
  t.teardown(() => second.interrupt());
  await untilParts(2);
  second.interrupt();
  await second.ended;
  t.deepEqual(contents(place), ['. {"id":1}', '. {"id":2}']);
});

test('an older copy of the data directory resumes only without the later parts', async (t) => {
  const place = new Place(t);
  const sink = "'archive/?roll.every=1s' (format 'jsonl', partition_by (k))";
  place.write('q.sql', `COPY (FROM 'in.jsonl') TO ${sink};`);
  const command = (data: string) => ['run', 'q.sql', '--follow', '--data', data];
  const add = (id: number) => appendFileSync(place.path('in.jsonl'), jsonLines([{ k: 'a', id }]));
  const runUntil = async (data: string, count: number): Promise<void> => {
    const running = place.start(command(data));
    t.teardown(() => running.interrupt());
    await until(() => existsSync(place.path('archive')) && contents(place).length >= count, {
      what: `${count} rows`,
    });
    running.interrupt();
    await running.ended;
  };
  add(1);
  await runUntil('data', 1);
  cpSync(place.path('data'), place.path('copy'), { recursive: true });
  add(2);
  await runUntil('data', 2);
  add(3);

  const { code, stderr } = await place.run(command('copy'));
  t.is(code, 1, stderr);
  t.regex(oneLine(stderr), /has later results than the job/);
  const later = filesIn(place.path('archive'))[1];
  t.true(oneLine(stderr).includes(`remove the files ${basename(later, 'jsonl')}*`), stderr);
  rmSync(place.path(`archive/${later}`));
  await runUntil('copy', 3);
  t.deepEqual(contents(place), ['k=a {"id":1}', 'k=a {"id":2}', 'k=a {"id":3}']);
});

test('no command deletes the parts of an earlier run', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', '{"k":"a","id":1}\n');
  const run = archiving(place, { partitionBy: ['k'] });
  await place.done(t, [...run, '--dry-run']);
  t.false(existsSync(place.path('archive')));
  await place.done(t, run);
  const first = filesIn(place.path('archive'));
  for (const flags of [[], ['--overwrite', '--restart'], ['--dry-run']]) {
    const { code, stdout, stderr } = await place.run([...run, ...flags]);
    t.not(code, 0);
    t.regex(stdout + stderr, /already has results, such as archive\/k=a\/part-/);
    t.regex(oneLine(stdout + stderr), /part-\S+; add to them with the option again=append/);
  }
  const other = await place.run(archiving(place, { partitionBy: ['id'], again: 'append' }));
  t.regex(oneLine(other.stderr), /are partitioned by k; write the new ones in the same way/);
  t.deepEqual(filesIn(place.path('archive')), first);

  await place.done(t, archiving(place, { partitionBy: ['k'], again: 'append' }));
  t.deepEqual(contents(place), ['k=a {"id":1}', 'k=a {"id":1}']);
  rmSync(place.path('archive'), { recursive: true });
  await place.done(t, archiving(place, { partitionBy: ['k'] }));
  t.deepEqual(contents(place), ['k=a {"id":1}']);
  t.false(readdirSync(place.dir).some((name) => name.startsWith('.part-')));
});

test('settings that a folder cannot have are refused at once', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', '{"k":"a","id":1}\n');
  for (const [sink, problem] of [
    [{ keep: 'last' }, /files are never rewritten/],
    [{ partitionBy: ['_k'] }, /would not find the partition column '_k'/],
    [{ partitionBy: ['k', 'k'] }, /listed twice/],
    [{ partitionBy: ['k'], format: 'kv' }, /the format kv lacks/],
    [{ partitionBy: ['k'], format: 'parquet', columns: ['k'] }, /all of its columns/],
    [{ partitionBy: ['k'], file: 'archive' }, /only a folder has partitions/],
    [{ file: 'archive/?roll.evry=1s' }, /roll.evry is not a known option/],
    [{ file: 'in.jsonl/deeper/' }, /the folder cannot be written/],
  ] as const) {
    const { code, stderr } = await place.run(archiving(place, sink));
    t.not(code, 0);
    t.regex(oneLine(stderr), problem);
  }
  t.false(existsSync(place.path('archive')));
});

test('a folder refuses a query that retracts or lacks the partition column', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', '{"day":"a","id":1}\n');
  for (const [statement, problem] of [
    ["COPY (SELECT day, count(*) FROM 'in.jsonl' GROUP BY 1) TO 'archive/'", /update or retract/],
    ["COPY (FROM 'in.jsonl') TO 'archive/' (partition_by (dya))", /did you mean 'day'/],
  ] as const) {
    const { code, stderr } = await place.run(['sql', statement, '--follow']);
    t.is(code, 2, stderr);
    t.regex(oneLine(stderr), problem);
  }
  t.false(existsSync(place.path('archive')));
});

testUnless(toolsMissing, 'all readers find the same partition values', async (t) => {
  const place = new Place(t);
  const rows = [...ODD, null, ''].map((k, id) => ({ id, k, day: `d${id % 2}` }));
  place.write('in.jsonl', jsonLines(rows));
  const copy = "COPY (FROM 'in.jsonl') TO 'archive/' (format 'parquet', partition_by (day, k))";
  await place.done(t, ['sql', copy]);
  const expected = rows.map((row) => ({ ...row, k: row.k || null }));
  t.deepEqual(await readArchive(place.path('archive')), { arrow: expected, duckdb: expected });
  const { stdout } = await place.run(['sql', "SELECT id, k, day FROM 'archive/'"]);
  const own = linesOf(stdout).map((line) => JSON.parse(line));
  t.deepEqual(
    own.sort((a, b) => a.id - b.id),
    expected,
  );
});

testUnless(toolsMissing, 'a late field shows in a partitioned folder', async (t) => {
  const place = new Place(t);
  const sink = { format: 'parquet', partitionBy: ['k'], again: 'append' };
  place.write('in.jsonl', '{"id":1,"k":"a","x":1}\n');
  await place.done(t, archiving(place, sink));
  place.write('in.jsonl', '{"id":2,"k":"b","x":1.5,"late":true}\n{"id":3,"k":"c","x":"text"}\n');
  t.regex(
    await place.doneWithLetters(t, archiving(place, sink)),
    /earlier files in archive\/ lack/,
  );
  const expected = [
    { id: 1, k: 'a', x: 1, late: null },
    { id: 2, k: 'b', x: 1.5, late: true },
  ];
  const found = await readArchive(place.path('archive'), '--by-name');
  t.deepEqual(found, { arrow: expected, duckdb: expected });
  t.regex((await place.run(['dlq', 'ls', 'keep'])).stdout, /does not fit the Parquet column 'x'/);
});

test('a query follows the Parquet folder that a Python job is writing', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', '{"id":1,"k":"a"}\n');
  const write = "to('archive/?roll.every=100ms', format='parquet', partition_by='k')";
  const read = "rainstorm.jsonl('in.jsonl', follow=True)";
  place.write('keep.py', `import rainstorm\n${read}.${write}\nrainstorm.run()\n`);
  const writer = place.start(['run', 'keep.py']);
  const hasPart = () => existsSync(place.path('archive/k=a')) && filesIn(place.path('archive'))[0];
  await until(hasPart, { what: 'the first part' });
  const query = "SELECT id, k FROM 'archive/'";
  const reader = place.start(['sql', query, '--follow', '--to', 'out.txt', '--data', 'reader']);
  await place.untilLines(1);
  appendFileSync(place.path('in.jsonl'), '{"id":2,"k":"b/c"}\n');
  await place.untilLines(2);
  for (const job of [writer, reader]) job.interrupt();
  await Promise.all([writer.ended, reader.ended]);
  t.deepEqual(place.lines(), ['{"id":1,"k":"a"}', '{"id":2,"k":"b/c"}']);
});

test('a pattern leaves out the parts in the folder that its job writes', async (t) => {
  const place = new Place(t);
  place.write('data/in.jsonl', '1\n');
  const sink = { file: 'data/out/', format: 'value', again: 'append' };
  const run = place.job({ sources: ['data/**/*.jsonl'], stages: [same], sink });
  await place.done(t, run);
  await place.done(t, run);
  const parts = filesIn(place.path('data/out'));
  t.deepEqual(
    parts.map((part) => place.text(`data/out/${part}`)),
    ['1\n', '1\n'],
  );
});

test('a load that would turn a column into text fails, and resumes with widen=text', async (t) => {
  const place = new Place(t);
  const load = (options = '') => [
    'sql',
    "FROM 'in/*.csv'",
    '-o',
    `archive/?again=new-files${options}`,
    '--format',
    'parquet',
  ];
  place.write('in/a.csv', 'id,x\n1,5\n');
  await place.done(t, load());
  place.write('in/b.csv', 'id,x\n2,free\n');
  const failed = await place.run(load());
  t.is(failed.code, 1);
  t.regex(failed.stderr, /widen=text/);
  await place.done(t, load('&widen=text'));
  const { stdout } = await place.run(['sql', "SELECT x FROM 'archive/' ORDER BY id"]);
  t.is(stdout, '{"x":"5"}\n{"x":"free"}\n');
});

testUnless(toolsMissing, 'nested fields widen, and the archive stays readable', async (t) => {
  const place = new Place(t);
  const append = (name: string, lines: string[], ...flags: string[]): Promise<string> => {
    place.write(name, `${lines.join('\n')}\n`);
    const to = ['--to', 'archive/?again=append&widen=text', '--format', 'parquet'];
    return place.done(t, ['sql', `FROM '${name}'`, ...to, ...flags]);
  };
  await append('a.jsonl', ['{"id":1,"p":{"price":5,"big":9007199254740993,"items":[{"n":1}]}}']);
  await append('b.jsonl', ['{"id":2,"p":{"price":2.5,"big":0.5,"items":[{"n":1.5,"size":"L"}]}}']);
  // The warning about a new member recommends this declaration.
  const asJson = ['{"id":3,"p":{"price":1,"big":7,"coupon":"A"}}'];
  await append('c.jsonl', asJson, '--types', 'p=JSON');
  const expected = [
    {
      id: 1,
      p: { price: 5, big: '9007199254740993', items: [{ n: 1, size: null }], coupon: null },
    },
    { id: 2, p: { price: 2.5, big: '0.5', items: [{ n: 1.5, size: 'L' }], coupon: null } },
    { id: 3, p: { price: 1, big: '7', items: null, coupon: 'A' } },
  ];
  t.deepEqual(await readArchive(place.path('archive'), '--by-name'), {
    arrow: expected,
    duckdb: expected,
  });
  const read = async (): Promise<unknown[]> => {
    const { stdout } = await place.run(['sql', "FROM 'archive/' ORDER BY id"]);
    return linesOf(stdout).map((line) => JSON.parse(line));
  };
  t.deepEqual(await read(), expected);

  // A value of another shape costs the column its type, but no row.
  await append('d.jsonl', ['{"id":4,"p":[1]}', '{"id":5,"p":"none"}']);
  t.deepEqual((await read()).slice(3), [
    { id: 4, p: [1] },
    { id: 5, p: 'none' },
  ]);
});
