import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import test from 'ava';
import { silentLog } from '../../src/core/index.ts';
import type { WriterEntry } from '../../src/hydfs/index.ts';
import { decodeRecord, frameRecord, KernelPool } from '../../src/kernels/index.ts';
import { payloadAfter, payloadOf } from '../../src/storage/index.ts';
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

test('records that share a sync are reported durable in order, wherever they were sealed', async (t) => {
  const kernels = new KernelPool({ threads: 1, log: silentLog });
  t.teardown(() => kernels.close());
  await kernels.warm();
  const arrived = [1, 2].map(() => Promise.withResolvers<void>());
  const sync = Promise.withResolvers<void>();
  const append = ({ seq }: { readonly seq: number }): Promise<void> => {
    arrived[seq - 1].resolve();
    return sync.promise;
  };
  const wal = new WalWriter({ append }, kernels);
  const durable: number[] = [];
  const large = wal.append(entry(1, 2 ** 20)).then(() => durable.push(1));
  await arrived[0].promise;
  const small = wal.append(entry(2, 9)).then(() => durable.push(2));
  await arrived[1].promise;
  sync.resolve();
  await Promise.all([large, small]);
  t.deepEqual(durable, [1, 2]);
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

test('the checksum that a record passes to the store is that of its bytes', async (t) => {
  const prefix = Buffer.from('request');
  const append = async ({ parts, crc }: WriterEntry): Promise<void> => {
    t.is(crc, crc32(Buffer.concat(parts)));
    t.deepEqual(payloadAfter(prefix, parts, crc), payloadOf([prefix, ...parts]));
  };
  const wal = new WalWriter({ append }, new KernelPool({ threads: 0, log: silentLog }));
  const sizes = [0, 1, 31, 4097, 100_003];
  t.plan(2 * sizes.length);
  for (const [i, size] of sizes.entries()) await wal.append(entry(i + 1, size));
});
