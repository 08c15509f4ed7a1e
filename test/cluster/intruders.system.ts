/**
 * Strangers at running nodes: datagrams that are forged, recorded, plain or sealed with another key,
 * and TCP peers that say anything. Nothing of it may change a list, and the nodes stay well.
 */
import { createSocket, type Socket } from 'node:dgram';
import { connect } from 'node:net';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { type Random, seededRandom, systemClock } from '../../src/core/index.ts';
import { encodePacket, Keyring, sealPacket } from '../../src/membership/index.ts';
import { readKeyFile } from '../../src/transport/index.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { downgrades, PLACES, plainClients, wave, wrongKeys } from '../transport/helpers/attacks.ts';
import { badFirstFrames, badFrames } from '../transport/helpers/bad-frames.ts';
import { type Door, hello, keyed, knownSpeaker, speaker } from '../transport/helpers/door.ts';
import { clusterKeys, writeKeyFile } from '../transport/helpers/keys.ts';
import { Cluster, type ClusterProcess, every } from './cluster.ts';
import { Accusations } from './watch.ts';

const PACKETS = scaled(1000, 10_000);
const BATCH = 100;
const NODES = 3;
/** The incarnation in which strangers say that somebody is dead: far above all real ones. */
const LIE = 2 ** 47;
/** Half-open sockets at a time, and how often. */
const WAVE = 250;
const WAVES = scaled(2, 20);
const WAVE_MS = 15_000;

const clusters: Cluster[] = [];
let shared: ReturnType<typeof startKeyedCluster> | undefined;
test.after.always(() => Promise.all(clusters.map((cluster) => cluster.close())));

test.serial('strangers change nothing at nodes with a key', async (t) => {
  const { cluster, keyFile } = await keyedCluster();
  const keys = await readKeyFile(keyFile);
  const victim = cluster.nodes[1];
  const self = await victim.id();
  const before = await snapshot(victim);
  const random = seededRandom(7);
  const lie = encodePacket(lieAbout(self));
  const wrong = new Keyring(clusterKeys('b'));
  const right = new Keyring(keys);
  const now = Math.floor(systemClock.wall() / 1000);
  const stamp = { boot: '0f'.repeat(16), counter: 1, sentAt: now };
  const stale = sealPacket(right, { ...stamp, sentAt: now - 3600 }, lie);
  const kinds: readonly ((i: number) => Uint8Array)[] = [
    () => sealPacket(null, stamp, lie),
    (i) => sealPacket(wrong, { ...stamp, counter: i }, lie),
    (i) => withOneBitChanged(sealPacket(right, { ...stamp, counter: i }, lie), random),
    () => stale,
    () => random.bytes(1 + (random.u32() % 1400)),
  ];
  await flood(cluster.nodes, (i) => kinds[i % kinds.length](i));
  await knock(t, victim);
  await unharmed(t, cluster, before);
});

test.serial('what a node has said is not heard again, at others or after its death', async (t) => {
  const { cluster } = await keyedCluster();
  const [seed] = cluster.nodes;
  const said: Uint8Array[] = [];
  const between = await relay(seed, (bytes) => said.push(bytes));
  const victim = cluster.start({ join: [between.address], flags: keyFlags(cluster) });
  await victim.listening();
  await cluster.complete();
  const id = await victim.id();
  await victim.kill();
  between.close();
  const mourned = async (node: ClusterProcess): Promise<boolean> =>
    (await node.listed('dead')).includes(id);
  await every(cluster.living, mourned, 'its death');
  t.true(said.length > 0, 'there is something to say again');
  const before = await snapshot(seed);
  const watch = new Accusations(cluster.living);
  await flood(cluster.living, (i) => said[Math.floor(i / NODES) % said.length]);
  t.true((await Promise.all(cluster.living.map(mourned))).every(Boolean));
  const again = watch.deaths().filter((death) => death.endsWith(id));
  t.deepEqual(again, [], 'who comes back must die once more');
  await untilAs(before, seed);
});

test.serial('no handshake but the right one is answered by a running node', async (t) => {
  const [node] = (await keyedCluster()).cluster.living;
  const door = doorOf(node);
  for (const [name, attack] of Object.entries({ plainClients, wrongKeys, downgrades })) {
    t.deepEqual(await attack(t, door), [], name);
  }
  for (const versions of [
    [0, 0],
    [90, 99],
    [9, 3],
  ] as const) {
    const peer = await speaker(t, door, keyed());
    peer.say({ ...hello, versions: [...versions] });
    t.like((await peer.until(1))[0], { kind: 'goodbye', fault: { code: 'PROTOCOL_VERSION' } });
  }
  t.true(node.isRunning);
});

