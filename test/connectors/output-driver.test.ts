import { setImmediate } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { type LogBatch, OutputDriver, TRANSACTION_BYTES_MAX } from '../../src/connectors/index.ts';
import { seededRandom, systemClock } from '../../src/core/index.ts';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { outputFileName, planJob } from '../../src/job/index.ts';
import { sinkOf } from '../helpers/only-sink.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';
import { specOf } from '../leader/helpers/specs.ts';

interface Followed {
  readonly fs: FileSystem;
  readonly driver: OutputDriver;
  append(text: string): Promise<unknown>;
}

async function follow(
  t: ExecutionContext,
  keep: 'all' | 'last',
  offset = 0,
  heldBytes?: number,
): Promise<Followed> {
  const spec = specOf(1, [1]);
  const output = sinkOf(planJob('0af3', { ...spec, sink: { ...spec.sink, keep } }));
  const fs = await openFiles(simDisk().mount());
  await fs.create(outputFileName(output));
  const { signal } = new AbortController();
  const options = { from: { offset }, countsResults: true, clock: systemClock, signal };
  const driver = new OutputDriver({ fs, output, heldBytes, ...options });
  t.teardown(() => driver.close().then(() => fs.close()));
  return { fs, driver, append: (text) => fs.append(outputFileName(output), Buffer.from(text)) };
}

/** A destination that notes the values of each batch. */
function collector(limits: { bytes: number; records: number }, delivered = 0) {
  return {
    delivered,
    limits: { ...limits, waitMs: 0 },
    batches: [] as string[][],
    async append(batch: LogBatch): Promise<void> {
      this.batches.push(batch.block().records().map(String));
      this.delivered = batch.to;
    },
  };
}

test('batches hold each line of the output log once, however appends and limits cut it', async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = seededRandom(seed);
    const below = (limit: number): number => random.u32() % limit;
    const lines = Array.from({ length: 60 }, (_, i) => `${i}`.repeat(below(12)));
    const log = `skipped\n${lines.join('\n')}\n`;
    const { driver, append } = await follow(t, 'all', 'skipped\n'.length);
    for (let at = 0, end = 0; at < log.length; at = end) {
      end = at + 1 + below(50);
      await append(log.slice(at, end));
    }
    const limits = { bytes: 1 + below(80), records: 1 + below(8) };
    const destination = collector(limits, 'skipped\n'.length);
    driver.flush({ isComplete: true });
    await driver.run(destination);
    for (const batch of destination.batches) {
      let count = Math.min(limits.records, lines.length);
      while (count > 1 && lines.slice(0, count).join('').length + count > limits.bytes) count -= 1;
      t.deepEqual(batch, lines.splice(0, count));
    }
    t.deepEqual(lines, []);
  }
});

test('a transaction is one batch, and an open one waits until its job has ended', async (t) => {
  const { driver, append } = await follow(t, 'last');
  await append('k\t1\n\\B\nk\t2\nk\t3\n');
  await append('k\t4\n\\E\n\\B\nk\t5\n');
  const destination = collector({ bytes: 1000, records: 2 });
  driver.flush({ isComplete: false });
  await driver.run(destination);
  t.deepEqual(destination.batches, [['1'], ['2', '3', '4']]);
  t.is(driver.openBytes, '\\B\nk\t5\n'.length);
  driver.flush({ isComplete: true });
  await driver.run(destination);
  t.deepEqual(destination.batches.slice(2), [['5']]);
});

test('the driver reads the next batch of a table while the destination writes one', async (t) => {
  const { driver, append } = await follow(t, 'all', 0, 1000);
  await append('1\n');
  const destination = collector({ bytes: 2, records: 1 });
  const collect = destination.append.bind(destination);
  destination.append = async (batch) => {
    if (batch.from === 0) {
      await append('2\n');
      while (driver.readTo === batch.to) await setImmediate();
      await append('3\n');
      await append('4\n');
      t.is(driver.readTo, 4);
    }
    await collect(batch);
  };
  driver.flush({ isComplete: true });
  await driver.run(destination);
  t.deepEqual(destination.batches, [['1'], ['2'], ['3'], ['4']]);
});

test('a batch is shortened between transactions, and inside one only if that is allowed', async (t) => {
  const { driver, append } = await follow(t, 'last');
  const first = '\\B\nk\t1\nk\t2\nk\t3\n\\E\n';
  const log = `${first}\\B\nk\t4\n\\E\n`;
  await append(log);
  const both = await driver.batchTo(log.length);
  t.is(both.shorten(2, { splitsTransaction: false }), first.length);
  const one = await driver.batchTo(first.length);
  t.is(one.shorten(2, { splitsTransaction: false }), null);
  t.is(one.shorten(2, { splitsTransaction: true }), '\\B\nk\t1\nk\t2\n'.length);
});

test('a transaction that outgrows the limit is passed on in parts', async (t) => {
  const { driver, append } = await follow(t, 'last');
  const line = `k\t${'x'.repeat(TRANSACTION_BYTES_MAX / 16)}\n`;
  await append('\\B\n');
  for (let i = 0; i < 17; i++) await append(line);
  const ends: unknown[] = [];
  const destination = {
    ...collector({ bytes: 1000, records: 2 }),
    async append({ to, end }: LogBatch): Promise<void> {
      ends.push(end);
      this.delivered = to;
    },
  };
  driver.flush({ isComplete: false });
  await driver.run(destination);
  t.deepEqual(ends, [{ offset: 3 + 16 * line.length, inTransaction: true }]);
});
