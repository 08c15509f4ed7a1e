/** Source transactions on their way to a destination that commits its progress, as a table does. */
import test, { type ExecutionContext } from 'ava';
import { timedOut } from '../../src/connectors/external/errors.ts';
import type { Destination, Rejection } from '../../src/connectors/index.ts';
import { type Clock, silentLog, systemClock } from '../../src/core/index.ts';
import { outputFileName, planJob } from '../../src/job/index.ts';
import { Delivery } from '../../src/worker/delivery/delivery.ts';
import { DeliveryLog } from '../../src/worker/delivery/delivery-log.ts';
import { fakeTable } from '../helpers/fake-table.ts';
import { sinkOf } from '../helpers/only-sink.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';
import { specOf } from '../leader/helpers/specs.ts';

const endpoint = { url: 'table://rows' };
const TRANSACTIONS = [['a', 'b', 'c'], ['d'], ['e', 'f', 'g', 'h']];
/** Back-off takes no time. */
const clock: Clock = {
  now: () => systemClock.now(),
  wall: () => systemClock.wall(),
  timer: (_ms, fire) => systemClock.timer(0, fire),
};

/** The values of each commit. @param judge returns or throws the answer to an append */
async function commits(
  t: ExecutionContext,
  judge: (values: string[]) => Rejection[],
  { storesProgress = true } = {},
): Promise<string[]> {
  const spec = specOf(1, [1]);
  const output = sinkOf(planJob('0af3', { ...spec, sink: { ...spec.sink, keep: 'last' } }));
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  const lines = TRANSACTIONS.flatMap((values) => [
    '\\B',
    ...values.map((v) => `${v}\t${v}`),
    '\\E',
  ]);
  await fs.create(outputFileName(output));
  await fs.append(outputFileName(output), Buffer.from(`${lines.join('\n')}\n`));
  const committed: string[] = [];
  let delivered = 0;
  const open = async (): Promise<Destination> => ({
    delivered: storesProgress ? delivered : null,
    async append({ to, records }) {
      const values = records.map(String);
      const rejections = judge(values);
      if (rejections.length > 0) return rejections;
      if (values.length > 0) committed.push(values.join(''));
      delivered = to;
      return [];
    },
    close: async () => undefined,
  });
  const bound = fakeTable(output, open);
  const delivery = new Delivery({
    ...{ output, bound, limits: { bytes: 1000, records: 100, waitMs: 0 }, epoch: 1, fs },
    deliveryLog: await DeliveryLog.open(fs, output, 1),
    host: { env: {}, clock, log: silentLog },
    signal: new AbortController().signal,
  });
  delivery.driver.flush({ isComplete: true });
  await delivery.run();
  return committed;
}

test('a batch that times out is divided only between transactions', async (t) => {
  let timeouts = 6;
  const judge = (): Rejection[] => {
    if (timeouts-- > 0) throw timedOut(endpoint, 'no answer');
    return [];
  };
  t.deepEqual(await commits(t, judge), ['abc', 'd', 'efgh']);
});

test('a transaction arrives in one commit without its rejected results', async (t) => {
  const judge = (values: string[]): Rejection[] =>
    values.flatMap((value, index) => ('bf'.includes(value) ? [{ index, reason: 'bad' }] : []));
  t.deepEqual(await commits(t, judge), ['acdegh']);
});

const blamesNoRecord = (values: string[]): Rejection[] =>
  values.includes('f') ? [{ index: null, reason: 'a deferred constraint' }] : [];

test('a transaction that is rejected without a culprit is left out as a whole', async (t) => {
  t.deepEqual(await commits(t, blamesNoRecord), ['abcd']);
});

test('a destination without commits loses only the culprit, found by halving', async (t) => {
  t.deepEqual(await commits(t, blamesNoRecord, { storesProgress: false }), ['abcd', 'e', 'gh']);
});
