import test from 'ava';
import { seededRandom, unit } from '../../src/core/index.ts';
import { evenSlots, slotOf } from '../../src/tuples/index.ts';
import { HotKeys } from '../../src/worker/tasks/hot-keys.ts';

test('a key with a tenth of the inputs is found among ten thousand others, with its share', (t) => {
  const random = seededRandom(4);
  const keys = new HotKeys();
  for (let i = 0; i < 50_000; i++) {
    const roll = unit(random);
    keys.add(roll < 0.3 ? 'oslo' : roll < 0.4 ? 'bergen' : `k${Math.floor(roll * 1e6) % 10_000}`);
  }
  const [first, second] = keys.top();
  t.deepEqual([first.key, second.key], ['oslo', 'bergen']);
  t.true(Math.abs(first.share - 0.3) < 0.04, `${first.share}`);
  t.true(Math.abs(second.share - 0.1) < 0.04, `${second.share}`);
});

test('a key that was frequent long ago is forgotten', (t) => {
  const keys = new HotKeys();
  for (let i = 0; i < 20_000; i++) keys.add('old');
  for (let i = 0; i < 40_000; i++) keys.add(i % 2 === 0 ? 'new' : `k${i}`);
  t.is(keys.top()[0].key, 'new');
});

test('a thousand keys are spread over the tasks of a stage within a fifth of even', (t) => {
  for (const tasks of [2, 3, 4]) {
    const counts = new Array<number>(tasks).fill(0);
    const table = evenSlots(tasks, 1).tasks;
    for (let i = 0; i < 1000; i++) {
      const key = Buffer.from(`customer-${i}`);
      counts[table[slotOf(key, 0, key.length)]] += 1;
    }
    for (const count of counts) t.true(Math.abs(count / (1000 / tasks) - 1) < 0.2, `${counts}`);
  }
});
