import { execFileSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { emptyState } from '../../../src/control/index.ts';
import { fault, silentLog, systemClock, systemRandom } from '../../../src/core/index.ts';
import { LocalFileSystem, ObsoleteCopies } from '../../../src/hydfs/index.ts';
import { openUdp } from '../../../src/membership/index.ts';
import { isAuthority } from '../../../src/node/cluster/supervisor/absence.ts';
import {
  isMissed,
  nextPauseMs,
  shouldGoOffline,
  shouldReturn,
} from '../../../src/node/cluster/supervisor/decisions.ts';
import { DiskBeacon } from '../../../src/node/cluster/supervisor/disk-beacon.ts';
import { DiskReports } from '../../../src/node/cluster/supervisor/disk-reports.ts';
import { nodeDisk } from '../../../src/storage/index.ts';
import { ClusterKey } from '../../../src/transport/index.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';

const ALL = ['a', 'b', 'c'];

/** Node `a` of three, each with a store of its own name. */
function standing({ voters = ALL, replicas = ALL, b = {}, controlFailure = null } = {}) {
  const members = ALL.map((address) => ({ address, status: 'alive', isSelf: address === 'a' }));
  Object.assign(members[1], b);
  const nodes = new Map(ALL.map((name) => [name, { address: name, store: name }]));
  const hydfs = { ...emptyState.hydfs, points: [[{ replicas }]] };
  const state = { cluster: 'ours', nodes, hydfs };
  return { address: 'a', store: 'a', members, voters, state, controlFailure };
}

test('a node with a failed disk goes offline only if the others can continue', (t) => {
  t.false(shouldGoOffline(null, standing()));
  t.true(shouldGoOffline('full', standing()));
  t.false(shouldGoOffline('full', standing({ b: { disk: 'full' } })));
  t.false(shouldGoOffline('hanging', standing({ b: { status: 'dead' } })));
  t.false(shouldGoOffline('full', standing({ voters: ['a'] })));
  t.true(shouldGoOffline('full', standing({ voters: [] })));
  t.false(shouldGoOffline('full', standing({ replicas: ['a'] })));
  t.true(shouldGoOffline('hanging', standing({ replicas: ['a'] })));
});

test('the only voter reopens its failed control log once the disk works', (t) => {
  const alone = standing({ voters: ['a'], controlFailure: 'full' });
  t.false(shouldGoOffline('full', alone));
  t.true(shouldGoOffline(null, alone));
});

test('an offline node is missed for its vote or its files', (t) => {
  const view = (leader, voters, stores = []) => ({
    control: { leader, voters },
    points: { stores },
  });
  t.true(isMissed(standing(), []));
  t.true(isMissed(standing(), [view(null, ALL)]));
  t.false(isMissed(standing(), [view(null, ['b'])]));
  t.false(isMissed(standing(), [view(null, ALL), view('b', ALL)]));
  t.true(isMissed(standing(), [view('b', ALL, [{ store: 'a', awaited: 1 }])]));
});

test('recurring disk failures lengthen the pause before a return', (t) => {
  t.is(nextPauseMs({ pauseMs: 8000, servedMs: 5000 }), 16_000);
  t.is(nextPauseMs({ pauseMs: 300_000, servedMs: 5000 }), 300_000);
  t.is(nextPauseMs({ pauseMs: 300_000, servedMs: 600_000 }), 2000);
  const early = { failure: null, isMissed: false, awayMs: 1000, pauseMs: 2000 };
  t.false(shouldReturn(early));
  t.true(shouldReturn({ ...early, awayMs: 2000 }));
  t.false(shouldReturn({ ...early, awayMs: 2000, failure: 'full' }));
  t.true(shouldReturn({ ...early, isMissed: true, failure: 'full' }));
  t.false(shouldReturn({ ...early, isMissed: true, failure: 'read-only' }));
});

test('only the leader of its own cluster tells an offline node what is deleted', async (t) => {
  const peer = ({ role = 'leader', cluster = 'ours', stores = ['b'] }) => ({
    control: async () => ({ role }),
    points: async () => ({ stores: stores.map((store) => ({ store })) }),
    introduce: async () => ({ cluster }),
  });
  t.true(await isAuthority(peer({}), standing()));
  for (const change of [
    { role: 'follower' },
    { cluster: 'other' },
    { stores: ALL },
    { stores: [] },
  ]) {
    t.false(await isAuthority(peer(change), standing()), JSON.stringify(change));
  }
});

test('a closed store discards only copies whose bytes are all deleted', async (t) => {
  const place = { disk: nodeDisk, root: tmpDir(t), random: systemRandom };
  const open = () =>
    LocalFileSystem.open({ ...place, clock: systemClock, log: silentLog, sync: 'os' });
  const changes = {
    kept: {},
    removed: null,
    replaced: { createdAt: 1 },
    trimmed: { trimmedTo: 9 },
  };
  const infos = new Map();
  const before = await open();
  for (const name of Object.keys(changes)) infos.set(name, await before.create(name));
  await before.close();

  const copies = new ObsoleteCopies(place);
  const lost = fault('PEER_LOST', { peer: 'b', reason: 'reset' });
  await t.throwsAsync(copies.discard({ stat: () => Promise.reject(lost) }), { is: lost });
  const stat = async (name) => {
    if (changes[name] === null) throw fault('FILE_MISSING', { name });
    return { ...infos.get(name), ...changes[name] };
  };
  t.is(await copies.discard({ stat }), 3);
  const after = await open();
  t.deepEqual(await after.list(), ['kept']);
  await after.close();
});

test('the beacon reports a hanging disk without the main thread', async (t) => {
  const keysOf = (byte) => ({ current: new ClusterKey(Buffer.alloc(32, byte)), other: null });
  const probe = join(tmpDir(t), 'probe');
  execFileSync('mkfifo', [probe]); // a write hangs until it has a reader
  const peer = await openUdp({ bind: '127.0.0.1:0', keyed: true, log: silentLog });
  const beacon = new DiskBeacon({
    bind: '127.0.0.1',
    probe,
    keys: keysOf(1),
    log: silentLog,
    clock: systemClock,
    tickMs: 5,
  });
  beacon.update({ node: 'a:1#old', failure: null, peers: [peer.address] });
  const datagram = await new Promise((resolve) => peer.receive((_from, bytes) => resolve(bytes)));
  const reader = openSync(probe, 'r+');
  await Promise.all([beacon.close(), peer.close()]);
  closeSync(reader);

  let elapsed = 0;
  const clock = { now: () => elapsed, wall: () => systemClock.wall() + elapsed };
  t.false(new DiskReports(keysOf(2), clock).take(datagram));
  const reports = new DiskReports(keysOf(1), clock);
  t.true(reports.take(datagram));
  t.like(reports.annotate([]), [{ address: 'a:1', status: 'dead', disk: 'hanging' }]);
  const returned = [{ id: 'a:1#new', address: 'a:1', status: 'alive' }];
  t.deepEqual(reports.annotate(returned), returned);
  elapsed = 3_600_000;
  t.deepEqual(reports.annotate([]), []);
  t.true(reports.take(datagram));
  const thawed = [{ id: 'a:1#old', address: 'a:1', status: 'alive' }];
  t.deepEqual(reports.annotate(thawed), thawed);
});
