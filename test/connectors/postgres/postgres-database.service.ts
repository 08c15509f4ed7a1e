/** Jobs that read several tables of one database. */

import { existsSync } from 'node:fs';
import test from 'ava';
import { Workshop } from '../../crash/program.ts';
import { Place, range } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { scaled } from '../../helpers/soak.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { runTrial } from './database-trial.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

/** A folder, and the URLs of tables for a job in it. */
function placeOf(t) {
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const start = (words: string[]) => {
    const job = place.start(words);
    t.teardown(async () => {
      job.interrupt();
      await job.ended;
    });
    return job;
  };
  const untilLine = (file: string, pattern: RegExp) =>
    until(() => existsSync(place.path(file)) && pattern.test(place.text(file)), {
      what: `${pattern} in ${file}`,
    });
  const url = (table: string) => `${server.directUrl(table)}?${secret}`;
  return { place, secret, start, untilLine, url };
}

const slotsOf = (job: string) =>
  server.sql(`SELECT 1 FROM pg_replication_slots WHERE slot_name LIKE 'rainstorm_${job}_%'`);

testUnless(
  postgresMissing,
  'each result over three tables was true at a commit, through kills and migrations',
  async (t) => {
    const workshop = new Workshop();
    t.teardown(() => workshop.close());
    const [program, folder] = [await workshop.build(), tmpDir(t)];
    const trial = { server, schema: 'killed', program, folder, kills: 4, seed: 1, orders: 3000 };
    t.true((await runTrial({ ...trial, changeMsMax: scaled(1000, 4000) })).results >= 4);
  },
);

testUnless(postgresMissing, 'bounded tables are read at one commit', async (t) => {
  const { place, url } = placeOf(t);
  await server.sql(`CREATE TABLE debit (n int); CREATE TABLE credit (n int);
    INSERT INTO debit VALUES (1); INSERT INTO credit VALUES (1);
    CREATE FUNCTION gate() RETURNS boolean LANGUAGE sql AS 'SELECT pg_advisory_xact_lock(7) IS NOT NULL';
    CREATE VIEW gated AS SELECT * FROM debit WHERE gate()`);
  const commit = await server.begin(
    'SELECT pg_advisory_xact_lock(7); INSERT INTO debit VALUES (2); INSERT INTO credit VALUES (2)',
  );
  const sum = (table: string) => `(SELECT sum(n) FROM '${url(table)}') AS ${table}`;
  const job = place.start(['sql', `SELECT ${sum('gated')}, ${sum('credit')}`]);
  const waiting = () =>
    server.sql("SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted");
  await until(async () => (await waiting()).length > 0, { what: 'the copy of the first table' });
  await commit();
  t.like(await job.ended, { code: 0, stdout: '{"gated":1,"credit":1}\n' });
});

testUnless(postgresMissing, 'the progress counts the rows of a copy', async (t) => {
  const { start, url } = placeOf(t);
  await server.sql(`CREATE TABLE quick AS SELECT generate_series(1, 1234) AS n;
    CREATE VIEW slow AS SELECT 1 AS n WHERE pg_advisory_xact_lock(8) IS NOT NULL`);
  const commit = await server.begin('SELECT pg_advisory_xact_lock(8)');
  const query = `SELECT count(*) AS n FROM (FROM '${url('quick')}' UNION ALL FROM '${url('slow')}')`;
  const job = start(['sql', query, '--to', 'out.jsonl']);
  const isShown = () => job.stderr().includes('copying a snapshot, 1,234 records so far');
  await until(isShown, { what: 'the progress of the copy' }).finally(commit);
  t.is((await job.ended).code, 0);
});

