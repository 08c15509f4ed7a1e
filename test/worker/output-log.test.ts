import test from 'ava';
import { seededRandom, silentLog, systemClock } from '../../src/core/index.ts';
import { LocalFileSystem } from '../../src/hydfs/index.ts';
import { KernelPool } from '../../src/kernels/index.ts';
import { nodeDisk } from '../../src/storage/index.ts';
import { OutputLog } from '../../src/worker/sources/output-log.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const ENTRY_BYTES = 1024 * 1024;
const ENTRIES = 6;

test('a new attempt frees the log that earlier, short attempts have left', async (t) => {
  const base = { disk: nodeDisk, clock: systemClock, random: seededRandom(1), log: silentLog };
  const more = { root: tmpDir(t), sync: 'os', segmentBytes: ENTRY_BYTES } as const;
  const fs = await LocalFileSystem.open({ ...base, ...more });
  t.teardown(() => fs.close());
  const earlier = await fs.openWriter('wal', 'task', 1, { create: true });
  for (let seq = 1; seq <= ENTRIES; seq++) {
    await earlier.append({ seq, parts: [new Uint8Array(ENTRY_BYTES)] });
  }
  const length = ENTRIES * ENTRY_BYTES;
  const progress = { position: { offset: 0 }, line: 0, placed: [1] };
  const log = new OutputLog({
    ...{ fs, length, from: length - ENTRY_BYTES },
    writer: await fs.openWriter('wal', 'task', 2),
    kernels: new KernelPool({ threads: 0, log: silentLog }),
    state: { progress, stopAt: null, reach: 0, slots: [], isOver: false },
  });
  await log.record({ outputs: [], progress, bytes: 0 });
  await log.acknowledged([1]);
  t.true((await fs.stat('wal')).trimmedTo >= length - ENTRY_BYTES);
});
