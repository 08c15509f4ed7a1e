/** How the tasks of a node share its memory. */
import test from 'ava';
import * as fc from 'fast-check';
import {
  divideMemory,
  MemoryBudget,
  parseStateMemory,
  shortageOfQueries,
} from '../../src/worker/state/memory-budget.ts';

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const KEYS = { processes: 1, hasQuery: false, setting: null };
const QUERY = { ...KEYS, hasQuery: true };

test('a task alone gets a quarter of the node, however many tasks its stage has elsewhere', (t) => {
  t.deepEqual(divideMemory(8 * GIB, [KEYS]), [{ memory: 2 * GIB }]);
  t.deepEqual(divideMemory(8 * GIB, [{ ...KEYS, processes: 4 }]), [{ memory: GIB / 2 }]);
});

test('a query gets 256 MiB if the node can spare that, and otherwise what is free', (t) => {
  const limitOn = (mebibytes: number) =>
    divideMemory(mebibytes * MIB, [QUERY])[0].query.limit / MIB;
  t.deepEqual([256, 512, 768, 4096].map(limitOn), [32, 64, 256, 1024]);
});

test('RAINSTORM_STATE_MEMORY is the limit of each task, and a query has at least 256 MiB', (t) => {
  const setting = parseStateMemory('200MB');
  const [keys, query] = divideMemory(512 * MIB, [
    { ...KEYS, setting },
    { ...QUERY, setting },
  ]);
  t.deepEqual([keys.memory, query.memory, query.query.limit], [200 * MIB, 200 * MIB, 256 * MIB]);
  t.throws(() => parseStateMemory('much'), { code: 'STATE_MEMORY_INVALID' });
});

test('the limits leave room for the engine, the page cache and the processes, unless they are at their least', async (t) => {
  const users = fc.array(fc.constantFrom(KEYS, QUERY, { ...KEYS, processes: 3 }), { minLength: 1 });
  const property = fc.property(fc.integer({ min: 256, max: 16_384 }), users, (size, all) => {
    const limits = divideMemory(size * MIB, all).map(({ memory, query }) => query?.limit ?? memory);
    const taken = limits.map((limit, i) => all[i].processes * (limit + 48 * MIB));
    const total = taken.reduce((sum, bytes) => sum + bytes, (240 + 64) * MIB);
    t.true(total <= size * MIB || limits.every((limit) => limit <= 32 * MIB));
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

test('running tasks get new limits when others start and end', (t) => {
  const budget = new MemoryBudget(() => 12 * GIB);
  const limits: number[] = [];
  budget.join(KEYS, ({ memory }) => limits.push(memory / GIB));
  const ends = [1, 2].map(() => budget.join(KEYS, () => {}));
  for (const end of [...ends, ...ends]) end();
  t.deepEqual(limits, [3, 3, 2, 3, 3]);
});

test('a task that starts after the node was resized divides the new size', (t) => {
  let nodeBytes = 4 * GIB;
  const budget = new MemoryBudget(() => nodeBytes);
  const limits: number[] = [];
  budget.join(KEYS, ({ memory }) => limits.push(memory / GIB));
  nodeBytes = 12 * GIB;
  budget.join(KEYS, () => {});
  t.deepEqual(limits, [1, 3]);
});

test('a node reports a shortage only while several processes exceed its memory', (t) => {
  const budget = new MemoryBudget(() => 256 * MIB);
  budget.join(QUERY, () => {});
  t.is(budget.shortage(), null);
  const end = budget.join({ ...KEYS, processes: 2 }, () => {});
  t.deepEqual(budget.shortage(), { processes: 3, neededBytes: 480 * MIB, nodeBytes: 256 * MIB });
  end();
  t.is(budget.shortage(), null);
});

test('the processes of a query must fit beside the engines of all nodes', (t) => {
  t.is(shortageOfQueries([GIB, GIB], 10), null);
  const shortage = { processes: 11, neededBytes: 2064 * MIB, nodeBytes: 2 * GIB };
  t.deepEqual(shortageOfQueries([GIB, GIB], 11), shortage);
  t.is(shortageOfQueries([GIB, Number.POSITIVE_INFINITY], 1000), null);
});