testUnless(postgresMissing, 'a query follows a table as it gains and loses a key', async (t) => {
  const { place, start, url } = placeOf(t);
  await server.sql(`CREATE TABLE calls (id int NOT NULL, page text, n int); ALTER TABLE calls REPLICA IDENTITY FULL;
    INSERT INTO calls VALUES (1, 'a', 1), (2, 'a', 1), (3, 'a', 1), (4, NULL, 10)`);
  const query = `SELECT count(*) AS rows, count(page) AS pages, sum(n) AS n FROM '${url('calls')}'`;
  const job = start(['sql', query, '--follow', '--name', 'calls', '--to', url('called')]);
  const ended = job.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  const hasResult = async (expected: string) =>
    (await server.sql("SELECT 1 FROM pg_class WHERE relname = 'called'")).length > 0 &&
    (await server.sql('SELECT * FROM called'))[0] === expected;
  for (const [statements, expected] of [
    ['SELECT 1', '4|3|13'],
    ['DELETE FROM calls WHERE id = 1; UPDATE calls SET n = 100 WHERE id = 4', '3|2|102'],
    [
      'ALTER TABLE calls ADD PRIMARY KEY (id), REPLICA IDENTITY DEFAULT; DELETE FROM calls WHERE id = 2',
      '2|1|101',
    ],
    [
      `ALTER TABLE calls DROP CONSTRAINT calls_pkey, REPLICA IDENTITY FULL;
       INSERT INTO calls VALUES (3, 'b', 5)`,
      '3|2|106',
    ],
  ]) {
    await server.sql(`BEGIN; ${statements}; COMMIT`);
    await Promise.race([until(() => hasResult(expected), { what: expected }), ended]);
  }
  await place.done(t, ['stop', 'calls']);
  t.deepEqual(await slotsOf('calls'), []);
});

testUnless(postgresMissing, 'a query with * is rebuilt for each new column', async (t) => {
  const { place, start, url } = placeOf(t);
  await server.sql('CREATE TABLE cats (id int PRIMARY KEY); INSERT INTO cats VALUES (1), (2)');
  const query = `FROM '${url('cats')}' WHERE id > 1`;
  const job = start(['sql', query, '--follow', '--name', 'cats', '--to', url('kept_cats')]);
  const ended = job.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  const hasRows = async (expected: string) =>
    (await server.sql("SELECT 1 FROM pg_class WHERE relname = 'kept_cats'")).length > 0 &&
    (await server.sql('SELECT * FROM kept_cats ORDER BY id')).join(' ') === expected;
  for (const [statements, expected] of [
    ['SELECT 1', '2'],
    ["ALTER TABLE cats ADD name text; INSERT INTO cats VALUES (3, 'Tom')", '2|NULL 3|Tom'],
    ['ALTER TABLE cats ADD lives int DEFAULT 9', '2|NULL|9 3|Tom|9'],
    ['ALTER TABLE cats ADD age int DEFAULT floor(random())', '2|NULL|9|0 3|Tom|9|0'],
  ]) {
    await server.sql(statements);
    await Promise.race([until(() => hasRows(expected), { what: expected }), ended]);
  }
  await place.done(t, ['stop', 'cats']);
  t.deepEqual(await slotsOf('cats'), []);
});

testUnless(
  postgresMissing,
  'an empty string in a large copy is a value of a new column',
  async (t) => {
    const { place, start, url } = placeOf(t);
    await server.sql('CREATE TABLE dogs (id int PRIMARY KEY)');
    await server.sql('INSERT INTO dogs SELECT generate_series(1, 2000)');
    const query = `FROM '${url('dogs')}'`;
    const job = start(['sql', query, '--follow', '--name', 'dogs', '--to', url('kept_dogs')]);
    const ended = job.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
    const allRowsHave = (condition: string) => {
      const count = `SELECT count(*) FROM kept_dogs AS dog WHERE ${condition}`;
      const isMet = async () => (await server.sql(count).catch(() => [])).join() === '2000';
      return Promise.race([until(isMet, { what: condition }), ended]);
    };
    await allRowsHave('true');
    await server.sql("ALTER TABLE dogs ADD note text DEFAULT ''");
    await allRowsHave("to_jsonb(dog) ->> 'note' = ''");
    await place.done(t, ['stop', 'dogs']);
    t.deepEqual(await slotsOf('dogs'), []);
  },
);

