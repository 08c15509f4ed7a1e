/** Nodes that the control log knows, and that membership has not heard of since a restart. */
import test from 'ava';
import { boot, core, packetOf } from './helpers.ts';

const EXPECTED = { address: '10.0.0.2:7000', boot: boot(2) };

for (const protocol of ['ping', 'gossip'] as const) {
  test(`${protocol}: an expected node that stays silent is declared dead`, (t) => {
    const node = core(1);
    node.start(0, []);
    node.switchMode(0, protocol, true);
    node.expect(0, EXPECTED);
    while (node.dueAt < 6000) node.tick(node.dueAt);
    t.is(node.statusOf(EXPECTED.address), 'dead');
  });
}

test('any packet from the address of an expected node ends the suspicion', (t) => {
  for (const expected of [EXPECTED, { ...EXPECTED, boot: boot(15) }]) {
    const node = core(1);
    node.start(0, []);
    node.expect(0, expected);
    node.receive(1, packetOf(2, []));
    node.expect(2, expected);
    t.like(node.members().at(-1), { ...EXPECTED, status: 'alive' });
  }
});
