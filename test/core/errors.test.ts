import test from 'ava';
import { fault } from '../../src/core/index.ts';

test('a reason loses its full stop before a semicolon, and keeps other dots', (t) => {
  const shown = (reason: string) =>
    fault('OPERATOR_GRAPH_REFUSED', { operator: 'q', reason }).message.split(';')[0];
  t.is(shown('It failed. Use try().'), 'q stopped: It failed. Use try()');
  for (const reason of ['a, b, ...', 'no file in .', 'no file in out/.'])
    t.is(shown(reason), `q stopped: ${reason}`);
});