testUnless(postgresMissing, 'a query fails rather than lose a new column', async (t) => {
  const { place, start, untilLine, url } = placeOf(t);
  await server.sql('CREATE TABLE pets (id int PRIMARY KEY); INSERT INTO pets VALUES (1)');
  const options = ['--follow', '--name', 'pets', '--to', 'out.jsonl'];
  const all = ['sql', `FROM '${url('pets')}'`, ...options];
  const job = start(all);
  await untilLine('out.jsonl', /"id":1/);
  await server.sql('ALTER TABLE pets ADD name text; INSERT INTO pets VALUES (2)');
  await untilLine('out.jsonl', /"id":2/);
  await server.sql("INSERT INTO pets VALUES (3, 'Rex')");
  const { code, stderr } = await job.ended;
  t.is(code, 1);
  t.regex(
    oneLine(stderr),
    /lack the field name, .* gained; .* cannot be rebuilt, .*; start over with --restart/,
  );
  t.notRegex(place.text('out.jsonl'), /"id":3/);
  t.regex(oneLine((await place.run(['stop', 'pets'])).stderr), /slot; `rainstorm stop pets --now`/);
  t.is((await slotsOf('pets')).length, 1);
  start([...all, '--restart']);
  await untilLine('out.jsonl', /"id":3,"name":"Rex"/);
  await place.done(t, ['stop', 'pets']);
});

testUnless(postgresMissing, 'a query waits for the snapshot of its table', async (t) => {
  const { place, start, untilLine, url } = placeOf(t);
  await server.sql('CREATE TABLE known (id int PRIMARY KEY); INSERT INTO known VALUES (1)');
  place.write('seen.csv', 'id\n1\n2\n');
  const commit = await server.begin('SELECT txid_current()'); // the slot waits for it
  const query = `SELECT s.id FROM 'seen.csv' s ANTI JOIN '${url('known')}' k ON k.id = s.id`;
  const job = start(['sql', query, '--follow', '--name', 'unknown', '--to', 'out.jsonl']);
  await until(() => / 2 in, 0 out/.test(job.stderr()), { what: 'the rows of the file' }).finally(
    commit,
  );
  await untilLine('out.jsonl', /"id":2/);
  await place.done(t, ['stop', 'unknown']);
  t.notRegex(place.text('out.jsonl'), /"id":1/);
});

testUnless(
  postgresMissing,
  'more than 64 tables share one slot, and keep their counts',
  async (t) => {
    const { place, start, untilLine, url } = placeOf(t);
    const numbers = range(0, scaled(66, 99));
    const create = (
      n: number,
    ) => `CREATE TABLE many${n} (id int PRIMARY KEY, note text, at timestamptz);
    INSERT INTO many${n} SELECT generate_series(1, ${n % 3});`;
    await server.sql(numbers.map(create).join(''));
    const union = numbers.map((n) => `SELECT id FROM '${url(`many${n}`)}'`).join(' UNION ALL ');
    place.write('many.sql', `SELECT count(*) AS n FROM (${union})`);
    start(['run', 'many.sql', '--follow', '--to', 'out.jsonl']);
    await untilLine('out.jsonl', new RegExp(`"n":${numbers.length}`));
    await server.sql(numbers.map((n) => `INSERT INTO many${n} VALUES (0);`).join(''));
    await untilLine('out.jsonl', new RegExp(`"n":${2 * numbers.length}`));
    t.is((await slotsOf('many')).length, 1);
    await place.done(t, ['stop', 'many']);
    t.is(place.lines('out.jsonl').length, 2);
    const tasks = await place.list<{ stage: number; counts: { in: number } }[]>('tasks', 'many');
    t.deepEqual(
      tasks.filter(({ stage }) => stage === 0).map(({ counts }) => counts.in),
      numbers.map((n) => (n % 3) + 1),
    );
  },
  // Its start takes as much processor time as ten other tests of this file.
  { isSerial: true },
);

