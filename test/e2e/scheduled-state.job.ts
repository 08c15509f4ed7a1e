/** A scheduled run continues the totals, joins, deduplication and windows of the runs before it. */
import { appendFileSync, copyFileSync, cpSync, renameSync, rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { Place } from './helpers/place.ts';
import { tableRows } from './helpers/table-rows.ts';

const APPENDED = 'sqlite:shop.db/t?again=new-files';
const UPSERTED = `${APPENDED}&keep=last&keyBy=shop`;
const TOTALS = "SELECT shop, sum(n) AS n FROM 'in' GROUP BY shop";

/** A job that is run again and again. */
class Load {
  readonly place: Place;
  readonly #t: ExecutionContext;
  readonly #words: readonly string[];
  #nights = 0;

  constructor(t: ExecutionContext, script: string, url: string, file = 'load.sql') {
    this.place = new Place(t);
    this.place.write(file, script);
    this.#t = t;
    this.#words = ['run', file, '-o', url];
  }

  /** Adds a file to the folder `in`. */
  add(...lines: string[]): this {
    this.#nights += 1;
    this.place.write(`in/${this.#nights}.csv`, `${lines.join('\n')}\n`);
    return this;
  }

  /** Each row as its values, sorted. */
  get rows(): string[] {
    const rows = tableRows(this.place.path('shop.db'), 't');
    return rows.map((row) => Object.values(row).join(' ')).sort();
  }

  async gives(rows: string[], ...options: string[]): Promise<void> {
    await this.place.done(this.#t, [...this.#words, ...options]);
    this.#t.deepEqual(this.rows, rows);
  }

  /** Runs the job once with another output. */
  runTo(url: string, ...options: string[]): ReturnType<Place['run']> {
    return this.place.run([...this.#words.with(-1, url), ...options]);
  }

  async fails(code: number, message: RegExp, ...options: string[]): Promise<void> {
    const ended = await this.place.run([...this.#words, ...options]);
    this.#t.is(ended.code, code, ended.stderr);
    this.#t.regex(oneLine(ended.stderr), message);
  }
}

test.serial('totals continue without their files, and through wider types', async (t) => {
  const load = new Load(t, `${TOTALS} HAVING sum(n) < 100`, UPSERTED);
  await load.add('shop,n', 'a,30', 'a,40', 'b,1').gives(['a 70', 'b 1']);
  await load.add('shop,n', 'a,5', 'c,2').gives(['a 75', 'b 1', 'c 2']);
  rmSync(load.place.path('in/1.csv'));
  await load.place.done(t, ['clean', 'load', '--yes']);
  await load.add('shop,n', 'a,50', 'c,2.5').gives(['b 1', 'c 4.5']);

  await load.fails(2, /no earlier run of load is known/, '--data', 'other');
  load.place.write('in/3.csv', 'shop,n\nc,3\n');
  await load.fails(2, /3\.csv has changed since it was loaded/);
  await load.gives(['a 5', 'c 5'], '--replace-rows');
});

test.serial('a run that does not count leaves the state as it was', async (t) => {
  const load = new Load(t, TOTALS, UPSERTED);
  const strict = ['--strict', '--types=n=INTEGER'];
  await load.add('shop,n', 'a,1').gives(['a 1'], ...strict);
  await load.place.done(t, ['run', 'load.sql']); // a trial that only prints its results
  await load.add('shop,n', 'a,2', 'a,four').fails(1, /strict/, ...strict);
  load.place.write('in/2.csv', 'shop,n\na,2\na,4\n');
  await load.gives(['a 7'], ...strict);

  load.place.write('load.sql', TOTALS.replace('sum', 'max'));
  await load.fails(
    2,
    /cannot continue its earlier runs.*--drop-state sql.*--replace-rows/,
    ...strict,
  );
  await load.add('shop,n', 'a,3').gives(['a 3'], ...strict, '--drop-state', 'sql');
  await load.gives(['a 4'], ...strict, '--replace-rows');
});

test.serial('totals are never replaced by a part after runs without state', async (t) => {
  const load = new Load(t, TOTALS, UPSERTED);
  await load.add('shop,n', 'a,1').gives(['a 1'], '--stateless');
  await load.add('shop,n', 'a,2').gives(['a 3']);
  await load.add('shop,n', 'b,4').fails(2, /would discard the totals/, '--stateless');
  await load.gives(['a 3', 'b 4'], '--stateless', '--drop-state', 'sql');
  rmSync(load.place.path('in/1.csv'));
  await load.add('shop,n', 'a,8').fails(2, /kept no state.*--drop-state.*--stateless/);
  t.deepEqual(load.rows, ['a 3', 'b 4']);
});

test.serial('appended totals are those of each run', async (t) => {
  const load = new Load(t, TOTALS, APPENDED);
  await load.add('shop,n', 'a,1', 'a,2').gives(['a 3']);
  await load.add('shop,n', 'a,4').gives(['a 3', 'a 4']);
});

test.serial('a join matches the rows of earlier runs', async (t) => {
  const load = new Load(t, "SELECT city, n FROM 'in' JOIN 'shops' USING (shop)", APPENDED);
  load.place.write('shops/1.csv', 'shop,city\na,Oslo\n');
  await load.add('shop,n', 'a,1', 'b,2').gives(['Oslo 1']);
  load.place.write('shops/2.csv', 'shop,city\nb,Rome\n');
  await load.add('shop,n', 'a,3').gives(['Oslo 1', 'Oslo 3', 'Rome 2']);
});

test.serial('a lookup does not hide a join of two streams', async (t) => {
  const join = "SELECT city, n FROM 'in' JOIN 'shops' USING (shop)";
  const query = `${join} UNION ALL SELECT city, n FROM 'in' JOIN lookup('a.csv') USING (shop)`;
  const load = new Load(t, query, APPENDED);
  load.place.write('a.csv', 'shop,city\nx,Riga\n');
  load.place.write('shops/1.csv', 'shop,city\na,Oslo\n');
  await load.add('shop,n', 'a,1', 'b,2').gives(['Oslo 1']);
  load.place.write('shops/2.csv', 'shop,city\nb,Rome\n');
  await load.add('shop,n', 'x,3').gives(['Oslo 1', 'Riga 3', 'Rome 2']);
});

test.serial('an outer join whose rows would change is refused', async (t) => {
  const load = new Load(t, "SELECT city, n FROM 'in' LEFT JOIN 'shops.csv' USING (shop)", APPENDED);
  load.place.write('shops.csv', 'shop,city\na,Oslo\n');
  await load.add('shop,n', 'a,1').fails(2, /cannot keep its state.*lookup\(\).*--stateless/);
  await load.gives(['Oslo 1'], '--stateless');
});

test.serial('each run reads the lookup table of a total again', async (t) => {
  const query =
    "SELECT city AS shop, sum(n) FROM 'in' JOIN lookup('shops.csv') USING (shop) GROUP BY 1";
  const load = new Load(t, query, UPSERTED);
  load.place.write('shops.csv', 'shop,city\na,Oslo\nb,Oslo\n');
  await load.add('shop,n', 'a,1', 'b,2').gives(['Oslo 3']);
  load.place.write('shops.csv', 'shop,city\na,Oslo\nb,Rome\n');
  await load.add('shop,n', 'a,4', 'b,8').gives(['Oslo 7', 'Rome 8']);
});

test.serial('lookups alone are no state, so the query may be edited', async (t) => {
  const joins = ['a', 'b'].map(
    (side) => `JOIN lookup('shops.csv') ${side} ON ${side}.shop = i.${side}`,
  );
  const query = `SELECT a.city AS start, b.city AS goal FROM 'in' i ${joins.join(' ')}`;
  const load = new Load(t, query, APPENDED);
  load.place.write('shops.csv', 'shop,city\nx,Oslo\ny,Rome\n');
  await load.add('a,b', 'x,y').gives(['Oslo Rome']);
  load.place.write('load.sql', `${query} WHERE i.a <> i.b`);
  await load.add('a,b', 'x,x', 'y,x').gives(['Oslo Rome', 'Rome Oslo']);
});

test.serial('a deduplication remembers the keys of earlier runs', async (t) => {
  const load = new Load(t, "SELECT DISTINCT shop FROM 'in'", APPENDED);
  await load.add('shop,n', 'a,1', 'a,2').gives(['a']);
  await load.add('shop,n', 'a,3', 'b,4').gives(['a', 'b']);
});

test.serial('a deduplication does not start empty after runs without state', async (t) => {
  const load = new Load(t, "SELECT DISTINCT shop FROM 'in'", APPENDED);
  await load.add('shop,n', 'a,1').gives(['a'], '--stateless');
  load.add('shop,n', 'a,2', 'b,3');
  await load.fails(2, /kept no state.*--drop-state sql.*--replace-rows.*--stateless/);
  await load.gives(['a', 'b'], '--replace-rows');
});

test.serial(
  'each run is sorted, and a window stays open until a later one passes its end',
  async (t) => {
    const windows = "tumble(timed('in', 'ts'), ts, INTERVAL '1 day')";
    const query = `SELECT day(window_start), count(*) FROM ${windows} GROUP BY window_start`;
    const load = new Load(t, query, APPENDED);
    await load.add('ts,n', '2026-06-02 10:00:00,1', '2026-06-01 10:00:00,1').gives(['1 1']);
    await load.add('ts,n', '2026-06-03 10:00:00,1', '2026-06-02 11:00:00,1').gives(['1 1', '2 2']);
  },
);

test.serial('a Python window stays open too', async (t) => {
  const script = `import rainstorm
from rainstorm import agg
days = rainstorm.csv('in').aggregate({'n': agg.count()}, time='ts', every='1d')
days.transform(lambda day: {'day': day.start[:10], 'n': day.n}).run()
`;
  const load = new Load(t, script, APPENDED, 'load.py');
  await load.add('ts,n', '2026-06-02 10:00:00,1', '2026-06-01 10:00:00,1').gives(['2026-06-01 1']);
  load.add('ts,n', '2026-06-03 10:00:00,1', '2026-06-02 11:00:00,1');
  await load.gives(['2026-06-01 1', '2026-06-02 2']);
});

test.serial('Python steps continue too', async (t) => {
  const script = `import rainstorm
from rainstorm import agg
cities = rainstorm.csv('shops.csv')
rows = rainstorm.csv('in').unique('id')

@rows.join(cities, key='shop')
def located(row, shop):
    return {'city': shop.city}

rows.aggregate({'n': agg.count()}, key='city').run()
`;
  const load = new Load(t, script, `${APPENDED}&keep=last&keyBy=city`, 'load.py');
  load.place.write('shops.csv', 'shop,city\na,Oslo\n');
  await load.add('id,shop', '1,a', '2,a').gives(['Oslo 2'], '--tasks', '2');
  load.place.write('shops.csv', 'shop,city\na,Oslo\nb,Rome\n');
  await load.add('id,shop', '2,a', '3,a', '4,b').gives(['Oslo 3', 'Rome 1'], '--tasks', '2');
});

test.serial('a database that lacks the previous run is refused', async (t) => {
  const load = new Load(t, "FROM 'in'", APPENDED);
  const [database, backup] = ['shop.db', 'backup.db'].map((name) => load.place.path(name));
  await load.add('shop,n', 'a,1').gives(['a 1']);
  copyFileSync(database, backup);
  await load.gives(['a 1']); // nothing is new
  await load.add('shop,n', 'b,2').gives(['a 1', 'b 2']);
  copyFileSync(backup, database);
  await load.add('shop,n', 'c,3').fails(2, /lacks what the previous run wrote.*--replace-rows/);
  rmSync(database);
  await load.fails(2, /lacks what the previous run wrote/);
  await load.gives(['a 1', 'b 2', 'c 3'], '--replace-rows');
});

test.serial('a data directory that lacks the previous run is refused', async (t) => {
  const load = new Load(t, "FROM 'in'", APPENDED);
  const [data, backup] = ['data', 'backup'].map((name) => load.place.path(name));
  await load.add('shop,n', 'a,1').gives(['a 1'], '--data', data);
  cpSync(data, backup, { recursive: true });
  await load.add('shop,n', 'b,2').gives(['a 1', 'b 2'], '--data', data);
  rmSync(data, { recursive: true });
  renameSync(backup, data);
  await load.place.done(t, ['run', 'load.sql', '--data', data]); // a trial
  await load.fails(2, /data directory does not know.*--restart/, '--data', data);
  rmSync(load.place.path('in/2.csv'));
  await load.gives(['a 1', 'b 2'], '--data', data, '--restart');
  await load.add('shop,n', 'c,3').gives(['a 1', 'b 2', 'c 3'], '--data', data);
});

test.serial('totals are refused if their table was emptied, except by the query', async (t) => {
  const load = new Load(t, `${TOTALS} HAVING sum(n) < 10`, UPSERTED);
  await load.add('shop,n', 'a,1').gives(['a 1']);
  await load.add('shop,n', 'a,10').gives([]);
  await load.add('shop,n', 'b,2').gives(['b 2']);
  const database = new DatabaseSync(load.place.path('shop.db'));
  database.exec('DELETE FROM t');
  database.close();
  await load.add('shop,n', 'c,3').fails(2, /lacks what the previous run wrote.*--replace-rows/);
  await load.gives(['b 2', 'c 3'], '--replace-rows');
});

test.serial('a run that starts over does not replace totals by a part', async (t) => {
  const load = new Load(t, TOTALS, UPSERTED);
  const forgetful = UPSERTED.replace('again=new-files&', '');
  await load.add('shop,n', 'a,1', 'b,2').gives(['a 1', 'b 2']);
  appendFileSync(load.place.path('in/1.csv'), 'b,4\n');
  t.is((await load.runTo(forgetful)).code, 0); // no row is gone
  await load.gives(['a 1', 'b 6']);

  load.place.write('in/1.csv', 'shop,n\na,7\n');
  await load.fails(2, /1\.csv has changed.*running totals/, '--overwrite');
  rmSync(load.place.path('in/1.csv'));
  load.add('shop,n', 'a,10');
  t.regex(oneLine((await load.runTo(forgetful)).stderr), /1\.csv is gone.*running totals/);
  await load.fails(2, /1\.csv is gone.*running totals/, '--overwrite');
  t.is((await load.runTo('trial.jsonl', '--overwrite')).code, 0);
  await load.gives(['a 11', 'b 6']);
});

test.serial('the advice to reload says which files are gone', async (t) => {
  const load = new Load(t, TOTALS, UPSERTED);
  await load.add('shop,n', '1,1', '2,2').gives(['1 1', '2 2']);
  rmSync(load.place.path('in/1.csv'));
  load.add('shop,n', '1,0.5', 'x,3');
  await load.fails(1, /--restart.*loses any input that is gone.*pass --replace-rows/);
  const wider = ['--types=shop=VARCHAR,n=DOUBLE', '--restart'];
  await load.fails(2, /put its files back \(the loaded file in.1\.csv is gone\)/, ...wider);
  const { stderr } = await load.runTo(UPSERTED, ...wider, '--replace-rows');
  t.regex(oneLine(stderr), /1\.csv is gone, so this reload lacks those rows/);
  t.deepEqual(load.rows, ['1 0.5', 'x 3']);
});

test.serial('an open window and its watermark go only with --drop-state', async (t) => {
  const windows = "tumble(timed('in', 'ts'), ts, INTERVAL '1 day')";
  const query = `SELECT day(window_start), count(*) FROM ${windows} GROUP BY window_start`;
  const load = new Load(t, query, APPENDED);
  await load.add('ts,n', '2020-03-01 10:00:00,1', '2020-11-01 10:00:00,1').gives(['1 1']);
  load.add('ts,n', '2020-03-02 10:00:00,1', '2020-03-03 10:00:00,1');
  await load.fails(2, /would discard .* open windows.*--drop-state sql/, '--stateless');
  await load.fails(1, /read 2020-11-01T10:00:00Z in in.1\.csv.*--drop-state sql.*in timed\(\)/);
  await load.gives(['1 1', '2 1'], '--drop-state', 'sql');
});

const LOCATED = `import rainstorm
rows = rainstorm.csv('in')

@rows.join(rainstorm.csv('shops.csv'), key='shop')
def located(row, shop):
    return {'city': shop.city, 'n': row.n}

rows.run()
`;

test.serial('the table of a Python join may change until a record lacks its match', async (t) => {
  const load = new Load(t, LOCATED, APPENDED, 'load.py');
  load.place.write('shops.csv', 'shop,city\na,Oslo\n');
  await load.add('shop,n', 'a,1').gives(['Oslo 1']);
  load.place.write('shops.csv', 'shop,city\na,Bonn\nb,Rome\n');
  await load.add('shop,n', 'b,2', 'c,3').gives(['Oslo 1', 'Rome 2']);
  await load.add('shop,n', 'a,4').gives(['Bonn 4', 'Oslo 1', 'Rome 2']);
  await load.place.done(t, ['run', 'load.py']); // a trial
  await load.place.done(t, ['clean', 'load', '--yes']);
  appendFileSync(load.place.path('shops.csv'), 'c,Riga\n');
  await load.add('shop,n', 'c,5').fails(2, /shops\.csv has changed.*reload=/);
  load.place.write('load.py', LOCATED.replace("key='shop'", "key='shop', reload='1h'"));
  await load.gives(['Bonn 4', 'Oslo 1', 'Riga 5', 'Rome 2']);
});

test.serial('a Python join does not miss a second match for an earlier record', async (t) => {
  const script = LOCATED.replace('shops.csv', 'shops');
  const load = new Load(t, script, APPENDED, 'load.py');
  load.place.write('shops/1.csv', 'shop,city\na,Oslo\n');
  await load.add('shop,n', 'a,1').gives(['Oslo 1']);
  load.place.write('shops/2.csv', 'shop,city\na,Rome\n');
  await load.add('shop,n', 'a,2').fails(1, /shops has changed.*reload=.*--restart/);
  t.deepEqual(load.rows, ['Oslo 1']);
  load.place.write('load.py', script.replace("key='shop'", "key='shop', reload='1h'"));
  await load.gives(['Oslo 1', 'Oslo 2', 'Rome 2'], '--restart');
});

const FIRST_VISITS = `import rainstorm
rows = rainstorm.csv('in')
seen = set()

@rows.filter
def is_first(row):
    is_new = row.shop not in seen
    seen.add(row.shop)
    return is_new

rows.run()
`;

test.serial("a step's own variables continue", async (t) => {
  const load = new Load(t, FIRST_VISITS, APPENDED, 'load.py');
  await load.add('shop,n', 'a,1', 'a,2').gives(['a 1']);
  await load.place.done(t, ['clean', 'load', '--yes']);
  await load.gives(['a 1']); // nothing is new
  rmSync(load.place.path('in/1.csv'));
  await load.add('n,shop', '3,a', '4,b').gives(['a 1', 'b 4']);
  await load.place.done(t, ['run', 'load.py']); // a trial
  load.place.write('load.py', FIRST_VISITS.replace('rows.filter', 'rows.filter(stateful=True)'));
  await load.add('shop,n', 'a,5', 'b,6', 'c,7').gives(['a 1', 'b 4', 'c 7']);

  await load.add('shop,n', 'a,8').gives(['a 1', 'a 8', 'b 4', 'c 7'], '--stateless');
  await load.add('shop,n', 'b,9').fails(2, /did not store the state.*--drop-state load/);
  await load.gives(['a 1', 'a 8', 'b 4', 'b 9', 'c 7'], '--drop-state', 'load');
});

test.serial("a step's own variables are refused beside other state", async (t) => {
  const script = FIRST_VISITS.replace("csv('in')", "csv('in').unique('n')");
  const load = new Load(t, script, APPENDED, 'load.py');
  await load.add('shop,n', 'a,1').gives(['a 1']);
  await load.add('shop,n', 'a,2').fails(2, /own variables.*--drop-state unique.*--stateless/);
  await load.gives(['a 1', 'a 2'], '--stateless', '--drop-state', 'unique');
});

test('a lateral unnest only appends, and so needs no state', async (t) => {
  const query = "SELECT shop, item FROM 'in', unnest(string_split(items, '+')) AS t(item)";
  const load = new Load(t, query, APPENDED);
  await load.add('shop,items', 'a,x+y').gives(['a x', 'a y']);
  await load.add('shop,items', 'a,x', 'b,z').gives(['a x', 'a x', 'a y', 'b z']);
});
