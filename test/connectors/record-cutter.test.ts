import test from 'ava';
import { RecordCutter } from '../../src/connectors/text/record-cutter.ts';
import { BLOCK_TUPLES, evenSlots } from '../../src/tuples/index.ts';
import { kernels } from '../helpers/inline-kernels.ts';

test("each consumer's share of a read is about a block, however many consumers there are", async (t) => {
  const bytes = Buffer.from('x\n'.repeat(10 * BLOCK_TUPLES));
  for (const consumers of [1, 5]) {
    const cutter = new RecordCutter({
      routes: { consumers, slots: evenSlots(consumers, 1).tasks },
      kernels,
      text: { read: async (into: Uint8Array, at: number) => bytes.copy(into, 0, at) },
      offset: 0,
      format: { kind: 'lines' },
      file: 'in',
      sourceIndex: 0,
    });
    const cut = await cutter.take(0, Number.MAX_SAFE_INTEGER);
    t.true(cut.count > 0.8 * consumers * BLOCK_TUPLES, `${cut.count}`);
    t.is(cut.blocks.length, consumers);
  }
});