testUnless(
  postgresMissing,
  'streams and queries share tables, also past a savepoint',
  async (t) => {
    const { place, start, untilLine, url } = placeOf(t);
    await server.sql(`CREATE TABLE dropped (id int PRIMARY KEY); CREATE TABLE kept (id int PRIMARY KEY);
    INSERT INTO dropped VALUES (1); INSERT INTO kept VALUES (1)`);
    const script = (first: string) => `import rainstorm
${first}
kept = rainstorm.jsonl('${url('kept')}', follow=True)
kept.to('rows.jsonl')
rainstorm.sql("SELECT sum(id) AS total FROM '${url('kept')}'", follow=True).to('total.jsonl')
rainstorm.run()`;
    const dropped = `dropped = rainstorm.jsonl('${url('dropped')}', follow=True)\ndropped.to('dropped.jsonl')`;
    place.write('shared.py', script(dropped));
    const first = start(['run', 'shared.py']);
    await untilLine('total.jsonl', /"total":1/);
    t.is((await slotsOf('shared')).length, 1);
    await place.done(t, ['savepoint', 'shared', 'saved', '--stop']);
    await first.ended;

    await server.sql('INSERT INTO dropped VALUES (2); INSERT INTO kept VALUES (2)');
    place.write('shared.py', script(''));
    start(['run', 'shared.py', '--from', 'saved']);
    await untilLine('total.jsonl', /"total":3/);
    const published =
      "SELECT tablename FROM pg_publication_tables WHERE pubname LIKE 'rainstorm_shared_%'";
    t.deepEqual(await server.sql(published), ['kept']);
    await place.done(t, ['stop', 'shared']);
    t.deepEqual(
      place.lines('rows.jsonl').map((line) => JSON.parse(line).id),
      [1, 2],
    );
    t.deepEqual(await slotsOf('shared'), []);
  },
);

testUnless(postgresMissing, 'only a migrated table is copied again', async (t) => {
  const { place, start, untilLine, url } = placeOf(t);
  await server.sql(`CREATE TABLE prices (id int PRIMARY KEY, n int); CREATE TABLE audit (id int PRIMARY KEY, n int);
    INSERT INTO prices VALUES (1, 1); INSERT INTO audit VALUES (1, 1)`);
  place.write(
    'mixed.py',
    `import rainstorm
audit = rainstorm.changes('${url('audit')}', follow=True)
audit.to('audit.jsonl')
prices = rainstorm.changes('${url('prices')}', follow=True)
rainstorm.sql('SELECT (SELECT sum(n) FROM p) AS p, (SELECT sum(n) FROM a) AS a', p=prices, a=audit).to('sums.jsonl')
rainstorm.run()`,
  );
  const first = start(['run', 'mixed.py']);
  await untilLine('sums.jsonl', /"p":1,"a":1/);
  first.interrupt();
  await first.ended;
  const insert = (id: number) =>
    `BEGIN; INSERT INTO prices VALUES (${id}, 1); INSERT INTO audit VALUES (${id}, 1); COMMIT;`;
  await server.sql(`${insert(2)} ALTER TABLE prices ALTER n TYPE int USING n * 10; ${insert(3)}`);
  const second = start(['run', 'mixed.py']);
  await untilLine('sums.jsonl', /"p":21,"a":3/);
  await server.sql(insert(4));
  await untilLine('sums.jsonl', /"p":22,"a":4/);
  t.is((await slotsOf('mixed')).length, 1);
  await place.done(t, ['stop', 'mixed']);
  t.regex((await second.ended).stderr, /prices: ALTER TABLE has rewritten.* copied again/);
  const after = (file: string) => place.lines(file).map((line) => JSON.parse(line).after);
  t.deepEqual(
    after('sums.jsonl').map(({ p, a }) => `${p} ${a}`),
    ['1 1', '21 3', '22 4'],
  );
  t.deepEqual(
    after('audit.jsonl').map(({ id }) => id),
    [1, 2, 3, 4],
  );
});

testUnless(postgresMissing, 'a partitioned join sees whole transactions', async (t) => {
  const { place, start, untilLine, url } = placeOf(t);
  await server.sql(
    'CREATE TABLE heads (id int PRIMARY KEY); CREATE TABLE tails (id int PRIMARY KEY)',
  );
  const join = `'${url('heads')}' h LEFT JOIN '${url('tails')}' t ON t.id = h.id`;
  place.write('pairs.sql', `SELECT h.id, t.id AS tail FROM ${join}`);
  const stage = { name: 'pairs', type: 'aggregate', run: 'pairs.sql', args: ['{"follow": true}'] };
  const sink = { file: 'out.jsonl', format: 'value' };
  start(
    place.job({
      name: 'pairs',
      sources: ['-'],
      stages: [{ ...stage, tasks: 2, tasksMax: 3 }],
      sink,
    }),
  );
  const pair = (n: number) =>
    `BEGIN; INSERT INTO heads VALUES (${n}); INSERT INTO tails VALUES (${n}); COMMIT;`;
  await server.sql(pair(0));
  await untilLine('out.jsonl', /"tail":0/);
  await server.sql(range(1, 200).map(pair).join(''));
  await untilLine('out.jsonl', /"tail":199/);
  await place.done(t, ['stop', 'pairs']);
  t.is(place.lines('out.jsonl').length, 200);
  t.notRegex(place.text('out.jsonl'), /"tail":null/);
});

