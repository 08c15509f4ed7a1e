import { join } from 'node:path';
import test from 'ava';
import { silentLog } from '../../src/core/index.ts';
import { decodeRecord, frameRecord, KernelPool } from '../../src/kernels/index.ts';
import { WalWriter } from '../../src/worker/commits/wal-writer.ts';

function entry(seq: number, bytes: number) {
  const changes = [new Uint8Array(bytes).fill(seq)];
  const record = frameRecord({
    kind: 'batch',
    inputs: [],
    outputs: [],
    dead: [],
    keep: [],
    changes,
  });
  return { seq, record, meta: new Uint8Array(0) };
}

test('small records wait for a large one in the pool, and follow it as one batch', async (t) => {
  const kernels = new KernelPool({ threads: 1, log: silentLog });
  t.teardown(() => kernels.close());
  await kernels.warm();
  const logged: unknown[] = [];
  const wal = new WalWriter(
    {
      append: async ({ seq, parts }) => {
        logged.push([seq, decodeRecord(Buffer.concat(parts)).changes?.[0][0]]);
      },
    },
    kernels,
  );
  await Promise.all([entry(1, 2 ** 20), entry(2, 9), entry(3, 9)].map((each) => wal.append(each)));
  t.deepEqual(
    logged,
    [1, 2, 3].map((seq) => [seq, seq]),
  );
  t.deepEqual(kernels.stats, { inline: 1, offloaded: 1 });
});

test('no record reaches the log after a thread has died with one', async (t) => {
  const taskFile = join(import.meta.dirname, '../kernels/doomed-tasks.ts');
  const kernels = new KernelPool({ threads: 1, log: silentLog, taskFile });
  t.teardown(() => kernels.close());
  await kernels.warm();
  const wal = new WalWriter({ append: async ({ seq }) => t.fail(`${seq} was logged`) }, kernels);
  await Promise.all(
    [entry(1, 2 ** 20), entry(2, 9)].map((each) => t.throwsAsync(wal.append(each))),
  );
  await t.throwsAsync(wal.append(entry(3, 9)));
});