test.serial('a peer with the key that breaks the protocol is closed alone', async (t) => {
  const { cluster } = await keyedCluster();
  const node = await cluster.leader();
  for (const [name, bytes] of badFrames) {
    const peer = await knownSpeaker(t, doorOf(node), keyed());
    peer.socket.write(bytes);
    const [, goodbye] = await peer.until(2);
    t.like(goodbye, { kind: 'goodbye', fault: { code: 'WIRE_INVALID' } }, name);
    await peer.ended;
  }
  await knownSpeaker(t, doorOf(node), keyed());
  await cluster.complete();
});

test.serial('waves of half-open sockets at the leader keep nobody else out', async (t) => {
  const { cluster } = await keyedCluster();
  const leader = await cluster.leader();
  const watch = new Accusations(cluster.living);
  for (let i = 0; i < WAVES; i++) {
    t.true((await wave(t, doorOf(leader), WAVE, WAVE_MS)) <= PLACES);
  }
  await t.notThrowsAsync(watch.onlyOfStopped());
  await cluster.complete();
  const late = cluster.start({ join: [leader.address], flags: keyFlags(cluster) });
  await late.listening();
  await cluster.complete();
  await late.kill();
  await cluster.complete();
});

test.serial('strangers change nothing at nodes with the default key', async (t) => {
  const cluster = await Cluster.make();
  clusters.push(cluster);
  await cluster.grow(NODES);
  const victim = cluster.nodes[1];
  const before = await snapshot(victim);
  const random = seededRandom(8);
  const lie = encodePacket(lieAbout(await victim.id()));
  const wrong = new Keyring(clusterKeys('b'));
  const stamp = { boot: '0f'.repeat(16), counter: 1, sentAt: 1 };
  const plain = sealPacket(null, stamp, lie);
  const kinds: readonly ((i: number) => Uint8Array)[] = [
    (i) => sealPacket(wrong, { ...stamp, counter: i }, lie),
    () => plain.subarray(0, random.u32() % plain.length),
    () => Buffer.concat([Buffer.of(2 + (random.u32() % 250)), random.bytes(random.u32() % 1400)]),
  ];
  await flood(cluster.nodes, (i) => kinds[i % kinds.length](i));
  await knock(t, victim);
  await unharmed(t, cluster, before);
});

test.serial('the same lie, sealed with the right key, is heard', async (t) => {
  const { cluster } = await keyedCluster();
  const victim = cluster.nodes[0];
  const keys = new Keyring(await readKeyFile(join(cluster.dir, 'cluster.key')));
  const boot = '0e'.repeat(16);
  const sentAt = Math.floor(systemClock.wall() / 1000);
  const lie = encodePacket(lieAbout(await victim.id(), boot));
  await flood([victim], (i) => sealPacket(keys, { boot, counter: i, sentAt }, lie), 1);
  const switched = async (): Promise<boolean> =>
    (await victim.ask((service) => service.protocol())).protocol === 'gossip';
  t.true(await until(switched, { what: 'the lie to be heard' }));
  const self = (await victim.members()).find(({ isSelf }) => isSelf);
  t.true((self?.incarnation ?? 0) > LIE, 'it objected');
});

/** The tests share one cluster with a key. */
function keyedCluster(): ReturnType<typeof startKeyedCluster> {
  shared ??= startKeyedCluster();
  return shared;
}

async function startKeyedCluster(): Promise<{ cluster: Cluster; keyFile: string }> {
  const cluster = await Cluster.make();
  clusters.push(cluster);
  const keyFile = join(cluster.dir, 'cluster.key');
  writeKeyFile(keyFile, 'a');
  await cluster.grow(NODES, { flags: keyFlags(cluster) });
  return { cluster, keyFile };
}

function keyFlags({ dir }: Cluster): string[] {
  return ['--key-file', join(dir, 'cluster.key')];
}

/** A running node as what strangers knock at. */
function doorOf({ address }: ClusterProcess): Door {
  return { address, accepted: [], inboxes: [] };
}