testUnless(
  postgresMissing,
  'the timed streams of two bounded tables end, also in several tasks',
  async (t) => {
    const { place, url } = placeOf(t);
    const create = (table: string) => `CREATE TABLE ${table} AS SELECT n AS id, n % 7 AS shop,
    timestamptz '2026-03-01' + n * interval '1 minute' AS at FROM generate_series(1, 600) n;`;
    await server.sql(create('visits') + create('sales'));
    place.write(
      'hourly.py',
      `import rainstorm
from rainstorm import agg
for table, url in (('visits', '${url('visits')}'), ('sales', '${url('sales')}')):
    rows = rainstorm.jsonl(url)
    rows.timed('at')
    rows.aggregate({'n': agg.count()}, key='shop', every='1h').to(table + '.jsonl')
rainstorm.run()`,
    );
    for (const tasks of ['1', '2']) {
      await place.done(t, ['run', 'hourly.py', '--tasks', tasks]);
      for (const file of ['visits.jsonl', 'sales.jsonl']) {
        const counts = place.lines(file).map((line) => JSON.parse(line).n);
        t.deepEqual([counts.length, counts.reduce((sum, n) => sum + n)], [71, 600]);
      }
    }
  },
);

testUnless(postgresMissing, 'a mirror of a table without a key keeps each copy', async (t) => {
  await server.sql(`CREATE TABLE hits (n int, doc json, span interval, tags int[], at point);
    ALTER TABLE hits REPLICA IDENTITY FULL;
    INSERT INTO hits SELECT n % 3, doc::json, span::interval, tags::int[], '(1,2)' FROM generate_series(1, 6) n,
      unnest(ARRAY['null', NULL, '{"a": 1.50}']) doc, unnest(ARRAY['1 mon', '30 days']) span,
      unnest(ARRAY['{1}', '[0:0]={1}']) tags`);
  const { place, start, url } = placeOf(t);
  place.write(
    'hits.py',
    `import rainstorm
changes = rainstorm.changes('${url('hits')}', follow=True)
changes.to('${url('hits_copy')}', apply=True)
changes.filter(lambda change: True)
changes.to('${url('hits_filtered')}', apply=True)
rainstorm.run()
`,
  );
  const running = start(['run', 'hits.py']);
  const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  const holds = async (condition: string) => (await server.sql(`SELECT ${condition}`))[0] === 't';
  const untilHolds = (what: string) => Promise.race([until(() => holds(what), { what }), ended]);
  const digestOf = (table: string) =>
    `(SELECT string_agg(t::text, '' ORDER BY t::text) FROM ${table} t)`;
  const one = (condition: string) => `ctid = (SELECT min(ctid) FROM hits WHERE ${condition})`;
  await untilHolds("(to_regclass('hits_copy'), to_regclass('hits_filtered')) IS NOT NULL");
  for (const statements of [
    `DELETE FROM hits WHERE ${one("doc::text = 'null' AND array_lower(tags, 1) = 0")};
     DELETE FROM hits WHERE ${one("doc IS NULL AND span::text = '30 days'")};
     UPDATE hits SET n = n + 1; UPDATE hits SET n = NULL WHERE n = 2`,
    `DELETE FROM hits WHERE n = 1; TRUNCATE hits; INSERT INTO hits (n) VALUES (7), (7), (7);
     DELETE FROM hits WHERE ${one('true')}`,
  ]) {
    await server.sql(`BEGIN; ${statements}; COMMIT`);
    for (const mirror of ['hits_copy', 'hits_filtered'])
      await untilHolds(`${digestOf(mirror)} = ${digestOf('hits')}`);
  }
  await server.sql(`DELETE FROM hits WHERE ${one('true')};
    ALTER TABLE hits ADD PRIMARY KEY (n), REPLICA IDENTITY DEFAULT; UPDATE hits SET tags = '{}'`);
  const { code, stderr } = await running.ended;
  t.is(code, 1);
  t.regex(stderr, /the replica identity is now \(n\), and the mirror has no key/);
});
