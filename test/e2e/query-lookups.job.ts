/** `JOIN lookup(...)` with a file as the table. */
import { appendFileSync, closeSync, existsSync, openSync, writeSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { holdSources } from './helpers/held-sources.ts';
import { Place, type Running, range } from './helpers/place.ts';
import { tableRows } from './helpers/table-rows.ts';

class Shop {
  readonly place: Place;
  readonly #t: ExecutionContext;
  #sales = 0;

  constructor(t: ExecutionContext, table: string) {
    this.#t = t;
    this.place = new Place(t);
    this.place.write('sales.jsonl', '{"id": 0, "item": "tea"}\n');
    this.place.write(
      'priced.sql',
      `SELECT id, price FROM 'sales.jsonl' LEFT JOIN lookup(${table}) USING (item)`,
    );
  }

  run(...more: string[]): Running {
    return this.start(['run', 'priced.sql', '--follow', '--to', 'out.jsonl', ...more]);
  }

  start(words: readonly string[]): Running {
    const job = this.place.start(words);
    this.#t.teardown(async () => {
      job.interrupt();
      await job.ended;
    });
    return job;
  }

  /** The price of the sale with this id, once it is there. */
  async priceOf(id: number): Promise<number | null> {
    const lines = () =>
      existsSync(this.place.path('out.jsonl')) ? this.place.lines('out.jsonl') : [];
    await until(() => lines().length > id, { what: `the result ${id}` });
    return lines()
      .map((line) => JSON.parse(line))
      .find((row) => row.id === id).price;
  }

  sell(item: string): Promise<number | null> {
    const id = ++this.#sales;
    appendFileSync(this.place.path('sales.jsonl'), `${JSON.stringify({ id, item })}\n`);
    return this.priceOf(id);
  }

  untilPrice(item: string, price: number | null): Promise<unknown> {
    return until(async () => (await this.sell(item)) === price, { what: `the price ${price}` });
  }
}

test('a version is not used while it is written, or if it lacks a column', async (t) => {
  const shop = new Shop(t, "'prices.csv'");
  shop.place.write('prices.csv', 'item,price\ntea,3\njam,5\n');
  const job = shop.run();
  await shop.priceOf(0);
  const file = openSync(shop.place.path('prices.csv'), 'w');
  writeSync(file, 'item,price\ntea,4\n');
  await until(() => job.stderr().includes('is still open for writing'), { what: 'the warning' });
  t.deepEqual([await shop.sell('tea'), await shop.sell('jam')], [3, 5]);
  writeSync(file, 'jam,6\n');
  closeSync(file);
  await shop.untilPrice('jam', 6);

  shop.place.write('prices.csv', 'item,cost\ntea,7\n');
  await until(() => /cannot reload .* has no column price/.test(oneLine(job.stderr())), {
    what: 'the warning',
  });
  t.is(await shop.sell('tea'), 4);
});

test('a resumed job waits for the new version, and so does one from a savepoint', async (t) => {
  const shop = new Shop(t, "'prices.csv'");
  const table = (price: number) =>
    `item,price\n${range(1, 60_000)
      .map((n) => `item${n},${n}\n`)
      .join('')}tea,${price}\n`;
  shop.place.write('prices.csv', table(3));
  const first = shop.run();
  t.is(await shop.priceOf(0), 3);
  first.interrupt();
  await first.ended;
  shop.place.write('prices.csv', table(4));
  const sold = shop.sell('tea');
  const second = shop.run();
  t.is(await sold, 4);
  await shop.place.done(t, ['savepoint', 'priced', 'saved', '--stop']);
  await second.ended;
  shop.place.write('prices.csv', table(5));
  const later = shop.sell('tea');
  shop.run('--from', 'saved');
  t.is(await later, 5);
});

test('a job that a retry resumes waits for the new version', async (t) => {
  const shop = new Shop(t, "'prices.csv'");
  const { place } = shop;
  const query =
    "SELECT id, price::INT AS price FROM 'sales.jsonl' JOIN lookup('prices.csv') USING (item)";
  place.write('priced.sql', query);
  place.write('sales.jsonl', '{"id": 1, "item": "jam"}\n{"id": 0, "item": "tea"}\n');
  place.write('prices.csv', 'item,price\ntea,3\njam,five\n');
  const first = shop.run('--types', 'price=VARCHAR');
  await shop.priceOf(0);
  first.interrupt();
  await first.ended;
  place.write('prices.csv', 'item,price\ntea,4\njam,5\n');
  appendFileSync(place.path('sales.jsonl'), '{"id": 2, "item": "tea"}\n');
  const retry = shop.start(['dlq', 'retry', 'priced']);
  t.deepEqual([await shop.priceOf(2), await shop.priceOf(1)], [4, 5]);
  t.regex(retry.stderr(), /the lookup table prices\.csv is read again/);
});

