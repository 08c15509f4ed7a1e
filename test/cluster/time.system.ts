/** Idle watermarks, `now()` and `lookup()` on a cluster. */
import test from 'ava';
import { present } from '../../src/core/index.ts';
import { range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, type ClusterProcess, LONG_MS } from './cluster.ts';

const [SECONDS, SHOPS, HOUR_MS] = [45, 4, 3_600_000];
/** The visits are stored beforehand, and only the clock releases them. A slow machine therefore makes none late. */
const QUERIES = {
  windows: `SELECT min(id) AS id, count(*) AS n
    FROM tumble(timed('visits.jsonl', 'ts', late := '1h', idle := '1s'), ts, INTERVAL '1 second')
    GROUP BY window_start, shop`,
  overdue: `SELECT id, count(*) AS n FROM 'visits.jsonl' WHERE ts < now() - INTERVAL '1 hour' GROUP BY id`,
  priced: `SELECT id, price AS n FROM 'orders.jsonl' JOIN lookup(source('prices.jsonl', key := 'item')) USING (item)`,
};

test.serial('time in SQL is exact when the node of a query and the leader die', async (t) => {
  t.timeout(600_000);
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  let service = await cluster.living[0].serve();
  t.teardown(() => service.close());
  const append = (name: string, ...rows: object[]): Promise<number> =>
    service.append(name, Buffer.from(rows.map((row) => `${JSON.stringify(row)}\n`).join('')));
  const results = async (job: string): Promise<{ id: number; n: number }[]> => {
    const text = Buffer.concat(await Array.fromAsync(service.read(`${job}.jsonl`))).toString();
    const lines = text.split('\n').slice(0, -1);
    const rows = lines.map((line) => JSON.parse(line)).map((row) => row.after ?? row);
    return rows.sort((a, b) => a.id - b.id);
  };
  const untilRows = (job: string, count: number): Promise<true> =>
    until(async () => (await results(job).catch(() => [])).length >= count, {
      what: `${count} results of ${job}`,
      deadlineMs: LONG_MS,
    });
  const killAndOrder = async (victim: ClusterProcess, id: number): Promise<void> => {
    await service.close();
    await victim.kill();
    service = await (await cluster.leader()).serve();
    await append('orders.jsonl', { id, item: 'tea' });
    await untilRows('priced', id + 1);
  };

  const [ids, start] = [range(0, SECONDS * SHOPS), Date.now() - HOUR_MS];
  const visits = ids.flatMap((id) => {
    const visit = { id, shop: id % SHOPS, ts: new Date(start + 1000 * Math.floor(id / SHOPS)) };
    return [visit, visit];
  });
  for (const name of ['visits', 'orders', 'prices']) await service.create(`${name}.jsonl`);
  await append('visits.jsonl', ...visits);
  await append('orders.jsonl', { id: 0, item: 'tea' });
  await append('prices.jsonl', { item: 'tea', price: 3 }, { item: 'tea', price: 4 });
  for (const [name, query] of Object.entries(QUERIES)) {
    const options = `--name ${name} --to ${name}.jsonl --follow --detach --tasks 2`.split(' ');
    const where = ['--cluster', cluster.living[0].address];
    const { code, stderr } = await cluster.run(['sql', query, ...options, ...where]);
    t.is(code, 0, stderr);
  }
  for (const name of Object.keys(QUERIES)) await untilRows(name, 1);

  const reader = (await service.tasks('windows')).find((task) => task.stageName.endsWith('-read'));
  const host = cluster.living.find(({ address }) => address === reader?.vm);
  const victim = present(host, 'a node keeps the watermark');
  await killAndOrder(victim, 1);
  await cluster.restart(victim);
  await cluster.complete();
  await cluster.voters(3);
  await cluster.whole();
  await killAndOrder(await cluster.leader(), 2);

  const pairs = ids.map((id) => ({ id, n: 2 }));
  const priced = range(0, 3).map((id) => ({ id, n: 4 }));
  for (const [name, rows] of Object.entries({ windows: pairs, overdue: pairs, priced })) {
    await untilRows(name, rows.length);
    await service.stop(name, 'drain');
    await Array.fromAsync(service.watch(name));
    t.deepEqual(await results(name), rows, name);
  }
});
