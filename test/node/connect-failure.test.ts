import test from 'ava';
import { fault, reasonOf } from '../../src/core/index.ts';
import { connectFailure } from '../../src/node/connect-failure.ts';

const down = (address: string) => fault('PEER_UNREACHABLE', { address, reason: 'timed out' });

test('when all nodes are down, the error names them all', (t) => {
  const error = connectFailure([down('a:1'), down('b:1')]);
  t.regex(reasonOf(error), /^cannot reach a:1 or b:1 \(timed out\)/);
});

test('a node that is down does not hide a wrong key', (t) => {
  const refusal = fault('KEY_WRONG', { address: 'b:1', key: '1234' });
  t.is(connectFailure([down('a:1'), refusal, down('c:1')]), refusal);
});