/** Hands datagrams on to `node` and shows them; answers go to whom they are for. */
async function relay(node: ClusterProcess, show: (bytes: Uint8Array) => void) {
  const socket = createSocket('udp4');
  socket.on('message', (bytes) => {
    show(bytes);
    void send(socket, node, bytes);
  });
  await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve));
  return { address: `127.0.0.1:${socket.address().port}`, close: () => socket.close() };
}

/** A packet that says that `id` is dead, from a member that nobody has heard of. */
function lieAbout(id: string, boot = '0f'.repeat(16)): Parameters<typeof encodePacket>[0] {
  const [address, victim] = id.split('#');
  return {
    from: { address: '127.0.0.9:9', boot, incarnation: 1 },
    mode: { version: 9, protocol: 'gossip', suspicion: false },
    body: { kind: 'news' },
    news: [{ address, boot: victim, incarnation: LIE, status: 'dead', by: 1 }],
    loads: [],
  };
}

function withOneBitChanged(datagram: Uint8Array, random: Random): Uint8Array {
  const changed = Uint8Array.from(datagram);
  const bit = random.u32() % (changed.length * 8);
  changed[bit >> 3] ^= 1 << (bit & 7);
  return changed;
}

/** Sends `make(0..count-1)` to the nodes in turn, not faster than the kernel takes it. */
async function flood(
  nodes: readonly ClusterProcess[],
  make: (i: number) => Uint8Array,
  count = PACKETS,
): Promise<void> {
  const socket = createSocket('udp4');
  try {
    for (let sent = 0; sent < count; sent += BATCH) {
      const batch = Array.from({ length: Math.min(BATCH, count - sent) }, (_, i) =>
        send(socket, nodes[i % nodes.length], make(sent + i)),
      );
      await Promise.all(batch);
      // An answer of the node says that it has had time to read what came before.
      await nodes[0].members();
    }
  } finally {
    socket.close();
  }
}

function send(socket: Socket, to: ClusterProcess, bytes: Uint8Array): Promise<void> {
  const [host, port] = to.address.split(':');
  return new Promise((resolve, reject) => {
    socket.send(bytes, Number(port), host, (error) => (error ? reject(error) : resolve()));
  });
}

/** Says everything that is wrong to the node's TCP port, at several connections each. */
async function knock(t: ExecutionContext, node: ClusterProcess): Promise<void> {
  const [host, port] = node.address.split(':');
  const answered = await Promise.all(
    [...badFirstFrames, ...badFirstFrames].map(
      ([, bytes]) =>
        new Promise<number>((resolve) => {
          let heard = 0;
          const socket = connect(Number(port), host, () => socket.end(bytes));
          socket.on('data', (chunk) => {
            heard += chunk.length;
          });
          socket.on('error', () => socket.destroy());
          socket.once('close', () => resolve(heard));
        }),
    ),
  );
  t.log(`${answered.length} TCP strangers heard at most ${Math.max(...answered)} bytes`);
}

/** Who lives, as `node` sees it: a busy machine can bring anybody a suspicion. */
async function snapshot(node: ClusterProcess): Promise<unknown> {
  const seen = (status: string): string => (status === 'suspect' ? 'alive' : status);
  const rows = (await node.members()).map(({ id, status }) => `${seen(status)} ${id}`);
  return { rows, mode: await node.ask((cluster) => cluster.protocol()) };
}

/** Resolves when `node` sees what it saw `before`: a busy machine can take anybody for dead for a moment. */
async function untilAs(before: unknown, node: ClusterProcess): Promise<void> {
  const isSame = async (): Promise<boolean> => isDeepStrictEqual(await snapshot(node), before);
  await until(isSame, { what: 'the same members, in the same mode, as before' });
}

async function unharmed(t: ExecutionContext, cluster: Cluster, before: unknown): Promise<void> {
  await cluster.complete();
  await untilAs(before, cluster.nodes[1]);
  t.true(cluster.nodes.every(({ isRunning }) => isRunning));
  // Whoever hears that it is dead objects in a higher incarnation. A busy machine can only bring it a
  // suspicion, in its own.
  const rows = (await Promise.all(cluster.living.map((node) => node.members()))).flat();
  const objected = rows.filter(({ incarnation }) => incarnation >= LIE);
  t.deepEqual(objected, [], 'a lie was believed for a while');
  t.is((await cluster.leader()).isRunning, true);
}