test('a file with a key is a log of updates, which is read first', async (t) => {
  const shop = new Shop(t, "source('prices.jsonl', key := 'item')");
  const updates = range(1, 100_000).map((price) => `{"item": "tea", "price": ${price}}\n`);
  shop.place.write('prices.jsonl', `${updates.join('')}{"item": "tea", "price": -1}\n`);
  const job = shop.run();
  t.is(await shop.priceOf(0), -1);
  appendFileSync(shop.place.path('prices.jsonl'), '{"item": "tea", "price": 4}\n');
  await shop.untilPrice('tea', 4);
  shop.place.write('prices.jsonl', '{"item": "jam", "price": 5}\n');
  t.regex((await job.ended).stderr, /was saved again, but a file with a key is a log of updates/);
});

test('after an outage, the stream waits for the backlog of its table', async (t) => {
  const shop = new Shop(t, "source('prices.jsonl', key := 'item')");
  const line = (price: number) => `{"item": "tea", "price": ${price}}\n`;
  shop.place.write('prices.jsonl', line(3));
  const first = shop.run();
  t.is(await shop.priceOf(0), 3);
  first.interrupt();
  await first.ended;
  appendFileSync(
    shop.place.path('prices.jsonl'),
    line(4).repeat(scaled(150_000, 400_000)) + line(5),
  );
  const sold = shop.sell('tea');
  shop.run();
  t.is(await sold, 5);
});

test.serial('a file that is saved again replaces its table, also in a second lookup', async (t) => {
  const shop = new Shop(t, "'items.csv') USING (item) LEFT JOIN lookup('prices.csv'");
  shop.place.write('items.csv', 'item,shelf\ntea,1\n');
  shop.place.write('prices.csv', 'item,price\ntea,3\njam,5\n');
  shop.run();
  t.is(await shop.priceOf(0), 3);
  shop.place.write('prices.csv', 'item,price\ntea,4\n');
  await shop.untilPrice('tea', 4);
  t.is(await shop.sell('jam'), null);
});

test.serial('a stop waits for the backlog of a table too', async (t) => {
  const shop = new Shop(t, "source('prices.jsonl', key := 'item')");
  const line = (price: number) => `{"item": "tea", "price": ${price}}\n`;
  shop.place.write('prices.jsonl', line(3));
  const first = shop.run();
  await shop.priceOf(0);
  first.interrupt();
  await first.ended;
  appendFileSync(
    shop.place.path('prices.jsonl'),
    line(4).repeat(scaled(150_000, 3_000_000)) + line(5),
  );
  const release = holdSources(t, 10);
  const sold = shop.sell('tea');
  shop.run();
  const hasReadSale = async () => {
    const { stdout } = await shop.place.run(['tasks', 'priced', '--json']);
    return JSON.parse(stdout || '[]')[0]?.counts.in === 2;
  };
  await until(hasReadSale, { what: 'the sale' });
  const stopped = shop.place.run(['stop', 'priced']);
  const isStopping = async () => (await shop.place.list('jobs'))[0].state.startsWith('stop');
  await until(isStopping, { what: 'the stop' });
  release();
  t.is((await stopped).code, 0);
  t.is(await sold, 5);
});

test('a JSON version that has lost a field is not used', async (t) => {
  const shop = new Shop(t, "'prices.jsonl'");
  shop.place.write('prices.jsonl', '{"item": "jam"}\n{"item": "tea", "price": 3}\n');
  const job = shop.run();
  t.is(await shop.priceOf(0), 3);
  shop.place.write('prices.jsonl', '{"item": "tea", "cost": 4}\n');
  await until(() => /cannot reload .* no row with the field price/.test(oneLine(job.stderr())), {
    what: 'the problem',
  });
  t.is(await shop.sell('tea'), 3);
});

test('a wider type does not rebuild the query', async (t) => {
  const shop = new Shop(t, "'prices.csv'");
  shop.place.write('prices.csv', 'item,price\ntea,3\n');
  shop.place.write(
    'priced.sql',
    "SELECT item, price, count(*) AS n FROM 'sales.jsonl' JOIN lookup('prices.csv') USING (item) GROUP BY 1, 2",
  );
  const job = shop.place.start(['run', 'priced.sql', '--follow', '--to', 'sqlite:out.db/prices']);
  const read = () => tableRows(shop.place.path('out.db'), 'prices');
  await until(() => read().some(({ item }) => item === 'tea'), { what: 'the first result' });
  shop.place.write('prices.csv', 'item,price\ntea,free\n');
  const { code, stderr } = await job.ended;
  t.is(code, 1);
  t.regex(stderr, /cannot be rebuilt, because lookup\(\) would enrich the earlier rows/);
});
