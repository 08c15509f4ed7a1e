import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { isFault, silentLog, spareBytes } from '../../src/core/index.ts';
import {
  commit,
  decodeRecord,
  dedup,
  formatSink,
  frameRecord,
  ingest,
  KernelPool,
  type KernelPoolOptions,
  OFFLOAD_BYTES,
  splitSource,
} from '../../src/kernels/index.ts';
import { decodeBlock, encodeTextBlock, evenSlots } from '../../src/tuples/index.ts';

const slots = evenSlots(3, 1).tasks;
const chunk = Buffer.from(
  Array.from({ length: 3000 }, (_, i) => `line ${i}, "${'x'.repeat(i % 90)}"\r\n`).join(''),
);
const sourceArgs = {
  chunk,
  final: true,
  sourceIndex: 0,
  keyPrefix: Buffer.from('a.csv:'),
  firstLine: 0,
  maxTuples: 5000,
  consumers: 3,
  slots,
};
const source = splitSource(sourceArgs);
const { bytes: block, count } = source.blocks[0];
const answers = Buffer.from(
  Array.from({ length: count }, (_, i) =>
    i % 3 === 0 ? 'filter\n' : `forward\nkey: ${i % 50}\nvalue: v${i}\n`,
  ).join(''),
);
const commitArgs = { answers, count, block, skip: 0, consumers: 3, slots };

/** A pool whose threads are up, closed after the test. */
async function warmPool(t: ExecutionContext, options: Partial<KernelPoolOptions> = {}) {
  const pool = new KernelPool({ threads: 1, log: silentLog, offloadBytes: 0, ...options });
  t.teardown(() => pool.close());
  await pool.warm();
  return pool;
}

test('the pool gives what the kernel gives inline', async (t) => {
  const pool = await warmPool(t);
  t.deepEqual(await pool.run('source', sourceArgs), source);
  t.deepEqual(
    await pool.run('ingest', { block, skip: 3, dead: [9] }),
    ingest({ block, skip: 3, dead: [9] }),
  );
  const blocks = source.blocks.map(({ bytes }) => ({ bytes, firstSeq: 5, takenSeq: 6 }));
  t.deepEqual(await pool.run('dedup', { blocks, form: 'pairs' }), dedup({ blocks, form: 'pairs' }));
  t.deepEqual(await pool.run('commit', commitArgs), commit(commitArgs));
  const sinkArgs = { answers, count, skip: 0, format: 'json' } as const;
  t.deepEqual(await pool.run('sink', sinkArgs), formatSink(sinkArgs));
  const wrong = { ...commitArgs, answers: Buffer.from('oops\n'), count: 1 };
  t.deepEqual(await pool.run('commit', wrong), commit(wrong));
  t.deepEqual(pool.stats, { inline: 0, offloaded: 6 });
});

test('faults and assertions come back from a thread as what they are', async (t) => {
  const pool = await warmPool(t);
  const bad = block.subarray(1);
  const inline = t.throws(() => ingest({ block: bad, skip: 0 }));
  const pooled = await t.throwsAsync(pool.run('ingest', { block: bad, skip: 0 }));
  t.true(isFault(pooled, 'BLOCK_INVALID'));
  t.is(pooled.message, inline.message);
  await t.throwsAsync(pool.run('commit', { ...commitArgs, count: 1 }), {
    name: 'AssertionFailure',
    message: 'every input has its answer',
  });
  t.deepEqual(pool.stats, { inline: 0, offloaded: 2 });
});

test('the pool drops exactly the records that were taken before', async (t) => {
  const pool = await warmPool(t);
  const text = Buffer.from('11\n12\n13\n14\n');
  const bytes = encodeTextBlock({ count: 4, source: 0, first: 0, keyPrefix: Buffer.of(), text });
  const kept = async (range: { takenSeq: number; untilSeq?: number }): Promise<string> => {
    const blocks = [{ bytes, firstSeq: 11, ...range }];
    const result = await pool.run('dedup', { blocks, form: 'records' });
    t.is(decodeBlock(result.block ?? bytes).count, result.count);
    return Buffer.from(result.text).toString();
  };
  t.is(await kept({ takenSeq: 10 }), '11\n12\n13\n14\n');
  t.is(await kept({ takenSeq: 12 }), '13\n14\n');
  t.is(await kept({ takenSeq: 11, untilSeq: 13 }), '12\n13\n');
});

