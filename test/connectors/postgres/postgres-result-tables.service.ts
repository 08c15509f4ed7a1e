/** What happens to the readers and the neighbours of a result table when a job alters it or replaces its rows. */
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { Client } from 'pg';
import { Place, type Running } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

let previous: Promise<unknown> = Promise.resolve();

/** In turn, because a job waits for the open transactions of other tests. Each gets a schema with its name. */
function testSchema(
  name: string,
  title: string,
  body: (t: ExecutionContext, schema: Schema) => Promise<void>,
): void {
  testUnless(postgresMissing, title, (t) => {
    t.timeout(900_000);
    const running = previous.then(async () => {
      await server.sql(`CREATE SCHEMA ${name}`);
      const schema = new Schema(t, name);
      await body(t, schema).finally(() => schema.close());
    });
    previous = Promise.allSettled([running]);
    return running;
  });
}

class Schema {
  readonly place: Place;
  readonly #name: string;
  readonly #secret: string;
  readonly #closers: (() => Promise<unknown>)[] = [];

  constructor(t: ExecutionContext, name: string) {
    this.place = new Place(t);
    this.#name = name;
    this.#secret = this.place.write('password', PASSWORD);
  }

  url(table: string): string {
    return `${server.directUrl(`${this.#name}.`)}${table}?password.file=${this.#secret}`;
  }

  sql(text: string): Promise<string[]> {
    return server.sql(`SET search_path = ${this.#name}; ${text}`);
  }

  /** Runs a Python file that has `url(name)` and `changes(name)`. */
  start(body: string, ...flags: string[]): Running {
    const head = `import rainstorm
def url(name): return f'${this.url('{name}')}'
def changes(name, options=''): return rainstorm.changes(url(name) + options, follow=True)`;
    this.place.write('job.py', `${head}\n${body}\nrainstorm.run()\n`);
    const running = this.place.start(['run', 'job.py', ...flags]);
    this.#closers.push(() => end(running));
    return running;
  }

  /** Waits until `table` exists and has a row that meets `condition`. */
  async until(running: Running, table: string, condition = 'true'): Promise<void> {
    const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
    const waiting = server.sql(`DO $$ BEGIN FOR turn IN 1..1200 LOOP
        SET LOCAL search_path = ${this.#name};
        IF to_regclass('${table}') IS NOT NULL THEN
          IF EXISTS (SELECT FROM ${table} WHERE ${condition}) THEN RETURN; END IF;
        END IF;
        COMMIT;
        PERFORM pg_sleep(0.1);
      END LOOP; RAISE 'the table has not caught up'; END $$`);
    await Promise.race([waiting, ended]);
  }

  /** Takes a snapshot without locking a table, and returns a function that reads the rows of tables in it. */
  async snapshot(): Promise<(table: string) => Promise<string[]>> {
    const login = { user: 'test', password: PASSWORD, database: 'postgres' };
    const client = new Client({ host: '127.0.0.1', port: server.port, ...login });
    await client.connect();
    this.#closers.push(() => client.end());
    await client.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL TimeZone = 'UTC'; SELECT`);
    return async (table) => {
      const { rows } = await client.query(
        `SELECT t::text FROM ${this.#name}.${table} t ORDER BY 1`,
      );
      return rows.map(({ t }) => t);
    };
  }

