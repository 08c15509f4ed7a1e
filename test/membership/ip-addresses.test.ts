import test from 'ava';
import { bindIp, peerIp } from '../../src/membership/ip-addresses.ts';

const V4 = { address: '10.0.0.1', family: 4 };
const V6 = { address: 'fd00::1', family: 6 };
const HOSTS = { four: [V4], six: [V6], both: [V6, V4] };

async function find(host: string, wanted: number) {
  return HOSTS[host].filter(({ family }) => wanted === 0 || family === wanted);
}

test('a name is bound by its IPv6 address only if it has no other', async (t) => {
  t.is(await bindIp('six', find), V6.address);
  t.is(await bindIp('both', find), V4.address);
});

test('a peer is called in the family of the socket, and from :: in either', async (t) => {
  t.is(await peerIp('0.0.0.0', 'both', find), V4.address);
  t.is(await peerIp('::', 'both', find), V6.address);
  t.is(await peerIp('::', 'four', find), V4.address);
});
