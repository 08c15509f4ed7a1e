/** `update --from-now` on a cluster. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { isFault } from '../../src/core/index.ts';
import { range } from '../e2e/helpers/place.ts';
import { MINUTES, READINGS, readings } from '../e2e/helpers/readings.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, LONG_MS } from './cluster.ts';

function script(more: string): string {
  return `${READINGS}
COPY (SELECT id${more && ', temp'} FROM readings) TO 'plain.jsonl';
COPY (SELECT window_start, count(*) AS n${more} ${MINUTES}) TO 'minutes.csv';
COPY (SELECT count(*) AS n FROM readings WHERE id > ${more ? 1 : 0}) TO '${more ? 'new' : 'old'}.csv' (keep 'last');`;
}

test('the old query finishes its windows, and an output is replaced, although the node is killed after the edit', async (t) => {
  t.timeout(600_000);
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const nodes = await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  const file = join(cluster.dir, 'q.sql');
  let [near] = nodes;
  const succeeds = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await cluster.run([...words, '--cluster', near.address]);
    t.is(code, 0, stderr);
  };
  let service = await near.serve();
  t.teardown(() => service.close());
  const lines = async (name: string): Promise<string[]> => {
    const chunks = await Array.fromAsync(service.read(name)).catch((error: unknown) => {
      if (isFault(error, 'FILE_MISSING')) return []; // it appears with its first row
      throw error;
    });
    return Buffer.concat(chunks).toString().split('\n').slice(0, -1);
  };
  const read = async (from: number, to: number): Promise<void> => {
    if (from > 0) await service.append('readings.jsonl', Buffer.from(readings(from, to)));
    const isRead = async () => (await lines('plain.jsonl')).length >= to;
    await until(isRead, { what: `${to} rows`, deadlineMs: LONG_MS });
  };

  await service.create('readings.jsonl');
  await service.append('readings.jsonl', Buffer.from(readings(0, 15)));
  writeFileSync(file, script(''));
  await succeeds('run', file, '--follow', '--detach');
  await read(0, 15);
  writeFileSync(file, script(', max(temp) AS peak'));
  await succeeds('update', file, '--from-now');
  await read(15, 16);

  const [{ vm }] = (await service.tasks('q')).filter(({ stage }) => stage === 1);
  [near] = nodes.filter(({ address }) => address !== vm);
  await service.close();
  service = await near.serve();
  await nodes.find(({ address }) => address === vm)?.kill();
  await read(16, 30);
  await succeeds('stop', 'q');
  t.deepEqual(await lines('old.csv'), ['n', '14']);
  t.deepEqual(await lines('new.csv'), ['n', '15']);
  t.deepEqual(
    (await lines('plain.jsonl')).map((line) => JSON.parse(line)),
    range(0, 30).map((id) => (id < 15 ? { id } : { id, temp: 100 + id })),
  );
  t.deepEqual(
    (await lines('minutes.csv')).map((line) => line.slice(line.indexOf(',') + 1)),
    ['n,peak', '6,', '6,', '6,', '6,123', '6,129'],
  );
});
