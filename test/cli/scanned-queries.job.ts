/** Queries whose tables several tasks scan, on a cluster of one node in this process. */
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import type { ExplainedPlan } from '../../src/job/index.ts';
import type { TaskView } from '../../src/leader/index.ts';
import { until } from '../helpers/poll.ts';
import { LoneNode } from './lone-node.ts';

const USERS = 7;
const PORTION = 400;
/** So long that a portion has several ranges. */
const NOTE = 'x'.repeat(1000);
/** The orders whose price is no plain number. */
const BAD = [5, 251];

const JOB = `name: totals
stages: [{ name: totals, type: aggregate, run: totals.sql, tasks: 2, tasksMax: 3 }]
sources: [{ file: '-' }]
sink: { file: totals.jsonl, format: value }
`;

function totalsQuery(price: string): string {
  return `SELECT /*+ EXCHANGE */ buyer, sum(${price}::BIGINT)::BIGINT AS total
  FROM source('orders.jsonl', follow := true, types := {price: 'VARCHAR'}) GROUP BY buyer`;
}

class Orders extends LoneNode {
  /** The ids of the orders that count. */
  readonly ids: number[] = [];
  #lines = 0;

  async append(verb = 'append'): Promise<void> {
    const ids = Array.from({ length: PORTION }, () => this.#lines++);
    this.ids.push(...ids.filter((id) => !BAD.includes(id)));
    const lines = ids.map((id) => {
      const price = BAD.includes(id) ? `$${id}` : `${id}`;
      return `${JSON.stringify({ id, buyer: id % USERS, price, note: NOTE })}\n`;
    });
    this.write('portion.jsonl', lines.join(''));
    await this.ask(`fs ${verb} orders.jsonl ./portion.jsonl`);
  }

  async scanners(job: string): Promise<TaskView[]> {
    const tasks: TaskView[] = JSON.parse(await this.ask(`tasks ${job} --json`));
    return tasks.filter(({ stageName }) => stageName === `${job}-scan`);
  }

  /** Waits until the totals are those of all orders. */
  async reach(): Promise<void> {
    const expected = new Array<number>(USERS).fill(0);
    for (const id of this.ids) expected[id % USERS] += id;
    const isReached = async (): Promise<boolean> => {
      const totals = new Array<number>(USERS).fill(0);
      type Change = { after: { buyer: number; total: number } | null };
      for (const { after } of await this.rows<Change>('totals.jsonl', USERS))
        if (after !== null) totals[after.buyer] = after.total;
      return totals.join() === expected.join();
    };
    await until(isReached, { what: `the totals ${expected}`, deadlineMs: 120_000 });
  }
}

test('scanning tasks give exact totals through kills, an edit, a retry, rescaling and a savepoint', async (t) => {
  t.timeout(600_000);
  const orders = new Orders(t);
  await orders.start();
  orders.write('totals.yaml', JOB);
  orders.write('totals.sql', totalsQuery('price'));
  await orders.append('create');
  await orders.ask('run totals.yaml --detach');
  await orders.reach();
  const [first, second] = await orders.scanners('totals');
  t.true((first.counts.in ?? 0) > 0 && (second.counts.in ?? 0) > 0, 'both tasks have had input');
  const letters = await orders.ask('dlq show totals');
  for (const line of BAD)
    t.regex(letters, new RegExp(`^\\d  line ${line + 1} of orders.jsonl`, 'm'));

  process.kill(first.pids[0], 'SIGKILL');
  await orders.append();
  await orders.start();
  await orders.reach();

  orders.write('totals.sql', totalsQuery('price').replace('/*+ EXCHANGE */', ''));
  await t.throwsAsync(orders.ask('update totals --from-now'), { message: /other stages/ });
  orders.write('totals.sql', totalsQuery("ltrim(price, '$')"));
  await orders.ask('update totals --from-now --keep-state');
  await orders.ask('dlq retry totals');
  orders.ids.push(...BAD);
  await orders.reach();

  await orders.append();
  await orders.ask('scale totals totals 3');
  await orders.append();
  await orders.reach();
  await orders.ask('savepoint totals totals.savepoint --stop');
  t.regex(await orders.ask('verify totals'), /PROVED: .* up to the savepoint/);

  await orders.append();
  await orders.ask('run totals.yaml --detach --from totals.savepoint');
  await orders.reach();
  t.is((await orders.scanners('totals')).length, 3);
  await orders.ask('stop totals');
  await orders.ask('attach totals --quiet');
});

test('a large file is scanned in its order, and again when a type proves too narrow', async (t) => {
  t.timeout(600_000);
  const orders = new Orders(t);
  await orders.start();
  const ids = Array.from({ length: 450_000 }, (_, id) => id);
  const priceOf = (id: number): number => (id === 400_000 ? 0.5 : id);
  // The rows are so short that a range has several blocks.
  const lines = ids.map((id) => `${id},${priceOf(id)},${NOTE.slice(0, 25)}\n`);
  orders.write('large.csv', `id,price,note\n${lines.join('')}`);
  await orders.ask('fs create large.csv ./large.csv');
  orders.write('few.sql', "SELECT /*+ EXCHANGE */ id, price FROM 'large.csv' WHERE id % 50 = 0");
  t.regex(await orders.ask('plan few.sql --tasks 2'), /several tasks scan large.csv/);
  const plan: ExplainedPlan = JSON.parse(await orders.plan('few.sql --tasks 2 --json'));
  t.regex(plan.oneTask?.[0].reason ?? '', /divides it among the tasks of few-scan/);
  await orders.ask('run few.sql --tasks 2 -o few.jsonl --quiet');
  const few = ids.filter((id) => id % 50 === 0).map((id) => ({ id, price: priceOf(id) }));
  t.deepEqual(await orders.rows('few.jsonl', few.length), few);
  const tasks: TaskView[] = JSON.parse(await orders.ask('tasks few --json'));
  t.deepEqual(
    plan.stages.flatMap(({ name, tasksMax }) => new Array(tasksMax).fill(name)),
    tasks.filter(({ stage }) => stage > 0).map(({ stageName }) => stageName),
  );
  const scanners = await orders.scanners('few');
  t.deepEqual(
    scanners.map(({ counts }) => (counts.in ?? 0) > 0),
    [true, true],
  );
});

const SPANS = `SELECT /*+ EXCHANGE */ n, max(highest) AS highest, count(*) AS buyers FROM (
  SELECT buyer, count(*) AS n, max(price) AS highest FROM source('prices.jsonl', follow := true) GROUP BY buyer
) GROUP BY n`;

test('a followed query with exchanges converts its state when a guessed type proves too narrow', async (t) => {
  t.timeout(600_000);
  const node = new LoneNode(t);
  await node.start();
  const add = async (verb: string, ...prices: number[]): Promise<void> => {
    const lines = prices.map((price, buyer) => `${JSON.stringify({ buyer, price })}\n`);
    node.write('portion.jsonl', lines.join(''));
    await node.ask(`fs ${verb} prices.jsonl ./portion.jsonl`);
  };
  const reach = (expected: object): Promise<unknown> => {
    const isReached = async (): Promise<boolean> => {
      const changes = await node.rows<{ after: object | null }>('spans.jsonl', 1);
      return changes.some(({ after }) => isDeepStrictEqual(after, expected));
    };
    return until(isReached, { what: JSON.stringify(expected), deadlineMs: 120_000 });
  };
  await add('create', 1, 2, 3, 4);
  node.write('spans.sql', SPANS);
  await node.ask('run spans.sql --follow --tasks 2 --detach -o spans.jsonl');
  await reach({ n: 1, highest: 4, buyers: 4 });
  await add('append', 2.5, 0);
  await reach({ n: 2, highest: 2.5, buyers: 2 });
  await node.start();
  await add('append', 0, 0, 0, 0);
  await reach({ n: 3, highest: 2.5, buyers: 2 });
  await reach({ n: 2, highest: 4, buyers: 2 });
  t.is(JSON.parse(await node.ask('jobs --json')).length, 1, 'it has not been rebuilt');
  await node.ask('stop spans');
});

const SHOP = `/*+ EXCHANGE */
CREATE VIEW orders AS FROM source('orders.jsonl', follow := true, types := {id: 'BIGINT', buyer: 'BIGINT'})
JOIN lookup(source('buyers.csv', types := {buyer: 'BIGINT', name: 'VARCHAR'})) USING (buyer);
COPY (SELECT id, name FROM orders WHERE id < 3) TO 'first.jsonl';
COPY (SELECT name, count(*) AS n FROM orders WHERE to_timestamp(id) < now() GROUP BY name) TO 'counts.jsonl';
`;

test('a script with two outputs, a lookup and now() runs in several tasks', async (t) => {
  t.timeout(600_000);
  const orders = new Orders(t);
  await orders.start();
  await orders.append('create');
  orders.write('buyers.csv', 'buyer,name\n0,ann\n1,bob\n');
  await orders.ask('fs create buyers.csv ./buyers.csv');
  orders.write('shop.sql', SHOP);
  await orders.ask('run shop.sql --follow --tasks 2 --detach');
  const first = await orders.rows<{ id: number }>('first.jsonl', 2);
  t.deepEqual(
    first.sort((a, b) => a.id - b.id),
    [
      { id: 0, name: 'ann' },
      { id: 1, name: 'bob' },
    ],
  );
  const tasks: TaskView[] = JSON.parse(await orders.ask('tasks shop --json'));
  t.is(tasks.filter(({ stageName }) => stageName === 'shop').length, 2);
  t.is((await orders.scanners('shop')).length, 2);
  await orders.append();
  const hasAll = async (): Promise<boolean> => {
    type Change = { after: { name: string; n: number } | null };
    const changes = await orders.rows<Change>('counts.jsonl', 2);
    const last = (name: string) => changes.findLast(({ after }) => after?.name === name)?.after?.n;
    return last('ann') === 115 && last('bob') === 115;
  };
  await until(hasAll, { what: 'the counts of both portions', deadlineMs: 120_000 });
  await orders.ask('stop shop');
  t.regex(await orders.ask('verify shop'), /its logs show no violation|^PROVED/m);
});
