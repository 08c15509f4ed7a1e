/** Signals, planned stops and drains, which must never reduce the copies of a file on the disks. */
import test from 'ava';
import { between } from '../../src/core/index.ts';
import { placeOf } from '../../src/hydfs/index.ts';
import { scaled } from '../helpers/soak.ts';
import { overriding } from './hydfs-bugs.ts';
import { type Plant, ROOT, type SimMachine } from './hydfs-machine.ts';
import { HydfsWorld } from './hydfs-world.ts';
import { Broken } from './raft-checks.ts';

const COPIES = 3;
const NAMES = ['kept/a', 'kept/b'];

async function worldWithFiles(seed: number, machines: number, plant: Plant = {}) {
  const world = new HydfsWorld({ seed, machines, copies: COPIES, names: NAMES, plant });
  await world.time.run(4000);
  for (const name of NAMES) world.clients.attempt(world.nodes[0], name, 'w1', 10);
  await world.time.run(3000);
  return world;
}

function holds({ disk }: SimMachine, name: string) {
  const { path } = placeOf(name);
  return ['files', 'retired'].some((folder) => disk.paths(`${ROOT}/${folder}/${path}/`).length > 0);
}

/** Lets time pass, and counts the copies on the disks after every millisecond. */
async function watch(world: HydfsWorld, ms: number) {
  const isShort = (name: string) =>
    world.machines.filter((each) => holds(each, name)).length < COPIES;
  for (let passed = 0; passed < ms; passed++) {
    await world.time.run(1);
    if (NAMES.some(isShort)) throw new Broken('a planned operation has deleted a copy');
  }
}

const operations = {
  /** The node still hears of the decisions that its departure causes. */
  async signal(world: HydfsWorld, machine: SimMachine) {
    world.control.lost(machine.address);
    await watch(world, 200);
    machine.stop({ power: true });
  },
  plannedStop(world: HydfsWorld, machine: SimMachine) {
    machine.stop({ power: true });
    world.control.lost(machine.address);
  },
  drain: (world: HydfsWorld, machine: SimMachine) => world.control.drain([machine.address]),
  startAll: (world: HydfsWorld) => world.heal(),
};

async function maintain(seed: number, plant?: Plant) {
  const world = await worldWithFiles(seed, 3 + (seed % 3), plant);
  const pick = <T>(all: readonly T[]) => all[between(world.random, 0, all.length)];
  for (let step = 0; step < 10; step++) {
    const machine = pick(world.machines);
    if (machine.down) machine.start();
    else await pick(Object.values(operations))(world, machine);
    if (world.nodes.length > 0) world.clients.anonymous(pick(world.nodes), pick(NAMES));
    await watch(world, between(world.random, 20, 2500));
  }
  world.control.drain([]);
  await world.recover();
  return world;
}

test.serial('planned operations keep every copy, and leave no outdated one behind', async (t) => {
  t.timeout(600_000);
  for (let seed = 1; seed <= scaled(3, 200); seed++) {
    const { machines } = await maintain(seed);
    const retired = machines.flatMap(({ disk }) => disk.paths(`${ROOT}/retired/`));
    t.deepEqual(retired, [], `seed ${seed}`);
  }
});

test.serial('nodes with little free space keep every copy, and are refilled', async (t) => {
  const { machines } = await maintain(3, { freeBytes: async () => 0 });
  t.deepEqual(
    machines.flatMap(({ disk }) => disk.paths(`${ROOT}/retired/`)),
    [],
  );
});

const bugs: Record<string, Plant> = {
  'a node deletes its replicas when it leaves': {
    placement: (placement) => overriding(placement, { hasAllCopies: () => true }),
  },
  'a refill begins by deleting the old copy': {
    files: (files) =>
      overriding(files, { retirePoint: (point) => files.wipePoint(point).then(() => true) }),
  },
};

for (const [bug, plant] of Object.entries(bugs)) {
  test.serial(`the simulator notices when ${bug}`, async (t) => {
    await t.throwsAsync(maintain(3, plant), { message: /has deleted a copy/ });
  });
}

test.serial('a drained node keeps a replica only if no other node can take it', async (t) => {
  for (const machines of [3, 4]) {
    const world = await worldWithFiles(1, machines);
    const drained = world.primaryOf(NAMES[0]);
    world.control.drain([drained.address]);
    await watch(world, 3000);
    t.not(world.primaryOf(NAMES[0]), drained);
    t.is(holds(drained, NAMES[0]), machines === COPIES);
  }
});
