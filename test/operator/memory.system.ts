/** An operator that memory has ended is told from one that crashed. */
import test, { type ExecutionContext } from 'ava';
import { endOf } from '../../src/operator/memory-end.ts';
import { memoryGroup, takeMemoryTurn, whyNoMemoryGroup } from '../helpers/memory-group.ts';
import { testUnless } from '../helpers/skip.ts';
import { batchOf, startPool, submit } from './support.ts';

const noMemoryGroup = await whyNoMemoryGroup();
const REMEDY = /run fewer tasks or processes, or keep less data in memory/;

/** Why the second of three inputs became a dead letter. */
async function reasonOf(t: ExecutionContext, how: string): Promise<string> {
  const { pool } = await startPool(t, 'hungry.py', { args: [how] });
  const { dead } = await submit(pool, batchOf(['little', 'much', 'little']));
  await pool.kill();
  t.deepEqual(
    dead.map(({ index }) => index),
    [1],
  );
  return dead[0].reason;
}

test('an input for which Python has no memory is given up with that reason', async (t) => {
  const reason = await reasonOf(t, 'limit');
  t.regex(reason, /^exited with 1 because it ran out of memory/);
  t.regex(reason, REMEDY);
});

testUnless(
  noMemoryGroup,
  'an out-of-memory kill is distinguished from any other SIGKILL',
  async (t) => {
    await takeMemoryTurn(t);
    const reason = await reasonOf(t, memoryGroup(t, 100 * 2 ** 20));
    t.regex(reason, /^was killed because the machine ran out of memory/);
    t.regex(reason, REMEDY);
  },
);

testUnless(
  noMemoryGroup,
  'on a node that is too small for its processes, kills fail the operator and blame no input',
  async (t) => {
    await takeMemoryTurn(t);
    const { pool } = await startPool(t, 'hungry.py', {
      args: [memoryGroup(t, 100 * 2 ** 20)],
      memoryShortage: () => ({ processes: 8, neededBytes: 2 ** 30, nodeBytes: 2 ** 29 }),
    });
    await t.throwsAsync(submit(pool, batchOf(['little', 'much', 'little'])), {
      code: 'NODE_MEMORY_EXHAUSTED',
      message: /the 8 processes on its node need about 1\.0 GiB, and the node has 512\.0 MiB/,
    });
    await pool.kill();
  },
);

test('a kill, an exception and an end without a fault are not called a lack of memory', (t) => {
  const plain = { code: null, signal: null, said: '', killed: false } as const;
  t.is(endOf({ ...plain, signal: 'SIGKILL' }), 'was killed by SIGKILL');
  t.is(
    endOf({ ...plain, code: 1, said: 'ValueError: MemoryError', killed: true }),
    'exited with 1',
  );
  t.is(endOf({ ...plain, code: 1, said: 'MemoryError\nKeyError: 2\n' }), 'exited with 1');
  t.is(endOf({ ...plain, code: 0, said: 'MemoryError: was met' }), 'exited with 0');
  t.regex(endOf({ ...plain, signal: 'SIGKILL', killed: true }), /the machine ran out of memory/);
  for (const said of [
    'numpy._core._exceptions._ArrayMemoryError: Unable to allocate 7 GiB',
    'FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory',
  ]) {
    t.regex(endOf({ ...plain, code: 134, said }), /because it ran out of memory/);
  }
});
