/** Which start order gets a prepared attempt. */
import test from 'ava';
import { PreparedAttempts } from '../../src/worker/prepared-attempts.ts';

const ORDER = { job: 'job', stage: 1, index: 0, epoch: 2, spec: { code: { id: 'first' } } };

for (const [title, change, isClaimed] of [
  ['the same epoch and spec gets', { spec: structuredClone(ORDER.spec) }, true],
  ['a later epoch releases', { epoch: 3 }, false],
  ['other code releases', { spec: { code: { id: 'edited' } } }, false],
] as const) {
  test(`a start order with ${title} the prepared attempt`, (t) => {
    const released: unknown[] = [];
    const attempts = new PreparedAttempts((running) => released.push(running));
    const running = { attempt: ORDER };
    attempts.add(ORDER, running);
    t.is(attempts.claim({ ...ORDER, ...change }), isClaimed ? running : null);
    attempts.clear();
    t.deepEqual(released, isClaimed ? [] : [running]);
  });
}
