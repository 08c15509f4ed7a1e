/** An append that fails must say whether its data may be stored. */
import test from 'ava';
import { fault } from '../../src/core/index.ts';
import { appendTrouble } from '../../src/node/index.ts';

test('an append that a stopping node interrupts may have completed, and a refused one has not', (t) => {
  const interrupted = appendTrouble('a.csv', fault('LOG_CLOSED', { path: 'of this node' }));
  t.like(interrupted, { code: 'APPEND_UNSURE' });
  const refused = fault('FILE_MISSING', { name: 'a.csv' });
  t.is(appendTrouble('a.csv', refused), refused);
});
