/** `--freshness` over a topic. */
import { existsSync } from 'node:fs';
import {
  addUntilOneWaits,
  type CountingJob,
  jobView,
  lastTotal,
  untilCounted,
} from '../../e2e/helpers/freshness.ts';
import { follow } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';

const BURST = 30_000;

kafkaTest('a trickle in a topic rests, until a burst or a stop', async (t, kafka) => {
  const { client, place, url } = kafka;
  await client.create('resting', 2);
  const value = JSON.stringify({ n: 1, text: 'x'.repeat(50) });
  const produce = (length: number) =>
    client.produce(
      'resting',
      Array.from({ length }, () => ({ value })),
    );
  const job: CountingJob = {
    addRow: () => produce(1),
    shown: async () =>
      existsSync(place.path('out.jsonl')) ? lastTotal(place.text('out.jsonl')) : undefined,
    view: () => jobView(place),
  };
  await job.addRow();
  place.write('total.sql', `SELECT count(n) AS total FROM '${url('resting')}'`);
  follow(t, place, ['run', 'total.sql', '--follow', '--to', 'out.jsonl', '--freshness', '1h']);
  const beforeBurst = await addUntilOneWaits(job, 1);
  await produce(BURST);
  await untilCounted(job, beforeBurst + BURST);
  const total = await addUntilOneWaits(job, beforeBurst + BURST);
  t.like(await place.run(['stop', 'total']), { code: 0 });
  await untilCounted(job, total);
});
