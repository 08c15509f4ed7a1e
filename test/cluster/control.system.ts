/** Decisions of several processes: leaders that are killed or stopped, votes that move. */
import test from 'ava';
import { isFault, present, sleep, systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, type ClusterProcess, every, LONG_MS } from './cluster.ts';

/** Longer than any election, shorter than what a person would wait for. */
const STOPPED_MS = 4000;

let cluster: Cluster;
test.before(async () => {
  cluster = await Cluster.make(['--voters', '3', '--replace-after', '2s']);
});
test.after.always(() => cluster?.close());

test.serial(
  'of five nodes three vote; a vote that is taken away moves to another node',
  async (t) => {
    await cluster.grow(5);
    const before = await cluster.voters(3);
    const leader = await cluster.leader();
    const out = before.find((address) => address !== leader.address) ?? '';
    const asked = cluster.nodes.find(({ address }) => address === out) ?? leader;
    const knows = async (): Promise<boolean> => (await asked.control()).voters.includes(out);
    await every([asked], knows, 'the voter to know that it is one');
    const taken = async (): Promise<boolean> => {
      try {
        await asked.ask((service) => service.removeVoter(out));
      } catch (error) {
        // On a busy machine there may be no leader for a moment, or one that ended with this decision.
        if (isFault(error, 'CONTROL_UNAVAILABLE')) return false;
        if (!isFault(error, 'VOTER_UNKNOWN')) throw error;
      }
      return true;
    };
    await until(taken, { what: 'a leader that takes the vote' });
    await until(async () => !(await cluster.voters(3)).includes(out), {
      what: 'another voter',
      deadlineMs: LONG_MS,
    });
    await t.throwsAsync(() => leader.ask((service) => service.removeVoter('127.0.0.1:1')), {
      message: /127\.0\.0\.1:1/,
    });
  },
);

test.serial(
  'after the death of the leader another one leads and knows every decision',
  async (t) => {
    const old = await cluster.leader();
    const voters = await cluster.voters(3);
    const voting = cluster.living.filter(({ address }) => voters.includes(address));
    await every(voting, async (node) => (await node.control()).nodes.length === 5, 'five nodes');
    const { term, nodes } = await old.control();
    const dead = await old.id();
    const since = systemClock.now();
    await old.kill();
    const next = await cluster.leader();
    t.log(`a new leader after ${Math.round(systemClock.now() - since)} ms`);
    const row = await next.control();
    t.true(row.term > term);
    const kept = nodes.filter((id) => id !== dead);
    t.deepEqual(
      kept.filter((id) => !row.nodes.includes(id)),
      [],
      'a decided admission was lost',
    );
    await every([next], async (node) => !(await node.control()).nodes.includes(dead), 'a removal');
  },
);

test.serial('a voter that stays dead is replaced by a node without a vote', async (t) => {
  const leader = await cluster.leader();
  const voters = await cluster.voters(3);
  const victim = cluster.living.find((each) => each !== leader && voters.includes(each.address));
  await victim?.kill();
  const after = await cluster.voters(3);
  t.false(after.includes(victim?.address ?? ''));
});

test.serial('a leader that was stopped obeys the next one when it goes on', async (t) => {
  await cluster.grow(2);
  await cluster.voters(3);
  const stopped = await cluster.leader();
  const { term } = await stopped.control();
  const stoppedId = await stopped.id();
  const others = cluster.living.filter((node) => node !== stopped);
  stopped.signal('SIGSTOP');
  const since = systemClock.now();
  const next = await cluster.leader(others);
  // What it would order now, with its old knowledge, is that this one be admitted or removed.
  const newcomer = cluster.start({ join: [next.address] });
  await newcomer.listening();
  const admitted = await newcomer.id();
  await every(
    [next],
    async (node) => (await node.control()).nodes.includes(admitted),
    'a newcomer',
  );
  await sleep(systemClock, Math.max(0, STOPPED_MS - (systemClock.now() - since)));
  const decided = await next.control();
  t.true(decided.term > term);
  const before = stopped.stderr.length;
  stopped.signal('SIGCONT');
  await every(
    [stopped],
    async (node) => {
      const row = await node.control();
      return row.role === 'follower' && row.term >= decided.term;
    },
    'it to step down',
  );
  await cluster.complete();
  const [stale] = stopped.stderr.slice(before).split('this node is now the leader');
  t.false(stale.includes(`committed: node-remove ${admitted}`), 'a stale order took effect');
  const areNodes = async (): Promise<boolean> => {
    const { nodes } = await (await cluster.leader()).control(); // only voters hear of every decision
    return nodes.includes(admitted) && nodes.includes(stoppedId);
  };
  await until(areNodes, { what: 'the newcomer and the one that was stopped to be nodes' });
});

test.serial('nodes that all wait for each other say how a cluster is begun', async (t) => {
  const places = [81, 82];
  const join = places.map((place) => cluster.addressOf(place));
  const nodes = places.map((place) => cluster.start({ place, join }));
  for (const node of nodes) await node.says(/start one of its nodes without --join/);
  await Promise.all(nodes.map((node) => node.kill()));
  const alone = cluster.start({ place: 83, join: [cluster.addressOf(83)] });
  await alone.listening();
  t.is(await cluster.leader([alone]), alone);
  await alone.kill();
});

test.serial('who is left without a leader says which voters are missing, once', async (t) => {
  const voters = await cluster.voters(3);
  const leader = await cluster.leader();
  const last = present(
    cluster.living.find((each) => each !== leader && voters.includes(each.address)),
    'a voter that does not lead',
  );
  const before = last.stderr.length; // on a busy machine it may have been without a leader already
  await Promise.all(cluster.living.filter((each) => each !== last).map((each) => each.kill()));
  const missing =
    /the cluster has had no leader for \d+ s; .*voters \(127\.\S+, 127\.\S+, 127\.\S+\)/;
  await until(() => missing.test(last.stderr.slice(before)), { what: 'the missing voters' });
  t.is(last.stderr.slice(before).match(/has had no leader/g)?.length, 1);
});

test.serial(
  'with --dead-after, a stopped leader keeps its term, and a command says that it waits for it',
  async (t) => {
    const patient = await Cluster.make(['--voters', '3', '--dead-after', '60s']);
    t.teardown(() => patient.close());
    const nodes = await patient.grow(3);
    await patient.voters(3);
    const knowsAll = async (node: ClusterProcess) => (await node.control()).nodes.length === 3;
    await every(nodes, knowsAll, 'three admitted nodes');
    const leader = await patient.leader();
    const { term } = await leader.control();
    const follower = present(
      nodes.find((node) => node !== leader),
      'there are three nodes',
    );
    leader.signal('SIGSTOP');
    const listing = patient.spawn(['jobs', '--cluster', follower.address]);
    await listing.says(
      new RegExp(`waiting for .*${leader.address}.* to answer or to be declared dead`),
    );
    leader.signal('SIGCONT');
    t.is((await listing.ended).code, 0);
    t.like(await follower.control(), { term, leader: leader.address });
  },
);
