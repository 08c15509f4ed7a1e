/** The changing results of a query in sinks that limit or reject what they take. */
import { appendFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { Receiver } from '../connectors/http/receiver.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

test.serial('a followed join with SQLite reaches a webhook and Parquet whole', async (t) => {
  const place = new Place(t);
  const receiver = await new Receiver().start();
  t.teardown(() => receiver.stop());
  using database = new DatabaseSync(place.path('shop.db'));
  database.exec(
    'CREATE TABLE fees (shelf INTEGER, fee); INSERT INTO fees VALUES (7, 2), (8, 3), (8, 3)',
  );
  place.write('in.jsonl', '{"shelf":7}\n{"shelf":8}\n');
  place.write(
    'j.py',
    `import rainstorm
rainstorm.sql("""SELECT shelf, sum(fee)::DECIMAL(9,2) AS fee FROM 'in.jsonl' JOIN 'sqlite:shop.db/fees' USING (shelf)
  GROUP BY 1""", follow=True).to('${receiver.url()}').to('fees.parquet')
rainstorm.run()`,
  );
  const running = place.start(['run', 'j.py']);
  t.teardown(() => running.interrupt());
  const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  await Promise.race([ended, until(() => receiver.accepted.length > 0, { what: 'a request' })]);
  await place.done(t, ['stop', 'j']);
  t.notRegex((await running.ended).stderr, /warning/);
  t.deepEqual(receiver.accepted.map(({ body }) => body).sort(), [
    '{"op":"insert","before":null,"after":{"shelf":7,"fee":2.00}}',
    '{"op":"insert","before":null,"after":{"shelf":8,"fee":6.00}}',
  ]);
  const types = await place.run(['sql', "SELECT DISTINCT typeof(before) AS t FROM 'fees.parquet'"]);
  t.is(types.stdout, '{"t":"STRUCT(shelf BIGINT, fee DECIMAL(9,2))"}\n');
});

test.serial('a table that rejects a change gets no part of it until it is fixed', async (t) => {
  const place = new Place(t);
  using database = new DatabaseSync(place.path('shop.db'));
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 30000;
    CREATE TABLE stock (shelf INTEGER PRIMARY KEY, n INTEGER REFERENCES amounts);
    CREATE TABLE amounts (n INTEGER PRIMARY KEY); INSERT INTO amounts VALUES (1), (2)`);
  const stock = (): unknown => database.prepare('SELECT sum(n) AS n FROM stock').get()?.n;
  const query = "SELECT shelf, sum(n) AS n FROM 'in.jsonl' GROUP BY 1";
  const words = ['sql', query, '--follow', '--to', 'sqlite:shop.db/stock'];
  place.write('in.jsonl', '{"shelf":7,"n":1}\n{"shelf":8,"n":1}\n');
  const first = place.start(words);
  t.teardown(() => first.interrupt());
  await until(() => stock() === 2, { what: 'the first rows' });
  appendFileSync(place.path('in.jsonl'), '{"shelf":7,"n":8}\n{"shelf":8,"n":1}\n');
  t.regex((await first.ended).stderr.replace(/\s+/g, ' '), /leaves out no change/);
  t.is(stock(), 2);

  database.exec('INSERT INTO amounts VALUES (9)');
  const second = place.start(words);
  t.teardown(() => second.interrupt());
  await until(() => stock() === 11, { what: 'the change' });
  second.interrupt();
  await second.ended;
});

test.serial('steps after a changing query replace and maintain a table', async (t) => {
  const place = new Place(t);
  using database = new DatabaseSync(place.path('shop.db'));
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 30000;
    CREATE TABLE stock (shelf INTEGER UNIQUE, label TEXT); INSERT INTO stock VALUES (1, 'old')`);
  const stock = (): unknown =>
    database.prepare('SELECT group_concat(label ORDER BY label) AS labels FROM stock').get()
      ?.labels;
  place.write('in.jsonl', '{"shelf":7,"n":1}\n{"shelf":8,"n":1}\n{"shelf":null,"n":2}\n');
  place.write(
    'j.py',
    `import rainstorm
def pieces(n: int) -> int: return abs(n)
stock = rainstorm.sql("SELECT shelf, pieces(sum(n)) AS n FROM 'in.jsonl' GROUP BY 1 HAVING sum(n) <> 0",
  follow=True, functions=[pieces])
@stock.transform
def labelled(change):
    if row := change['after']:
        row['label'] = f"{row.pop('n')} on {row['shelf']}"
    return change
stock.to('sqlite:shop.db/stock', apply=True)
rainstorm.run()`,
  );
  t.regex((await place.run(['run', 'j.py'])).stderr, /--overwrite/);
  const running = place.start(['run', 'j.py', '--overwrite']);
  t.teardown(() => running.interrupt());
  const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  const shows = (labels: string): Promise<unknown> =>
    Promise.race([ended, until(() => stock() === labels, { what: labels })]);
  await shows('1 on 7,1 on 8,2 on None');
  appendFileSync(place.path('in.jsonl'), '{"shelf":7,"n":-1}\n{"shelf":null,"n":3}\n');
  await shows('1 on 8,5 on None');
  running.interrupt();
  await running.ended;
});

test.serial('a changing query over an empty source needs types to fill a table', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', '');
  const query = "SELECT shelf, count(*) AS n FROM 'in.jsonl' GROUP BY 1";
  const { stderr } = await place.run(['sql', query, '--follow', '--to', 'sqlite:shop.db/stock']);
  t.regex(oneLine(stderr).replace(/\s+/g, ' '), /needs the key of the query's results.*--types/);
});

test.serial('a query reads only its columns of a Parquet file', async (t) => {
  const place = new Place(t);
  place.write('in.csv', 'zip,n,note\n01067,1,a\n01067,1.5,b\n80331,,c\n01067,2,d\n');
  await place.done(t, ['sql', "FROM 'in.csv'", '--to', 'in.parquet']);
  const query = "SELECT zip, sum(n) AS n FROM 'in.parquet' GROUP BY 1 ORDER BY 1";
  const summary = await place.doneWithLetters(t, [
    'sql',
    query,
    '--types',
    'n=INTEGER',
    '--to',
    'out.jsonl',
  ]);
  t.regex(summary, / 2 of in.parquet: .*01067.*1\.5\}/);
  t.deepEqual(place.lines('out.jsonl'), ['{"zip":"01067","n":3}', '{"zip":"80331","n":null}']);
});
