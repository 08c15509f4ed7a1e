/** Lookup tables that change between runs and while a job runs. */
import { appendFileSync, existsSync, renameSync, rmSync, utimesSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { Place, type Running, range } from './helpers/place.ts';

const PRICED = `import rainstorm
sales = rainstorm.jsonl()
prices = rainstorm.csv('prices.csv')
@sales.join(prices, key='item')
def priced(sale, price=None):
    return f"{sale['id']} {price.price if price else 'unknown'}"
`;

test('with `again: new-files`, each run reads the whole table', async (t) => {
  const place = new Place(t);
  const words = place.job({
    sources: ['sales'],
    stages: [{ name: 'priced', type: 'transform', run: 'priced.py' }],
    sink: { file: 'out.txt', format: 'value', again: 'new-files' },
  });
  place.write('priced.py', `${PRICED}sales.run()\n`);
  place.write('prices.csv', 'item,price\ntea,3\n');
  place.write('sales/1.jsonl', '{"id": 1, "item": "tea"}\n');
  await place.done(t, words);
  place.write('prices.csv', 'item,price\ntea,3\njam,5\n');
  place.write('sales/2.jsonl', '{"id": 2, "item": "tea"}\n{"id": 3, "item": "jam"}\n');
  await place.done(t, words);
  t.deepEqual(place.lines(), ['1 3', '2 3', '3 5']);

  place.write('priced.py', `${PRICED}prices.to('copy.csv')\nsales.run()\n`);
  await place.done(t, words);
  const { code, stderr } = await place.run(words);
  t.not(code, 0);
  t.regex(
    oneLine(stderr),
    /out of the lookup table prices\.csv.*give the join a source of its own/,
  );
});

/** A job that follows sales and looks up their prices. */
class Shop {
  readonly place: Place;
  #sales = 0;

  constructor(t: ExecutionContext, script: string, stage: object = {}) {
    this.place = new Place(t);
    this.place.write('priced.py', `${script}sales.run()\n`);
    this.place.write('sales.log', '');
    this.place.job({
      sources: [{ file: 'sales.log', follow: true }],
      stages: [{ name: 'priced', type: 'aggregate', run: 'priced.py', ...stage }],
      sink: { file: 'out.txt', format: 'value' },
    });
  }

  /** An old time of modification spares the wait for further writes. */
  publish(table: string): void {
    const written = this.place.write('prices.new', table);
    utimesSync(written, new Date(0), new Date(0));
    renameSync(written, this.place.path('prices.csv'));
  }

  start(t: ExecutionContext, ...options: string[]): Running {
    const running = this.place.start(['run', 'job.yaml', ...options]);
    t.teardown(() => suspend(running));
    return running;
  }

  sell(...items: string[]): void {
    const lines = items.map((item) => `${JSON.stringify({ id: this.#sales++, item })}\n`);
    appendFileSync(this.place.path('sales.log'), lines.join(''));
  }

  /** Sells the items, and returns the price that each was joined to. */
  async prices(...items: string[]): Promise<string[]> {
    this.sell(...items);
    await this.place.untilLines(this.#sales);
    const byId = new Map(this.place.lines().map((line) => line.split(' ') as [string, string]));
    return range(this.#sales - items.length, this.#sales).map((id) => byId.get(`${id}`) ?? '');
  }

  async untilPrice(item: string, price: string): Promise<void> {
    await until(async () => (await this.prices(item))[0] === price, {
      what: `${item} at ${price}`,
    });
  }
}

async function suspend(running: Running): Promise<void> {
  running.interrupt();
  await running.ended;
}

test('an update, a resumption and a savepoint each read the table again', async (t) => {
  const shop = new Shop(t, PRICED);
  const { place } = shop;
  shop.publish('item,price\ntea,3\njam,5\n');
  let running = shop.start(t);
  t.deepEqual(await shop.prices('tea', 'jam', 'oil'), ['3', '5', 'unknown']);

  shop.publish('name,price\ntea,4\n');
  const refused = await place.run(['update', 'job']);
  t.is(refused.code, 1);
  t.regex(oneLine(refused.stderr), /cannot reload the lookup table prices\.csv: .*'item'/);
  shop.publish('price;item\n4;tea\n9;oil\n');
  t.deepEqual(await shop.prices('tea'), ['3']);
  await place.done(t, ['update', 'job']);
  t.deepEqual(await shop.prices('tea', 'jam', 'oil'), ['4', 'unknown', '9']);

  await suspend(running);
  rmSync(place.path('prices.csv'));
  const unreadable = await shop.start(t).ended;
  t.is(unreadable.code, 2);
  t.regex(oneLine(unreadable.stderr), /cannot reload prices\.csv: .*--keep-state/);
  running = shop.start(t, '--keep-state');
  t.deepEqual(await shop.prices('tea'), ['4']);

  await suspend(running);
  shop.publish('item,price\ntea,6\n');
  running = shop.start(t);
  t.deepEqual(await shop.prices('tea', 'oil'), ['6', 'unknown']);

  await place.done(t, ['savepoint', 'job', 'saved', '--stop']);
  await running.ended;
  shop.publish('item,price\njam,7\n');
  shop.start(t, '--from', 'saved');
  t.deepEqual(await shop.prices('tea', 'jam'), ['unknown', '7']);
});

// Its table is stored as earlier releases stored every table.
test('a changed table that was read once refuses an update, and is reloaded after a savepoint', async (t) => {
  const shop = new Shop(t, `${PRICED}prices.to('copy.csv')\n`);
  const { place } = shop;
  shop.publish('item,price\ntea,3\n');
  const running = shop.start(t);
  t.deepEqual(await shop.prices('tea'), ['3']);
  t.notRegex(await place.done(t, ['update', 'job']), /prices/);
  for (const rows of ['tea,3\njam,5', 'tea,4']) {
    shop.publish(`item,price\n${rows}\n`);
    const refused = await place.run(['update', 'job']);
    t.is(refused.code, 2);
    t.regex(oneLine(refused.stderr), /cannot reload prices\.csv: it has changed, .*savepoint/);
  }
  await place.done(t, ['update', 'job', '--keep-state']);
  await place.done(t, ['savepoint', 'job', 'saved', '--stop']);
  await running.ended;
  place.write('priced.py', `${PRICED}sales.run()\n`);
  shop.start(t, '--from', 'saved');
  t.deepEqual(await shop.prices('tea'), ['4']);
});

test('a periodic reload keeps the previous rows while the file is unusable', async (t) => {
  const shop = new Shop(t, PRICED.replace("key='item'", "key='item', reload='50ms'"));
  shop.publish('item,price\ntea,3\n');
  const running = shop.start(t);
  t.deepEqual(await shop.prices('tea'), ['3']);
  shop.publish('');
  await until(() => running.stderr().includes('prices.csv is an empty file'), {
    what: 'a warning',
  });
  t.deepEqual(await shop.prices('tea'), ['3']);
  shop.publish('item,price\ntea,4\n');
  await shop.untilPrice('tea', '4');
  shop.publish('item,price\n');
  await shop.untilPrice('tea', 'unknown');
  await until(() => running.stderr().includes('has no rows any more'), { what: 'a warning' });
});

test('a record that failed on a row is retried with the corrected row', async (t) => {
  const shop = new Shop(t, PRICED.replace('price.price if', 'int(price.price) if'));
  shop.publish('item,price\ntea,3\njam,five\n');
  shop.start(t);
  shop.sell('jam', 'tea');
  await shop.place.untilLines(1);
  const letters = (): Promise<unknown[]> => shop.place.list('dlq', 'ls', 'job');
  await until(async () => (await letters()).length === 1, { what: 'the dead letter' });
  shop.publish('item,price\ntea,3\njam,5\n');
  await shop.place.done(t, ['update', 'job']);
  await shop.place.done(t, ['dlq', 'retry', 'job']);
  await shop.place.untilLines(2);
  t.deepEqual(shop.place.lines(), ['1 3', '0 5']);
});

test('no row of a SQLite table is late', async (t) => {
  const place = new Place(t);
  const database = new DatabaseSync(place.path('shop.db'));
  database.exec('CREATE TABLE sales (at); INSERT INTO sales VALUES (1800000900), (1800000000)');
  database.close();
  place.write('job.py', "import rainstorm\nrainstorm.jsonl().timed('at').run()\n");
  const { stdout, stderr } = await place.run(['run', 'job.py', 'sqlite:shop.db/sales']);
  t.is(stdout, '{"at": 1800000000}\n{"at": 1800000900}\n', stderr);
});

test('a SQLite table is reloaded, and a job over bounded input still ends', async (t) => {
  const script = PRICED.replace("csv('prices.csv')", "jsonl('sqlite:shop.db/prices')")
    .replace("key='item'", "key='item', reload='50ms'")
    .replace('price.price', "price['price']");
  const shop = new Shop(t, script);
  const database = new DatabaseSync(shop.place.path('shop.db'));
  t.teardown(() => database.close());
  database.exec(`PRAGMA journal_mode = WAL; CREATE TABLE prices (item, price);
    INSERT INTO prices VALUES ('tea', 9007199254740993), ('jam', 0.1 + 0.2), ('oil', 2.0)`);
  const running = shop.start(t);
  const exact = ['9007199254740993', '0.30000000000000004', '2.0'];
  t.deepEqual(await shop.prices('tea', 'jam', 'oil'), exact);
  database.exec("DELETE FROM prices WHERE item = 'jam'");
  await shop.untilPrice('jam', 'unknown');
  await suspend(running);

  shop.place.write('one.jsonl', '{"id": 1, "item": "oil"}\n');
  const { stdout, stderr } = await shop.place.run(['run', 'priced.py', 'one.jsonl']);
  t.is(stdout, '1 2.0\n', stderr);
});

/** Each item has a row in both halves of the table. The step stalls between them while `stall` exists. */
const HALVES = `import os, time, rainstorm
from rainstorm.hosts import answering
answering.WAITING_RECORDS = 0  # a few waiting sales pause an input, as thousands would
sales = rainstorm.jsonl()
prices = rainstorm.csv('prices.csv')
@prices.filter
def slowly(row):
    if row.item == 'middle':
        time.sleep(0.3)  # long enough for the rows so far to commit
    while row.item == 'last' and os.path.exists('stall'):
        open('stalled', 'w').close()
        time.sleep(0.02)
    return True
@sales.join(prices, key='item', reload='50ms')
def priced(sale, price):
    return f"{sale['id']} {price.price}"
`;

test('no sale sees half a table when a job is killed and rescaled during a reload', async (t) => {
  const items = range(0, 40).map((i) => `item${i}`);
  const half = (price: number): string => items.map((item) => `${item},${price}\n`).join('');
  const table = (price: number): string =>
    `item,price\n${half(price)}middle,0\n${'filler,0\n'.repeat(2000)}last,0\n${half(price)}`;
  const shop = new Shop(t, HALVES, { tasks: 2, tasksMax: 3 });
  const { place } = shop;
  let sold = 0;
  const sellAll = async (): Promise<void> => {
    shop.sell(...items);
    sold += items.length;
    await place.untilLines(2 * sold);
  };
  const stallIn = async (price: number): Promise<void> => {
    rmSync(place.path('stalled'), { force: true });
    place.write('stall', '');
    shop.publish(table(price));
    await until(() => existsSync(place.path('stalled')), { what: 'half a reload' });
  };
  shop.publish(table(1));
  const first = startRainstorm(t, ['run', 'job.yaml'], { cwd: place.dir });
  await sellAll();
  await stallIn(2);
  await sellAll();
  await first.kill('SIGKILL');

  shop.publish(table(3));
  rmSync(place.path('stall'));
  shop.start(t);
  await sellAll();
  await stallIn(4);
  const scaled = place.done(t, ['scale', 'job', 'priced', '3']);
  const isScaling = async (): Promise<boolean> =>
    (await place.list<JobView[]>('jobs'))[0].events.some(({ kind }) => kind === 'stage-scaled');
  await until(isScaling, { what: 'the start of rescaling' });
  rmSync(place.path('stall'));
  await scaled;
  while (!place.text().endsWith(' 4\n')) await sellAll();
  await place.done(t, ['stop', 'job']);

  const prices = range(0, sold).map((): string[] => []);
  for (const [id, price] of place.lines().map((line) => line.split(' '))) prices[+id].push(price);
  const seen = prices.map((pair) => pair.join());
  t.deepEqual(seen.slice(0, 120), [...Array(80).fill('1,1'), ...Array(40).fill('3,3')]);
  t.true(seen.slice(120).every((pair) => pair === '3,3' || pair === '4,4'));
  t.regex((await place.run(['verify', 'job'])).stdout, /\nPROVED: /);
});
