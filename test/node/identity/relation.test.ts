import test from 'ava';
import { predatesRecovery, recoveredTerm } from '../../../src/control/index.ts';
import { fault, systemClock } from '../../../src/core/index.ts';
import type { Greet } from '../../../src/node/identity/greeting.ts';
import { checkOneCluster } from '../../../src/node/identity/one-cluster.ts';
import { relationTo } from '../../../src/node/identity/relation.ts';

/** Addresses are single letters, and the first is the node's own. */
function node(cluster: string | null, [address, ...others]: string, hasLeader = false) {
  return { address, cluster, addresses: [address, ...others], hasLeader };
}

const cases = [
  ['an empty node at a known address', node(null, 'a'), node('X', 'ba'), 'expected'],
  ['an empty node at another address', node(null, 'd'), node('X', 'ba'), 'unrelated'],
  ['a node greeted by an empty one', node('X', 'ab'), node(null, 'b'), 'unrelated'],
  ['a member', node('X', 'ab'), node('X', 'ba'), 'same'],
  ['an emptied node that began a cluster', node('Y', 'a'), node('X', 'bac'), 'duplicate'],
  ['the original cluster', node('X', 'bac'), node('Y', 'a', true), 'unrelated'],
  ['two emptied nodes of five', node('Y', 'ab'), node('X', 'cabde', true), 'duplicate'],
  ['two nodes greeted by a leftover', node('Y', 'ab'), node('X', 'cab'), 'unrelated'],
  ['a machine moved to another cluster', node('Y', 'ade'), node('X', 'bac', true), 'unrelated'],
  ['clusters with the same addresses', node('Y', 'ab', true), node('X', 'ba', true), 'unrelated'],
  ['an old majority', node('X', 'abc', true), node('X+1', 'c'), 'replaced'],
  ['a node that missed two recoveries', node('X', 'abc'), node('X+1+2', 'd'), 'replaced'],
  ['a recovered node', node('X+1', 'c'), node('X', 'abc', true), 'unrelated'],
  ['two recovered survivors', node('X+1', 'ab'), node('X+12', 'ba'), 'unrelated'],
] as const;

for (const [title, own, other, relation] of cases) {
  test(`${title}: ${relation}`, (t) => t.is(relationTo(own, other), relation));
}

test('the term shows an old node, even one that has held more elections', (t) => {
  const current = recoveredTerm(7) + 5;
  t.true(predatesRecovery(9000, current));
  t.true(predatesRecovery(current, recoveredTerm(current)));
  t.false(predatesRecovery(0, current));
  t.false(predatesRecovery(current - 1, current));
});

test('a client names two clusters, and ignores silent and empty nodes', async (t) => {
  const clusters: Record<string, string | null> = { a: 'X', b: 'Y', c: 'Y', d: null };
  const greet: Greet = async (address, _own, over) => {
    if (address in clusters) return node(clusters[address], address);
    await new Promise((resolve) => over.addEventListener('abort', resolve));
    throw fault('PEER_UNREACHABLE', { address, reason: 'silent' });
  };
  await checkOneCluster([...'bcde'], greet, systemClock);
  await t.throwsAsync(checkOneCluster([...'abcd'], greet, systemClock), {
    code: 'CLUSTERS_DIFFER',
    message: /a and b,c/,
  });
});
