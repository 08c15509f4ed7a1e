import test from 'ava';
import { patienceByAddress } from '../../../src/node/cluster/patience.ts';

test('elections wait for a node only while the failure detector does', (t) => {
  const member = (address: string, status: string, more = {}) => {
    return { id: `${address}#1`, address, status, isSelf: false, load: null, ...more };
  };
  const members = [
    member('self', 'alive', { id: 'self#2', isSelf: true }),
    member('stalled', 'suspect'),
    member('patient', 'alive', { load: { deadAfterMs: 15_000 } }),
    member('dead', 'dead'),
    member('stopped', 'left'),
    member('restarted', 'alive', { id: 'restarted#2' }),
  ];
  const admitted = new Map(members.map(({ address }) => [`${address}#1`, {}]));
  const patience = (deadAfterMs: number) =>
    Object.fromEntries(patienceByAddress(members, admitted, deadAfterMs));
  t.deepEqual(patience(10_000), { self: 10_000, stalled: 10_000, patient: 15_000 });
  t.deepEqual(patience(0), { self: 0, stalled: 0, patient: 15_000 });
});