test('WAL records that the pool has sealed pass their checksums', async (t) => {
  const pool = await warmPool(t);
  const records = [[block, answers], [], [new Uint8Array(0)]].map((changes) =>
    frameRecord({ kind: 'batch', inputs: [], outputs: [], dead: [], keep: [], changes }),
  );
  const { heads } = await pool.run('wal', { records });
  const read = heads.map((head, i) => decodeRecord(Buffer.concat([head, ...records[i].blocks])));
  t.deepEqual(
    read.map(({ changes = [] }) => changes.map(({ length }) => length)),
    [[block.length, answers.length], [], [0]],
  );
  t.deepEqual(pool.stats, { inline: 0, offloaded: 1 });
});

test('reused buffers never overwrite an input or a result that is still held', async (t) => {
  const pool = await warmPool(t);
  const before = block.slice();
  const skips = Array.from({ length: 12 }, (_, i) => i);
  const held = [];
  for (const skip of skips) {
    const [kept, dropped] = await Promise.all(
      [skip, 50].map((each) => pool.run('ingest', { block, skip: each })),
    );
    held.push(kept);
    spareBytes.give(dropped.text);
  }
  t.deepEqual(block, before);
  t.true(
    skips.every((skip) => Buffer.compare(held[skip].text, ingest({ block, skip }).text) === 0),
  );
});

test('small calls, calls of a cold pool and calls without threads run inline', async (t) => {
  const pool = await warmPool(t, { offloadBytes: block.length + 1 });
  await pool.run('ingest', { block, skip: 0 });
  t.deepEqual(pool.stats, { inline: 1, offloaded: 0 });

  const cold = new KernelPool({ threads: 1, log: silentLog, offloadBytes: 0 });
  t.teardown(() => cold.close());
  await cold.run('ingest', { block, skip: 0 });
  t.deepEqual(cold.stats, { inline: 1, offloaded: 0 });
  await cold.warm();
  await cold.run('ingest', { block, skip: 0 });
  t.deepEqual(cold.stats, { inline: 1, offloaded: 1 });

  const none = new KernelPool({ threads: 0, log: silentLog, offloadBytes: 0 });
  await none.warm();
  await none.run('ingest', { block, skip: 0 });
  t.deepEqual(none.stats, { inline: 1, offloaded: 0 });
  t.true(OFFLOAD_BYTES > 0);
});

test('when the threads are busy, further calls wait for them', async (t) => {
  const pool = await warmPool(t);
  const calls = Array.from({ length: 5 }, () => pool.run('source', sourceArgs));
  t.like(pool.usage, { threads: 1, pending: 5 });
  for (const result of await Promise.all(calls)) t.deepEqual(result, source);
  t.deepEqual(pool.usage.calls[0], { kernel: 'source', inline: 0, offloaded: 5 });
});

test('by default the threads start by themselves, but only after much work', async (t) => {
  const pool = new KernelPool({ log: silentLog });
  t.teardown(() => pool.close());
  // One record is taken from each MiB, which keeps the test short.
  const args = { ...sourceArgs, chunk: Buffer.alloc(2 ** 20, 'a\n'), maxTuples: 1 };
  for (let i = 0; i < 1023; i++) await pool.run('source', args);
  t.is(pool.usage.threads, 0);
  await pool.run('source', args);
  t.true(pool.usage.threads > 0);
  await pool.warm();
  await pool.run('source', args);
  t.deepEqual(pool.stats, { inline: 1024, offloaded: 1 });
});

test('a thread that dies rejects its call, and the pool goes on', async (t) => {
  const taskFile = join(import.meta.dirname, 'doomed-tasks.ts');
  const pool = await warmPool(t, { taskFile });
  await t.throwsAsync(pool.run('ingest', { block, skip: 0 }));
  await t.throwsAsync(pool.run('commit', commitArgs), {
    message: 'thrown in a thread',
  });
});

test('a pool that cannot start says so once and runs inline', async (t) => {
  const warnings: string[] = [];
  const log = { ...silentLog, warn: (message: string) => void warnings.push(message) };
  const pool = await warmPool(t, { log, taskFile: join(import.meta.dirname, 'no-such-tasks.ts') });
  await pool.run('ingest', { block, skip: 0 });
  await pool.run('ingest', { block, skip: 0 });
  t.deepEqual(pool.stats, { inline: 2, offloaded: 0 });
  t.is(warnings.length, 1);
});

test('a closed pool is not used', async (t) => {
  const pool = new KernelPool({ threads: 1, log: silentLog });
  await pool.close();
  await t.throwsAsync(pool.run('ingest', { block, skip: 0 }), { name: 'AssertionFailure' });
});
