/** See `npm run soak -- from-now`. */
import { ok } from 'node:assert';
import { seededRandom } from '../../../src/core/index.ts';
import { Workshop } from '../../crash/program.ts';
import { Brokers } from './brokers.ts';
import { runEditedPipeline } from './edited-pipeline.ts';

const [edits = 20, seed = 1] = process.argv.slice(2).map(Number);
/** A limit on bytes never deletes a message that is unread, however long a restart takes. It is about two rounds. */
const retention = { 'retention.bytes': '16000', 'segment.ms': '1000' };
const workshop = new Workshop();
const brokers = await Brokers.start(1, [
  'log.retention.check.interval.ms=500',
  'log.initial.task.delay.ms=500',
]);
try {
  const { client, dir } = brokers;
  let afterLoss = 0;
  const results = await runEditedPipeline({
    ...(await workshop.build()),
    ...{ client, dir, edits, retention, random: seededRandom(seed), log: console.log },
    url: (topic) => brokers.url(topic),
    async beforeEdit(topic, offset) {
      const readable = await client.call<unknown[]>('consume', topic);
      if (readable.length < 2 * offset) afterLoss += 1;
    },
  });
  ok(afterLoss > edits / 2, 'retention has deleted too little');
  console.log(
    `${edits} edits and ${edits} kills passed, ${afterLoss} of them after retention had deleted input; ${results} results equal the oracle`,
  );
} finally {
  workshop.close();
  await brokers.close();
}
