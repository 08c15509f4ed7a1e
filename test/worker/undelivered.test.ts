import test from 'ava';
import { seededRandom } from '../../src/core/index.ts';
import { Undelivered } from '../../src/worker/delivery/undelivered.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';

test('batches hold each line of the output log once, however appends and limits cut it', async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = seededRandom(seed);
    const below = (limit: number): number => random.u32() % limit;
    const lines = Array.from({ length: 60 }, (_, i) => `${i}`.repeat(below(12)));
    const log = Buffer.from(`skipped\n${lines.join('\n')}\n`);
    const fs = await openFiles(simDisk(seed).mount());
    await fs.create('output');
    for (let at = 0, end = 0; at < log.length; at = end) {
      end = at + 1 + below(50);
      await fs.append('output', log.subarray(at, end));
    }
    let from = 'skipped\n'.length;
    const undelivered = new Undelivered(
      fs,
      { name: 'output', format: 'plain' },
      { offset: from },
      new AbortController().signal,
    );
    while (lines.length > 0) {
      const limits = { bytes: 1 + below(80), records: 1 + below(8) };
      const bytesOf = (count: number): number => lines.slice(0, count).join('').length + count;
      let count = Math.min(limits.records, lines.length);
      while (count > 1 && bytesOf(count) > limits.bytes) count -= 1;
      const to = from + bytesOf(count);
      await undelivered.fill(limits);
      t.is(undelivered.cut(limits), to);
      t.deepEqual(undelivered.before(to).records().map(String), lines.splice(0, count));
      undelivered.drop(to);
      from = to;
    }
    t.is(undelivered.cut({ bytes: 100, records: 100 }), null);
    await undelivered.close();
    await fs.close();
  }
});
