/** `now()` over topics. */
import { checkNoFalseAlert, checkSlowPayment, linesOf } from '../../e2e/helpers/unpaid-orders.ts';
import { scaled } from '../../helpers/soak.ts';
import { kafkaTest } from './shared-broker.ts';

/** A step of the source has at most 1 MiB, which is about 25,000 of these messages. */
const BACKLOG = Array.from({ length: scaled(55_000, 100_000) }, () => 0);

kafkaTest('a backlog in a topic raises no false alert', async (t, { client, place, url }) => {
  // The second partition of each topic stays empty.
  for (const name of ['orders', 'payments']) await client.create(`clock-${name}`, 2);
  const add = (name: string, ids: readonly number[], ts: string): Promise<void> =>
    client.produce(
      `clock-${name}`,
      linesOf(ids, ts).map((value) => ({ value, partition: 0 })),
    );
  const [orders, payments] = [url('clock-orders'), url('clock-payments')];
  const addBacklog = (ts: string): Promise<void> => add('payments', BACKLOG, ts);
  await checkNoFalseAlert(t, place, { orders, payments, add, addBacklog });
});

kafkaTest('a message in a new partition raises no false alert', async (t, kafka) => {
  const { client, place, url } = kafka;
  await client.create('clock-growing', 1);
  let partition = 0;
  await checkSlowPayment(t, place, {
    payments: url('clock-growing'),
    async pay(id, ts) {
      await client.call('grow', 'clock-growing', ++partition + 1);
      await client.produce('clock-growing', [{ value: linesOf([id], ts)[0], partition }]);
    },
  });
});
