/** `--freshness` on a cluster. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { isFault } from '../../src/core/index.ts';
import {
  addUntilOneWaits,
  type CountingJob,
  lastTotal,
  untilCounted,
} from '../e2e/helpers/freshness.ts';
import { Cluster } from './cluster.ts';

const ROW = Buffer.from('{"n":1}\n');

test('a node that does not run the source changes the freshness of its job', async (t) => {
  t.timeout(600_000);
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const nodes = await cluster.grow(2);
  await cluster.whole();
  const service = await nodes[0].serve();
  t.teardown(() => service.close());
  const succeeds = async (address: string, ...words: string[]): Promise<void> => {
    const { code, stderr } = await cluster.run([...words, '--cluster', address]);
    t.is(code, 0, stderr);
  };
  const job: CountingJob = {
    addRow: () => service.append('in.jsonl', ROW),
    async shown() {
      const chunks = await Array.fromAsync(service.read('out.jsonl')).catch((error: unknown) => {
        if (isFault(error, 'FILE_MISSING')) return []; // it appears with its first row
        throw error;
      });
      return lastTotal(Buffer.concat(chunks).toString());
    },
    view: () => service.job('total'),
  };
  await service.create('in.jsonl');
  await job.addRow();
  const file = join(cluster.dir, 'total.sql');
  writeFileSync(file, "COPY (SELECT count(n) AS total FROM 'in.jsonl') TO 'out.jsonl'");
  await succeeds(nodes[0].address, 'run', file, '--follow', '--detach', '--freshness', '1h');
  const total = await addUntilOneWaits(job, 1);

  const [source] = (await service.tasks('total')).filter(({ stage }) => stage === 0);
  const [other] = nodes.filter(({ address }) => address !== source.vm);
  await succeeds(other.address, 'update', 'total', '--freshness', '0');
  await untilCounted(job, total);
  const epochs = (await service.tasks('total')).map(({ epoch }) => epoch);
  t.deepEqual(new Set(epochs), new Set([1]));
});
