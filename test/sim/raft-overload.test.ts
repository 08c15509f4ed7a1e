/** Voters on an overloaded machine: processes stall and disks are slow, but nothing has failed. */
import test from 'ava';
import type { Rules } from '../../src/control/raft/index.ts';
import { between, present } from '../../src/core/index.ts';
import { scaled } from '../helpers/soak.ts';
import type { RaftNode } from './raft-node.ts';
import { RaftWorld } from './raft-world.ts';

const TICK_MS = 50;
const DEAD_AFTER_MS = 10_000;
/** Two election timeouts, for a split vote, and their round trips. */
const ELECTION_MS = 2500;
const STALLS = 12;
const SEEDS = Array.from({ length: scaled(3, 100) }, (_, i) => i + 1);

async function started(seed: number, rules: Partial<Rules> = {}, deadAfterMs = DEAD_AFTER_MS) {
  const world = new RaftWorld({ seed, voters: 3, rules });
  for (const id of world.ids) world.grace.set(id, deadAfterMs / TICK_MS);
  await world.until(() => world.leader !== null, 10_000);
  await world.run(500);
  return { world, leader: present(world.leader, 'three healthy voters have a leader') };
}

function termOf(world: RaftWorld): number {
  return Math.max(...[...world.nodes.values()].map(({ runner }) => runner?.state.term ?? 0));
}

/** The elections while one or two voters after another stall for up to 8 s, and clients write. */
async function electionsInOverload(seed: number, rules: Partial<Rules>, deadAfterMs?: number) {
  const { world } = await started(seed, rules, deadAfterMs);
  const before = termOf(world);
  const anyNode = (): RaftNode => world.node(world.ids[between(world.random, 0, 3)]);
  for (let stall = 0; stall < STALLS; stall++) {
    const stalled = [anyNode(), anyNode()];
    for (const node of stalled) node.stopped = true;
    world.write(anyNode());
    await world.run(between(world.random, 500, 8000));
    for (const node of stalled) world.resume(node);
    await world.run(between(world.random, 1000, 2000));
  }
  await world.recover();
  world.checkHistory();
  const unanswered = world.operations.slice(0, STALLS).filter(({ ended }) => ended === Infinity);
  return { elections: termOf(world) - before, unanswered: unanswered.length };
}

test('stalls within --dead-after cause no election, and fail no write', async (t) => {
  for (const seed of SEEDS) {
    t.deepEqual(
      await electionsInOverload(seed, {}),
      { elections: 0, unanswered: 0 },
      `seed ${seed}`,
    );
  }
  const impatient = await electionsInOverload(1, {}, 0);
  t.log(`without --dead-after: ${JSON.stringify(impatient)}`);
  t.true(impatient.elections > 0);
});

const bugs = {
  'followers do not wait for a stalled leader': { graceOfLeader: () => 0 },
  'a leader does not wait for stalled voters': { graceOfVoter: () => 0 },
} satisfies Record<string, Partial<Rules>>;

for (const [name, rules] of Object.entries(bugs)) {
  test(`overload causes elections when ${name}`, async (t) => {
    let elections = 0;
    for (const seed of SEEDS) elections += (await electionsInOverload(seed, rules)).elections;
    t.true(elections > 0);
  });
}

function replaced(world: RaftWorld, ms: number): Promise<boolean> {
  const term = termOf(world);
  return world.until(() => (world.leader?.runner?.state.term ?? 0) > term, ms);
}

test('a dead leader is replaced once its grace is over, or the failure detector has ended it', async (t) => {
  for (const seed of SEEDS) {
    for (const isDeclaredDead of [false, true]) {
      const { world, leader } = await started(seed);
      world.stop(leader, false);
      t.false(await replaced(world, isDeclaredDead ? 3000 : DEAD_AFTER_MS - 500));
      if (isDeclaredDead) world.grace.delete(leader.id);
      t.true(await replaced(world, ELECTION_MS));
    }
  }
});

test('a leader that has restarted is not waited for', async (t) => {
  const recovers = async (rules: Partial<Rules>): Promise<boolean> => {
    const { world, leader } = await started(1, rules);
    world.stop(leader, false);
    leader.start();
    return replaced(world, ELECTION_MS);
  };
  t.true(await recovers({}));
  t.false(await recovers({ hasResigned: () => false }));
});

/** Whether the two voters that remain elect a leader, although each sync takes 1.5 s. */
async function electsOnSlowDisks(seed: number, rules: Partial<Rules>): Promise<boolean> {
  const { world, leader } = await started(seed, rules);
  world.stop(leader, false);
  world.grace.delete(leader.id);
  for (let sync = 0; sync < 40 && world.leader === null; sync++) {
    for (const node of world.nodes.values()) world.hold(node);
    await world.run(1500);
    for (const node of world.nodes.values()) world.release(node);
    await world.run(0);
  }
  return world.leader !== null;
}

test('an election ends although the disks are slower than its timeout', async (t) => {
  for (const seed of SEEDS) t.true(await electsOnSlowDisks(seed, {}), `seed ${seed}`);
  t.false(await electsOnSlowDisks(1, { backoffTicks: (electionTicks) => electionTicks }));
});