  async close(): Promise<void> {
    await Promise.all(this.#closers.map((close) => close()));
  }
}

async function end(running: Running): Promise<string> {
  running.interrupt();
  return oneLine((await running.ended).stderr).replace(/\s+/g, ' ');
}

testSchema(
  'older',
  'an older snapshot keeps its rows when result tables get wider types',
  async (t, db) => {
    await db.sql(String.raw`CREATE TABLE sales (id int PRIMARY KEY, n int, price numeric(6,2), note text, rate float8);
    INSERT INTO sales VALUES (1, 5, 1.25, E'a\tb\\N', 0.1::float8 + 0.2), (2, 7, 2, NULL, NULL);
    INSERT INTO sales SELECT id, 0, 0, repeat('x', 9000) FROM generate_series(3, 1000) id`);
    const body = `changes('sales').to(url('copy'), apply=True)
rainstorm.sql('SELECT max(n) AS most FROM t', t=changes('sales')).to(url('most'))
rainstorm.sql('SELECT sum(price) AS total FROM t', t=changes('sales')).to(url('total'))`;
    const first = db.start(body);
    await db.until(first, 'total');
    await end(first);
    await db.sql(`ALTER TABLE sales ALTER n TYPE bigint, ALTER price TYPE numeric(9,4);
    CREATE VIEW notes AS SELECT id, note FROM copy; GRANT SELECT ON copy TO PUBLIC`);
    const before = await db.sql('SELECT t::text FROM sales t ORDER BY 1');
    await db.sql('UPDATE sales SET n = 5000000000 WHERE id = 1; DELETE FROM sales WHERE id = 2');
    const rowsOf = await db.snapshot();
    const second = db.start(body);
    await db.until(second, 'most', 'most > 7');
    t.deepEqual(await rowsOf('most'), ['(7)']);
    t.deepEqual(await rowsOf('total'), ['(3.25)']);
    t.deepEqual(await rowsOf('copy'), before);
    t.deepEqual(
      await db.sql('(TABLE copy EXCEPT TABLE sales) UNION (TABLE sales EXCEPT TABLE copy)'),
      [],
    );
    t.deepEqual(
      await db.sql("SELECT count(*), has_table_privilege('public', 'copy', 'SELECT') FROM notes"),
      ['999|t'],
    );

    const third = await db.snapshot();
    await db.sql('TRUNCATE sales');
    await db.until(second, 'most', 'most IS NULL');
    t.is((await third('copy')).length, 999);
    t.notRegex(await end(second), /sees it empty/);
  },
);

testSchema(
  'deferred',
  'a deferred foreign key does not keep a mirror from changing',
  async (t, db) => {
    await db.sql(`CREATE TABLE shops (id int PRIMARY KEY); INSERT INTO shops VALUES (1);
    CREATE TABLE bills (id int PRIMARY KEY, shop int, n int); INSERT INTO bills VALUES (1, 1, 5)`);
    const running = db.start(
      "for name in 'shops', 'bills': changes(name).to(url(name + '_copy'), apply=True)",
    );
    await db.until(running, 'bills_copy');
    await db.sql(`ALTER TABLE bills_copy ADD FOREIGN KEY (shop) REFERENCES shops_copy DEFERRABLE INITIALLY DEFERRED;
    ALTER TABLE shops ALTER id TYPE bigint; ALTER TABLE bills ALTER shop TYPE bigint, ALTER n TYPE bigint;
    INSERT INTO shops VALUES (5000000000); INSERT INTO bills VALUES (2, 5000000000, 6000000000)`);
    await db.until(running, 'bills_copy', 'id = 2');
    await db.sql(`INSERT INTO bills VALUES (3, 1, 0); DELETE FROM bills WHERE id = 1;
    ALTER TABLE bills ADD note text; INSERT INTO bills VALUES (4, 1, 0, 'new')`);
    await db.until(running, 'bills_copy', 'id = 4');
    t.deepEqual(
      await db.sql('TABLE bills_copy ORDER BY id'),
      await db.sql('TABLE bills ORDER BY id'),
    );
    const said = await end(running);
    t.regex(said, /bills_copy\S* is rewritten for a new column type, .* sees it empty/);
    t.notRegex(said, /cannot reach/);
  },
);

/** The same steps in both databases. `child` refers to the unique column `shop` of the results. */
for (const kind of ['postgres', 'sqlite'] as const) {
  testSchema(
    `kept_${kind}`,
    `replacing results in ${kind} keeps the rows that refer to them`,
    async (t, db) => {
      const file = new DatabaseSync(db.place.path('out.db'));
      t.teardown(() => file.close());
      const to = kind === 'postgres' ? db.url('totals') : 'sqlite:out.db/totals';
      const sql = async (text: string): Promise<string[]> =>
        kind === 'postgres'
          ? db.sql(text)
          : file
              .prepare(text)
              .all()
              .map((row) => Object.values(row).join('|'));
      const run = (select: string, url = to) =>
        db.place.start(['sql', select.replace('@', "'sales.csv'"), '--to', url, '--replace-rows'])
          .ended;
      const keyed = (key: string) => `${to}${to.includes('?') ? '&' : '?'}keep=last&keyBy=${key}`;
      db.place.write('sales.csv', 'shop,n\n1,5\n2,7\n');
      t.like(await run('SELECT shop, sum(n) AS n, 1 AS old FROM @ GROUP BY 1', keyed('shop')), {
        code: 0,
      });
      await sql('CREATE UNIQUE INDEX by_n ON totals (n)');
      await sql('CREATE TABLE child (shop bigint REFERENCES totals (shop) ON DELETE CASCADE)');
      await sql('INSERT INTO child VALUES (1), (2)');

      db.place.write('sales.csv', 'shop,n\n1,6\n3,8\n');
      const replaced = await run('SELECT shop, sum(n) AS n FROM @ GROUP BY 1', keyed('shop'));
      t.is(replaced.code, 0, replaced.stderr);
      t.deepEqual(await sql('SELECT * FROM child'), ['1']);
      t.deepEqual(await sql('SELECT shop, n, coalesce(old, 0) FROM totals ORDER BY 1'), [
        '1|6|0',
        '3|8|0',
      ]);

      const rekeyed = await run('SELECT n AS m, min(shop) AS shop FROM @ GROUP BY 1', keyed('m'));
      t.regex(
        oneLine(rekeyed.stderr).replace(/\s+/g, ' '),
        /child"? refers; drop that foreign key/,
      );
      const appended = await run('SELECT shop, n, 2 AS old FROM @');
      t.regex(
        oneLine(appended.stderr).replace(/\s+/g, ' '),
        /ON DELETE would change another table/,
      );
      t.deepEqual([rekeyed.code, appended.code], [2, 2]);
      t.deepEqual(await sql('SELECT * FROM child'), ['1']);

      // Another key that has an index needs no new shape, and no deletion reaches a child that refers to nothing.
      const indexed = await run('SELECT n, min(shop) AS shop FROM @ GROUP BY 1', keyed('n'));
      t.is(indexed.code, 0, indexed.stderr);
      t.deepEqual(await sql('SELECT * FROM child'), ['1']);
      await sql('UPDATE child SET shop = NULL');
      // The old rows go first, or they would collide with the new ones in the primary key.
      const shifted = await run(
        'SELECT n + 1 AS n, min(shop) AS shop FROM @ GROUP BY 1',
        keyed('n'),
      );
      t.is(shifted.code, 0, shifted.stderr);
      const keyless = await run('SELECT shop + 1 AS shop, n FROM @');
      t.is(keyless.code, 0, keyless.stderr);
      t.deepEqual(await sql('SELECT shop, n FROM totals ORDER BY 1'), ['2|6', '4|8']);
      t.deepEqual(await sql('SELECT count(*) FROM child'), ['1']);
    },
  );
}

testSchema(
  'shared',
  'a mirror rounds nothing although its source is not copied again',
  async (t, db) => {
    const migrations = [
      ['money', '1.25', 'numeric(12,4)', '1.2345'],
      ['money[]', "'{1.25}'", 'numeric[]', "'{1.2345}'"],
      ['interval day', "'1 day'", 'interval', "'1 day 5 hours'"],
      ['char(5)', "'ab'", 'varchar(5)', "'cd'"],
      ['timestamptz', "'2026-03-01 10:30Z'", 'timestamp', "'2026-03-01 10:30'"],
      ['name', "'ab'", 'text', "repeat('x', 70)"],
      ['daterange', 'NULL', 'tsrange', "'[2026-03-01 10:30,2026-03-02 11:00)'"],
      ['jsonb', "'1'", 'text', "'plain'"],
      ['real', '0.5', 'double precision', '0.123456789012345'],
      ['numeric(10,2)', '1.5', 'numeric(12,4)', '1.2345'],
      ['date', "'2026-03-01'", 'timestamp', "'2026-03-01 10:30'"],
      ['timestamp', "'2026-03-01 10:30'", 'timestamptz', "'2026-03-01 10:30+02'"],
      ['real[]', "'{0.5}'", 'float8[]', "'{0.123456789012345}'"],
      ['date[]', "'{2026-03-01}'", 'timestamp[]', "'{2026-03-01 10:30}'"],
      ['time', "'10:30'", 'timetz', "'10:30+02'"],
      ['int', '1', 'text', "'007'"],
      ['boolean', 'true', 'text', "'yes'"],
    ];
    const listed = (text: (migration: string[], column: string) => string) =>
      migrations.map((migration, i) => text(migration, `c${i}`)).join();
    const old = listed(([, value]) => value);
    await db.sql(`CREATE TABLE wide (id int PRIMARY KEY, ${listed(([type], c) => `${c} ${type}`)});
    INSERT INTO wide VALUES (1, ${old})`);
    const running = db.start(`wide = changes('wide', '&onGap=skip')
wide.to(url('copy'), apply=True).to('log.jsonl')
wide.transform(dict)
wide.to(url('stepped'), apply=True)`);
    await db.until(running, 'copy');
    // One transaction has rows of the old types and of the new ones.
    await db.sql(`INSERT INTO wide VALUES (2, ${old});
    ALTER TABLE wide ${listed(([, , type], c) => `ALTER ${c} TYPE ${type} USING NULL`)};
    INSERT INTO wide VALUES (3, ${listed(([, , , value]) => value)})`);
    await db.until(running, 'copy', 'id = 3');
    const added = (table: string, columns: string) =>
      db.sql(`SELECT ${columns} FROM ${table} WHERE id = 3`);
    t.deepEqual(await added('copy', '*'), await added('wide', '*'));
    await db.until(running, 'stepped', 'id = 3');
    // After a step, a JSON column holds a string as JSON.
    const columns = listed(([type], c) => (type === 'jsonb' ? 'id' : c));
    t.deepEqual(await added('stepped', columns), await added('wide', columns));
  },
);

testSchema('later', 'a job rounds nothing in the table of an earlier mirror', async (t, db) => {
  await db.sql(`CREATE TABLE old (id int PRIMARY KEY, a money, b interval day, c date, d numeric(6,2), e time(0));
    INSERT INTO old VALUES (1, 1.25, '1 day', '2026-03-01', 1.5, '10:30')`);
  const first = db.start(
    `for name in 'kept', 'stepped', 'queried': changes('old').to(url(name), apply=True)`,
  );
  for (const name of ['kept', 'stepped', 'queried']) await db.until(first, name);
  await end(first);
  await db.sql(`CREATE TABLE new (id int PRIMARY KEY, a numeric, b interval, c timestamp, d numeric, e time);
    INSERT INTO new VALUES (2, 1.2345, '1 day 5 hours', '2026-03-01 10:30', 1.2345, '10:30:00.5')`);
  const second = db.start(
    `changes('new').to(url('kept') + '&again=append', apply=True)
new = changes('new')
new.transform(dict)
new.to(url('stepped') + '&again=append', apply=True)`,
    '--restart',
  );
  for (const name of ['kept', 'stepped']) {
    await db.until(second, name, 'id = 2');
    t.deepEqual(await db.sql(`SELECT * FROM ${name} ORDER BY id`), [
      '1|1.25|1 day|2026-03-01 00:00:00|1.50|10:30:00',
      ...(await db.sql('TABLE new')),
    ]);
  }
  const select = `SELECT * FROM '${db.url('new')}'`;
  await db.place.done(t, ['sql', select, '--to', db.url('queried'), '--replace-rows']);
  const near = (table: string) =>
    db.sql(`SELECT id, trim_scale(a), b, c, trim_scale(d), e FROM ${table}`);
  t.deepEqual(await near('queried'), await near('new'));
});

testSchema('moved', 'a key that changes to a wider value leaves no rounded row', async (t, db) => {
  await db.sql('CREATE TABLE rates (id numeric(6,2) PRIMARY KEY); INSERT INTO rates VALUES (1)');
  const running = db.start(
    `changes('rates', '&onGap=skip').to(url('copy'), apply=True).to('log.jsonl')`,
  );
  await db.until(running, 'copy');
  await db.sql('ALTER TABLE rates ALTER id TYPE numeric; UPDATE rates SET id = 2.3456');
  await db.until(running, 'copy', 'id = 2.3456');
  t.deepEqual(await db.sql('TABLE copy'), ['2.3456']);
});

testSchema(
  'told',
  'submission names separate commits, and cascades that can fail the job',
  async (t, db) => {
    const tables = (
      suffix: string,
      action: string,
    ) => `CREATE TABLE post${suffix} (id int PRIMARY KEY);
    CREATE TABLE tag${suffix} (post int PRIMARY KEY REFERENCES post${suffix} ${action && 'ON UPDATE CASCADE'});
    CREATE TABLE reply${suffix} (id int PRIMARY KEY, post int REFERENCES post${suffix} ${action});`;
    await db.sql(`${tables('', '')} ${tables('_copy', 'ON DELETE CASCADE')} INSERT INTO post VALUES (1);
    CREATE TABLE bag (n int); ALTER TABLE bag REPLICA IDENTITY FULL;
    CREATE TABLE bag_copy (n int UNIQUE); CREATE TABLE label (n int REFERENCES bag_copy (n) ON DELETE CASCADE);
    INSERT INTO bag_copy VALUES (1); INSERT INTO label VALUES (1)`);
    for (const [to, problem] of [
      ["url('bag_copy')", /ON DELETE would change another table/],
      ["'sqlite:copy.db/bag'", /Without a key, only a PostgreSQL table can mirror it/],
    ] as const) {
      const refused = db.start(`changes('bag').to(${to}, apply=True)`, '--overwrite');
      t.like(await refused.ended, { code: 2 });
      t.regex(await end(refused), problem);
    }
    const running =
      db.start(`for name in 'post', 'tag', 'reply': changes(name).to(url(name + '_copy'), apply=True)
changes('post').to(url('history'))`);
    await db.until(running, 'post_copy');
    const said = await end(running);
    t.regex(said, /do not all commit together[^:]*: \S+history can have dead letters/);
    t.regex(said, /tag_copy has a cascading [^;]*gets another key/);
    t.regex(
      said,
      /reply_copy has a cascading [^;]*gets the key of a row that has just been deleted/,
    );
  },
);

testSchema(
  'guarded',
  'a policy that keeps rows fails the job that replaces them',
  async (t, db) => {
    await db.sql(`CREATE ROLE clerk LOGIN PASSWORD '${PASSWORD}'; GRANT ALL ON SCHEMA guarded TO clerk;
    CREATE TABLE totals (n bigint); INSERT INTO totals VALUES (9); GRANT ALL ON totals TO clerk;
    ALTER TABLE totals ENABLE ROW LEVEL SECURITY;
    CREATE POLICY reads ON totals FOR SELECT USING (true);
    CREATE POLICY adds ON totals FOR INSERT WITH CHECK (true)`);
    db.place.write('in.csv', 'n\n1\n');
    const url = db.url('totals').replace('//test@', '//clerk@');
    const words = ['sql', "FROM 'in.csv'", '--to', url, '--replace-rows'];
    const shown = await db.place.run([...words, '--dry-run', '--json']);
    t.like(JSON.parse(shown.stdout).obstacles, [{ code: 'CONNECTOR_FAILED', exit: 1 }]);
    const { code, stderr } = await db.place.run(words);
    t.is(code, 1);
    t.regex(
      oneLine(stderr).replace(/\s+/g, ' '),
      /row-level security would keep .*add a policy for DELETE/,
    );
    t.deepEqual(await db.sql('TABLE totals'), ['9']);
    await db.sql('CREATE POLICY removes ON totals FOR DELETE USING (true)');
    const allowed = await db.place.run([...words, '--dry-run', '--json']);
    t.like(JSON.parse(allowed.stdout).sinks, [{ action: 'replace', rowsDeleted: null }]);
    await db.place.done(t, words);
    t.deepEqual(await db.sql('TABLE totals'), ['1']);
  },
);
