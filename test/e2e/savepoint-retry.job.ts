/** A savepoint just after `dlq retry`. `savepoint-retries.job.ts` has the variations. */
import test from 'ava';
import { RetriedOrders } from './helpers/retried-orders.ts';

test.serial('a savepoint waits for a retried record, and includes its result', async (t) => {
  const job = new RetriedOrders(t);
  await job.fail();
  job.write('fixed', '');
  await job.retry();
  t.notRegex((await job.save('--stop')).stderr, /dead letter/);
  t.deepEqual(job.ids(), [1, 2, 3]);
});
