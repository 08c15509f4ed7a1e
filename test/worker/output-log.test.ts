import test from 'ava';
import { silentLog } from '../../src/core/index.ts';
import { KernelPool } from '../../src/kernels/index.ts';
import { OutputLog, type OutputLogOptions } from '../../src/worker/sources/output-log.ts';

test('a new attempt frees the log that earlier, short attempts have left', async (t) => {
  const length = 20 * 1024 * 1024;
  const trims: number[] = [];
  const progress = { position: { offset: 0 }, line: 0, placed: [1] };
  const log = new OutputLog({
    fs: { trim: async (_name: string, to: number) => void trims.push(to) },
    writer: { name: 'wal', position: { seq: 0 }, append: async () => undefined },
    kernels: new KernelPool({ threads: 0, log: silentLog }),
    ...{ length, from: length - 100 },
    state: { progress, stopAt: null, slots: [], isOver: false },
  } as unknown as OutputLogOptions);
  await log.record({ outputs: [], progress, bytes: 0 } as never);
  await log.acknowledged([1]);
  t.deepEqual(trims, [length]);
});
