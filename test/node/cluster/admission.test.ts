/** Which of two nodes with copies of one data directory the leader admits. */
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { silentLog, systemClock } from '../../../src/core/index.ts';
import { Admission } from '../../../src/node/cluster/admission.ts';

/** A node at `b:1` or `b:2` has the voter and the store `b`. */
function nodeAt(address: string) {
  const [store] = address;
  return { node: `${address}#x`, address, voter: store, store, cores: 1, cluster: 'c' };
}

/** What the leader `a:1` does about `members`, once all but the `silent` one have answered. */
async function decisions({ members, admitted, silent = '' }) {
  const proposed = new Set<string>();
  const voters = {};
  const warnings = [];
  const nodes = new Map(admitted.map(nodeAt).map((record) => [record.node, record]));
  const views = members.map((address) => ({ id: nodeAt(address).node, address, status: 'alive' }));
  const admission = new Admission({
    voter: {
      role: { kind: 'leader' },
      state: { cluster: 'c', nodes },
      members: [],
      noteNode: ({ id, address }) => Object.assign(voters, { [id]: address }),
      propose: async ({ kind, address }) => {
        proposed.add(`${kind} ${address}`);
        return { ok: true };
      },
    },
    self: nodeAt('a:1'),
    membership: { members: () => views },
    ask: async (address) => {
      if (address === silent) throw new Error('no answer');
      return nodeAt(address);
    },
    clock: systemClock,
    log: { ...silentLog, warn: (text) => warnings.push(text) },
  });
  admission.act();
  await setImmediate();
  admission.act();
  return { proposed: [...proposed], voters, warnings };
}

test('a copy takes neither the place nor the vote of a running node, even if it answers first', async (t) => {
  const members = ['a:2', 'b:2', 'a:1', 'b:1'];
  const { proposed, voters, warnings } = await decisions({ members, admitted: ['a:1', 'b:1'] });
  t.deepEqual(proposed, []);
  t.deepEqual(voters, { a: 'a:1', b: 'b:1' });
  t.is(warnings.length, 2);
  t.regex(warnings[1], /^b:2 .* b:1/);
});

test('of two copies that start together, one is admitted', async (t) => {
  const { proposed } = await decisions({ members: ['a:1', 'b:1', 'b:2'], admitted: ['a:1'] });
  t.deepEqual(proposed, ['node-admit b:1']);
});

test('a node that has moved is admitted when its old address does not answer', async (t) => {
  const members = ['a:1', 'b:1', 'b:2'];
  const outcome = await decisions({ members, admitted: ['a:1', 'b:1'], silent: 'b:1' });
  t.deepEqual([outcome.proposed, outcome.warnings], [['node-admit b:2'], []]);
});
