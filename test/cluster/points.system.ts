/**
 * Who holds the points of the ring, among six processes of which two die and one is new; then files at the five
 * that live, two of which die while one is stored.
 */
import { createHash } from 'node:crypto';
import test from 'ava';
import { APPEND_BYTES_MAX, APPENDS_AHEAD, type PointsRow } from '../../src/api/index.ts';
import { RING_POINTS } from '../../src/control/index.ts';
import { mapConcurrent, present, seededRandom } from '../../src/core/index.ts';
import { firstSuccessors } from '../control/helpers/points-world.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, copiesPerNode, every, LONG_MS } from './cluster.ts';
import { fileCommandsWork } from './file-commands.ts';
import { Accusations } from './watch.ts';

const NODES = 6;
const COPIES = 3;
/** Of a file that is being stored when nodes die, and how many are there by then. */
const PARTS = 24;
const PARTS_BEFORE = 8;

let cluster: Cluster;
test.before(async () => {
  cluster = await Cluster.make(['--replace-after', '2s']);
  await cluster.grow(NODES);
  await cluster.whole();
});
test.after.always(() => cluster?.close());

/** What all living nodes agree on, once they do. */
async function agreed(): Promise<PointsRow> {
  const rows = new Map<string, PointsRow>();
  const look = async (): Promise<boolean> => {
    const all = await Promise.all(
      cluster.living.map((node) => node.ask((service) => service.points())),
    );
    rows.clear();
    for (const row of all) rows.set(row.digest, row);
    return rows.size === 1;
  };
  await every(cluster.living.slice(0, 1), look, 'one picture of the points at all nodes');
  const [row] = rows.values();
  return row;
}

function holders(addresses: readonly string[], point: number): string[] {
  return firstSuccessors(new Map(addresses.map((each) => [each, each])), point, COPIES);
}

/** How many points get a store that they did not have: less cannot be moved. */
function least(before: readonly string[], after: readonly string[]): number {
  let changed = 0;
  for (let point = 0; point < RING_POINTS; point++) {
    const old = holders(before, point);
    if (holders(after, point).some((address) => !old.includes(address))) changed += 1;
  }
  return changed;
}

function addressesOf(): string[] {
  return cluster.living.map(({ address }) => address);
}

function heldBy({ stores }: PointsRow): Map<string | null, number> {
  return new Map(stores.map(({ address, points }) => [address, points]));
}

/** What all agree on once each point is at its successors; a node that a busy machine stopped loses its points for a while. */
function converged(): Promise<PointsRow> {
  const look = async (): Promise<PointsRow | null> => {
    await cluster.whole();
    const row = await agreed();
    const held = heldBy(row);
    const wanted = [...copiesPerNode(addressesOf(), COPIES)];
    return wanted.every(([address, points]) => held.get(address) === points) ? row : null;
  };
  return until(look, { what: 'each point at its successors', deadlineMs: LONG_MS });
}

test.serial(
  'six nodes agree on every configuration, and each point is at its successors',
  async (t) => {
    const row = await converged();
    t.deepEqual([row.points, row.copies, row.moving], [RING_POINTS, COPIES, 0]);
    t.is(row.health.complete, RING_POINTS);
    const reported = await cluster.run(['points', '--data', cluster.nodes[0].data]);
    t.regex(reported.stdout, /\nall 1,024 points have 3 copies\n$/);
  },
);

test.serial(
  'two voters that are killed at once leave nothing unrepaired and four that decide',
  async (t) => {
    const before = addressesOf();
    const voters = await cluster.voters(5);
    const killed = cluster.living.filter(({ address }) => voters.includes(address)).slice(-2);
    await Promise.all(killed.map((node) => node.kill()));
    await cluster.complete();
    const row = await converged();
    t.is(row.health.complete, RING_POINTS);
    t.true(least(before, addressesOf()) > 0);
    t.is((await cluster.voters(3)).length, 3, 'an odd number of those that live');
  },
);

test.serial('a node that joins gets its points and no other point moves', async (t) => {
  const [before, addresses] = [await agreed(), addressesOf()];
  const watch = new Accusations(cluster.living);
  await cluster.grow(1);
  const after = await converged();
  const moved = least(addresses, addressesOf());
  const steps = after.versions - before.versions;
  t.log(`${moved} of ${RING_POINTS} points had to move, in ${steps} steps`);
  t.true(steps >= moved);
  // There are no files yet, so each moves in one step. Those of a node that a busy machine stopped move as well.
  if (watch.deaths().length === 0) t.is(steps, moved);
});

test.serial('every command about files works at any node, and says where things are', (t) =>
  fileCommandsWork(t, cluster),
);

test.serial(
  'a file that is being stored is whole and the same everywhere when two of its three nodes die',
  async (t) => {
    const nodes = cluster.living;
    await cluster.voters(5);
    const service = await nodes[0].serve();
    t.teardown(() => service.close());
    const replicasOf = async (name: string): Promise<string[]> =>
      (await service.copies.places(name))?.replicas.map(({ address }) => address) ?? [];
    let tries = 0;
    const name = await until(
      async () => {
        tries += 1;
        const candidate = `parts-${tries}`;
        await service.create(candidate);
        return (await replicasOf(candidate)).includes(nodes[0].address) ? null : candidate;
      },
      { what: 'a file of other nodes' },
    );
    const doomed = (await replicasOf(name)).slice(0, 2).map((address) =>
      present(
        nodes.find((node) => node.address === address),
        address,
      ),
    );
    const sent = createHash('sha256');
    const random = seededRandom(8);
    async function* parts(): AsyncGenerator<Uint8Array> {
      for (let i = 0; i < PARTS; i++) {
        const part = random.bytes(APPEND_BYTES_MAX - i * 1001);
        sent.update(part);
        yield part;
      }
    }
    let stored = 0;
    const append = (part: Uint8Array): Promise<number> => service.append(name, part);
    for await (const length of mapConcurrent(parts(), APPENDS_AHEAD, append)) {
      t.true(length > 0);
      stored += 1;
      if (stored === PARTS_BEFORE) for (const node of doomed) node.signal('SIGKILL');
    }
    const expected = sent.digest('hex');
    await Promise.all(doomed.map(({ ended }) => ended));
    await cluster.whole();
    const { replicas } = await service.copies.merge(name);
    t.is(replicas, 2, 'and the primary');
    for (const address of await replicasOf(name)) {
      const found = createHash('sha256');
      for await (const piece of service.copies.readFrom(address, name)) found.update(piece);
      t.is(found.digest('hex'), expected, address);
    }
  },
);
